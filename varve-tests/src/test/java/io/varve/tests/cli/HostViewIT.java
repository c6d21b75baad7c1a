// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.catalog.SqliteCatalog;
import io.varve.engine.EngineConfig;
import io.varve.engine.ProgressListener;
import io.varve.engine.Varve;
import io.varve.engine.Vms;
import io.varve.engine.model.VmDiskView;
import io.varve.engine.model.VmStatus;
import io.varve.engine.view.Internals;
import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.VirtInstall;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// Counts what commands ask of libvirt, in the daemon's own log.
@Tag("libvirt")
class HostViewIT {
  private static LibvirtDaemon daemon;

  private LibvirtBed bed;
  private Cli cli;
  private Instant now = Instant.now();

  private record Cost(long connections, long definitions) {}

  @BeforeAll
  static void startDaemon() throws IOException {
    daemon = LibvirtDaemon.startCounting();
  }

  @AfterAll
  static void stopDaemon() throws IOException {
    if (daemon != null) {
      daemon.close();
    }
  }

  @BeforeEach
  void createBed() throws IOException {
    bed = new LibvirtBed(daemon);
    cli = new Cli(bed.folder.resolve("home"), Map.of(), () -> now);
  }

  @AfterEach
  void closeBed() throws IOException {
    if (bed != null) {
      bed.close();
    }
  }

  private void define(String vm) throws IOException {
    bed.define(vm, "<devices>" + bed.diskXml(vm, "vda") + "</devices>");
  }

  private static Cost total() throws IOException {
    return new Cost(
        daemon.calls("remoteDispatchConnectOpenHelper"), daemon.calls("virDomainGetXMLDesc"));
  }

  private Cost cost(String command) throws IOException {
    Cost before = total();
    Cli.Result result = cli.run(command.split(" "));
    assertThat(result.code()).as("%s: %s%s", command, result.out(), result.err()).isZero();
    Cost after = total();
    return new Cost(after.connections - before.connections, after.definitions - before.definitions);
  }

  /// Grows the host to `vms` running VMs, and returns the costs of everyday commands.
  private Map<String, Cost> costs(int existing, int vms) throws IOException {
    Map<String, Cost> costs = new TreeMap<>();
    for (int i = existing; i < vms; i++) {
      define("vm" + i);
      bed.start("vm" + i);
      costs.put(
          "protect",
          cost(
              "vm protect vm%d --keep 1h --to %s"
                  .formatted(i, i % 2 == 0 ? "vault" : "repo::store")));
    }
    // The second run also deletes and merges a snapshot of each VM.
    for (int hour = 0; hour < 2; hour++) {
      now = now.plus(Duration.ofHours(1));
      costs.put("due", cost("upkeep"));
    }
    cli.ok("upkeep");
    costs.put("idle", cost("upkeep"));
    costs.put("status", cost("status"));
    return costs;
  }

  @Test
  void costsGrowNoFasterThanTheNumberOfVms() throws IOException {
    cli.ok("pool", "create", "vault", bed.folder + "/vault");
    cli.ok("pool", "set", "p", "--auto-refresh", "off");
    Path password = Files.writeString(Files.createTempFile(bed.folder, "password", ""), "secret");
    cli.ok("repo", "add", "store", bed.folder + "/store", "--password-file", password.toString());

    Map<String, Cost> two = costs(0, 2);
    Map<String, Cost> six = costs(2, 6);

    String all = "with 2 VMs %s, with 6 VMs %s".formatted(two, six);
    // The last VM of each phase is read once less.
    two.forEach((command, cost) ->
        assertThat(six.get(command).definitions).as(all).isBetween(1L, cost.definitions * 7 / 2));
    assertThat(six.get("status")).as(all).isEqualTo(new Cost(1, 2 * 6));
    assertThat(six.get("idle").definitions).as(all).isLessThanOrEqualTo(2 * 6);
    // Workers that overlap on a slow machine have a connection each.
    assertThat(six.values()).as(all).allMatch(cost -> cost.connections <= 6);
  }

  @Test
  void statusAndAnIdleUpkeepReadEachVmOnce() throws IOException {
    cli.ok("pool", "create", "vault", bed.folder + "/vault");
    define("stopped");
    bed.define(VirtInstall.UEFI, "uefi", "<devices>" + bed.diskXml("uefi", "vda") + "</devices>");
    bed.virsh("start uefi --paused; destroy uefi; autostart uefi");
    bed.define(
        "two", "<devices>" + bed.diskXml("a", "vda") + bed.diskXml("b", "vdb") + "</devices>");
    bed.start("two");
    for (String vm : List.of("stopped", "uefi", "two")) {
      cli.ok("vm", "protect", vm, "--keep", "24h", "--to", "vault");
    }
    cli.ok("upkeep");

    for (String command : List.of("status", "upkeep")) {
      long before = lookups();
      // A running VM has two definitions.
      assertThat(cost(command).definitions).as(command).isEqualTo(4);
      // One more lookup checks the daemon's hook.
      assertThat(lookups() - before).as(command).isEqualTo(3 + 1);
    }

    assertThat(cli.ok("vm", "protect", daemon.uri() + "#two", "--show").out()).contains("24h");

    bed.virsh("desc stopped --config edited");
    now = now.plus(Duration.ofHours(1));
    cli.ok("upkeep");
    // The list ends with a line for the current state.
    assertThat(cli.ok("snapshot", "list", "vault/stopped", "-H").out()).hasLineCount(2 + 1);
    assertThat(cli.ok("snapshot", "list", "vault/uefi", "-H").out()).hasLineCount(1 + 1);
  }

  @Test
  void resettingAndDeletingClonesGrowNoFasterThanTheirNumber() throws IOException {
    define("gold");
    cli.ok("vm", "snapshot", "gold@v1");

    Map<String, Long> two = cloneCosts(2);
    Map<String, Long> eight = cloneCosts(8);

    // Allows for a slow machine, where the view of the host expires during the command.
    two.forEach(
        (command, cost) -> assertThat(eight.get(command)).as(command).isBetween(cost, cost * 5));
  }

  private Map<String, Long> cloneCosts(int clones) throws IOException {
    cli.ok("vm", "clone", "gold@v1", "dev", "--count", String.valueOf(clones));
    long reset = cost("vm reset dev* --discard --yes").definitions;
    long delete = cost("vm delete dev* --undefine --yes").definitions;
    return Map.of("reset", reset, "delete", delete);
  }

  private static long lookups() throws IOException {
    return daemon.calls("virDomainLookupByName") + daemon.calls("virDomainLookupByUUID");
  }

  @Test
  void aSnapshotUpdatesAVmThatGotItsDiskWithoutVarve() throws IOException {
    define("web");
    define("rescue");
    bed.virsh("attach-disk rescue %s vdb --config --subdriver qcow2".formatted(bed.file("web")));

    cli.ok("vm", "snapshot", "web@first");

    assertThat(bed.stored("rescue")).contains(bed.file("web").toString());
  }

  @Test
  void aCommandSeesAnotherProcessesSnapshotAndSurvivesADaemonRestart() throws IOException {
    define("web");
    Path home = bed.folder.resolve("home");
    try (Varve engine =
        Varve.open(EngineConfig.of(home, SqliteCatalog.open(home.resolve("catalog.db"))))) {
      Vms vms = Internals.of(engine).forCommand(ProgressListener.NONE, Set.of()).vms();
      assertThat(vms.list()).hasSize(1);
      cli.ok("vm", "snapshot", "web@first");
      Path active = bed.file("web");

      assertThat(vms.list().getFirst().disks())
          .containsExactly(new VmDiskView("vda", active, "p/web"));

      daemon.restart();
      assertThat(vms.show("web").status()).isEqualTo(VmStatus.OFF);
    }
  }
}
