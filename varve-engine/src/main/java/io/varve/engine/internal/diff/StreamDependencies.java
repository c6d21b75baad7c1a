// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.diff;

import io.varve.engine.internal.disk.MakeDisk;
import io.varve.engine.internal.guard.Definitions;
import io.varve.engine.internal.job.OperationRunner;
import io.varve.engine.internal.journal.Journal;
import io.varve.engine.internal.merge.Reaper;
import io.varve.engine.internal.open.Sources;
import io.varve.engine.internal.pool.Context;
import io.varve.engine.internal.snapshot.compute.OfflineComputeSnapshot;
import io.varve.engine.internal.snapshot.storage.RevertDisk;
import io.varve.engine.internal.snapshot.storage.TakeSnapshot;
import io.varve.engine.internal.tree.Resolver;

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
