// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.host;

import static java.util.stream.Collectors.toMap;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import io.varve.testkit.Await;
import io.varve.testkit.LoopDevice;
import io.varve.testkit.ToolRun;
import io.varve.testkit.Tools;
import io.varve.tests.Checkout;
import io.varve.tests.PrivateLibvirt;
import java.io.Closeable;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/// A host with a system daemon, Varve's hook and the packaged program. `host.sh` has its VMs.
///
/// | Drive | Mounted on | Contents |
/// |---|---|---|
/// | the system's | | Varve's home, and libvirt's definitions and firmware states |
/// | `images` | `/srv/images` | the images and pool `main`; it is 80 % full |
/// | `mirrors` | `/srv/mirrors` | pool `mirrors` |
/// | `a` or `b` | `/srv/backup` | a repository of that name |
final class ReferenceHost implements Closeable {
  private static final Duration LONGEST = Duration.ofMinutes(10);

  private final Path folder;
  private final Path program = Path.of(System.getProperty("varve.home", ""), "bin");
  private final LoopDevice blockDevice;
  private PrivateLibvirt system;

  /// Starts a system without drives and VMs.
  ReferenceHost(Path folder) throws IOException {
    this.folder = folder;
    assumeTrue(Files.exists(program.resolve("varve")), "nothing is packaged in " + program);
    List.of("virt-install", "swtpm_setup", "dnsmasq", "iptables", "faketime", "restic")
        .forEach(Tools::require);
    Files.writeString(folder.resolve("password"), "secret");
    system = new PrivateLibvirt(Files.createTempDirectory(folder, "system"));
    blockDevice = LoopDevice.require(folder.resolve("block"), 8 << 20);
  }

  /// Installs and protects the VMs eight days ago, and deletes `gone` a day later.
  ///
  /// @param direct the disks in place get direct backups instead of mirrors
  /// @param nights the number of earlier nights, in which the drives take weekly turns
  void setUp(boolean direct, int nights) throws IOException {
    install();
    sh("for each in images mirrors a b; do drive $each %dM; done".formatted(256 + 32 * nights));
    sh("connect images /srv/images; connect mirrors /srv/mirrors");
    sh("install_vms %s; fill_drive".formatted(blockDevice.path()));
    sh("protect %d %s".formatted(-8 - nights, direct ? "direct" : "mirrors"));
    for (int left = nights - 1; left >= 0; left--) {
      sh(
          "connect %s /srv/backup; work %d; on_day %d varve upkeep; on_day %<d varve status"
              .formatted(left / 7 % 2 == 0 ? "a" : "b", 5 + left, -8 - left));
    }
    sh("virsh 'destroy gone; undefine gone'; rm $images/gone.qcow2");
    sh("on_day -7 varve vm delete gone --yes");
  }

  private void install() throws IOException {
    Await.until("libvirtd", () -> run("virsh list").exit() == 0);
    sh("install_system");
  }

  /// Replaces the system drive. No other drive is mounted afterwards.
  void reinstall() throws IOException {
    sh("disconnect_all");
    system.close();
    system = new PrivateLibvirt(Files.createTempDirectory(folder, "system"));
    install();
  }

  /// Replaces the contents of the file server's block device with zeros.
  void eraseBlockDevice() throws IOException {
    sh("head -c 8M /dev/zero | dd conv=fsync of=" + blockDevice.path());
  }

  /// Runs a script with the functions of `host.sh` and `observe.sh`.
  ToolRun run(String script) throws IOException {
    Path scripts = Checkout.root().resolve("varve-tests/src/test/resources/host");
    List<String> command =
        new ArrayList<>(system.command("unset VARVE_HOME LIBVIRT_DEFAULT_URI; exec \"$0\" \"$@\""));
    command.addAll(List.of("env", "DRIVES=" + folder, "VARVE_BIN=" + program.toAbsolutePath()));
    command.addAll(
        List.of("bash", "-c", ". \"$0/host.sh\"; . \"$0/observe.sh\"\n" + script, scripts + ""));
    return ToolRun.of(command, LONGEST);
  }

  /// Returns the output of a script that must succeed.
  String sh(String script) throws IOException {
    return run(script).ok().out();
  }

  Observation observe() throws IOException {
    return Observation.parse(sh("observe"));
  }

  /// A backup's ID and time in restic change with the settings that it stores.
  ///
  /// @param taken the time of its snapshot, which its files have
  record Backup(String vm, String taken) {}

  /// The backups on the connected drive.
  List<Backup> backups() throws IOException {
    Map<String, String> vms =
        restic("snapshots")
            .collect(
                toMap(each -> each.get("id").asString(), each -> each.at("/paths/0").asString()));
    return restic("find definition")
        .map(each ->
            new Backup(
                vms.get(each.get("snapshot").asString()).substring(1),
                each.at("/matches/0/mtime").asString()))
        .toList();
  }

  private Stream<JsonNode> restic(String command) throws IOException {
    return JsonMapper.shared().readTree(sh("restic_json " + command)).valueStream();
  }

  @Override
  public void close() throws IOException {
    try (LoopDevice _ = blockDevice;
        PrivateLibvirt _ = system) {
      sh("disconnect_all");
    }
  }
}
