// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.catalog.SqliteCatalog;
import io.varve.engine.EngineConfig;
import io.varve.engine.StepHook;
import io.varve.engine.Varve;
import io.varve.engine.view.Internals;
import io.varve.engine.vm.VmRollbacks;
import io.varve.testkit.LibvirtDaemon;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import tools.jackson.databind.JsonNode;

/// The commands that take a list, on libvirt domains without a guest operating system.
@Tag("interop")
@Tag("libvirt")
@Tag("slow")
class VmGroupIT {
  private static LibvirtDaemon daemon;
  private LibvirtBed bed;
  private Cli varve;

  @BeforeAll
  static void startDaemon() throws IOException {
    daemon = LibvirtDaemon.start();
  }

  @AfterAll
  static void stopDaemon() throws IOException {
    daemon.close();
  }

  @BeforeEach
  void start() throws IOException {
    bed = new LibvirtBed(daemon);
    varve = bed.cli;
    for (String vm : List.of("app", "db")) {
      bed.define(vm, "<devices>" + bed.diskXml(vm, "vda") + "</devices>");
    }
  }

  @AfterEach
  void end() throws IOException {
    bed.close();
  }

  private JsonNode snapshots(String vm) {
    return varve.ok("vm", "show", vm, "--json").json().get("snapshots");
  }

  private String state(String vm) throws IOException {
    return bed.virsh("domstate", vm).strip();
  }

  /// Under libvirt before 9.2, a served guest's first request after a revert pauses it, and the
  /// server resumes it. No other pause is accepted.
  private void awaitReconnect(String vm) throws IOException {
    Instant deadline = Instant.now().plus(Duration.ofMinutes(2));
    String state;
    while (!(state = bed.virsh("domstate", vm, "--reason").strip()).startsWith("running")) {
      assertThat(state).isEqualTo("paused (I/O error)");
      assertThat(Instant.now()).as("the server resumes the guest").isBefore(deadline);
    }
  }

  @Test
  void aGroupIsSnapshottedClonedRevertedAndLosesItsSnapshot() throws IOException {
    bed.virsh("start", "app");
    bed.start("db");

    varve.ok("vm", "snapshot", "app,db@one");
    assertThat(List.of(state("app"), state("db"))).containsExactly("running", "paused");
    assertThat(varve.ok("vm", "show", "db").out()).contains("group app,db");

    varve.refused(1, "vm", "snapshot", "app,db@two", "--quiesce");
    varve.refused(1, "vm", "revert", "app,db@one", "--yes");
    assertThat(state("app")).isEqualTo("running");

    bed.virsh("resume", "db");
    varve.ok("vm", "revert", "app,db@one", "--restart", "--discard", "--yes");
    assertThat(List.of(state("app"), state("db"))).containsOnly("running");

    varve.ok("vm", "clone", "app,db", "test", "--instant", "--start");
    varve.ok("job", "run");
    assertThat(varve.ok("vm", "flatten", "test-db", "--json").json().get("disks")).isEmpty();
    assertThat(state("test-db")).isEqualTo("running");
    varve.refused(1, "vm", "clone", "app,db@one", "other,test-db");
    Path network =
        Files.writeString(
            bed.folder.resolve("network"),
            "{version: 2, ethernets: {eth0: {macaddress: '52:54:00:aa:bb:cc', dhcp4: true}}}");
    varve.refused(2, "vm", "clone", "app,db@one", "other", "--network-config", network.toString());
    assertThat(bed.virsh("list", "--all", "--name")).doesNotContain("other");

    varve.refused(2, "vm", "delete", "app,db", "--yes");
    varve.ok("vm", "delete", "app,db@one", "--yes");
    assertThat(List.of(snapshots("app"), snapshots("db"), snapshots("test-db")))
        .allMatch(JsonNode::isEmpty);
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void anInterruptedRevertFailsTheStatusUntilItIsRepeated(boolean served) throws IOException {
    try (TypedServer _ = served ? bed.serve("--group", bed.group()) : null) {
      if (served) {
        varve.ok("vm", "serve", "app");
      }
      bed.virsh("start", "app");
      bed.virsh("start", "db");
      varve.ok("vm", "snapshot", "app,db@one");
      crashBeforeSecondMember();

      assertThat(varve.run("upkeep").code()).isOne();
      varve.refused(1, "vm", "start", "app");
      assertThat(List.of(state("app"), state("db")))
          .containsExactly(served ? "paused" : "shut off", "paused");
      Cli.Result status = varve.run("status");
      String repeat = "vm revert app,db@one --restart --keep-as broken";
      assertThat(status.code()).isOne();
      assertThat(status.out()).contains("varve " + repeat);

      varve.ok((repeat + " --yes").split(" "));
      awaitReconnect("app");
      assertThat(state("db")).isEqualTo("running");
      assertThat(List.of(snapshots("app"), snapshots("db"))).allMatch(all -> all.size() == 2);
      varve.ok("status");
      bed.virsh("destroy", "app");
    }
  }

  private void crashBeforeSecondMember() {
    AtomicInteger members = new AtomicInteger();
    StepHook crash =
        (operation, step) -> {
          if (operation.equals("vm-group-revert")
              && step.equals("revert")
              && members.incrementAndGet() == 2) {
            throw new UnknownError();
          }
        };
    Path home = bed.folder.resolve("home");
    Map<String, String> targets = new TreeMap<>(Map.of("app", "one", "db", "one"));
    VmRollbacks.Spec spec = new VmRollbacks.Spec("broken", false, true, false, false);
    try (Varve engine =
        Varve.open(EngineConfig.of(home, SqliteCatalog.ofHome(home)).withSteps(crash))) {
      assertThatThrownBy(() -> Internals.of(engine).groups().revert("one", targets, spec))
          .isInstanceOf(UnknownError.class);
    }
  }

  @Test
  void aServedMemberSwitchesWithTheOthers() throws IOException {
    try (TypedServer _ = bed.serve("--group", bed.group())) {
      varve.ok("vm", "serve", "db");
      bed.virsh("start", "app");
      bed.virsh("start", "db");

      varve.ok("vm", "snapshot", "app,db@one");

      assertThat(List.of(state("app"), state("db"))).containsOnly("running");
      assertThat(snapshots("db").at("/0/group")).hasSize(2);

      varve.ok("vm", "revert", "db,app@one", "--restart", "--yes");
      assertThat(state("app")).isEqualTo("running");
      awaitReconnect("db");
      bed.virsh("destroy", "db");
    }
  }

  @Test
  void aProtectedGroupGetsItsScheduledSnapshotsAtOneInstant() throws IOException {
    bed.virsh("start", "app");
    varve.refused(1, "vm", "protect", "app," + daemon.uri() + "#none", "--keep", "3h");
    assertThat(snapshots("app")).isEmpty();

    varve.ok("vm", "protect", "app,db", "--keep", "3h");
    assertThat(List.of(snapshots("app"), snapshots("db")))
        .allMatch(all -> all.size() == 1 && all.at("/0/group").size() == 2);
    varve.ok("vm", "protect", "db", "--keep", "4h");
    Instant later = Instant.now().plus(Duration.ofHours(1));
    new Cli(bed.folder.resolve("home"), Map.of(), () -> later).ok("upkeep");

    assertThat(snapshots("db").at("/1/group")).hasSize(2);
    assertThat(snapshots("db").at("/1/name")).isEqualTo(snapshots("app").at("/1/name"));
    assertThat(varve.ok("vm", "protect", "db", "--show").out()).contains("app,db");
    varve.ok("vm", "protect", "app", "--off");
    assertThat(varve.ok("vm", "protect", "db", "--show").out()).doesNotContain("app,db");
    varve.ok("vm", "protect", "app,db", "--off");
    assertThat(varve.ok("schedule", "list", "-H").out()).isEmpty();
  }

  @Test
  void aDomainWithACommaWinsAndOtherListsAreRefusedByName() throws IOException {
    String outside =
        "<disk type='file'><source file='%s'/><target dev='vdb'/></disk>"
            .formatted(bed.image("scratch"));
    bed.define("web", "<devices>" + bed.diskXml("web", "vda") + outside + "</devices>");
    assertThat(varve.refused(1, "vm", "snapshot", "app,web@one").err()).contains("'web'");
    assertThat(varve.refused(1, "vm", "snapshot", "app,none@one").err()).contains("'none'");
    varve.refused(2, "vm", "snapshot", "app,app@one");
    varve.refused(2, "vm", "snapshot", "app,@one");
    varve.refused(2, "vm", "snapshot", "app,db@one", "--memory");

    daemon.define("app,db", bed.disk("both"));
    Cli.Result unregistered = varve.run("vm", "snapshot", "app,db@one");
    assertThat(unregistered.code()).isOne();
    assertThat(unregistered.err()).contains("--adopt");
    varve.ok("vm", "add", "both", "--libvirt", daemon.uri() + "#app,db");
    varve.ok("vm", "snapshot", "app,db@one");

    assertThat(snapshots("both")).hasSize(1);
    assertThat(snapshots("app")).isEmpty();
    varve.ok("vm", "snapshot", "web,app@one", "--force");
    assertThat(varve.ok("vm", "show", "app").out()).contains("group app,web");
  }
}
