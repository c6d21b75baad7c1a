// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.core;

import io.varve.engine.DiskAddress;
import io.varve.engine.InvalidRequestException;
import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.access.machine.DiskWriters;
import io.varve.engine.internal.access.machine.LiveDisk;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.access.machine.VmSession;
import io.varve.engine.internal.access.open.NewImage;
import io.varve.engine.internal.access.open.Sources;
import io.varve.engine.internal.store.journal.Journal;
import io.varve.engine.internal.store.journal.StepListOperation;
import io.varve.engine.internal.store.journal.Steps;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.FreeSpaceGuard;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.vm.VmDisk;
import io.varve.engine.vm.VmGoneException;
import io.varve.engine.vm.VmState;
import io.varve.image.ImageInUseException;
import io.varve.image.qcow2.Qcow2Info;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.qcow2.bitmap.BitmapState;
import io.varve.image.storage.ImageUse;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.UUID;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;

/// Resizes a disk. The size in the image's header is authoritative and changes atomically. Both the
/// commit and recovery copy it from there to the metadata.
public final class Resize extends StepListOperation<Resize.Resized> {
  static final int UNIT = 512;

  /// @param vm the VM that changes the file, or null
  record Resized(UUID disk, String file, @Nullable String vm) {}

  private final Sources sources;
  private final DiskWriters writers;
  private final VmConnector connector;

  public Resize(Context context, Journal journal, Sources sources, VmConnector connector) {
    super("disk-resize", Resized.class, context, journal);
    this.sources = sources;
    this.writers = connector.writers();
    this.connector = connector;
  }

  /// Resizes, under the family's lock.
  public void resize(ResolvedDisk found, long newSize, boolean allowShrink) throws IOException {
    requireSize(newSize);
    LayerRow active = Layers.active(context, found.disk());
    requireAllowed(found, active, newSize, allowShrink);
    DiskAddress address = new DiskAddress(null, found.disk().name(), null);
    run(
        found.poolDir(),
        found.disk().family(),
        new Resized(found.disk().id(), active.file(), null),
        steps ->
            steps.step(
                "resize",
                () -> {
                  try (Sources.Opened disk =
                      sources.open(found, address, true, UnaryOperator.identity())) {
                    if (disk.chain().top() instanceof Qcow2Layer top) {
                      dropBitmaps(top, newSize);
                    }
                    disk.chain().resize(newSize);
                    disk.chain().flush();
                  }
                }));
  }

  /// Has the server grow a disk under its connected clients. The caller holds the family's lock.
  ///
  /// @return false if the disk has no client, or would not grow; nothing was changed
  /// @throws RefusedException if a client could not be notified
  public boolean growServed(ResolvedDisk found, long newSize) throws IOException {
    requireSize(newSize);
    String server = writers.serverOf(found);
    String device = found.disk().id().toString();
    if (server == null
        || newSize <= found.disk().size()
        || writers.statuses(found.poolDir().row().id()).stream()
            .flatMap(status -> status.open().stream())
            .noneMatch(open -> open.disk().device().equals(device) && open.clients() > 0)) {
      return false;
    }
    LayerRow active = Layers.active(context, found.disk());
    requireAllowed(found, active, newSize, false);
    run(
        found.poolDir(),
        found.disk().family(),
        new Resized(found.disk().id(), active.file(), null),
        steps ->
            steps.step(
                "resize",
                () -> {
                  if (!writers.connect(server).grow(device, newSize)) {
                    throw cannotNotify(found.address());
                  }
                }));
    return true;
  }

  /// Has a VM grow a disk whose file it has open. The caller holds the family's lock.
  ///
  /// @return false if no hypervisor writes to the file; nothing was changed
  /// @throws RefusedException if the disk would shrink
  public boolean growRunning(ResolvedDisk found, long newSize) throws IOException {
    requireSize(newSize);
    LayerRow active = Layers.active(context, found.disk());
    Path file = found.poolDir().file(active);
    if (writers.serverOf(found) != null || !Files.exists(file) || !ImageUse.of(file).written()) {
      return false;
    }
    try {
      LayerFiles.claim(file).close();
      return false;
    } catch (ImageInUseException e) {
      try (VmSession session = connector.search().hypervisorHolding(file, e)) {
        grow(session, found, active, newSize);
        return true;
      }
    }
  }

  private void grow(VmSession session, ResolvedDisk found, LayerRow active, long newSize)
      throws IOException {
    // QEMU would shrink without asking, and the recorded size is stale after `virsh blockresize`.
    if (newSize < NewImage.of(found.poolDir().file(active)).size()) {
      throw new RefusedException(
          ProblemCode.VM_RUNS,
          "disk '%s' cannot shrink while VM '%s' is running"
              .formatted(found.address(), session.name()),
          "Shrink the guest's file system, shut the VM down, and resize with --shrink.");
    }
    requireAllowed(found, active, newSize, false);
    VmDisk disk = LiveDisk.of(context, session, found).open();
    run(
        found.poolDir(),
        found.disk().family(),
        new Resized(found.disk().id(), active.file(), session.name()),
        steps ->
            steps.onFailure(session::close).step("resize", () -> session.vm().grow(disk, newSize)));
  }

  private static RefusedException cannotNotify(String disk) {
    return new RefusedException(
        ProblemCode.VM_RUNS,
        ("a client of varve serve has disk '%s' open, and cannot be told a new size over NBD or"
                + " during a migration")
            .formatted(disk),
        ("Shut its VM down first. Or unplug the disk from the running guest: varve detach %s --vm"
                + " VM --live. A served disk can grow in use only over vhost-user-blk.")
            .formatted(disk));
  }

  /// Removes the dirty bitmaps that cannot follow a resize, so that the next backup is a full one:
  /// inconsistent ones, and all of them if the disk shrinks. Those would miss the discarded range
  /// after the disk grows again.
  private static void dropBitmaps(Qcow2Layer top, long newSize) throws IOException {
    for (BitmapState bitmap : top.bitmaps().list()) {
      if (newSize < top.size() || bitmap.inconsistent()) {
        top.bitmaps().remove(bitmap.name());
      }
    }
  }

  public static void requireSize(long size) {
    if (size <= 0 || size % UNIT != 0) {
      throw new InvalidRequestException(
          ProblemCode.INVALID_REQUEST,
          "a disk cannot have " + size + " bytes",
          "Give a positive multiple of 512 bytes.");
    }
  }

  private void requireAllowed(
      ResolvedDisk found, LayerRow active, long newSize, boolean allowShrink) throws IOException {
    try (Qcow2Layer layer = LayerFiles.openToInspect(found.poolDir().file(active))) {
      if (newSize < layer.size() && !allowShrink) {
        throw new RefusedException(
            ProblemCode.WOULD_SHRINK,
            "the disk has "
                + layer.size()
                + " bytes; with "
                + newSize
                + " it would lose the data beyond the new size",
            "Shrink the guest's file system first, then add --shrink.");
      }
      Path file = found.poolDir().file(active);
      long taken = l1Bytes(layer.info(), newSize) - l1Bytes(layer.info(), layer.size());
      if (taken > 0 && Files.isRegularFile(file)) {
        FreeSpaceGuard.in(context, LayerFiles.folderOf(file))
            .require("the index of a larger disk", taken);
      }
    }
  }

  /// The size of the L1 table for a virtual size.
  private static long l1Bytes(Qcow2Info image, long size) {
    long cluster = image.clusterSize();
    long tableCovers = cluster * (cluster / (image.extendedL2() ? 16 : 8));
    return Math.ceilDiv(Math.ceilDiv(size, tableCovers) * 8, cluster) * cluster;
  }

  /// Waits for the server, which completes a request even if its sender has died.
  private void awaitServer(PoolDirectory poolDir, UUID disk) throws IOException {
    String server =
        writers.serverOf(
            new ResolvedDisk(poolDir, context.read(tx -> Layers.requireDisk(tx, disk))));
    if (server != null && !writers.isGone(server)) {
      writers.connect(server).settle();
    }
  }

  /// Waits for the hypervisor, which also completes a request whose sender has died.
  private void awaitVm(String name, Path file) throws IOException {
    if (!ImageUse.of(file).written()) {
      return;
    }
    try (VmSession session = connector.hypervisor(name)) {
      VmDisk disk = VmConnector.disk(session, file).orElse(null);
      if (disk != null && session.vm().state() != VmState.OFF) {
        session.vm().awaitGrowth(disk);
      }
    } catch (VmGoneException | NotFoundException _) {
      // The VM has ended or is no longer registered.
    }
  }

  /// Records the image's actual size, whether or not the resize succeeded.
  @Override
  protected void list(Steps steps, Resized it) {
    steps.commit(() -> {
      if (steps.recovering()) {
        awaitServer(steps.poolDir(), it.disk);
        if (it.vm != null) {
          awaitVm(it.vm, steps.poolDir().file(it.file));
        }
      }
      long size = NewImage.of(steps.poolDir().file(it.file)).size();
      return tx -> tx.update(Layers.requireDisk(tx, it.disk).withSize(size));
    });
  }
}
