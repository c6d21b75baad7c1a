// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.export;

import io.varve.api.export.DetachedDisk;
import io.varve.engine.DiskAddress;
import io.varve.engine.NotFoundException;
import io.varve.engine.Pause;
import io.varve.engine.ProblemCode;
import io.varve.engine.serve.Attachment;
import io.varve.engine.serve.DiskHost;
import io.varve.engine.serve.ExportConfig;
import io.varve.engine.serve.ExportControl;
import io.varve.engine.shared.DiskOwner;
import io.varve.ops.OperationContext;
import io.varve.ops.sharing.ForcedDetach;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// One detach request.
///
/// @param word a disk, a snapshot, a pool or a pattern
record Detach(OperationContext context, String word, boolean force) {
  private static final Duration POLL = Duration.ofMillis(50);
  private static final int MAX_POLLS = 100;

  /// @param absent why there was no export; null if there was one
  /// @param revokedOn see [DetachedDisk]
  private record Removed(
      List<String> servedBy, @Nullable NotFoundException absent, @Nullable String revokedOn) {}

  private DiskHost host() {
    return context.internals().diskHost();
  }

  DetachedDisk run(@Nullable String vm, boolean live) throws IOException {
    ExportHandlers.requireVm(live, vm);
    if (vm != null && live) {
      DiskHost.Taken taken = unplug(vm);
      String device = taken.device() == null ? taken.defined() : taken.device();
      return result(remove(), vm, device, taken.device() != null, false);
    }
    Removed removed = remove();
    // The definition may name an export that is gone, and the VM cannot start until that is fixed.
    DiskHost.Defined defined =
        vm == null ? null : host().define(vm, DiskAddress.parse(word), socket(host()), false);
    String device = defined == null ? null : defined.device();
    if (removed.absent != null && device == null) {
      throw removed.absent;
    }
    return result(removed, vm, device, false, defined != null && defined.running());
  }

  /// Removes the export if there is one, also while the server is stopped.
  void removeExport() throws IOException {
    NotFoundException absent = remove().absent;
    if (absent != null && absent.code() == ProblemCode.NO_SERVER) {
      ExportConfig.read(context.home()).remove(word);
    }
  }

  private DetachedDisk result(
      Removed removed,
      @Nullable String vm,
      @Nullable String device,
      boolean live,
      boolean restart) {
    String absent = removed.absent == null ? null : removed.absent.reason();
    return new DetachedDisk(
        word, removed.servedBy, absent, removed.revokedOn, vm, device, live, restart);
  }

  /// The NBD socket of this home's server, which need not be running.
  static Path socket(DiskHost host) {
    String server = host.announced();
    return Path.of(server == null ? "" : server.substring(server.indexOf(':') + 1))
        .resolveSibling(DiskHost.NBD_SOCKET);
  }

  private DiskHost.Taken unplug(String vm) {
    ExportControl server = host().exports();
    // QEMU flushes a disk before it closes it, and pauses its guest until a server answers.
    server.list();
    DiskAddress address = host().find(DiskAddress.parse(word)).address();
    DiskHost.Taken taken = host().take(vm, address, socket(host()));
    for (int i = 0; taken.device() != null && i < MAX_POLLS && hasClient(server, address); i++) {
      Pause.REAL.pause(POLL);
    }
    return taken;
  }

  private static boolean hasClient(ExportControl server, DiskAddress disk) {
    return server.list().stream()
        .anyMatch(each -> each.disk().equals(disk.toString()) && each.clients() > 0);
  }

  /// This home's server revokes its own attachments. Any other is revoked in the pool.
  private Removed remove() throws IOException {
    String ownerHost = force && context.cluster().isPresent() ? prepareOwner() : null;
    List<String> servedBy = List.of();
    NotFoundException absent = null;
    try {
      servedBy = host().exports().detach(word, force);
    } catch (NotFoundException e) {
      absent = e;
    }

    DiskAddress disk = force ? disk() : null;
    if (disk == null) {
      return new Removed(servedBy, absent, null);
    }
    if (absent != null && absent.code() == ProblemCode.NO_SERVER) {
      ExportConfig config = ExportConfig.read(context.home());
      absent = config.remove(disk.toString()) ? null : absent;
      servedBy = config.wordsFor(disk);
    }
    Attachment revoked = host().attachments().revoke(disk);
    String revokedOn = revoked == null ? ownerHost : revoked.owner().hostName();
    return new Removed(servedBy, revokedOn == null ? absent : null, revokedOn);
  }

  /// Returns the host that loses the disk, or null for none or a local attachment. A VM that opens
  /// the file itself, or whose client has left, has an owner but no attachment.
  private @Nullable String prepareOwner() {
    DiskAddress disk = disk();
    DiskOwner owner = disk == null ? null : context.internals().owners().of(disk);
    if (owner == null || !owner.isExclusive()) {
      return null;
    }
    ForcedDetach.prepare(context, owner);
    boolean local = owner.host().id().equals(context.internals().owners().self().id());
    return local && owner.served() ? null : owner.host().name();
  }

  /// The disk that the word names; null for a pool, a pattern, a snapshot or an unknown name.
  private @Nullable DiskAddress disk() {
    if (ExportConfig.isPattern(word)
        || word.contains("@")
        || (!word.contains("/")
            && context.internals().poolsWithoutSpace().stream()
                .anyMatch(pool -> pool.name().equals(word)))) {
      return null;
    }
    try {
      return host().find(DiskAddress.parse(word)).address();
    } catch (NotFoundException _) {
      return null;
    }
  }
}
