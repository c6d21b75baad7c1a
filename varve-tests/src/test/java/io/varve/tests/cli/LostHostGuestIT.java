// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.testkit.GuestConsole;
import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.ToolRun;
import io.varve.tests.Checkout;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.condition.EnabledIfSystemProperty;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// Loses a host with the libvirt of Debian's backports and a running UEFI guest with a TPM, and
/// types the three commands of the guide on the system's older libvirt. Needs root.
@EnabledIfSystemProperty(named = "varve.iterations", matches = "\\d+")
@Tag("libvirt")
class LostHostGuestIT {
  private static final String SHOP = "shop";
  private static final Duration LONGEST = Duration.ofMinutes(20);

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void threeCommandsBringTheGuestBackOnAnOlderLibvirt(boolean inPlace) throws Exception {
    try (LibvirtDaemon libvirt = LibvirtDaemon.start()) {
      Path remote = Files.createDirectory(libvirt.images().resolve("remote"));
      Files.writeString(remote.resolve("password"), "secret");
      ToolRun.of(
              List.of(
                  Checkout.root().resolve("dev/with-libvirt-backports").toString(),
                  System.getProperty("java.home") + "/bin/java",
                  "--enable-native-access=ALL-UNNAMED",
                  "-Dvarve.root=" + Checkout.root(),
                  "-Dvarve.home=" + System.getProperty("varve.home"),
                  "-cp",
                  System.getProperty("java.class.path"),
                  OldHost.class.getName(),
                  remote.toString(),
                  String.valueOf(inPlace)),
              LONGEST)
          .ok();
      assertThat(Files.readString(remote.resolve("version"))).isNotEqualTo(version(libvirt));

      addRepositoryAndPool(libvirt, remote);
      Path log = libvirt.images().resolve("restored.console");
      // The restored serial port is a pty, which exists long before the kernel runs.
      Process reader =
          new ProcessBuilder(
                  "bash",
                  "-c",
                  "until p=$(virsh -c \"$0\" ttyconsole shop 2>/dev/null); do sleep 0.3; done; exec"
                      + " cat $p",
                  libvirt.uri())
              .redirectOutput(log.toFile())
              .start();
      try {
        varve(
            libvirt,
            "vm restore repo::offsite --all --pool main --start --take-over --yes --libvirt "
                + libvirt.uri());
        // The guest boots only with its UEFI variables, and continues from its backup.
        GuestConsole console = new GuestConsole(log);
        assertThat(Long.parseLong(console.awaitLine("writing after "))).isPositive();
        console.awaitProgress();
      } finally {
        reader.destroyForcibly();
      }
      assertThat(libvirt.virsh("domuuid", SHOP).ok().out())
          .isEqualTo(Files.readString(remote.resolve("uuid")));
      assertThat(libvirt.images().resolveSibling("libvirt/qemu/log/shop-swtpm.log"))
          .content()
          .as("libvirt has kept the TPM")
          .doesNotContain("manufacturing");
      assertThat(varve(libvirt, "vm protect shop --show -H"))
          .contains("keep\t7d", "to\trepo::offsite");
      varve(libvirt, "status");
    }
  }

  private static String version(LibvirtDaemon libvirt) throws IOException {
    return libvirt.virsh("version", "--daemon").ok().out();
  }

  private static void addRepositoryAndPool(LibvirtDaemon libvirt, Path remote) throws IOException {
    Path pool = Files.createDirectory(libvirt.images().resolve("pool"));
    LibvirtDaemon.give(pool);
    varve(libvirt, "repo add offsite %s/vms --password-file %<s/password".formatted(remote));
    varve(libvirt, "pool create main " + pool);
  }

  /// The environment tells the program where this daemon keeps the TPM state.
  private static String varve(LibvirtDaemon libvirt, String command) throws IOException {
    List<String> words =
        new ArrayList<>(
            List.of(
                "env",
                "VARVE_HOME=" + libvirt.images().resolve("home"),
                "XDG_CONFIG_HOME=" + libvirt.images().getParent(),
                PackagedProgram.launcher().toString()));
    words.addAll(List.of(command.split(" ")));
    return ToolRun.of(words, LONGEST).ok().out();
  }

  /// Leaves only the repository, the domain's UUID and the daemon's version.
  static final class OldHost {
    private OldHost() {}

    public static void main(String[] arguments) throws IOException {
      Path remote = Path.of(arguments[0]);
      try (LibvirtDaemon libvirt = LibvirtDaemon.start()) {
        UefiGuest.define(libvirt, SHOP, libvirt.images().resolve("old"));
        libvirt.virsh("start", SHOP).ok();
        libvirt.console(SHOP).awaitProgress();
        addRepositoryAndPool(libvirt, remote);
        varve(
            libvirt,
            "vm protect %s#%s --keep 7d --to repo::offsite%s"
                .formatted(
                    libvirt.uri(),
                    SHOP,
                    Boolean.parseBoolean(arguments[1]) ? " --leave-disks" : ""));
        Files.writeString(remote.resolve("uuid"), libvirt.virsh("domuuid", SHOP).ok().out());
        Files.writeString(remote.resolve("version"), version(libvirt));
      }
    }
  }
}
