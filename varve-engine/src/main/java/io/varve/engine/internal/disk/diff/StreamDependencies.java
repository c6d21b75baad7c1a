// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.diff;

import io.varve.engine.internal.access.guard.Definitions;
import io.varve.engine.internal.access.job.OperationRunner;
import io.varve.engine.internal.access.open.Sources;
import io.varve.engine.internal.disk.core.MakeDisk;
import io.varve.engine.internal.disk.merge.Reaper;
import io.varve.engine.internal.disk.snapshot.compute.OfflineComputeSnapshot;
import io.varve.engine.internal.disk.snapshot.storage.RevertDisk;
import io.varve.engine.internal.disk.snapshot.storage.TakeSnapshot;
import io.varve.engine.internal.store.journal.Journal;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.tree.Resolver;

/// The lower-level services that applying a diff stream depends on.
public record StreamDependencies(
    Context context,
    Journal journal,
    Resolver resolver,
    OperationRunner operations,
    Sources sources,
    TakeSnapshot takeSnapshot,
    Definitions definitions,
    RevertDisk revert,
    Reaper reaper,
    MakeDisk makeDisk,
    OfflineComputeSnapshot compute,
    ReceiveSnapshot receive,
    ReceiveInside receiveInside) {}
