// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.cli.Main;
import io.varve.testkit.Extended;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.Random;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/// Copies to another home through a real ssh, whose key may receive and do nothing else.
@Timeout(300)
@Tag("slow")
class CopySshIT {
  private static final int MIB = 1 << 20;

  @TempDir Path folder;
  private Cli there;

  @BeforeEach
  void pool() {
    there = new Cli(folder.resolve("there"));
    there.ok("pool", "create", "backup", folder.resolve("backup").toString());
  }

  /// The receiving program, as the other host has it.
  private Path receiver(String before) throws Exception {
    Path script = folder.resolve("receive");
    Files.writeString(
        script,
        """
        #!/bin/bash
        export VARVE_HOME=%s
        %s '%s/bin/java' --enable-native-access=ALL-UNNAMED -XX:TieredStopAtLevel=1 -cp '%s' %s disk receive backup
        """
            .formatted(
                folder.resolve("there"),
                before,
                System.getProperty("java.home"),
                System.getProperty("java.class.path"),
                Main.class.getName()));
    return script;
  }

  private Cli here(SshDaemon ssh) {
    Cli here = new Cli(folder.resolve("here"), Map.of("VARVE_SSH", ssh.client()));
    here.ok("pool", "create", "main", folder.resolve("main").toString());
    here.ok("disk", "create", "main/shop", "16M");
    return here;
  }

  private static byte[] noise(int length) {
    byte[] bytes = new byte[length];
    new Random(1).nextBytes(bytes);
    return bytes;
  }

  private void assertSame(Cli here) {
    byte[] copy = there.ok("disk", "read", "backup/shop", "0", "16M").bytes();
    assertThat(copy).isEqualTo(here.ok("disk", "read", "main/shop", "0", "16M").bytes());
  }

  @Test
  void aKeyMayAddAndDoNothingElse() throws Exception {
    try (SshDaemon ssh = SshDaemon.start(folder.resolve("ssh"), "bash " + receiver(""))) {
      Cli here = here(ssh);
      here.ok(noise(MIB), "disk", "write", "shop", "0");
      here.ok("snapshot", "create", "shop@one");
      here.ok("disk", "write", "shop", "2M", "--pattern", "7", "--length", "1M");
      assertThat(here.ok("replica", "send", "shop", ssh.place("backup")).out())
          .contains("sent 2 snapshots");
      assertSame(here);
      here.ok("disk", "write", "shop", "0", "--pattern", "8", "--length", "64K");
      here.ok("replica", "send", "shop", ssh.place("backup"), "--follow");
      assertSame(here);
      assertThat(here.ok("replica", "send", "shop", ssh.place("backup")).out())
          .contains("nothing has changed");
      // Whatever is asked for, the key runs its one command, which takes no other pool's name.
      here.ok("replica", "send", "shop", ssh.place("elsewhere"));
      assertThat(there.ok("pool", "list", "-H").out().lines()).hasSize(1);
    }
    // The other side is away.
    here().ok("disk", "write", "shop", "0", "--pattern", "9", "--length", "64K");
    Cli.Result upkeep = here().run("upkeep");
    assertThat(upkeep.code()).isEqualTo(1);
    assertThat(upkeep.out()).contains("! main/shop: not replicated to ssh://127.0.0.1");
    assertThat(here().ok("replica", "list").out()).contains("LAST SENT", "Connection refused");
  }

  private Cli here() {
    return new Cli(folder.resolve("here"), Map.of("VARVE_SSH", "ssh -F none -T"));
  }

  @Test
  @Extended
  void aStreamThatWasCutGoesOnWhereItStopped() throws Exception {
    Path script = receiver("dd bs=64K iflag=count_bytes count=6000000 status=none |");
    try (SshDaemon ssh = SshDaemon.start(folder.resolve("ssh"), "bash " + script)) {
      Cli here = here(ssh);
      here.ok(noise(12 * MIB), "disk", "write", "shop", "0");
      Cli.Result cut = here.run("replica", "send", "shop", ssh.place("backup"));
      assertThat(cut.code()).isEqualTo(1);
      assertThat(cut.err()).contains("broke", "resumes where it stopped");
      receiver("");
      assertThat(here.ok("replica", "send", "shop", ssh.place("backup")).out())
          .contains("resumed after");
      assertSame(here);
    }
  }
}
