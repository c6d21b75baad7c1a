// SPDX-License-Identifier: Apache-2.0
package io.varve.ops;

import io.varve.api.Problem;
import io.varve.engine.ProgressListener;
import io.varve.engine.Varve;
import io.varve.engine.model.VmView;
import io.varve.engine.view.Internals;
import io.varve.ops.auth.Caller;
import io.varve.ops.cluster.Cluster;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Path;
import java.time.InstantSource;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/// Everything that a handler may use for one request.
public interface OperationContext {
  Caller caller();

  /// The standard input of a caller in this process.
  ///
  /// @param cure what another caller should do instead
  /// @throws io.varve.api.ApiException if there is none
  InputStream input(String cure);

  /// The engine as this request sees it: it has only the caller's pools, and reports progress and
  /// warnings to this request. It is opened on first use, and must not be closed.
  Varve varve();

  /// The services of [#varve()] that are not public.
  default Internals internals() {
    return Internals.of(varve());
  }

  /// The operations that depend on where a VM has its disks now.
  ///
  /// @param vm any other text, such as the address of a domain, gets those of an adopted VM
  StorageDriver storage(String vm);

  /// The same engine with no other pools than these, for work that another caller has stored.
  ///
  /// @param only empty for no further limit
  Varve varve(Set<String> only);

  /// This request, for one of several parallel steps. The step has its own view of the engine, and
  /// its progress goes to `listener`. Its warnings still go to the request.
  OperationContext reportingTo(ProgressListener listener);

  /// The home directory.
  Path home();

  /// The cluster that this host is a member of; empty on a single host.
  Optional<Cluster> cluster();

  InstantSource clock();

  /// The environment of the process that runs the handler.
  Map<String, String> environment();

  /// Reports progress of work outside the engine.
  ///
  /// @throws java.util.concurrent.CancellationException if the request was cancelled
  void progress(String phase, long doneBytes, long totalBytes);

  /// Receives what the request does for each VM.
  RunLog run();

  /// Adds a warning to the response.
  void warn(String message);

  /// The warnings so far, including those of the engine.
  List<String> warnings();

  /// Passes a part of the result to a caller in this process, before the handler returns.
  void event(Record event);

  /// What a destination stores about a VM's host; null to leave that as it is.
  ///
  /// @param followed the destination is part of the VM's protection
  @Nullable String hostSettings(VmView vm, String to, boolean followed);

  /// Fits the schedule of a VM to the pool that it has just been adopted into.
  void replanProtection(String vm) throws IOException;

  /// Names a pool that the request affects, so that callers who are limited to it see the audit
  /// record. The dispatcher does this for the request's `pool` and `disk` fields.
  void concerns(String pool);

  /// Writes an audit record for something that the handler did on behalf of a schedule.
  ///
  /// @param action such as `createSnapshot`
  /// @param problem null if it succeeded
  void auditScheduled(
      String schedule,
      String action,
      String subject,
      List<String> pools,
      @Nullable Problem problem);
}
