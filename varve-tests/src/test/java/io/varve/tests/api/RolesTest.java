// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.api;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.api.Download;
import io.varve.api.Operation;
import io.varve.api.Role;
import io.varve.engine.DiskAddress;
import io.varve.ops.json.RequestCodec;
import io.varve.tests.api.SampleRequests.Target;
import io.varve.tests.vm.TestVm;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// Sends every operation over TLS with every role, with none, and with a token for another pool.
class RolesTest extends ApiTest {
  // These lists are the policy, stated independently of the descriptors. An operation that is in
  // none of them must be a GET, and is open to viewers.
  private static final Set<String> ADMIN =
      words(
          """
          adoptVm releaseVm releaseVms serveVm setDisk protectVm unprotectVm protectHost unprotectHost listDomains backUpHost
          showPolicy listHostRules previewAdoptions
          addHost addVm addWitness adoptDisk applyChanges collectPool compactPool copyFiles
          createPool createToken detachWord examine examinePool exportDisk exportSnapshot forgetPool
          relayRequest syncClusterSettings runSnapshotHooks
          sharePool unsharePool joinSharedPool probeSharedStore snapshotAtOwner findLayerReaders
          importDisk keepUp listOpenDisks listTokens orderOpenDisks previewApply registerDisk
          removeHost removeVm removeWitness rescanFolder rescanPool revokeToken setPool setProfile
          unregisterDisk openConsole renameVm
          takeOverHost showTakeoverPlan showMaintenancePlan setVm
          accessClusterStore createCluster createJoinToken joinCluster leaveCluster markMember
          rebuildCluster removeMember
          beginMaintenance endMaintenance offerMigration findMigratingGuest discardMigratingGuest
          completeMigration announceMigration describeMigratingVm confirmArrival
          unregisterMigratedVm handOverDisks
          acceptDamage listHooks removeHook scrub setHook setScrubSchedule showVmDefinition testHook
          defineVm takeInVm protectVmGroup
          scheduleVerification unscheduleVerification restoreVm resumeRestore abortRestore
          restoreHost drillHost acceptRestore
          addRepository listRepositories removeRepository lockRepository
          createBackups listBackups checkBackups deleteBackup holdBackup releaseBackup
          """);
  private static final Set<String> OPERATOR =
      words(
          """
          moveDisk moveVm
          abortMigration finishMigration migrateVm prepareMigration
          verifyVm startVm stopVm
          attachDisk attachDiskToVm awaitJob awaitJobs cancelJob cancelOperation cancelRun checkDisk
          cloneCurrentVm cloneDisk cloneSnapshot cloneVm copyDisk copySnapshot createDisk
          createSnapshot deleteDisk deleteDisks deleteSnapshot deleteSnapshots deleteVm
          deleteVmSnapshot detachDisk detachDiskFromVm discardRange downloadFiles flattenClone flattenVm
          snapshotVmGroup revertVmGroup cloneVmGroup deleteVmGroupSnapshot resetVm setVmExpiry
          forgetCopy holdSnapshot listFiles pauseJob previewRevert probeIo promoteClone readDisk
          releaseSnapshot remarkSnapshot removeSchedule renameDisk renameSnapshot resetIo resizeDisk
          resumeJob resumeVm revertDisk revertVm runJob runJobs sendDisks setJob setSchedule
          showDiskPath snapshotVm streamChanges undeleteDisk undeleteSnapshot writeDisk zeroRange
          verifyCopies acceptLoss
          """);
  private static final Set<String> VIEWER_BUT_NO_GET =
      words(
          """
          planDiskDeletion previewDiskDeletion previewFlatten previewResize previewSnapshotDeletion
          previewSnapshotDeletions previewVmDeletion previewVmRevert previewVmSnapshotDeletion
          selectSnapshots previewVmFlattening previewVmGroupRevert previewVmGroupSnapshotDeletion
          previewVmReset
          """);

  private static final List<Operation<?, ?>> OPERATIONS = SampleRequests.OPERATIONS;

  private static Set<String> words(String text) {
    return Set.of(text.strip().split("\\s+"));
  }

  private static Role expectedRole(Operation<?, ?> operation) {
    if (ADMIN.contains(operation.id())) {
      return Role.ADMIN;
    }
    return OPERATOR.contains(operation.id()) ? Role.OPERATOR : Role.VIEWER;
  }

  private Http.Answer send(Http caller, Operation<?, ?> operation, Target target)
      throws IOException {
    RequestCodec.Encoded request = new SampleRequests(folder).request(operation, target);
    Http.Answer answer =
        caller.send(request.method(), "/api/v1" + request.target(), request.body());
    assertThat(answer.status())
        .as("a limit hides the answer to " + operation.id())
        .isNotEqualTo(429);
    return answer;
  }

  @Test
  void eachOperationHasAStatedRole() {
    assertThat(OPERATIONS.stream().map(Operation::id))
        .doesNotHaveDuplicates()
        .containsAll(ADMIN)
        .containsAll(OPERATOR);
    assertThat(OPERATIONS)
        .filteredOn(each -> expectedRole(each) == Role.VIEWER && !each.method().equals("GET"))
        .map(Operation::id)
        .as("operations that are no GET, and that this test does not restrict")
        .containsExactlyInAnyOrderElementsOf(VIEWER_BUT_NO_GET);
    assertThat(OPERATIONS)
        .filteredOn(each -> each.resultType() == Download.class)
        .allMatch(each -> expectedRole(each) != Role.VIEWER, "is closed to viewers");
  }

  @Test
  void eachOperationAdmitsExactlyItsRoles() throws IOException {
    Target nothing = new Target("none", "none", "00000000");
    Http anonymous = bed.keptAlive(null);
    for (Operation<?, ?> operation : OPERATIONS) {
      assertThat(send(anonymous, operation, nothing).status()).as(operation.id()).isEqualTo(401);
    }
    anonymous.send("GET", "/metrics", null).expect(401);
    List<String> wrong = new ArrayList<>();
    for (Role role : Role.values()) {
      Http caller = bed.keptAlive(bed.token(role.name(), role.name()));
      for (Operation<?, ?> operation : OPERATIONS) {
        Http.Answer answer = send(caller, operation, nothing);
        boolean right =
            role.compareTo(expectedRole(operation)) < 0
                ? answer.status() == 403
                : !Set.of(401, 403, 405, 500).contains(answer.status())
                    && !answer.body().contains("no such resource");
        if (!right) {
          wrong.add(
              "%s, %s: %d %s".formatted(role, operation.id(), answer.status(), answer.body()));
        }
      }
    }
    assertThat(wrong).isEmpty();
  }

  /// Fills the pool `q` with one of everything. Requests never name the disk `zebra`.
  private Target populate() throws IOException {
    bed.pool("q", "vault");
    for (String line :
        List.of(
            "disk write vault 0 --pattern 7 --length 64K",
            "snapshot create vault@s",
            "clone fast vault@s zebra",
            "clone flatten zebra --background",
            "schedule set q/zebra --keep 24h",
            "attach q/zebra")) {
      bed.local.ok(line.split(" "));
    }
    String job = bed.varve.jobs().list("q", false).getFirst().id().toString();
    bed.varve.jobs().pause(job);
    return new Target("q", "vault", job);
  }

  /// The names and contents of a pool's layers, and its rows as the API shows them.
  private List<String> state() throws IOException {
    List<String> state = new ArrayList<>();
    try (Stream<Path> files = Files.walk(folder.resolve("folder-of-q"))) {
      for (Path file : files.filter(each -> each.toString().endsWith(".qcow2")).sorted().toList()) {
        state.add(file + " " + Arrays.hashCode(Files.readAllBytes(file)));
      }
    }
    for (String path : List.of("/pools/q/snapshots", "/jobs?all=true")) {
      state.add(bed.socket().get(path).expect(200).body());
    }
    bed.varve.schedules().list().forEach(each -> state.add(each.schedule().toString()));
    bed.server.exports().list().forEach(each -> state.add(each.disk()));
    return state;
  }

  @Test
  void aViewerChangesNothing() throws IOException {
    Target target = populate();
    List<String> before = state();
    Http viewer = bed.keptAlive(bed.token("eye", "viewer"));
    for (Operation<?, ?> operation : OPERATIONS) {
      assertThat(send(viewer, operation, target).status()).as(operation.id()).isNotEqualTo(500);
    }
    assertThat(state()).isEqualTo(before);
  }

  @Test
  @Tag("slow")
  void aTokenOfAnotherPoolSeesAndChangesNothing() throws IOException {
    Target named = populate();
    Path layer = bed.varve.disks().show(DiskAddress.parse("q/vault")).file();
    TestVm vm = new TestVm("roles", layer);
    bed.local.ok("vm", "add", "vault", vm.address());
    bed.socket().post("/vms/vault/snapshots/missing/revert", Map.of("dryRun", true)).expect(404);
    bed.socket().awaitEnd(bed.socket().async().post("/pools/q/disks/zebra/check", Map.of()));
    List<String> before = state();
    List<String> secrets = List.of("zebra", "folder-of-q", layer.getFileName().toString());
    Http outsider = bed.keptAlive(bed.token("outsider", "operator", "--pool", "p"));
    List<String> wrong = new ArrayList<>();
    for (Target target : List.of(named, new Target("-", named.disk(), named.job()))) {
      for (Operation<?, ?> operation : OPERATIONS) {
        RequestCodec.Encoded request = new SampleRequests(folder).request(operation, target);
        Http.Answer answer = send(outsider, operation, target);
        String asked = request.target() + request.body();
        boolean namesIt = asked.contains(named.disk()) || asked.contains(named.job());
        String shown = answer.body() + answer.header("Varve-Warnings");
        if (answer.status() == 500
            || (namesIt && answer.status() < 400)
            || secrets.stream().anyMatch(shown::contains)) {
          wrong.add("%s %s: %d %s".formatted(operation.id(), asked, answer.status(), shown));
        }
      }
    }
    assertThat(wrong).isEmpty();
    assertThat(outsider.get("/vms").body()).doesNotContain("vault");
    assertThat(outsider.send("GET", "/metrics", null).body())
        .contains("name=\"p/a\"")
        .doesNotContain("zebra", "pool=\"q\"");
    assertThat(state()).isEqualTo(before);
    vm.end();
  }

  @Test
  void aTokenDetachesOnlyInItsPools() throws IOException {
    bed.pool("q", "zebra");
    for (String word : List.of("p/a", "q/zebra", "q")) {
      bed.server.exports().add(word);
    }
    Http outsider = bed.keptAlive(bed.token("outsider", "operator", "--pool", "p"));
    outsider.send("DELETE", "/api/v1/exports/-/zebra?force=true", null).expect(404);
    outsider.send("DELETE", "/api/v1/exports/-/q%2Fzebra", null).expect(403);
    outsider.send("DELETE", "/api/v1/exports/-/q", null).expect(404);
    outsider.send("DELETE", "/api/v1/exports/p/x*", null).expect(403);
    outsider.send("DELETE", "/api/v1/exports/-/a", null).expect(200);
    assertThat(bed.home.resolve("served")).hasContent("q/zebra\nq");
  }

  @Test
  void aTokenCannotEndTheReplicationOfAnotherPool() throws IOException {
    bed.pool("q", "zebra");
    bed.varve.copies().follow("q/zebra", "p", true);
    Http outsider = bed.keptAlive(bed.token("outsider", "operator", "--pool", "p"));
    outsider.send("DELETE", "/api/v1/copies?what=q/zebra&to=p", null).expect(422);
    assertThat(bed.varve.copies().followed()).hasSize(1);
  }

  @Test
  void theExportedSnapshotOfARenamedDiskIsNotListedAndNotNamed() throws IOException {
    bed.pool("q", "zebra");
    bed.local.ok("snapshot", "create", "q/zebra@s");
    bed.server.exports().add("q/zebra@s");
    bed.server.exports().add("p/a");
    bed.local.ok("disk", "rename", "q/zebra", "horse");
    Http outsider = bed.keptAlive(bed.token("outsider", "viewer", "--pool", "p"));
    assertThat(outsider.get("/exports").expect(200).body()).contains("p/a").doesNotContain("zebra");
  }

  @Test
  void anOperatorCannotNameHostPathsOrSshTargets() throws IOException {
    Http operator = bed.keptAlive(bed.token("op", "operator"));
    String file = Files.writeString(folder.resolve("file"), "x").toString();
    operator.post("/pools/p/disks/a/write", Map.of("offset", 0, "from", file)).expect(403);
    operator
        .post(
            "/copies",
            Map.of("what", "p/a", "to", "ssh://" + bed.server.url().getAuthority() + "/p"))
        .expect(403);
    operator.async().post("/exports", Map.of("disk", "p/a", "vm", "web")).expect(403);
  }
}
