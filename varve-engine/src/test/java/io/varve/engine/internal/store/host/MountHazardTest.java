// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.host;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.ffi.internal.Mount;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class MountHazardTest {
  private static final String NO_CACHE =
      "acregmin=0,acregmax=0,acdirmin=0,acdirmax=0,lookupcache=none";

  @TempDir Path folder;

  private @Nullable MountHazard hazard(String type, String options) throws IOException {
    String table = "30 1 0:50 / %s rw shared:1 - %s server:/x %s".formatted(folder, type, options);
    return MountHazard.of(Mount.find(table, folder), folder);
  }

  @Test
  void findsTheVisibleMountOfADirectory() {
    String table =
        """
        1 0 8:1 / / rw - ext4 /dev/sda1 rw
        2 1 0:5 / /srv/my\\040pool/hidden rw - tmpfs tmpfs rw
        3 1 0:6 / /srv/my\\040pool rw shared:3 - nfs4 h:/p rw,vers=4.2
        """;

    assertThat(Mount.find(table, Path.of("/srv/my pool/hidden")))
        .isEqualTo(
            new Mount("3", "0:6", "/srv/my pool", "nfs4", "h:/p", Map.of("rw", "", "vers", "4.2")));
    assertThat(Mount.find(table, Path.of("/srv/my pools")).type()).isEqualTo("ext4");
  }

  @Test
  void localFileSystemsAndCephFsAreSafe() throws IOException {
    for (String type : List.of("ext4", "xfs", "zfs", "fuseblk", "ceph", "fuse.ceph-fuse")) {
      assertThat(hazard(type, "rw")).as(type).isNull();
    }
    assertThat(hazard("fuse.sshfs", "rw").reason()).contains("fuse.sshfs");
    assertThat(hazard("cifs", "rw")).isNotNull();
  }

  @ParameterizedTest
  @CsvSource(
      delimiter = '|',
      textBlock =
          """
          vers=4.2,hard                     | caches
          vers=4.2,hard,lookupcache=none    | caches
          vers=4.2,hard,%s,lookupcache=pos  | caches
          vers=3,hard,%s                    | version
          vers=4.0,hard,%s                  | version
          vers=4.1,soft,%s                  | time out
          vers=4.1,hard,%s,local_lock=all   | locks local
          """)
  void namesWhatIsWrongWithAnNfsMount(String options, String reason) throws IOException {
    MountHazard hazard = hazard("nfs4", options.formatted(NO_CACHE));

    assertThat(hazard.reason()).contains(reason);
    assertThat(hazard.fix())
        .contains("server:/x " + folder + " nfs4 hard,actimeo=0,lookupcache=none 0 0");
  }

  @Test
  void nfsWithoutCachesIsSafeUnlessItRecoversLostLocks() throws IOException {
    String options = "rw,vers=4.2,hard,local_lock=none," + NO_CACHE;
    assertThat(hazard("nfs4", options)).isNull();

    Files.writeString(folder.resolve("recover_lost_locks"), "Y\n");
    assertThat(hazard("nfs4", options).fix()).contains("recover_lost_locks");
  }

  @Test
  void readsTheSettingsOfAGlusterClient() throws IOException {
    assertThat(hazard("fuse.glusterfs", "rw").reason()).contains("cannot be read");

    meta("root/private", "entry_timeout = 1.000000\nattribute_timeout = 0.000000\n");
    meta("graphs/active/v-client-0/type", "protocol/client\n");
    meta("graphs/active/v-md-cache/type", "performance/md-cache\n");
    assertThat(hazard("fuse.glusterfs", "rw").fix())
        .contains("client.strict-locks on performance.stat-prefetch off", "entry-timeout=0");

    meta("root/private", "entry_timeout = 0.000000\nattribute_timeout = 0.000000\n");
    meta("graphs/active/v-client-0/options/strict-locks", "on\n");
    meta("graphs/active/v-md-cache/type", "debug/io-stats\n");
    assertThat(hazard("fuse.glusterfs", "rw")).isNull();
  }

  private void meta(String name, String content) throws IOException {
    Path file = folder.resolve(".meta").resolve(name);
    Files.createDirectories(file.getParent());
    Files.writeString(file, content);
  }
}
