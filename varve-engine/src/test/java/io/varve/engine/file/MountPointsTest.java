// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.file;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.RefusedException;
import io.varve.testkit.ScratchFileSystem;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class MountPointsTest {
  @TempDir Path folder;

  @Test
  void nothingIsCreatedUnderAnEmptyMountPoint() throws IOException {
    Path point = Files.createDirectory(folder.resolve("usb drive"));
    Path fstab = folder.resolve("fstab");
    Files.writeString(
        fstab,
        "# LABEL=old %s/other ext4\nLABEL=backup %1$s/usb\\040drive ext4 nofail 0 2\n"
            .formatted(folder));
    Path link = Files.createSymbolicLink(folder.resolve("link"), point);

    for (Path path : List.of(point, point.resolve("vms"), link.resolve("vms"))) {
      assertThatThrownBy(() -> MountPoints.requireMounted(path, fstab))
          .isInstanceOf(RefusedException.class);
    }
    MountPoints.requireMounted(folder.resolve("other"), fstab);
  }

  @Test
  void aMountedDriveWithoutAPoolIsAnUnknownDrive() throws IOException {
    Path fstab = folder.resolve("fstab");
    Path vms;
    try (ScratchFileSystem drive = ScratchFileSystem.tmpfs(folder, 1 << 20)) {
      vms = drive.root().resolve("vms");
      Files.writeString(fstab, "tmpfs %s tmpfs defaults\n".formatted(drive.root()));
      MountPoints.requireMounted(vms, fstab);
      assertThat(Presence.vacant(vms).state()).isEqualTo(Presence.State.BLANK);
    }
    assertThat(Presence.vacant(vms).state()).isEqualTo(Presence.State.ABSENT);
  }

  @Test
  void aLostDirectoryIsNotCreatedAtWhatMayBeAMountPoint(@TempDir Path point) throws IOException {
    List<Path> pools = List.of(point, point.resolve("vms/pool"));
    for (Path pool : pools) {
      assertThatThrownBy(() -> MountPoints.requireNoEmptyMountPoint(pool))
          .isInstanceOf(RefusedException.class);
    }
    Files.createFile(point.resolve(".keep"));
    for (Path pool : pools) {
      MountPoints.requireNoEmptyMountPoint(pool);
    }
    try (ScratchFileSystem drive = ScratchFileSystem.tmpfs(folder, 1 << 20)) {
      MountPoints.requireNoEmptyMountPoint(drive.root());
    }
  }
}
