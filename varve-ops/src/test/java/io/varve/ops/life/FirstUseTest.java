// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.life;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.catchThrowable;
import static org.assertj.core.api.Assertions.catchThrowableOfType;
import static org.assertj.core.api.Assumptions.assumeThat;

import io.varve.api.ApiException;
import io.varve.api.Observer;
import io.varve.api.Operation;
import io.varve.api.Problem;
import io.varve.api.Role;
import io.varve.api.clone.CloneOperations;
import io.varve.api.disk.DiskOperations;
import io.varve.api.protection.Domain;
import io.varve.api.protection.ProtectionOperations;
import io.varve.api.recovery.RestoreOperations;
import io.varve.api.relocate.RelocateOperations;
import io.varve.api.relocate.RelocatedDisk;
import io.varve.api.vm.DomainAdoption;
import io.varve.api.vm.SnapshotVm;
import io.varve.api.vm.TakenVmSnapshot;
import io.varve.api.vm.VmGroupOperations;
import io.varve.api.vm.VmOperations;
import io.varve.api.vm.VmRequest;
import io.varve.engine.DiskAddress;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.model.PoolView;
import io.varve.ops.OpsBed;
import io.varve.ops.auth.Caller;
import io.varve.ops.json.ApiJson;
import io.varve.testkit.ScratchFileSystem;
import java.io.IOException;
import java.lang.reflect.RecordComponent;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.function.Function;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// Requests that name a libvirt domain on a host where Varve has not been set up.
class FirstUseTest {
  @TempDir Path folder;

  private PolicyBed bed;
  private Path drive;

  @BeforeEach
  void start() throws IOException {
    bed = new PolicyBed(folder, true);
    bed.define("web");
  }

  @AfterEach
  void stop() throws IOException {
    bed.close();
    if (drive != null) {
      try (Stream<Path> files = Files.walk(drive)) {
        files.sorted(Comparator.reverseOrder()).forEach(file -> file.toFile().delete());
      }
    }
  }

  private TakenVmSnapshot snapshot(String vm, String name) {
    return bed.call(VmOperations.SNAPSHOT, Map.of("vm", vm, "name", name, "adopt", true));
  }

  private List<String> pools() {
    return bed.ops.varve().pools().list().stream().map(PoolView::name).toList();
  }

  private String address(String vm) {
    return bed.ops.varve().vms().show(vm).address();
  }

  private Problem problem(Operation<?, ?> operation, Map<String, ?> fields) {
    return catchThrowableOfType(ApiException.class, () -> bed.call(operation, fields)).problem();
  }

  /// Creates the pool `usb` on another file system than the images.
  private void attachDrive() throws IOException {
    drive = Files.createTempDirectory(Path.of("/dev/shm"), "varve-drive");
    assumeThat(Files.getAttribute(drive, "unix:dev"))
        .isNotEqualTo(Files.getAttribute(folder, "unix:dev"));
    bed.ops.varve().pools().create(PoolSpec.virtual("usb", drive));
  }

  private void mirrorToDrive() throws IOException {
    attachDrive();
    bed.protect("web", Map.of("leaveDisks", true, "keep", "7d"));
  }

  private <Q extends Record> List<String> warnings(
      Operation<Q, ?> operation, Map<String, ?> fields) {
    Q request = ApiJson.mapper().convertValue(fields, operation.requestType());
    return bed.ops
        .dispatcher()
        .client(OpsBed.ADMIN)
        .call(operation, request, Observer.NONE)
        .warnings();
  }

  @Test
  void oneRequestCreatesAPoolAdoptsAndTakesTheSnapshot() throws IOException {
    DomainAdoption plan =
        bed.call(VmOperations.PREVIEW_ADOPTIONS, Map.of("vms", List.of("web"))).getFirst();
    assertThat(plan.newDirectory()).isEqualTo(folder.toRealPath().resolve("varve").toString());
    assertThat(plan.report().disks()).extracting(RelocatedDisk::copyBytes).containsExactly(0L);
    assertThat(folder.resolve("varve")).doesNotExist();

    TakenVmSnapshot taken = snapshot("web", "one");

    assertThat(taken.adoption().report().disks()).isEqualTo(plan.report().disks());
    assertThat(pools()).containsExactly("main");
    assertThat(address("web")).isEqualTo("libvirt:" + bed.address("web"));
    assertThat(snapshot("web", "two").adoption()).isNull();
    bed.define("db");
    assertThat(snapshot("db", "one").adoption().newDirectory()).isNull();
  }

  @Test
  void theUndoAvoidsAnImageThatStaysInPlace() throws IOException {
    Files.move(bed.image(), folder.resolve("web.qcow2"));
    Path released = folder.toRealPath().resolve("web-released");

    assertThat(snapshot("web", "one").adoption().undo())
        .isEqualTo("mkdir -p %s && varve vm release web --to %<s".formatted(released));

    bed.define("db").files.put("vda", Files.move(bed.image(), folder.resolve("db.qcow2")));
    assertThat(snapshot("db", "one").adoption().undo())
        .isEqualTo("varve vm release db --to " + folder.toRealPath());
  }

  @Test
  void aGroupSharesTheNewPool() throws IOException {
    bed.define("db");
    List<TakenVmSnapshot> taken =
        bed.call(
                VmGroupOperations.SNAPSHOT,
                Map.of("vms", List.of("web", "db"), "name", "one", "adopt", true))
            .vms();

    assertThat(taken).extracting(each -> each.adoption().pool()).containsExactly("main", "main");
  }

  @Test
  void aPoolOnAnotherMountOfTheFileSystemIsNotUsed() throws IOException {
    try (ScratchFileSystem mount = ScratchFileSystem.bind(folder)) {
      bed.ops.varve().pools().create(PoolSpec.virtual("bound", mount.root().resolve("pool")));

      assertThat(snapshot("web", "one").adoption().pool()).isEqualTo("main");
    }
  }

  @Test
  void aRegisteredDomainIsAdoptedToo() {
    bed.call(VmOperations.ADD, Map.of("name", "site", "address", "libvirt:web"));

    assertThat(snapshot("site", "one").adoption().report().disks()).hasSize(1);
  }

  @Test
  void aDirectoryWithOtherFilesIsNotUsed() throws IOException {
    Files.writeString(Files.createDirectory(folder.resolve("varve")).resolve("notes"), "mine");
    // As an interrupted creation leaves it.
    Files.createDirectories(folder.resolve("varve-2/layers"));

    assertThat(snapshot("web", "one").adoption().newDirectory()).endsWith("/varve-2");
  }

  @Test
  void aRequestThatWouldFailAdoptsNothing() throws IOException {
    bed.define("db");
    Map<String, ?> web = Map.of("vm", "web", "adopt", true);
    Map<Map<String, ?>, Operation<?, ?>> requests =
        Map.of(
            Map.of("name", "adopted"), VmOperations.SNAPSHOT,
            Map.of("name", "a b"), VmOperations.SNAPSHOT,
            Map.of("name", "one", "expires", "soon"), VmOperations.SNAPSHOT,
            Map.of("name", "db"), VmOperations.CLONE,
            Map.of("name", "web"), VmOperations.CLONE,
            Map.of("name", "new", "targetPool", "none", "full", true), VmOperations.CLONE,
            Map.of("name", "new", "snapshot", "none"), VmOperations.CLONE_SNAPSHOT);
    requests.forEach((fields, operation) -> {
      Map<String, Object> all = new HashMap<>(web);
      all.putAll(fields);
      problem(operation, all);
      assertThat(pools()).as("%s", fields).isEmpty();
    });
    problem(
        VmGroupOperations.SNAPSHOT,
        Map.of("vms", List.of("web", "none"), "name", "one", "adopt", true));
    assertThat(pools()).isEmpty();
  }

  @Test
  void aFailureAfterTheAdoptionReportsIt() {
    // A simulated domain cannot be cloned.
    assertThat(
            problem(VmOperations.CLONE, Map.of("vm", "web", "name", "new", "adopt", true)).detail())
        .contains("varve vm release web");
  }

  @Test
  void onlyAnAdministratorAdoptsOrLearnsOfADomain() {
    Function<Boolean, Problem> refusal =
        adopt ->
            catchThrowableOfType(
                    ApiException.class,
                    () ->
                        bed.ops.call(
                            OpsBed.token(Role.OPERATOR),
                            VmOperations.SNAPSHOT,
                            new SnapshotVm(
                                "web", "one", false, null, false, null, null, false, null, adopt,
                                null)))
                .problem();

    assertThat(refusal.apply(true).code()).isEqualTo("forbidden");
    assertThat(refusal.apply(false).detail()).doesNotContain("libvirt");
  }

  @Test
  void aTokenForOnePoolSeesNoOtherMemberOfAGroupSnapshot() throws IOException {
    bed.define("db");
    for (String vm : List.of("web", "db")) {
      bed.ops.pool("for-" + vm);
      bed.protect(bed.address(vm), Map.of("pool", "for-" + vm, "keep", "7d"));
    }
    bed.call(VmGroupOperations.SNAPSHOT, Map.of("vms", List.of("web", "db"), "name", "both"));
    Function<Caller, List<String>> group =
        caller ->
            bed.ops
                .call(caller, VmOperations.SHOW, new VmRequest("web"))
                .vm()
                .snapshots()
                .getLast()
                .group();
    assertThat(group.apply(OpsBed.ADMIN)).containsExactlyInAnyOrder("web", "db");
    assertThat(group.apply(OpsBed.token(Role.VIEWER, "for-web"))).containsExactly("web");
  }

  @Test
  void noOperationCallsADomainUnknown() {
    bed.ops.pool("main");
    Map<String, Object> given =
        Map.of("vm", "web", "vms", List.of("web"), "what", "web", "name", "new", "snapshot", "one");
    List<String> explained = new ArrayList<>();
    for (Operation<?, ?> operation : bed.ops.dispatcher().operations()) {
      Map<String, Object> fields = new HashMap<>();
      for (RecordComponent field : operation.requestType().getRecordComponents()) {
        Optional.ofNullable(given.get(field.getName()))
            .ifPresent(value -> fields.put(field.getName(), value));
      }
      if (Collections.disjoint(fields.keySet(), List.of("vm", "vms", "what"))) {
        continue;
      }
      if (catchThrowable(() -> bed.call(operation, fields)) instanceof ApiException e) {
        assertThat(e.getMessage()).as(operation.id()).doesNotContainPattern("there is no .*VM");
        if (String.valueOf(e.problem().cure()).contains("varve vm snapshot web --adopt")) {
          explained.add(operation.id());
        }
      }
    }

    assertThat(explained).contains("showVm", "revertVm", "snapshotVmGroup", "setSchedule");
    assertThat(problem(VmOperations.SHOW, Map.of("vm", "web")).code()).isEqualTo("vm-not-found");
    assertThat(problem(VmOperations.SHOW, Map.of("vm", "none")).cure()).doesNotContain("--adopt");
  }

  private String listed() {
    Domain domain = bed.call(ProtectionOperations.LIST_DOMAINS, Map.of()).getFirst();
    return domain.name() + "#" + domain.id();
  }

  @Test
  void aDomainThatHasTakenTheNameOfAListedOneIsNotAdopted() throws IOException {
    bed.ops.pool("main");
    String old = listed();
    SimulatedLibvirt.at("libvirt:" + bed.address("web")).stored().delete();
    bed.define("web");

    assertThat(problem(ProtectionOperations.PROTECT, Map.of("vm", old, "keep", "7d")).code())
        .isEqualTo("vm-not-found");
    assertThat(bed.ops.varve().vms().list()).isEmpty();

    bed.protect(listed(), Map.of("keep", "7d"));
    assertThat(address("web")).endsWith(bed.address("web"));
  }

  @Test
  void theDefaultConnectionIsUsedAndStoredIfTheSystemsIsUnreachable() throws IOException {
    bed.ops.pool("main");
    for (String name : List.of("moved", "mirrored")) {
      bed.define(name);
    }
    assertThat(bed.call(ProtectionOperations.LIST_DOMAINS, Map.of()))
        .extracting(Domain::name)
        .contains(bed.address("web"));

    bed.call(RelocateOperations.ADOPT_VM, Map.of("domain", "web"));
    bed.protect("moved", Map.of("keep", "7d"));
    bed.protect("mirrored", Map.of("keep", "7d", "leaveDisks", true));

    for (String vm : List.of("web", "moved", "mirrored")) {
      assertThat(address(vm)).isEqualTo("libvirt:" + bed.address(vm));
    }
    bed.call(ProtectionOperations.PROTECT_HOST, Map.of("keep", "7d"));
    assertThat(bed.rule().libvirt()).isEqualTo(bed.libvirt.uri());
    assertThat(bed.call(ProtectionOperations.UNPROTECT_HOST, Map.of()).ok()).isTrue();
  }

  @Test
  void aRestoreUsesTheDefaultConnectionToo() {
    List.of("main", "vault").forEach(bed.ops::pool);
    bed.protect("web", Map.of("keep", "7d", "pool", "main", "to", List.of("vault")));

    bed.call(RestoreOperations.RESTORE, Map.of("source", "vault/web", "pool", "main", "as", "old"));

    assertThat(address("old")).isEqualTo("libvirt:" + bed.address("old"));
  }

  @Test
  void theSystemsLibvirtKeepsItsNames() throws IOException {
    bed.ops.pool("main");
    bed.define("db");
    try (var system = new SimulatedLibvirt.Daemon(folder.resolve("system"), UUID::randomUUID)) {
      system.becomeSystem();
      system.define("web", null).files.put("vda", bed.image());

      for (String vm : List.of("web", "db")) {
        bed.call(VmOperations.ADD, Map.of("name", vm, "address", "libvirt:" + vm));
      }

      assertThat(address("web")).isEqualTo("libvirt:web");
      assertThat(address("db")).isEqualTo("libvirt:" + bed.address("db"));
      assertThat(
              bed.call(ProtectionOperations.PROTECT_HOST, Map.of("keep", "7d", "dryRun", true))
                  .libvirt())
          .isEqualTo("qemu:///system");
    }
  }

  @Test
  void anAdoptionAvoidsAnotherDriveEvenIfItIsEmpty() throws IOException {
    attachDrive();

    assertThat(snapshot("web", "one").adoption().pool()).isEqualTo("main");
  }

  @Test
  void aCloneOfMirrorsOnABackupDriveGetsAWarning() throws IOException {
    mirrorToDrive();
    bed.ops.pool("ssd");
    assertThat(snapshot("web", "one").adoption()).isNull();

    for (boolean full : List.of(false, true)) {
      assertThat(
              cloneWarnings(VmOperations.CLONE, Map.of("vm", "web", "name", "new", "full", full)))
          .anyMatch(warning -> warning.endsWith("--full --pool ssd"));
    }
    assertThat(
            cloneWarnings(
                VmGroupOperations.CLONE,
                Map.of("vms", List.of("web"), "snapshot", "one", "names", List.of("new"))))
        .anyMatch(warning -> warning.endsWith("--full --pool ssd"));
    assertThat(
            cloneWarnings(
                VmOperations.CLONE, Map.of("vm", "web", "name", "new", "targetPool", "usb")))
        .isEmpty();
  }

  /// A clone gets as far as the definition, which a simulated domain cannot copy.
  private <Q extends Record> List<String> cloneWarnings(
      Operation<Q, ?> operation, Map<String, ?> fields) {
    List<String> warnings = new ArrayList<>();
    Observer observer =
        new Observer() {
          @Override
          public void progress(String phase, long doneBytes, long totalBytes) {}

          @Override
          public void warning(String message) {
            warnings.add(message);
          }
        };
    Q request = ApiJson.mapper().convertValue(fields, operation.requestType());
    ApiException failure =
        catchThrowableOfType(
            ApiException.class,
            () -> bed.ops.dispatcher().client(OpsBed.ADMIN).call(operation, request, observer));
    assertThat(failure.problem().code()).isEqualTo("vm-refused");
    return warnings;
  }

  @Test
  void aLostDomainThatIsDefinedOnItsMirrorsGetsAWarning() throws IOException {
    mirrorToDrive();
    List.of("vault", "ssd").forEach(bed.ops::pool);
    bed.protect("web", Map.of("to", List.of("vault")));
    bed.libvirt.find("web").stored().delete();

    Map<String, ?> replace = Map.of("source", "vault/web", "replace", true, "dryRun", true);
    assertThat(warnings(RestoreOperations.RESTORE, replace))
        .anyMatch(each -> each.contains("vm move"));
    assertThat(warnings(VmOperations.DEFINE, Map.of("vm", "web")))
        .anyMatch(each -> each.contains("vm move"));
    bed.call(RelocateOperations.MOVE_VM, Map.of("vm", "web", "to", "ssd"));
  }

  @Test
  void aNewDiskOnABackupDriveGetsAWarningUnlessItsPoolIsNamed() throws IOException {
    mirrorToDrive();
    snapshot("web", "one");

    assertThat(
            warnings(
                CloneOperations.FAST_OF_SNAPSHOT,
                Map.of("disk", "web", "snapshot", "one", "name", "a")))
        .hasSize(1);
    assertThat(warnings(DiskOperations.CREATE, Map.of("name", "b", "size", "1M"))).hasSize(1);
    bed.ops.varve().disks().delete(DiskAddress.disk("usb", "b"), false);
    assertThat(warnings(DiskOperations.CREATE, Map.of("pool", "usb", "name", "c", "size", "1M")))
        .isEmpty();
  }
}
