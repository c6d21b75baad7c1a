// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.snapshot.compute;

import io.varve.engine.NotFoundException;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.access.machine.VmSession;
import io.varve.engine.internal.access.open.NewImage;
import io.varve.engine.internal.store.journal.Args;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.vm.VmDisk;
import io.varve.engine.vm.VmException;
import io.varve.image.ImageInUseException;
import io.varve.image.qcow2.InternalSnapshot;
import io.varve.image.qcow2.Qcow2Layer;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Changes an image that contains compute snapshots: directly if it is offline, and otherwise
/// through the VM that has it open.
final class ImageOwner {
  private final VmConnector connector;
  private final Path file;
  private final UUID layer;
  private final boolean quiesce;
  private final @Nullable String vm;

  /// @param args an intent with the image's `file` and `layer`, the `vm` that has it open, and
  ///   `quiesce` if the operation freezes the guest
  ImageOwner(VmConnector connector, PoolDirectory poolDir, Args args) {
    this.connector = connector;
    this.file = poolDir.file(args.text("file"));
    this.layer = args.id("layer");
    this.quiesce = args.flag("quiesce");
    this.vm = args.textOrNull("vm");
  }

  /// Waits for the pending requests of an earlier operation, and thaws a guest that a crashed one
  /// has frozen. Returns true if a VM has loaded a snapshot.
  ///
  /// @param crashed true if the operation's process died; an offline image is then repaired
  boolean settle(boolean crashed) throws IOException {
    boolean loaded = settleVm();
    try {
      if (crashed) {
        OfflineComputeSnapshot.repair(file);
      } else {
        LayerFiles.claim(file).close();
      }
      return loaded;
    } catch (ImageInUseException e) {
      try (VmSession session = connector.search().holding(file, e)) {
        if (crashed && quiesce) {
          session.vm().recover(List.of(), true);
        }
        return session.vm().inside().settle();
      }
    }
  }

  /// A libvirt domain stops during some requests, and has no image open at that time.
  private boolean settleVm() throws IOException {
    if (vm == null) {
      return false;
    }
    try (VmSession session = connector.writer(vm)) {
      return session.vm().inside().settle();
    } catch (VmException | NotFoundException _) {
      // The caller checks the image locks next.
      return false;
    }
  }

  /// Makes the VM that has the image open discard a request's result, which is recorded elsewhere.
  void forget() throws IOException {
    try (VmSession session = connector.search().of(file)) {
      if (session != null) {
        forget(session);
      }
    }
  }

  static void forget(VmSession session) {
    try {
      session.vm().inside().forget();
    } catch (VmException _) {
      // The next request to load a snapshot discards it.
    }
  }

  /// Reads the image's current size and snapshot table.
  NewImage look() throws IOException {
    try (Qcow2Layer opened = LayerFiles.openToInspect(file)) {
      LayerFiles.requireLayer(opened, layer);
      return NewImage.of(opened);
    }
  }

  Optional<InternalSnapshot> find(String name) throws IOException {
    return look().inside().stream().filter(entry -> entry.name().equals(name)).findFirst();
  }

  void delete(InternalSnapshot entry) throws IOException {
    try (Qcow2Layer open = LayerFiles.openActive(file, layer)) {
      open.snapshots().delete(entry);
      open.flush();
    } catch (ImageInUseException e) {
      try (VmSession session = connector.search().holding(file, e)) {
        VmDisk disk = VmConnector.disk(session, file).orElseThrow(() -> e);
        session.vm().inside().delete(disk, entry.name(), entry.id());
      }
    }
  }
}
