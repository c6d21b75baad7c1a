// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.testkit.ToolRun;
import io.varve.tests.vm.TestVm;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/// `snapshot files` with the guest's own paths. The VM's first disk has data, and its second has
/// `/boot`, a copy of the root, and the root.
@Tag("interop")
class GuestPathsIT {
  private static final String DISKS =
      """
      set -e
      mkdir -p boot data/db root/{etc,boot,www,tmp,proc,manual,mnt/nas,mnt/gone,'srv/my data'}
      printf kernel >boot/vmlinuz; printf rows >data/db/table
      printf hidden >'root/srv/my data/underneath'
      ln -s '/srv/my data/db' root/db
      cat >root/etc/fstab <<'END'
      # /dev/vda2 / ext4 defaults 0 1
      UUID="0B7F5A52-1111-4222-8333-444455556666" / ext4 defaults 0 1
      PARTUUID=01234567-89ab-4cde-8f01-23456789abcd /boot/ ext4 defaults 0 2
      /dev/disk/by-label/data /srv/my\\040data ext4 defaults 0 2
      /db /www none bind
      nas:/export /mnt/nas nfs defaults
      /dev/vdc1 /mnt/gone ext4 nofail
      tmpfs /tmp tmpfs defaults
      END
      truncate -s 8M system.raw
      printf '%s\\n' 'label: gpt' 'start=2048,size=4096,uuid=01234567-89ab-4cde-8f01-23456789abcd' \\
        start=6144,size=4096 start=10240,size=4096 | sfdisk system.raw
      mke2fs -qF -d boot -E offset=1048576 system.raw 2M
      mke2fs -qF -d root -E offset=3145728 system.raw 2M
      printf shop >root/etc/hostname
      mke2fs -qF -d root -E offset=5242880 -U 0b7f5a52-1111-4222-8333-444455556666 system.raw 2M
      mke2fs -q -d data -L data data.raw 2M
      """;

  @TempDir static Path folder;

  private static Cli varve;

  @BeforeAll
  static void snapshotAndBackUp() throws IOException {
    ToolRun.of(List.of("bash"), folder, DISKS).ok();
    varve = new Cli(folder.resolve("home"));
    varve.ok("pool", "create", "main", folder + "/pool");
    TestVm vm = new TestVm("guest-paths", disk("data"), disk("system"));
    varve.ok("vm", "add", "shop", vm.address());
    Path password = Files.writeString(folder.resolve("password"), "secret");
    varve.ok("repo", "add", "safe", folder + "/repo", "--password-file=" + password);
    vm.end();
    for (String name : List.of("old", "new")) {
      varve.ok("vm", "snapshot", "shop@" + name);
      varve.ok("backup", "create", "shop", "safe");
    }
    varve.ok("snapshot", "create", "system@alone");
  }

  private static Path disk(String name) {
    varve.ok("disk", "import", name, folder + "/" + name + ".raw", "--format=raw");
    return Path.of(varve.ok("disk", "path", name).out().strip());
  }

  @ParameterizedTest
  @CsvSource({
    "shop@old, /etc/hostname, shop",
    "main/shop@old, /boot/vmlinuz, kernel",
    "shop@old, /boot/../db/table, rows",
    "shop@old, /www/table, rows",
    "system@old, /srv/my data/db/table, rows",
    "data@old, /db/table, rows",
    "repo::safe/shop@old, /db/table, rows",
    "repo::safe/system, /etc/hostname, shop",
  })
  void aPathIsTheGuests(String snapshot, String path, String content) {
    assertThat(varve.ok("snapshot", "files", snapshot, path, "--stdout").out()).isEqualTo(content);
  }

  @Test
  void theNewestBackupIsTheDefault() {
    assertThat(varve.ok("snapshot", "files", "repo::safe/shop").err())
        .contains("repo::safe/shop@new");
  }

  @ParameterizedTest
  @CsvSource({
    "shop@old, /mnt/nas, nas:/export",
    "shop@old, /mnt/gone/file, /dev/vdc1",
    "shop@old, /tmp, tmpfs",
    "shop@old, /proc, memory",
    "shop@old, /manual, 2 of main/system",
    "shop@alone, /srv/my data, main/data is left out",
  })
  @Tag("slow")
  void aMountPointIsNeverListedAsEmpty(String snapshot, String path, String reason) {
    assertThat(varve.refused(2, "snapshot", "files", snapshot, path).err()).contains(reason);
  }

  @Test
  void aSelectedVolumeNamesWhatTheGuestMountsOverIt() {
    assertThat(varve.refused(2, "snapshot", "files", "system@old", "/boot", "--partition=3").err())
        .contains("the guest mounts /boot");
    Cli.Result copy =
        varve.ok(
            "snapshot", "files", "system@old", "/srv", "--partition=3", "--to=" + folder + "/srv");
    assertThat(copy.err()).contains("not copied", "/srv/my data");
    assertThat(folder.resolve("srv/my data/underneath")).hasContent("hidden");
  }

  @Test
  void aCopyIncludesMountsAndFailsForThoseThatItLacks() {
    Path out = folder.resolve("all");
    Cli.Result result = varve.run("snapshot", "files", "shop@old", "/", "--to=" + out);
    assertThat(result.code()).isOne();
    assertThat(result.err())
        .contains("incomplete", "/mnt/nas", "/mnt/gone")
        .doesNotContain("tmpfs");
    assertThat(out.resolve("boot/vmlinuz")).hasContent("kernel");
    assertThat(out.resolve("srv/my data/db/table")).hasContent("rows");
    assertThat(out.resolve("srv/my data/underneath")).doesNotExist();
  }
}
