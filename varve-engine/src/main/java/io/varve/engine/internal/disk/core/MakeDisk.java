// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.core;

import io.varve.engine.AlreadyExistsException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.access.open.NewImage;
import io.varve.engine.internal.store.journal.Journal;
import io.varve.engine.internal.store.journal.StepListOperation;
import io.varve.engine.internal.store.journal.Steps;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.Fence;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.tree.FreeNames;
import io.varve.image.qcow2.Qcow2Create;
import io.varve.image.qcow2.Qcow2CreateOptions;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.qcow2.format.VarveIdentity;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import io.varve.image.storage.internal.Directories;
import io.varve.image.storage.internal.ForwardingStorage;
import io.varve.image.words.ShellWord;
import java.io.IOException;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.UUID;
import java.util.stream.Collectors;

/// Creates a single-layer disk: an empty one, an import or a full clone.
///
/// 1. Journal the intent.
/// 2. Write and flush the file under a temporary name, or a block device in place.
/// 3. Publish the file. This is the commit point.
/// 4. Update the metadata.
///
/// Recovery after a crash completes step 4 if the file was published, and otherwise deletes it.
public final class MakeDisk extends StepListOperation<MakeDisk.Made> {
  record Made(UUID disk, UUID layer, String name, String file, boolean inPlace, long when) {}

  public MakeDisk(Context context, Journal journal) {
    super("disk-make", Made.class, context, journal);
  }

  @Override
  public boolean makesFamily() {
    return true;
  }

  /// The disk to create.
  ///
  /// @param file the file name to store in the metadata
  /// @param inPlace true for a block device, which has no temporary name
  public record Plan(
      PoolDirectory poolDir, String name, UUID disk, UUID layer, String file, boolean inPlace) {
    public Plan withDisk(UUID id) {
      return new Plan(poolDir, name, id, layer, file, inPlace);
    }

    Path path() {
      return poolDir.file(file);
    }

    private Fence fence() {
      return Fence.of(poolDir, family());
    }

    /// The new family's ID, which is locked during creation. It is the root layer's ID, as a rescan
    /// would assign it, so that processes with separate catalogs take the same lock.
    public UUID family() {
      return layer;
    }
  }

  /// Puts content into the new disk.
  @FunctionalInterface
  public interface Filler<T> {
    /// @param file empty storage for the image, which the caller closes if it is still open
    /// @param identity the identity to write to the header
    T fill(FileStorage file, VarveIdentity identity) throws IOException;
  }

  /// Plans a disk in a pool where its name is free.
  ///
  /// @param formatDevice on a pool that is a block device: overwrite what it holds
  public Plan plan(PoolDirectory poolDir, String name, boolean formatDevice) {
    UUID layer = context.newId();
    boolean device = !poolDir.virtual() && !Files.isDirectory(poolDir.root());
    if (device && !formatDevice) {
      throw new RefusedException(
          ProblemCode.FILE_EXISTS,
          "this would overwrite the content of the block device " + poolDir.root(),
          ("To create an empty disk on it: varve disk create %1$s SIZE --format-device; or write an"
                  + " image to it (qemu-img convert -O qcow2 IMAGE %2$s), and register that:"
                  + " varve disk register %1$s %2$s.")
              .formatted(poolDir.row().name() + "/" + name, ShellWord.of(poolDir.root())));
    }
    String file =
        poolDir.virtual()
            ? PoolDirectory.fileName(layer)
            : device ? poolDir.root().toString() : imageFile(poolDir, name);
    Plan plan = new Plan(poolDir, name, context.newId(), layer, file, device);
    requireFree(plan);
    return plan;
  }

  /// Names the file after the disk, with a suffix if a renamed disk still uses that file name.
  private String imageFile(PoolDirectory poolDir, String name) {
    Set<String> taken =
        context.read(tx -> tx.layersOfPool(poolDir.row().id())).stream()
            .map(LayerRow::file)
            .collect(Collectors.toSet());
    String file = poolDir.root().resolve(name + PoolDirectory.SUFFIX).toString();
    for (int i = 2; taken.contains(file); i++) {
      file = poolDir.root().resolve(name + "-" + i + PoolDirectory.SUFFIX).toString();
    }
    return file;
  }

  private void requireFree(Plan plan) {
    UUID pool = plan.poolDir.row().id();
    context.write(tx -> {
      if (tx.disk(pool, plan.name).isPresent()) {
        throw FreeNames.diskExists(plan.poolDir, plan.name);
      }
      if (plan.inPlace && !tx.disksOfPool(pool).isEmpty()) {
        throw new AlreadyExistsException(
            ProblemCode.DISK_EXISTS,
            "the pool is a single block device, which already holds a disk",
            "Delete that disk first.");
      }
    });
    if (!plan.inPlace && Files.exists(plan.path())) {
      throw new AlreadyExistsException(
          ProblemCode.FILE_EXISTS,
          "there is a file " + plan.path() + " already",
          "Move it away, or register it as the disk: varve disk register "
              + plan.poolDir.row().name()
              + "/NAME "
              + ShellWord.of(plan.path())
              + ".");
    }
  }

  /// Creates the disk under the lock of [Plan#family], and returns the filler's result.
  public <T> T make(Plan plan, Filler<T> filler) throws IOException {
    Made it = new Made(plan.disk, plan.layer, plan.name, plan.file, plan.inPlace, context.now());
    List<T> result = new ArrayList<>(1);
    run(
        plan.poolDir,
        plan.family(),
        it,
        steps -> {
          steps.step("fill", () -> result.add(fill(plan, filler, it.when)));
          if (!plan.inPlace) {
            steps.step("publish", () -> publish(plan));
          }
        });
    return result.getFirst();
  }

  /// The filler of an empty disk.
  public static Filler<Boolean> empty(Qcow2CreateOptions options) {
    return (file, identity) -> {
      Qcow2Create.create(file, options.withIdentity(identity));
      return true;
    };
  }

  private static <T> T fill(Plan plan, Filler<T> filler, long when) throws IOException {
    VarveIdentity identity = VarveIdentity.active(plan.layer, null, plan.disk, plan.name, when);
    try (FileStorage file = open(plan)) {
      return filler.fill(file, identity);
    }
  }

  private static void publish(Plan plan) throws IOException {
    try {
      plan.fence().publishNew(plan.path());
    } catch (FileAlreadyExistsException e) {
      throw new AlreadyExistsException(
          ProblemCode.FILE_EXISTS,
          plan.path() + " was created by another program at the same time",
          "Choose another name for the disk, or register that file: varve disk register "
              + plan.poolDir.row().name()
              + "/NAME "
              + ShellWord.of(plan.path())
              + ".");
    }
    Directories.flush(LayerFiles.folderOf(plan.path()));
  }

  private static FileStorage open(Plan plan) throws IOException {
    if (plan.inPlace) {
      return Fence.openForWriting(plan.path(), LockMode.WRITER);
    }
    return plan.fence().createStaged(plan.path(), LockMode.WRITER);
  }

  @Override
  protected void list(Steps steps, Made it) {
    Path file = steps.poolDir().file(it.file);
    UUID pool = steps.poolDir().row().id();
    steps
        .onRollback(null, () -> remove(steps.fence(), file, it))
        .commitPoint(() -> steps.crashed() && RegisterImage.isMarked(file, it.layer))
        .unlessTaken()
        .commit(() -> {
          NewImage image = NewImage.of(file);
          LayerRow layer =
              NewImage.layer(it.layer, pool, steps.family(), it.disk, it.file, it.when);
          return tx -> image.insert(tx, layer, it.name);
        });
    if (steps.recovering()) {
      // A crash while publishing can leave the staged name as a second hard link.
      steps.step(null, () -> steps.fence().discardStaged(file));
    }
  }

  /// Deletes the new file, but never another program's file of the same name.
  private static void remove(Fence fence, Path file, Made it) throws IOException {
    if (it.inPlace) {
      return;
    }
    if (RegisterImage.isMarked(file, it.layer)) {
      LayerFiles.undo(fence, file);
    } else {
      fence.discardStaged(file);
    }
  }

  /// Opens the storage that a filler got as an image, without closing it with the image.
  public static Qcow2Layer openIn(FileStorage file) throws IOException {
    return Qcow2Layer.open(ForwardingStorage.handleOn(file), LayerFiles.readWrite());
  }
}
