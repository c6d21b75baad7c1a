// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.vm.VmException;
import io.varve.image.ImageException;
import io.varve.image.LayerFormat;
import io.varve.image.chain.Chain;
import io.varve.image.chain.ChainOptions;
import io.varve.image.op.internal.ImageDamage;
import io.varve.image.storage.ImageUse;
import io.varve.image.storage.LockMode;
import io.varve.image.words.ShellWord;
import java.io.IOException;
import java.nio.file.FileSystemException;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;

/// Refuses the damaged images of a domain that is off. They read as wrong data without an error,
/// and retention would replace the good backups with those. It takes no lock, so the domain can
/// start meanwhile.
final class StoppedImageCheck {
  private StoppedImageCheck() {}

  static void require(Definition definition, List<String> devices) throws IOException {
    for (DefinedDisk disk : definition.disks()) {
      if (devices.contains(disk.device())
          && disk.file().isPresent()
          && Stream.of("slices", "dataStore", "host")
              .noneMatch(element -> DomainStorage.contains(disk, element))) {
        require(disk, disk.file().orElseThrow());
      }
    }
  }

  private static void require(DefinedDisk disk, Path top) throws IOException {
    boolean encrypted = DomainStorage.contains(disk, "encryption");
    Optional<String> damage = damage(disk, top, encrypted);
    // The metadata of an image with a writer may be in the middle of a change. The read fails on
    // that writer's lock.
    if (damage.isEmpty() || ImageUse.of(top).written()) {
      return;
    }
    String cure =
        encrypted
            ? "Repair it with qemu-img, or restore a copy of the VM: varve vm restore SOURCE/VM"
                + " --as NAME --pool POOL"
            : "Restore a snapshot, which keeps the damaged file: varve vm revert VM@SNAPSHOT. Or copy what is readable, and give the VM that image: qemu-img convert --salvage -f %s -O qcow2 %s %s"
                .formatted(
                    ShellWord.of(DomainStorage.format(disk)),
                    ShellWord.of(top),
                    ShellWord.of(top + ".saved.qcow2"));
    throw new VmException(
        "disk %s is not read, because %s".formatted(disk.device(), damage.get()),
        StoppedDisks.isLockable(disk)
            ? cure
            : "First make sure that no other host is writing to it. " + cure);
  }

  private static Optional<String> damage(DefinedDisk disk, Path top, boolean encrypted)
      throws IOException {
    ChainOptions options =
        ChainOptions.readOnly(StoppedDisks.QEMU)
            .withBaseLock(LockMode.FORCE_SHARE)
            .withDirectIo(true);
    Chain opened;
    try {
      opened =
          Chain.open(
              top,
              LayerFormat.of(DomainStorage.format(disk)),
              encrypted ? options.withoutData() : options);
    } catch (ImageException | FileSystemException _) {
      // The read reports why it cannot open the image, unless QEMU can.
      return Optional.empty();
    }
    try (opened) {
      return ImageDamage.find(opened, !encrypted);
    }
  }
}
