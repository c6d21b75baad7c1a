// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.testkit.ToolRun;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/// `snapshot files` on guests whose fstab does not describe all that they mount.
@Tag("interop")
class UnlistedMountsIT {
  private static final String DISKS =
      """
      set -e
      disk() {
        truncate -s 6M $1.raw
        printf '%s\\n' start=2048,size=4096 start=6144,size=4096 | sfdisk $1.raw
        mke2fs -qF -d $2 -E offset=1048576 $1.raw 2M
        mke2fs -qF -d $3 -E offset=3145728 $1.raw 2M
      }
      mkdir -p data {one,two}/etc one/srv/manual
      mkdir -p root/{etc/systemd/system,etc/auto.master.d,srv/my-db,opt/empty,var/tmp,var/masked}
      mkdir -p root/{home,nas/direct,media/usb,export,nothing}
      printf rows >data/table; printf stale >root/srv/my-db/table
      echo '/dev/vda1 / ext4' | tee one/etc/fstab >root/etc/fstab
      echo '/dev/vda2 / ext4' >two/etc/fstab
      (
        cd root/etc
        printf '/dev/vda2 /media/usb ext4 noauto\\n/media /export none rbind\\n' >>fstab
        printf '#/nothing auto.old\\n/home auto.home\\n+dir:/etc/auto.master.d\\n' >auto.master
        echo '/- file:/etc/auto.direct' >auto.master.d/nas.autofs
        echo '/nas/direct nas:/export' >auto.direct
        cd systemd/system
        printf '[Mount]\\nWhat=nas:/db\\nType=nfs\\n' | tee 'srv-my\\x2ddb.mount' >opt-empty.mount
        printf '[Mount]\\nWhat=tmpfs\\nType=tmpfs\\n' >var-tmp.mount
        ln -s /dev/null var-masked.mount
      )
      disk units root data; disk manual one data; disk dual one two
      """;

  @TempDir static Path folder;
  @TempDir Path out;

  private static Cli varve;

  @BeforeAll
  static void snapshot() throws IOException {
    ToolRun.of(List.of("bash"), folder, DISKS).ok();
    varve = new Cli(folder.resolve("home"));
    varve.ok("pool", "create", "main", folder + "/pool");
    for (String name : List.of("units", "manual", "dual")) {
      varve.ok("disk", "import", name, folder + "/" + name + ".raw", "--format=raw");
      varve.ok("snapshot", "create", name + "@s");
    }
  }

  @ParameterizedTest
  @CsvSource({
    "units@s, /srv, 1, not copied: the guest mounts /srv/my-db",
    "units@s, /srv/my-db/table, 0, the guest mounts /srv/my-db",
    "units@s, /srv/my-db/new, 2, the guest mounts /srv/my-db",
    "units@s, /opt/empty, 2, opt-empty.mount",
    "units@s, /var, 0, not copied: the guest mounts /var/tmp",
    "units@s, /home, 2, /etc/auto.master",
    "units@s, /nas, 0, not copied: the guest mounts /nas/direct",
    "units@s, /media, 0, noauto",
    "units@s, /media/usb/table, 0, noauto",
    "units@s, /nothing, 0, empty on volume 1 (ext)",
    "manual@s, /srv, 0, fstab: 2 (ext)",
    "dual@s, /etc, 2, --partition 1 or --partition 2",
  })
  @Tag("slow")
  void aCopyNamesWhatItMayLack(String snapshot, String path, int code, String message) {
    Cli.Result result = varve.run("snapshot", "files", snapshot, path, "--to=" + out + "/copy");
    assertThat(result.err().replaceAll("\\s+", " ")).contains(message).doesNotContain("masked");
    assertThat(result.code()).isEqualTo(code);
  }

  @Test
  void aPathApartFromAllMountsHasNoWarning() {
    assertThat(varve.ok("snapshot", "files", "units@s", "/etc").err()).isEmpty();
  }

  @Test
  void oneOfSeveralRootsCanBeSelected() {
    assertThat(
            varve
                .ok("snapshot", "files", "dual@s", "/etc/fstab", "--partition=2", "--stdout")
                .out())
        .contains("vda2");
  }

  @Test
  void aRecursiveBindMountIncludesTheMountsOfItsSource() {
    varve.ok("snapshot", "files", "units@s", "/export", "--to=" + out + "/copy");
    assertThat(out.resolve("copy/usb/table")).hasContent("rows");
  }
}
