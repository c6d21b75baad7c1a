// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.testkit.GuestConsole;
import io.varve.testkit.GuestNumbers;
import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.ToolRun;
import io.varve.tests.Checkout;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledIfSystemProperty;

/// Types the guide's page on live restores, with a UEFI guest that writes all the time, a real
/// libvirt daemon and a real sshd. The packaged program runs as on the page.
@EnabledIfSystemProperty(named = "varve.iterations", matches = "\\d+")
@Tag("libvirt")
class DisasterRecoveryIT implements GuideIT.Host {
  private static final String SHOP = "shop";
  private static final Duration LONGEST_COMMAND = Duration.ofMinutes(7);
  private static final List<String> DISKS = List.of("shop", "shop-log", "shop-vdc");

  private LibvirtDaemon libvirt;
  private Path root;
  private String sshOptions;
  private String readOptions;
  private String identity;
  private long lastReplicated;
  private Process consoleReader;

  @Test
  void aLostVmComesBackWithEveryReplicatedWrite() throws Exception {
    try (LibvirtDaemon daemon = LibvirtDaemon.start()) {
      libvirt = daemon;
      root = daemon.images();
      UefiGuest.define(libvirt, SHOP, root.resolve("old"));
      libvirt.virsh("start", SHOP).ok();
      identity = libvirt.virsh("domuuid", SHOP).ok().out();
      Files.createDirectory(root.resolve("bin"));
      Files.createSymbolicLink(root.resolve("bin/varve"), PackagedProgram.launcher());
      createPoolDirectory("srv/varve");
      createPoolDirectory("srv/nas/varve");
      String nas = "%s/bin/varve --home %<s/nas ".formatted(root);
      try (SshDaemon send =
              SshDaemon.start(root.resolve("send"), nas + "disk receive vault --sender vmhost");
          SshDaemon read =
              SshDaemon.start(root.resolve("read"), nas + "copy serve vault --sender vmhost")) {
        sshOptions = send.clientForAnyName();
        readOptions = read.clientForAnyName();
        libvirt.console(SHOP).awaitProgress();
        assertThat(GuideIT.run(this, Checkout.root().resolve("docs/guide/live-restore.md")))
            .as(
                "If the new output is right: dev/quick tests -Dvarve.iterations=1"
                    + " -Dvarve.guide=write DisasterRecoveryIT")
            .isEmpty();
        libvirt.virsh("destroy", SHOP).ok();
        assertThat(numbers("", "")).isGreaterThan(lastReplicated);
        assertThat(varve("nas").ok("disk", "list", "vault", "-H").out().lines())
            .as("the restored disks continue their replicas")
            .hasSize(DISKS.size());
        assertThat(numbers("nas", "")).isGreaterThan(lastReplicated);
      } finally {
        if (consoleReader != null) {
          consoleReader.destroyForcibly();
        }
        libvirt.virsh("destroy", SHOP);
      }
    }
  }

  /// The test's libvirt is not privileged, so QEMU's user owns the pools.
  private void createPoolDirectory(String path) throws IOException {
    LibvirtDaemon.give(Files.createDirectories(root.resolve(path)));
  }

  @Override
  public GuideHost.Result run(String host, String printed) throws IOException {
    if (!host.isEmpty()) {
      // A system libvirt would give the boot test's files to QEMU's user.
      ToolRun.of(List.of("chown", "-R", "--reference=" + root, root + "/srv/nas/varve")).ok();
    }
    String uri = "'" + libvirt.uri() + "'";
    String command =
        printed
            .replace(" /srv/", " " + root + "/srv/")
            .replace("vm protect shop", "vm protect " + uri + "#shop")
            .replaceFirst("^varve vm (verify|restore) .*", "$0 --libvirt " + uri);
    ToolRun run =
        ToolRun.of(
            List.of(
                "env",
                "PATH=" + root + "/bin:" + System.getenv("PATH"),
                "VARVE_HOME=" + root.resolve(host.isEmpty() ? "vmhost" : host),
                "XDG_CONFIG_HOME=" + root.getParent(),
                "VARVE_SSH=" + sshOptions,
                "VARVE_SSH_READ=" + readOptions,
                "LANG=C.UTF-8",
                "bash",
                "-o",
                "pipefail",
                "-c",
                "exec 2>&1\n" + command),
            LONGEST_COMMAND);
    return new GuideHost.Result(
        run.exit(),
        run.out()
            .replace(libvirt.uri() + "#", "")
            .replace(root + "/old", "/var/lib/libvirt/images")
            .replace(root.toString(), "")
            .replace(root.getParent() + "/bin", "/usr/bin")
            .replace(root.getParent().toString(), "/var/log/libvirt/qemu")
            .replaceAll("(?m)^.* is nearly full.*\n", ""));
  }

  private String ok(String host, String command) throws IOException {
    GuideHost.Result result = run(host, command);
    assertThat(result.exit()).as("%s%n%s", command, result.output()).isZero();
    return result.output();
  }

  @Override
  public void guest(String action, String vm) throws IOException {
    switch (action) {
      case "work" -> revertAndRename();
      case "lose" -> loseTheHost();
      case "check" -> checkTheRestoredVm();
      default -> throw new AssertionError("no such action: " + action);
    }
  }

  /// Ends on a snapshot that is neither the first nor the newest one.
  private void revertAndRename() throws IOException {
    libvirt.console(SHOP).awaitProgress();
    ok("", "varve vm snapshot shop@tuesday");
    libvirt.console(SHOP).awaitProgress();
    libvirt.console(SHOP).awaitProgress();
    ok("", "varve vm snapshot shop@abandoned");
    libvirt.virsh("destroy", SHOP).ok();
    varve("").ok("replica", "send", "vm:shop", "varve@nas:vault", "--no-snapshot");
    ok("", "varve vm revert shop@tuesday --yes");
    varve("").ok("disk", "rename", "shop-vdb", "shop-log");
    varve("").ok("replica", "send", "vm:shop", "varve@nas:vault");
    lastReplicated = numbers("", "@tuesday");
    assertThat(lastReplicated).isPositive().isLessThan(numbers("", "@abandoned"));
  }

  /// The last number in a snapshot, or in the disks, as QEMU reads their files.
  private long numbers(String host, String snapshot) throws IOException {
    return GuestNumbers.requireWhole(
        root, file(host, DISKS.get(0), snapshot), file(host, DISKS.get(1), snapshot));
  }

  private Path file(String host, String disk, String snapshot) {
    return Path.of(
        snapshot.isEmpty()
            ? varve(host).ok("disk", "path", disk).out().strip()
            : varve(host)
                .ok("snapshot", "show", disk + snapshot, "--json")
                .json()
                .get("file")
                .asString());
  }

  /// For commands that do not look for the TPM state, which depends on the process's environment.
  private Cli varve(String host) {
    return new Cli(root.resolve(host.isEmpty() ? "vmhost" : host), Map.of("VARVE_SSH", sshOptions));
  }

  private void loseTheHost() throws IOException {
    assertThat(libvirt.virsh("list", "--all", "--name").ok().out().strip())
        .as("the boot test has left no domain")
        .isEqualTo(SHOP);
    libvirt.virsh("undefine", SHOP, "--nvram", "--tpm").ok();
    assertThat(root.resolveSibling("libvirt/qemu/swtpm")).isEmptyDirectory();
    ToolRun.of(List.of("rm", "-rf", root + "/old", root + "/srv/varve", root + "/vmhost")).ok();
    Files.delete(tpmLog());
    createPoolDirectory("srv/varve");
    // The restored serial port is a pty, which exists long before the firmware has loaded the
    // kernel.
    consoleReader =
        new ProcessBuilder(
                "bash",
                "-c",
                "until p=$(virsh -c \"$0\" ttyconsole shop 2>/dev/null); do sleep 0.3; done; exec"
                    + " cat $p",
                libvirt.uri())
            .redirectOutput(root.resolve("restored.console").toFile())
            .start();
  }

  private Path tpmLog() {
    return root.resolveSibling("libvirt/qemu/log/shop-swtpm.log");
  }

  private void checkTheRestoredVm() throws IOException {
    GuestConsole console = new GuestConsole(root.resolve("restored.console"));
    // The snapshot may have caught a number on its way from the first disk to the second.
    assertThat(Long.parseLong(console.awaitLine("writing after ")))
        .isBetween(lastReplicated - 1, lastReplicated);
    console.awaitProgress();
    assertThat(numbers("", "@tuesday")).isEqualTo(lastReplicated);
    assertThat(libvirt.virsh("domuuid", SHOP).ok().out()).isEqualTo(identity);
    assertThat(libvirt.virsh("dumpxml", SHOP).ok().out())
        .contains("<tpm ")
        .doesNotContain("nbd", "restoring");
    assertThat(Files.readString(tpmLog()))
        .as("libvirt has kept the TPM")
        .doesNotContain("manufacturing");
    assertThat(varve("").ok("vm", "show", SHOP).out())
        .contains("@abandoned", "@tuesday", "running");
  }
}
