// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.backup;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.testkit.Restic;
import io.varve.testkit.ScratchFileSystem;
import java.io.IOException;
import java.nio.file.Path;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// A directory repository on a file system that cannot rewrite a file.
@Tag("slow")
class RcloneRepositoryIT {
  private static final int MIB = 1 << 20;

  @Test
  void backupsAreStoredExpiredAndRestored(@TempDir Path folder) throws IOException {
    try (ScratchFileSystem mount = ScratchFileSystem.rclone(folder);
        BackupBed bed = new BackupBed(folder)) {
      bed.add(mount.root().resolve("vms"));
      bed.createDisk("a", 32 * MIB);
      for (int round = 0; round < 2; round++) {
        bed.write("a", (long) round * MIB, 20 * MIB);
        bed.backUp("a", "1", null, true);
      }
      assertThat(bed.list()).hasSize(1);
      assertThat(bed.check(true).ok()).isTrue();

      bed.restore("a", null, "back", false, null);

      String expected = bed.content("main/a");
      assertThat(bed.content("main/back")).isEqualTo(expected);
      Restic restic = new Restic(folder.resolve("remote/vms").toString());
      restic.run("check", "--read-data").ok();
      assertThat(bed.dumped(restic, bed.list().getFirst())).isEqualTo(expected);
    }
  }
}
