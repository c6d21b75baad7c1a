// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.dist;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.testkit.ToolRun;
import io.varve.tests.Checkout;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// Runs `dev/install-test-tools` on a directory that stands in for the system. Its `PATH` has only
/// basic utilities and stand-ins, so it cannot reach the real package manager.
class InstallTestToolsTest {
  private static final String POLICY = "usr/sbin/policy-rc.d";
  private static final String PRESETS = "run/systemd/system-preset";
  private static final String OWN_POLICY = "#!/bin/sh\nexit 104\n";

  /// Reports what the maintainer scripts of a new and of an upgraded package would find.
  private static final String APT_GET =
      """
      echo "apt-get $*"
      [ "$1" = install ] || exit 0
      for package in new old; do
        DPKG_MAINTSCRIPT_PACKAGE=$package "$PWD/usr/sbin/policy-rc.d" $package.service start
        echo "policy for $package: $?"
      done
      echo "preset: $(cat run/systemd/system-preset/*)"
      eval "$FAULT"
      """;

  @TempDir Path system;

  @BeforeEach
  void createSystem() throws IOException {
    String script =
        """
        mkdir -p bin sbin usr/sbin var/lib etc/apt/sources.list.d etc/systemd/system
        for tool in bash cat chmod dirname env flock grep head mkdir mv readlink rm sed sort tee touch
        do cp "$(command -v $tool)" bin/; done
        touch sbin/init
        printf 'ID=debian\\nVERSION_CODENAME=bookworm\\n' >etc/os-release
        echo 'deb http://mirror.invalid/debian bookworm main' >etc/apt/sources.list
        """;
    ToolRun.of(List.of("sh", "-ec", script), system, "").ok();
    standIn("apt-get", APT_GET);
    standIn("id", "echo 0");
    standIn("ldconfig", "");
    standIn("qemu-img", "echo qemu-img version 10.0.2");
    standIn("dpkg-query", "echo installed old; echo unpacked new");
    for (String tool : List.of("dpkg", "micromamba", "systemctl")) {
      standIn(tool, "echo \"" + tool + " $*\" >&2");
    }
  }

  @Test
  void listsEverythingBeforeItInstallsAnything() throws IOException {
    String output = install("").ok().err();

    assertThat(output.lines().takeWhile(line -> line.startsWith("install-test-tools: ")))
        .anyMatch(line -> line.endsWith("from conda-forge in " + system + "/opt/varve-mdbook"))
        .anyMatch(line -> line.contains("will add bookworm-backports"))
        .anyMatch(line -> line.contains(" openssh-server "))
        .anyMatch(line -> line.endsWith("from bookworm-backports: qemu-system-x86 qemu-utils"));
    assertThat(output).contains("micromamba create", "-t bookworm-backports qemu-system-x86");
    assertThat(system.resolve("etc/apt/sources.list.d/varve-backports.sources"))
        .content()
        .contains("URIs: http://mirror.invalid/debian\n");
  }

  @Test
  void holdsBackOnlyTheServicesOfNewPackagesAndMasksNothing() throws IOException {
    assertThat(install("").ok().err())
        .contains("policy for new: 101", "policy for old: 0", "preset: disable *")
        .doesNotContain("mask", "incomplete");

    assertThat(system.resolve("usr/sbin")).isEmptyDirectory();
    assertThat(system.resolve(PRESETS)).isEmptyDirectory();
    assertThat(install("").ok().err()).doesNotContain("dpkg --configure");
  }

  @ParameterizedTest
  @ValueSource(strings = {"", "exit 100", "kill -TERM $SCRIPT"})
  void restoresTheSystemsOwnPolicy(String fault) throws IOException {
    executable(POLICY, OWN_POLICY);

    ToolRun run = install(fault);

    assertThat(run.exit() == 0).as(run.err()).isEqualTo(fault.isEmpty());
    assertThat(run.err()).contains("policy for new: 101", "policy for old: 104");
    assertRestored();
  }

  @Test
  void theNextRunCompletesOneThatWasKilled() throws IOException {
    executable(POLICY, OWN_POLICY);
    assertThat(install("kill -KILL $SCRIPT").exit()).isEqualTo(137);

    // Until then, other installations get the answers of the system's own policy.
    String leftOver = system.resolve(POLICY).toString();
    assertThat(ToolRun.of(List.of(leftOver, "new.service", "start")).exit()).isEqualTo(104);

    assertThat(install("").ok().err()).contains("dpkg --configure -a", "policy for new: 101");
    assertRestored();
  }

  @Test
  void namesTheUnitsThatAnEarlierVersionMayHaveMasked() throws IOException {
    Path mask = system.resolve("etc/systemd/system/ssh.socket");
    Files.createSymbolicLink(mask, Path.of("/dev/null"));

    assertThat(install("").ok().err()).containsOnlyOnce("systemctl unmask ssh.socket\n");
    assertThat(mask).isSymbolicLink();
  }

  private void assertRestored() {
    assertThat(system.resolve(POLICY)).isExecutable().hasContent(OWN_POLICY);
    assertThat(system.resolve("usr/sbin").toFile().list()).hasSize(1);
    assertThat(system.resolve(PRESETS)).isEmptyDirectory();
  }

  /// @param fault a command that ends each `apt-get install`; `$SCRIPT` is the script's process
  private ToolRun install(String fault) throws IOException {
    String start =
        "exec env -i PATH=\"$1/bin\" VARVE_TEST_SYSTEM=\"$1\" FAULT=\"$2\" SCRIPT=$$ \"$0\"";
    String script = Checkout.root().resolve("dev/install-test-tools").toString();
    return ToolRun.of(List.of("sh", "-c", start, script, system.toString(), fault), system, "");
  }

  private void standIn(String name, String lines) throws IOException {
    executable("bin/" + name, "#!/bin/sh\n" + lines + "\n");
  }

  private void executable(String path, String content) throws IOException {
    Path file = Files.writeString(system.resolve(path), content);
    Files.setPosixFilePermissions(file, PosixFilePermissions.fromString("rwx------"));
  }
}
