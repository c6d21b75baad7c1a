// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// Only compares names, and touches no directory.
class PoolPathsTest {
  @ParameterizedTest
  @ValueSource(
      strings = {
        "/",
        "/etc",
        "/etc/cron.d",
        "/boot",
        "/dev",
        "/lib64/x",
        "/usr/local/bin",
        "/root",
        "/root/.ssh",
        "/home/ann",
        "/home/ann/.config/x",
        "/var",
        "/var/spool/cron",
        "/var/lib/mysql",
        "/var/lib/libvirt",
        "/var/lib/libvirt/qemu/nvram",
        "/var/lib/libvirt/images/.ssh",
        "/run/libvirt"
      })
  void aDirectoryOfTheSystemIsRefused(String path) {
    assertThat(PoolPaths.isSystem(Path.of(path))).isTrue();
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "/var/lib/libvirt/images",
        "/var/lib/libvirt/images/ssd",
        "/var/lib/libvirt/qemu-disks",
        "/data",
        "/srv/vms",
        "/var/vms",
        "/home/ann/Downloads",
        "/home/ann/.local/share/libvirt/images",
        "/run/media/ann/usb",
        "/library/vms"
      })
  void aCustomaryDirectoryIsAllowed(String path) {
    assertThat(PoolPaths.isSystem(Path.of(path))).isFalse();
  }
}
