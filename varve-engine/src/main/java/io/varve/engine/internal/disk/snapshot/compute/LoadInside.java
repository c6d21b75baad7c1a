// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.snapshot.compute;

import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.access.machine.LiveDisk;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.access.machine.VmSession;
import io.varve.engine.internal.access.open.NewImage;
import io.varve.engine.internal.store.journal.Journal;
import io.varve.engine.internal.store.journal.StepListOperation;
import io.varve.engine.internal.store.journal.Steps;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.vm.SwitchOutcome;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;

/// Reverts a running VM to a compute snapshot with memory, stored in the images that it has open.
/// The VM loads disks and memory, and its guest resumes from that state. The VM retains the result
/// of the request until Varve has recorded it.
///
/// A VM completes the request even if Varve has crashed, and reports the result to recovery. If the
/// VM has exited since, the result is unknown and its images are left unchanged.
public final class LoadInside extends StepListOperation<LoadInside.Loaded> {
  record Loaded(UUID disk, UUID group, String file, UUID layer, String name, String vm) {}

  private final VmConnector connector;

  public LoadInside(Context context, Journal journal, VmConnector connector) {
    super("revert-inside-live", Loaded.class, context, journal);
    this.connector = connector;
  }

  /// Loads the snapshot. The caller holds the locks of all families.
  ///
  /// @param disks all writable disks of the VM, starting with the one whose image contains the
  ///   memory
  public SwitchOutcome load(VmSession session, List<LiveDisk> disks, String name)
      throws IOException {
    // The result of an earlier request would be mistaken for the result of this one.
    session.vm().inside().forget();
    UUID group = context.newId();
    List<Journal.Part> parts = new ArrayList<>();
    for (LiveDisk disk : disks) {
      ResolvedDisk found = disk.found();
      LayerRow active = Layers.active(context, found.disk());
      parts.add(
          part(
              found.poolDir(),
              found.disk().family(),
              new Loaded(
                  found.disk().id(), group, active.file(), active.id(), name, session.name())));
    }
    List<SwitchOutcome> outcome = new ArrayList<>();
    runAll(
        this,
        parts,
        first ->
            first
                .onFailure(session::close)
                .step(
                    "change",
                    () -> outcome.add(session.vm().inside().load(LiveDisk.open(disks), name))));
    ImageOwner.forget(session);
    return outcome.getFirst();
  }

  @Override
  protected void list(Steps steps, Loaded it) {
    ImageOwner image = new ImageOwner(connector, steps.poolDir(), steps.args());
    steps.commitPoint(() -> {
      boolean loaded = image.settle(steps.crashed());
      boolean forward = steps.group().goesForward(_ -> loaded);
      image.forget();
      return forward;
    });
    steps.commit(() -> {
      NewImage now = image.look();
      return ComputeRecords.applied(it.disk, now, now.named(it.name));
    });
  }
}
