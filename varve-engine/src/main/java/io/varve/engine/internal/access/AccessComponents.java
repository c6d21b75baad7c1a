// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.access;

import io.varve.engine.internal.access.guard.Definitions;
import io.varve.engine.internal.access.job.ChainListener;
import io.varve.engine.internal.access.job.JobRunner;
import io.varve.engine.internal.access.job.OperationRunner;
import io.varve.engine.internal.access.machine.DiskWriters;
import io.varve.engine.internal.access.machine.GivenDisks;
import io.varve.engine.internal.access.machine.ServedFiles;
import io.varve.engine.internal.access.machine.ServedGuests;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.access.machine.VmDisks;
import io.varve.engine.internal.access.open.OpenSessions;
import io.varve.engine.internal.access.open.Sources;
import io.varve.engine.internal.store.StoreComponents;
import io.varve.engine.internal.store.pool.Context;
import java.util.function.BiFunction;

/// Wires the access to disks, for one view of the engine.
public final class AccessComponents {
  public final OpenSessions sessions;
  public final Sources sources;
  public final VmConnector connector;
  public final Definitions definitions;
  public final JobRunner jobs;
  public final OperationRunner operations;
  public final ServedGuests servedGuests;
  public final ServedFiles servedFiles;
  public final VmDisks vmDisks;
  public final GivenDisks givenDisks;

  /// @param sessions the open chains, which all views share
  /// @param refresh creates what updates running VMs after a job has changed their chain
  public AccessComponents(
      StoreComponents store,
      OpenSessions sessions,
      DiskWriters writers,
      BiFunction<VmConnector, Definitions, ChainListener> refresh) {
    Context context = store.context;
    this.sessions = sessions;
    sources = new Sources(context, sessions);
    connector = new VmConnector(context, writers);
    definitions = new Definitions(context, connector);
    jobs = new JobRunner(context, store.journal, refresh.apply(connector, definitions), writers);
    operations =
        new OperationRunner(context, store.journal, store.resolver, jobs, definitions, writers);
    servedGuests = new ServedGuests(connector);
    servedFiles = new ServedFiles(context, store.resolver, connector);
    vmDisks =
        new VmDisks(context, store.journal, store.resolver, connector, servedGuests, servedFiles);
    givenDisks = new GivenDisks(context, store.resolver, connector, vmDisks);
  }
}
