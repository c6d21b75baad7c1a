// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.relocate;

import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.access.machine.VmSession;
import io.varve.engine.internal.disk.core.CopySource;
import io.varve.engine.internal.disk.core.MakeDisk;
import io.varve.engine.internal.store.journal.Journal;
import io.varve.engine.internal.store.journal.StepListOperation;
import io.varve.engine.internal.store.journal.Steps;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.Fence;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.Ownership;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.vm.VmDisk;
import io.varve.image.ImageInUseException;
import io.varve.image.Layer;
import io.varve.image.chain.Chain;
import io.varve.image.qcow2.Qcow2Create;
import io.varve.image.qcow2.Qcow2CreateOptions;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.storage.FileCopy;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import io.varve.image.storage.internal.Directories;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicReference;

/// Switches the devices of a VM from their pool disks to standalone qcow2 files. A disk that is
/// copied does not change.
///
/// A file is filled under a temporary name, and keeps that as a second name until the VM uses it.
/// Recovery therefore deletes only a file that this operation created.
public final class ReleaseDisks extends StepListOperation<ReleaseDisks.Released> {
  /// @param from the disk's active layer
  /// @param temporary beside `file`
  /// @param moved `file` is another name of `from`, which then leaves the pool
  record Released(
      UUID disk, String vm, String device, Path from, Path file, Path temporary, boolean moved) {
    private Handover handover(Context context, PoolDirectory poolDir, UUID family) {
      return new Handover(context, poolDir, family, new Handover.Device(vm, device, from, file));
    }
  }

  /// A disk to release.
  ///
  /// @param content the disk, opened so that a VM which is off cannot start
  /// @param running the VM has it open
  /// @param moved the disk is a single file, which the VM gets instead of a copy
  public record Item(
      ResolvedDisk found,
      VmDisk device,
      Chain content,
      Path file,
      boolean running,
      boolean moved) {}

  private final VmConnector connector;

  public ReleaseDisks(Context context, Journal journal, VmConnector connector) {
    super("vm-release", Released.class, context, journal);
    this.connector = connector;
  }

  @Override
  public boolean reachesOut() {
    return true;
  }

  /// Releases them, under the locks of their families. No device is switched before all files are
  /// complete.
  public void release(VmSession session, List<Item> items) throws IOException {
    List<Released> all = items.stream().map(item -> intent(session, item)).toList();
    List<Journal.Part> parts = new ArrayList<>();
    List<Handover> handovers = new ArrayList<>();
    for (int i = 0; i < all.size(); i++) {
      ResolvedDisk found = items.get(i).found;
      parts.add(part(found.poolDir(), found.disk().family(), all.get(i)));
      handovers.add(all.get(i).handover(context, found.poolDir(), found.disk().family()));
    }
    runAll(
        this,
        parts,
        first -> {
          first.onFailure(session::close);
          for (int i = 0; i < all.size(); i++) {
            Released it = all.get(i);
            Handover handover = handovers.get(i);
            Chain content = items.get(i).content;
            boolean running = items.get(i).running;
            first.step("fill", () -> fill(it, content, running));
            if (running) {
              first.step("mirror", () -> handover.copy(session, isPrefilled(content)));
            }
          }
          for (int i = 0; i < all.size(); i++) {
            Handover handover = handovers.get(i);
            boolean running = items.get(i).running;
            first.step("switch", () -> handover.complete(session, running));
          }
          first.step(null, session::close);
          items.forEach(item -> first.step(null, item.content::close));
        });
  }

  private Released intent(VmSession session, Item item) {
    Path temporary =
        item.file.resolveSibling(".varve-" + context.newId() + PoolDirectory.UNFINISHED);
    return new Released(
        item.found.disk().id(),
        session.name(),
        item.device.device(),
        item.device.file(),
        item.file,
        temporary,
        item.moved);
  }

  private void fill(Released it, Chain content, boolean running) throws IOException {
    if (it.moved) {
      Files.createLink(it.temporary, it.from);
    } else {
      copy(it, content, running);
    }
    Files.createLink(it.file, it.temporary);
    Directories.flush(LayerFiles.folderOf(it.file));
  }

  private void copy(Released it, Chain content, boolean running) throws IOException {
    try (FileStorage file = FileStorage.createPrivate(it.temporary, LockMode.WRITER)) {
      Ownership.of(it.from).giveTo(it.temporary);
      FileCopy.inheritAttributes(it.from, file);
      if (running) {
        Qcow2Create.create(file, Qcow2CreateOptions.ofSize(content.size()));
        copyFrozenLayers(content, file);
      } else {
        new CopySource(context).toQcow2File(content, file, null);
      }
      file.flush();
    }
  }

  /// The frozen layers of a disk that has shrunk do not fit into its file.
  private static boolean isPrefilled(Chain content) throws IOException {
    return content.depth() > 1 && content.layers().get(1).size() <= content.size();
  }

  /// The block copy then adds only the active layer. It would also write the holes of the others.
  private void copyFrozenLayers(Chain content, FileStorage file) throws IOException {
    if (isPrefilled(content)) {
      try (Qcow2Layer target = MakeDisk.openIn(file)) {
        List<Layer> frozen = content.layers().subList(1, content.depth());
        new CopySource(context).onto(null, Chain.of(frozen), target, "copy the snapshots' data");
      }
    }
  }

  @Override
  protected void list(Steps steps, Released it) {
    Handover handover = it.handover(context, steps.poolDir(), steps.family());
    AtomicReference<Handover.Outcome> found = new AtomicReference<>(Handover.Outcome.SWITCHED);
    steps
        .beforeRecovery(() -> found.set(handover.settle(connector)))
        .onRollback("undo", () -> discard(it, found.get()))
        .commitPoint(() -> found.get() == Handover.Outcome.SWITCHED)
        .step("define", () -> handover.updateDefinition(connector))
        .step("publish", () -> publish(it))
        .commit(_ -> {});
  }

  private static void publish(Released it) throws IOException {
    if (it.moved && Files.exists(it.temporary)) {
      delete(it.from);
      try (Qcow2Layer layer = LayerFiles.openForWriting(it.temporary)) {
        layer.removeIdentity();
      } catch (ImageInUseException _) {
        // The VM was started after an interruption. Outside a pool, the identity has no effect.
      }
    }
    delete(it.temporary);
  }

  private static void discard(Released it, Handover.Outcome found) throws IOException {
    if (!found.mayHaveWrittenTarget() && Fence.isSameFile(it.temporary, it.file)) {
      delete(it.file);
    }
    delete(it.temporary);
  }

  private static void delete(Path file) throws IOException {
    if (Files.deleteIfExists(file)) {
      Directories.flush(LayerFiles.folderOf(file));
    }
  }
}
