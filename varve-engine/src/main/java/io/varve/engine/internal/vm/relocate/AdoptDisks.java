// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.relocate;

import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.internal.access.open.LayerUse;
import io.varve.engine.internal.access.open.Published;
import io.varve.engine.internal.disk.core.MakeDisk;
import io.varve.engine.internal.store.journal.Journal;
import io.varve.engine.internal.store.journal.StepListOperation;
import io.varve.engine.internal.store.journal.Steps;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.Exposure;
import io.varve.engine.internal.store.pool.Fence;
import io.varve.engine.internal.store.pool.FreeSpaceGuard;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.Overlays;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.tree.FreeNames;
import io.varve.image.ImageException;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.qcow2.format.VarveIdentity;
import io.varve.image.storage.FileAccess;
import io.varve.image.storage.FileCopy;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import io.varve.image.storage.internal.Directories;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Adopts foreign backing chains into a pool. Every file is locked against writers throughout. A
/// moved or copied file gets its identity and its new backing file name before it is published.
///
/// Recovery rolls forward if every file is present, and back if one is missing or a disk name has
/// been taken. A rollback deletes copies, and restores the names, headers and modes of moved files.
/// A partly moved chain fails to open by either name, and never returns wrong data. Recovery leaves
/// disks alone that have changed since the operation completed.
public final class AdoptDisks extends StepListOperation<AdoptPlan> {
  public AdoptDisks(Context context, Journal journal) {
    super("disk-adopt", AdoptPlan.class, context, journal);
  }

  @Override
  public boolean makesFamily() {
    return true;
  }

  @Override
  public boolean reachesOut() {
    return true;
  }

  /// Adopts, under the lock of the new family.
  public void adopt(PoolDirectory poolDir, AdoptPlan plan) throws IOException {
    context.write(tx -> requireFree(tx, poolDir, plan));
    run(poolDir, plan.family(), plan);
    Exposure.closeAdopted(context, poolDir, plan.family());
  }

  public static void requireFree(CatalogTx tx, PoolDirectory poolDir, AdoptPlan plan) {
    for (AdoptPlan.Disk disk : plan.disks()) {
      if (tx.disk(poolDir.row().id(), disk.name()).isPresent()) {
        throw FreeNames.diskExists(poolDir, disk.name());
      }
    }
  }

  /// The file's current path, or null if it is missing.
  private static @Nullable Path whereIs(PoolDirectory poolDir, AdoptedFile file) {
    Path target = file.target(poolDir);
    return Files.exists(target) ? target : Files.exists(file.source()) ? file.source() : null;
  }

  @Override
  protected void list(Steps steps, AdoptPlan plan) {
    PoolDirectory poolDir = steps.poolDir();
    for (AdoptedFile file : plan.files()) {
      steps.onRollback("back", () -> rollBack(steps.fence(), plan, file));
    }
    List<FileStorage> held = new ArrayList<>();
    steps
        .commitPoint(
            () -> steps.crashed() && !isUsed(poolDir, plan) && canRollForward(poolDir, plan))
        .unlessTaken()
        .unlessUsed(() -> steps.crashed() && isUsed(poolDir, plan))
        .step(
            "claim",
            () -> {
              for (AdoptedFile file : plan.files()) {
                held.add(claim(poolDir, file, plan.copy()));
                steps.closeLater(held.getLast());
              }
            });
    if (plan.copy()) {
      copy(steps, plan, held);
    } else {
      move(steps, plan, held);
    }
    steps
        .step(
            "freeze",
            () -> {
              for (AdoptedFile file : plan.files()) {
                Fence.setWritable(file.target(poolDir), file.snapshot() == null);
              }
            })
        .commit(() -> {
          Published adopted =
              Published.of(poolDir, plan.files().stream().map(AdoptedFile::layer).toList());
          return tx -> adopted.insert(tx, poolDir, plan.family());
        });
  }

  private static FileStorage claim(PoolDirectory poolDir, AdoptedFile file, boolean copy)
      throws IOException {
    Path at = whereIs(poolDir, file);
    if (at == null) {
      throw new NoSuchFileException(file.source().toString());
    }
    if (copy) {
      return FileStorage.open(at, FileAccess.READ_ONLY, LockMode.SHARED_READER);
    }
    return LayerFiles.claim(at);
  }

  private static void move(Steps steps, AdoptPlan plan, List<FileStorage> held) {
    PoolDirectory poolDir = steps.poolDir();
    for (int i = 0; i < plan.files().size(); i++) {
      int number = i;
      steps.step("mark", () -> mark(held.get(number), plan, number));
    }
    for (AdoptedFile file : plan.files()) {
      steps.step(
          "move",
          () -> {
            Path target = file.target(poolDir);
            if (!Files.exists(target) || Fence.isSameFile(file.source(), target)) {
              steps.fence().replace(file.source(), target);
            }
          });
    }
    steps.step(
        null,
        () -> {
          Set<Path> folders = new TreeSet<>();
          plan.files().forEach(file -> folders.add(LayerFiles.folderOf(file.source())));
          Directories.flush(poolDir.folder());
          for (Path folder : folders) {
            if (Files.isDirectory(folder)) {
              Directories.flush(folder);
            }
          }
        });
  }

  private void copy(Steps steps, AdoptPlan plan, List<FileStorage> held) {
    for (int i = 0; i < plan.files().size(); i++) {
      int number = i;
      Path target = plan.files().get(i).target(steps.poolDir());
      steps
          .step(
              "copy",
              () -> {
                if (!Files.exists(target)) {
                  copy(steps.fence(), held, target, plan, number);
                }
              })
          .step(
              "publish",
              () -> {
                if (!Files.exists(target)) {
                  steps.fence().publish(target);
                }
              });
    }
    steps.step(null, () -> Directories.flush(steps.poolDir().folder()));
  }

  /// Copies one file. Without reflinks, first checks that all remaining files will fit.
  private void copy(Fence fence, List<FileStorage> held, Path target, AdoptPlan plan, int number)
      throws IOException {
    FileStorage from = held.get(number);
    try (FileStorage to = fence.createStaged(target, LockMode.WRITER)) {
      FileCopy.inheritAttributes(from.path(), to);
      long size = from.size();
      if (!FileCopy.reflink(from, 0, to, 0, size)) {
        long need = 0;
        for (FileStorage left : held.subList(number, held.size())) {
          need += left.allocatedBytes();
        }
        FreeSpaceGuard.in(context, LayerFiles.folderOf(target)).require("the copy", need);
        to.truncate(size);
        FileCopy.copy(from, 0, to, 0, size);
      }
      mark(to, plan, number);
      to.flush();
    }
  }

  /// Atomically writes the backing file name and the identity to the header. Idempotent.
  private static void mark(FileStorage storage, AdoptPlan plan, int number) throws IOException {
    AdoptedFile file = plan.files().get(number);
    AdoptPlan.Disk disk = plan.disks().get((int) file.disk());
    long when = plan.when() + 2L * number;
    VarveIdentity own =
        VarveIdentity.active(file.layer(), file.parent(), disk.id(), disk.name(), when);
    String snapshot = file.snapshot();
    UUID snapshotId = file.snapshotId();
    if (snapshot != null && snapshotId != null) {
      own = own.asSnapshot(snapshot, snapshotId, when + 1);
    }
    UUID parent = file.parent();
    try (Qcow2Layer layer = MakeDisk.openIn(storage)) {
      if (isMarked(layer, file)) {
        return;
      }
      layer.setBackingAndIdentity(
          parent == null ? null : Overlays.reference(PoolDirectory.fileName(parent)), own);
    }
  }

  private static boolean isMarked(Qcow2Layer layer, AdoptedFile file) throws IOException {
    return layer.identity().map(own -> own.layerId().equals(file.layer())).orElse(false);
  }

  private boolean isUsed(PoolDirectory poolDir, AdoptPlan plan) throws IOException {
    return LayerUse.ofDisks(
        context,
        poolDir,
        plan.files().stream().map(AdoptedFile::layer).toList(),
        plan.disks().stream().map(AdoptPlan.Disk::id).toList());
  }

  /// True if recovery can roll forward. It does not repeat a copy, which would delay the waiting
  /// operation. If not even the first file was marked, the sources may have been replaced since.
  private static boolean canRollForward(PoolDirectory poolDir, AdoptPlan plan) throws IOException {
    for (AdoptedFile file : plan.files()) {
      if (plan.copy() ? !Files.exists(file.target(poolDir)) : whereIs(poolDir, file) == null) {
        return false;
      }
    }
    return isMarked(poolDir, plan.files().getFirst());
  }

  private static boolean isMarked(PoolDirectory poolDir, AdoptedFile file) throws IOException {
    Path at = whereIs(poolDir, file);
    try {
      return at != null && LayerFiles.isLayer(at, file.layer());
    } catch (ImageException _) {
      return false;
    }
  }

  private static void rollBack(Fence fence, AdoptPlan plan, AdoptedFile file) throws IOException {
    if (plan.copy()) {
      LayerFiles.undo(fence, file.target(fence.poolDir()));
    } else {
      restoreSource(fence, file);
    }
  }

  private static void restoreSource(Fence fence, AdoptedFile file) throws IOException {
    PoolDirectory poolDir = fence.poolDir();
    Path at = whereIs(poolDir, file);
    if (at == null) {
      return;
    }
    if (isMarked(poolDir, file)) {
      unmark(at, file);
    } else if (at.equals(file.source()) && file.mode().startsWith("rw")) {
      // The file was not modified, and may since have been replaced.
      return;
    }
    Path to = file.source();
    if (!at.equals(to)) {
      if (Files.exists(to) && !Fence.isSameFile(at, to)) {
        // A program has put another file there since.
        to = to.resolveSibling(to.getFileName() + "." + file.layer());
      }
      fence.move(at, to);
    }
    Fence.setMode(to, PosixFilePermissions.fromString(file.mode()));
  }

  private static void unmark(Path at, AdoptedFile file) throws IOException {
    LayerFiles.thaw(at);
    try (Qcow2Layer layer = LayerFiles.openForWriting(at)) {
      layer.setBacking(file.base());
      layer.removeIdentity();
    }
  }
}
