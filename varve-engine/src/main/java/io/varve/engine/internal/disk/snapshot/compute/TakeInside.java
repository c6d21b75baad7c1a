// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.snapshot.compute;

import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.access.machine.LiveDisk;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.access.machine.VmSession;
import io.varve.engine.internal.access.open.NewImage;
import io.varve.engine.internal.store.journal.IntentGroup;
import io.varve.engine.internal.store.journal.Journal;
import io.varve.engine.internal.store.journal.StepListOperation;
import io.varve.engine.internal.store.journal.Steps;
import io.varve.engine.internal.store.lifecycle.PendingRemark;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.FreeSpaceGuard;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.state.StateFolder;
import io.varve.engine.internal.store.state.StateSource;
import io.varve.engine.internal.store.state.VmStateWriter;
import io.varve.engine.internal.store.tree.ComputeSnapshots;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.vm.InsideSnapshots;
import io.varve.engine.vm.SwitchOutcome;
import io.varve.engine.vm.VmDisk;
import io.varve.engine.vm.VmException;
import io.varve.image.qcow2.InternalSnapshot;
import io.varve.image.qcow2.Qcow2Layer;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Atomically takes compute snapshots of several disks. A running VM takes them itself; for offline
/// disks, Varve changes one image after the other.
///
/// A VM completes its request even if Varve has crashed. Recovery therefore thaws the guest, waits
/// for the VM, and then reads the images. If all have the snapshot, it is recorded; otherwise it is
/// deleted from those that have it.
public final class TakeInside extends StepListOperation<TakeInside.Taken> {
  /// @param vm the VM that changes the images; null if they are offline
  /// @param state the ID of the VM state; null for a snapshot of one disk
  record Taken(
      UUID disk,
      UUID group,
      String file,
      UUID layer,
      String name,
      boolean quiesce,
      @Nullable String vm,
      @Nullable String remark,
      @Nullable UUID state) {}

  private final VmConnector connector;

  public TakeInside(Context context, Journal journal, VmConnector connector) {
    super("snapshot-inside", Taken.class, context, journal);
    this.connector = connector;
  }

  /// The request that makes the VM take the snapshots.
  @FunctionalInterface
  public interface Order {
    SwitchOutcome give(InsideSnapshots vm, List<VmDisk> disks) throws VmException;
  }

  /// Refuses a snapshot that the hypervisor of a running VM cannot take.
  public static void requirePossible(VmSession session, String name, boolean memory)
      throws VmException {
    InsideSnapshots inside = session.vm().inside();
    String command = "varve vm snapshot %s@%s".formatted(session.name(), name);
    String obstacle = inside.obstacle();
    if (obstacle != null) {
      throw new RefusedException(
          ProblemCode.VM_REFUSED,
          "libvirt cannot take a compute snapshot of the running VM '%s': %s"
              .formatted(session.name(), obstacle),
          "Shut the VM down, then run: " + command);
    }
    if (!memory && inside.needsMemory()) {
      throw new RefusedException(
          ProblemCode.VM_REFUSED,
          "libvirt takes a compute snapshot of the running VM '%s' only with its memory"
              .formatted(session.name()),
          ("Snapshots without memory, and --quiesce, need virtual storage with one host or a"
                  + " quorum. Shut the VM down first, or let its guest pause while the memory is"
                  + " saved: %s --memory")
              .formatted(command));
    }
  }

  /// Refuses memory that does not fit beside the first disk's image. The hypervisor writes it once,
  /// while the guest is paused, and cannot be interrupted.
  public void requireSpaceForMemory(VmSession session, List<LiveDisk> disks) throws VmException {
    Path image = disks.getFirst().open().file();
    if (Files.isRegularFile(image)) {
      FreeSpaceGuard.in(context, LayerFiles.folderOf(image))
          .requireForMemory(session.name(), session.vm().memoryBytes());
    }
  }

  /// Makes the VM take snapshots with an unused name. The caller holds the locks of all families.
  ///
  /// @param quiesce whether the request freezes the guest
  /// @param source null for a snapshot of one disk
  public SwitchOutcome take(
      VmSession session,
      List<LiveDisk> disks,
      String name,
      boolean quiesce,
      PendingRemark remark,
      @Nullable StateSource source,
      Order request)
      throws IOException {
    // A refusal leaves nothing in the journal.
    InsideSnapshots inside = session.vm().inside();
    List<SwitchOutcome> outcome = new ArrayList<>();
    UUID state = source == null ? null : context.newId();
    runAll(
        this,
        parts(
            disks.stream().map(LiveDisk::found).toList(),
            name,
            quiesce,
            session.name(),
            remark,
            state),
        first -> {
          first.onFailure(session::close);
          if (source != null && state != null) {
            first.step(null, () -> begin(source, state, disks.size()));
          }
          first.step("change", () -> outcome.add(request.give(inside, LiveDisk.open(disks))));
          if (source != null) {
            first.step(null, () -> source.seal(VmStateWriter.reached(outcome.getFirst())));
          }
        });
    return outcome.getFirst();
  }

  /// Until [#complete], the state's own ID is a placeholder for those of its snapshots.
  private void begin(StateSource source, UUID state, int disks) {
    source.begin(state, Collections.nCopies(disks, state), context.now());
  }

  /// Takes snapshots of offline disks, with an unused name. The caller holds the locks of all
  /// families.
  public void takeAtRest(
      List<ResolvedDisk> disks, String name, PendingRemark remark, StateSource source)
      throws IOException {
    for (ResolvedDisk found : disks) {
      // A refusal because of a running VM leaves nothing in the journal.
      LayerFiles.claim(found.poolDir().file(Layers.active(context, found.disk()))).close();
    }
    Instant when = Instant.ofEpochMilli(context.now());
    UUID state = context.newId();
    runAll(
        this,
        parts(disks, name, false, null, remark, state),
        first ->
            first
                .step(null, () -> begin(source, state, disks.size()))
                .step(
                    "change",
                    () -> {
                      for (ResolvedDisk found : disks) {
                        take(found, name, when);
                      }
                    }));
  }

  private void take(ResolvedDisk found, String name, Instant when) throws IOException {
    LayerRow active = Layers.active(context, found.disk());
    try (Qcow2Layer layer = LayerFiles.openActive(found.poolDir().file(active), active.id())) {
      layer.snapshots().create(name, when);
      layer.flush();
    }
  }

  private List<Journal.Part> parts(
      List<ResolvedDisk> disks,
      String name,
      boolean quiesce,
      @Nullable String vm,
      PendingRemark remark,
      @Nullable UUID state) {
    UUID group = context.newId();
    List<Journal.Part> parts = new ArrayList<>();
    for (ResolvedDisk found : disks) {
      LayerRow active = Layers.active(context, found.disk());
      parts.add(
          part(
              found.poolDir(),
              found.disk().family(),
              new Taken(
                  found.disk().id(),
                  group,
                  active.file(),
                  active.id(),
                  name,
                  quiesce,
                  vm,
                  remark.encode(),
                  state)));
    }
    return parts;
  }

  @Override
  protected void list(Steps steps, Taken it) {
    ImageOwner image = new ImageOwner(connector, steps.poolDir(), steps.args());
    steps
        .beforeRecovery(() -> image.settle(steps.crashed()))
        .onRollback(null, () -> discard(steps, it))
        .onRollback(
            "undo",
            () -> {
              Optional<InternalSnapshot> made = image.find(it.name);
              if (made.isPresent()) {
                image.delete(made.get());
              }
            })
        .commitPoint(() ->
            steps.group().goesForward(all -> steps.crashed() && allHave(all, it.name))
                && image.find(it.name).isPresent())
        .step(null, () -> complete(steps, it))
        .commit(() -> {
          NewImage now = image.look();
          return ComputeRecords.created(it.disk, now, now.named(it.name), it.remark);
        });
  }

  private void discard(Steps steps, Taken it) throws IOException {
    if (it.state != null) {
      StateFolder.of(context, steps.poolDir()).discard(it.state);
    }
  }

  /// Completes the VM state before the first disk commits.
  private void complete(Steps steps, Taken it) throws IOException {
    StateFolder folder = StateFolder.of(context, steps.poolDir());
    if (it.state == null || !folder.isUnfinished(it.state)) {
      return;
    }

    Map<UUID, UUID> snapshots = new HashMap<>();
    long taken = 0;
    for (IntentGroup.Left each : steps.group().left()) {
      DiskRow disk = context.read(tx -> Layers.requireDisk(tx, each.args().id("disk")));
      InternalSnapshot made =
          new ImageOwner(connector, each.poolDir(), each.args()).find(it.name).orElse(null);
      if (made != null) {
        snapshots.put(disk.id(), ComputeSnapshots.idOf(disk, made));
        taken = Math.max(taken, made.takenAt().toEpochMilli());
      }
    }
    folder.bind(it.state, snapshots, taken);
    folder.completeAfterCrash(it.state);
  }

  private boolean allHave(List<IntentGroup.Left> all, String name) throws IOException {
    for (IntentGroup.Left each : all) {
      if (new ImageOwner(connector, each.poolDir(), each.args()).find(name).isEmpty()) {
        return false;
      }
    }
    return true;
  }
}
