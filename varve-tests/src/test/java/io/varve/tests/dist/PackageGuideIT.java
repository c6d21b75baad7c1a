// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.dist;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import io.varve.cli.demo.BootSector;
import io.varve.testkit.Extended;
import io.varve.testkit.QemuTools;
import io.varve.testkit.ScratchFileSystem;
import io.varve.tests.Checkout;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// The long walk-throughs with the installed package.
@Tag("package")
class PackageGuideIT {
  /// The time between two runs of upkeep. From three hours on, retention sees a jump of the clock.
  private static final int HOURS = Integer.getInteger("varve.iterations", 0) > 0 ? 2 : 42;

  @TempDir static Path folder;

  private static PackageHost host;

  @BeforeAll
  static void install() throws Exception {
    host = PackageHost.in(folder);
    host.install();
  }

  /// Images of three makers, clones, an upgrade that breaks one, a week by the clock, a copy, and a
  /// store that gets full: typed as in the guide, with what was installed and nothing else.
  @Test
  @Extended
  void carriesAPersonThroughTheFirstHours() throws Exception {
    QemuTools.require();
    assumeTrue(
        Files.exists(Path.of("/usr/bin/faketime")) || "true".equals(System.getenv("CI")),
        "faketime is not installed");
    Path hours = Files.createDirectories(folder.resolve("hours"));
    Path script = hours.resolve("first-hours.sh");
    try (InputStream in = PackageGuideIT.class.getResourceAsStream("/hours/first-hours.sh");
        ScratchFileSystem store = ScratchFileSystem.tmpfs(hours, 160 << 20)) {
      Files.write(script, in.readAllBytes());
      host.run("ln -s '" + store.root() + "' hours/usb", false);
      assertThat(
              host.run(
                  "PATH=$PWD/root/usr/bin:$PATH bash '" + script + "' '" + hours + "' " + HOURS,
                  false))
          .contains("20 disks, main/web-001 to main/web-020", "pool main:", "no problems found");
    }
  }

  /// Each line of the guide, typed as it stands on a machine that has nothing but the package, and
  /// what happens to people in between. Takes minutes.
  @Test
  void theGuideWorksAsItStands() throws Exception {
    assumeTrue(Integer.getInteger("varve.iterations", 0) > 0, "only with -Dvarve.iterations=1");
    assumeTrue("root".equals(System.getProperty("user.name")), "only root starts a machine");
    Path given = Files.createDirectories(folder.resolve("given"));
    Files.write(given.resolve("boot-sector"), BootSector.bytes());
    for (String name : List.of("machine", "guide.sh")) {
      try (InputStream in = PackageGuideIT.class.getResourceAsStream("/hours/" + name)) {
        Files.write(given.resolve(name), in.readAllBytes());
      }
    }
    String log =
        host.run(
            """
            mkdir -p given/varve-dist/target
            cp -RL packages given/varve-dist/target/package
            cp -R '%s/docs/guide' given/
            bash given/machine given >boot.log 2>&1 || true
            cat given/log
            """
                .formatted(Checkout.root()),
            true);
    assertThat(log).contains("the guide works as it stands\n");
  }
}
