// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.engine;

import static io.varve.testkit.ThreeHosts.MOUNT;
import static org.assertj.core.api.Assertions.assertThat;

import io.varve.testkit.ThreeHosts;
import io.varve.testkit.ToolRun;
import io.varve.tests.Checkout;
import java.io.IOException;
import java.nio.file.Path;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// Two hosts on real GlusterFS, which by default caches file sizes for a second.
@Tag("cluster")
class UnsafeMountIT {
  private static final String VARVE =
      Path.of(System.getProperty("varve.home"), "bin/varve").toString();
  private static final String PLAIN = "/mnt/plain";

  @TempDir Path folder;
  private ThreeHosts hosts;

  @BeforeEach
  void start() throws IOException {
    hosts = ThreeHosts.start(Checkout.root(), folder, ThreeHosts.Store.GLUSTER);
  }

  @AfterEach
  void stop() throws IOException {
    if (hosts != null) {
      hosts.close();
    }
  }

  private ToolRun varve(int host, String arguments) throws IOException {
    return hosts.run(host, (VARVE + " " + arguments).split(" "));
  }

  private void mountPlain(int host, String options) throws IOException {
    String script = "mkdir -p $0; umount $0; mount -t glusterfs -o $1 store:/pool $0";
    hosts.run(host, "sh", "-c", script, PLAIN, options).ok();
  }

  @Test
  void aDefaultMountWorksFromOneHostUntilItsOptionsAreFixed() throws IOException {
    mountPlain(1, "defaults");
    varve(1, "pool create main " + PLAIN + "/main").ok();

    // The second host's own mount is safe, but the first one would overwrite its transactions.
    assertThat(varve(2, "pool rescan " + MOUNT + "/main").ok().err()).contains("only read");
    ToolRun refused = varve(2, "disk create main/second 1M");
    assertThat(refused.exit()).isOne();
    Matcher options = Pattern.compile("options (\\S+)\\. ").matcher(refused.err());
    assertThat(options.find()).as(refused.err()).isTrue();

    mountPlain(1, options.group(1));
    varve(1, "disk create main/first 1M").ok();
    varve(2, "disk create main/second 1M").ok();
    assertThat(varve(1, "disk list -H").ok().out()).contains("first", "second");
  }
}
