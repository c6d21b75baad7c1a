// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import io.varve.testkit.ToolRun;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// Private layers under a privileged libvirtd, which gives them to an unprivileged QEMU. The daemon
/// has its own mount, network and PID namespaces.
@Tag("libvirt")
class DynamicOwnershipIT {
  private static final int QEMU = 64055;
  private static final int BACKUP = 64056;
  private static final List<String> UNSHARE =
      List.of("unshare", "--mount", "--net", "--pid", "--mount-proc", "--kill-child");
  private static final String DAEMON =
      """
      mkdir -p etc/libvirt bin
      cp -L /etc/ld.so.cache etc
      echo 'root:x:0:0::/:' > etc/passwd
      echo 'root:x:0:' > etc/group
      for name in libvirt-qemu qemu kvm tss swtpm; do
        echo "$name:x:64055:64055::/:" >> etc/passwd
        echo "$name:x:64055:" >> etc/group
      done
      cat > etc/libvirt/qemu.conf <<END
      user = "qemu"
      group = "qemu"
      dynamic_ownership = 1
      security_driver = "none"
      stdio_handler = "file"
      cgroup_controllers = []
      namespaces = []
      END
      printf 'unix_sock_dir = "%s"\\nauth_unix_rw = "none"\\n' "$PWD" > etc/libvirt/libvirtd.conf
      ln -s "$(command -v qemu-system-x86_64)" "$(command -v libvirtd)" bin
      for each in /run /var/lib /var/log /var/cache /sys/fs/cgroup; do
        mount -t tmpfs -o mode=755 none $each
      done
      mkdir /var/log/libvirt /run/lock
      # If only root can open /dev/kvm, libvirt probes QEMU again for each request.
      [ ! -e /dev/kvm ] || { install -m 0 /dev/null kvm && mount --bind kvm /dev/kvm; }
      mount --bind etc /etc
      env -i PATH="$PWD/bin" libvirtd --daemon
      echo ready
      read -r _
      """;

  @TempDir Path folder;
  private Process daemon;
  private Cli varve;

  @BeforeEach
  void startDaemon() throws IOException {
    assumeTrue(ToolRun.of(unshared("command -v libvirtd")).exit() == 0, "needs root and libvirtd");
    Files.setAttribute(folder, "unix:mode", 0755);
    daemon =
        new ProcessBuilder(unshared(DAEMON))
            .directory(folder.toFile())
            .redirectError(ProcessBuilder.Redirect.INHERIT)
            .start();
    assertThat(daemon.inputReader().readLine()).isEqualTo("ready");
    varve = new Cli(folder.resolve("home"));
  }

  private static List<String> unshared(String script) {
    return Stream.concat(UNSHARE.stream(), Stream.of("bash", "-ec", script)).toList();
  }

  /// The namespace's processes end with its shell.
  @AfterEach
  void stopDaemon() throws IOException, InterruptedException {
    if (daemon != null) {
      daemon.getOutputStream().close();
      assertThat(daemon.waitFor(1, TimeUnit.MINUTES)).isTrue();
    }
  }

  private String uri() {
    return "qemu:///system?socket=" + folder.resolve("libvirt-sock");
  }

  private void virsh(String command) throws IOException {
    ToolRun.of(List.of("virsh", "-c", uri(), command)).ok();
  }

  private Path file(String disk) {
    return Path.of(varve.ok("disk", "path", disk).out().strip());
  }

  private void startClone(String name) throws IOException {
    varve.ok("clone", "fast", "p/base@gold", name);
    String xml =
        """
        <domain type='qemu'>
          <name>%s</name><memory unit='MiB'>32</memory>
          <os><type arch='x86_64' machine='pc'>hvm</type><bios useserial='yes'/></os>
          <features><acpi/></features>
          <devices>%s<serial type='pty'/></devices>
        </domain>
        """
            .formatted(name, LibvirtBed.diskXml(file(name), "vda"));
    virsh("define " + Files.writeString(folder.resolve("domain.xml"), xml));
    virsh("start --paused " + name);
    varve.ok("vm", "add", name, "--libvirt", uri() + "#" + name);
  }

  private List<Path> layers(String pool) throws IOException {
    try (Stream<Path> files = Files.list(folder.resolve(pool).resolve("layers"))) {
      return files.toList();
    }
  }

  private void assertPrivate(String pool) throws IOException {
    for (Path layer : layers(pool)) {
      assertThat(Files.getAttribute(layer, "unix:mode")).isIn(0100400, 0100600);
    }
  }

  @Test
  void clonesShareAPrivateTemplate() throws IOException {
    varve.ok("pool", "create", "p", folder.resolve("p").toString());
    varve.ok("disk", "create", "p/base", "8M");
    Path template = file("base");
    varve.ok("snapshot", "create", "base@gold");
    startClone("a");
    startClone("b");
    virsh("destroy a");
    assertThat(Files.getAttribute(template, "unix:uid")).isEqualTo(QEMU);
    varve.ok("vm", "snapshot", "b@one");
    assertPrivate("p");

    ToolRun.of(List.of("chmod", "-R", "go+r", folder + "/p/layers")).ok();
    assertThat(varve.run("doctor", "p", "-H").out()).contains("\texposed\t");
    varve.run("doctor", "p", "--fix");
    assertPrivate("p");
    virsh("start --paused a");
    virsh("destroy b");
    virsh("start --paused b");

    bootTestLeavesAReplicaToItsOwner();
  }

  private void bootTestLeavesAReplicaToItsOwner() throws IOException {
    Path vault = Files.createDirectory(folder.resolve("vault"));
    Files.setAttribute(vault, "unix:uid", BACKUP);
    varve.ok("pool", "create", "vault", vault.toString());
    varve.ok("replica", "send", "vm:b", "vault");
    varve.ok("vm", "verify", "vault/b", "--pattern", "Booting from Hard", "--libvirt", uri());
    assertPrivate("vault");
    for (Path layer : layers("vault")) {
      assertThat(Files.getAttribute(layer, "unix:uid")).isEqualTo(BACKUP);
    }
  }
}
