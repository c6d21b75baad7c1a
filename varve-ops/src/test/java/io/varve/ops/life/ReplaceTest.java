// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.life;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowable;

import io.varve.api.Observer;
import io.varve.api.Operation;
import io.varve.api.backup.AddRepository;
import io.varve.api.backup.BackupOperations;
import io.varve.api.backup.ListBackups;
import io.varve.api.backup.StoredBackup;
import io.varve.api.copy.CopyOperations;
import io.varve.api.copy.SendDisks;
import io.varve.api.protection.ProtectVm;
import io.varve.api.protection.ProtectionOperations;
import io.varve.api.recovery.RestoreOperations;
import io.varve.api.recovery.RestoreRequest;
import io.varve.api.recovery.RestoreVm;
import io.varve.api.schedule.RunUpkeep;
import io.varve.api.schedule.ScheduleOperations;
import io.varve.api.schedule.UpkeepReport;
import io.varve.engine.DiskAddress;
import io.varve.engine.DiskSession;
import io.varve.engine.EngineConfig;
import io.varve.engine.StepHook;
import io.varve.engine.Varve;
import io.varve.engine.internal.store.metadata.MemoryCatalog;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.DoctorSpec;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.model.SnapshotView;
import io.varve.engine.model.VmDeleteSpec;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.engine.view.Internals;
import io.varve.ops.OpsBed;
import io.varve.ops.cluster.Membership;
import io.varve.ops.dispatch.Dispatcher;
import io.varve.testkit.MemoryFolder;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.time.LocalDateTime;
import java.time.ZoneId;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.ValueSource;

/// `vm restore --replace` on a protected VM with two disks, three scheduled snapshots and newer
/// writes.
class ReplaceTest {
  private static final String REPOSITORY = "repo::safe";
  private static final DiskAddress A = DiskAddress.parse("main/a");
  private static final DiskAddress B = DiskAddress.parse("fast/b");

  @TempDir(factory = MemoryFolder.class)
  Path folder;

  private Instant now =
      LocalDateTime.of(2026, 3, 2, 6, 0).atZone(ZoneId.systemDefault()).toInstant();
  private StepHook hook = StepHook.NONE;
  private Varve varve;
  private Dispatcher dispatcher;
  private SimulatedLibvirt.Daemon libvirt;
  private SimulatedDomain web;
  private GuestState saved;

  enum Loss {
    NOTHING,
    ALL,
    ALL_AND_RESCAN,
    DOMAIN,
    ACTIVE,
    ONE_DISK,
    MIDDLE,
    HEADER,
    BLOCK
  }

  @BeforeEach
  void create() throws IOException {
    Path home = Files.createDirectories(folder.resolve("home"));
    varve =
        Varve.open(
            EngineConfig.of(home, new MemoryCatalog())
                .withClock(() -> now)
                .withSteps((operation, step) -> hook.before(operation, step)));
    dispatcher =
        new Dispatcher(
            new Dispatcher.Environment(() -> varve, home, () -> now, Map.of(), Membership.NONE));
    libvirt = new SimulatedLibvirt.Daemon(folder.resolve("libvirt"), UUID::randomUUID);
    web = libvirt.define("web", null);
    for (String pool : List.of("main", "fast", "vault")) {
      varve.pools().create(PoolSpec.virtual(pool, folder.resolve(pool)));
    }
    for (DiskAddress disk : List.of(A, B)) {
      varve.disks().create(disk.pool(), disk.disk(), DiskSpec.of(1 << 19));
      web.files.put("vd" + disk.disk(), varve.disks().path(disk));
    }
    work(1);
    varve.vms().add("web", web.address);
  }

  private void protectTo(String to) throws IOException {
    if (to.equals(REPOSITORY)) {
      call(
          BackupOperations.ADD_REPOSITORY,
          AddRepository.of("safe", folder + "/repository").password("password").build());
    }
    call(ProtectionOperations.PROTECT, ProtectVm.of("web").keep("7d").to(List.of(to)).build());
    for (int day = 2; day <= 3; day++) {
      work(day);
      upkeep(Duration.ofDays(1));
    }
    saved = web.read();
    work(4);
  }

  @AfterEach
  void close() {
    libvirt.close();
    varve.close();
  }

  private <Q extends Record, R> R call(Operation<Q, R> operation, Q request) {
    return dispatcher.client(OpsBed.ADMIN).call(operation, request, Observer.NONE).result();
  }

  private void work(int value) throws IOException {
    now = now.plusSeconds(60);
    web.write("vda", 4 * value, value);
    web.write("vdb", 0, value);
    Files.writeString(web.variables, "variables " + value);
  }

  private void upkeep(Duration later) {
    now = now.plus(later);
    UpkeepReport report = call(ScheduleOperations.UPKEEP, new RunUpkeep(null, false));
    assertThat(report.ok()).as("%s", report).isTrue();
  }

  private static RestoreVm request(String source, @Nullable String snapshot) {
    return RestoreVm.of(source).snapshot(snapshot).replace(true).build();
  }

  private void replace(String from, @Nullable String snapshot) {
    call(RestoreOperations.RESTORE, request(from + "/web", snapshot));
    web = libvirt.find("web");
  }

  private void deleteLayers(String... pools) throws IOException {
    for (String pool : pools) {
      try (Stream<Path> files = Files.list(folder.resolve(pool + "/layers"))) {
        for (Path file : files.toList()) {
          Files.delete(file);
        }
      }
    }
  }

  private void suffer(Loss loss) throws IOException {
    Path middle = varve.snapshots().list(A).get(1).file();
    switch (loss) {
      case NOTHING -> {}
      case ALL -> deleteLayers("main", "fast");
      case ALL_AND_RESCAN -> {
        deleteLayers("main");
        varve.pools().rescan(folder.resolve("main"));
      }
      case DOMAIN -> {
        deleteLayers("main", "fast");
        Files.delete(web.variables);
        Files.delete(folder.resolve("main/layers"));
        web.stored().delete();
      }
      case ACTIVE -> Files.delete(web.files.get("vda"));
      case ONE_DISK -> deleteLayers("main");
      case MIDDLE -> Files.delete(middle);
      case HEADER -> new Rot(middle, 0).flip();
      case BLOCK ->
          new Rot(
                  middle,
                  Files.readString(middle, StandardCharsets.ISO_8859_1).indexOf("\2".repeat(512)))
              .flip();
    }
  }

  private int cell(DiskAddress disk, int cell) {
    ByteBuffer value = ByteBuffer.allocate(1);
    try (DiskSession session = varve.data().open(disk, false)) {
      session.read((long) cell * SimulatedDomain.CELL, value);
    }
    return value.get(0);
  }

  private List<String> stored(String at) {
    return at.equals(REPOSITORY)
        ? call(BackupOperations.LIST, new ListBackups("safe", null, null)).backups().stream()
            .map(StoredBackup::snapshot)
            .toList()
        : varve.snapshots().list(DiskAddress.parse("vault/a")).stream()
            .map(SnapshotView::name)
            .toList();
  }

  private void assertHealthy() {
    for (String pool : List.of("main", "fast")) {
      assertThat(varve.upkeep().doctor(pool, DoctorSpec.LOOK).ailments()).isEmpty();
    }
    assertThat(varve.vms().show("web").problem()).isNull();
    assertThat(varve.vms().show("web").snapshots())
        .filteredOn(each -> each.name().startsWith("auto-"))
        .anyMatch(each -> each.problem() == null);
  }

  @ParameterizedTest
  @EnumSource
  @Tag("slow")
  void fromAReplica(Loss loss) throws IOException {
    recovers(loss, "vault");
  }

  @ParameterizedTest
  @EnumSource(names = {"ONE_DISK", "MIDDLE"})
  @Tag("slow")
  void fromABackup(Loss loss) throws IOException {
    recovers(loss, REPOSITORY);
  }

  private void recovers(Loss loss, String from) throws IOException {
    protectTo(from);
    UUID id = Internals.of(varve).vmDirectory().id("web").orElseThrow();
    List<String> before = stored(from);
    suffer(loss);
    if (loss == Loss.ONE_DISK || loss == Loss.ALL) {
      now = now.plus(Duration.ofDays(1));
    }
    call(ScheduleOperations.UPKEEP, new RunUpkeep(null, false));

    replace(from, null);

    assertThat(web.read()).isEqualTo(saved);
    assertThat(Internals.of(varve).vmDirectory().id("web")).contains(id);
    if (loss != Loss.ALL && loss != Loss.DOMAIN) {
      assertThat(cell(B.at("before-restore"), 0)).isEqualTo(4);
    }
    if (List.of(Loss.NOTHING, Loss.MIDDLE, Loss.HEADER, Loss.BLOCK).contains(loss)) {
      assertThat(cell(A.at("before-restore"), 16)).isEqualTo(4);
    }
    assertHealthy();
    upkeep(Duration.ofMinutes(5));
    work(5);
    saved = web.read();
    upkeep(Duration.ofDays(1));
    assertThat(stored(from)).containsAll(before);

    if (loss == Loss.ONE_DISK) {
      deleteLayers("main", "fast");
      replace(from, null);
      assertThat(web.read()).isEqualTo(saved);
      upkeep(Duration.ofMinutes(5));
    }
  }

  @Test
  @Tag("slow")
  void anOlderBackupExpiresNoNewerOneAndKeepsTheLocalDefinition() throws IOException {
    protectTo(REPOSITORY);
    saved = web.read();
    varve.vms().snapshot("web", "good", VmSnapshotSpec.PLAIN);
    upkeep(Duration.ofMinutes(5));
    work(5);
    upkeep(Duration.ofDays(1));
    work(6);
    varve.vms().snapshot("web", "newer", VmSnapshotSpec.PLAIN);
    upkeep(Duration.ofMinutes(5));
    List<String> before = stored(REPOSITORY);
    web.memory = 7;
    deleteLayers("main", "fast");

    replace(REPOSITORY, "good");
    upkeep(Duration.ofMinutes(5));

    assertThat(web.read()).isEqualTo(saved.withMemory(7));
    assertThat(stored(REPOSITORY)).containsAll(before);
  }

  @Test
  void layersAboveAFileThatCannotBeRebuiltAreSetAside() throws IOException {
    protectTo(REPOSITORY);
    web.write("vda", 8, 9);
    varve.vms().snapshot("web", "local", VmSnapshotSpec.PLAIN);
    work(5);
    Path active = web.files.get("vda");
    List<SnapshotView> snapshots = varve.snapshots().list(A);
    for (SnapshotView each : snapshots.subList(2, 4)) {
      Files.delete(each.file());
    }

    replace(REPOSITORY, null);

    assertThat(web.read()).isEqualTo(saved);
    assertThat(folder.resolve("main/set-aside").resolve(active.getFileName())).exists();
    assertThat(folder.resolve("main/set-aside/web-" + web.variables.getFileName()))
        .hasContent("variables 5");
    assertHealthy();
  }

  @Test
  void aBackupJoinsTheTreeOfTheSurvivingSnapshots() throws IOException {
    protectTo(REPOSITORY);
    Files.delete(varve.snapshots().list(A).getLast().file());
    Files.delete(web.files.get("vda"));
    replace(REPOSITORY, null);
    varve.pools().rescan(folder.resolve("main"));
    assertThat(web.read()).isEqualTo(saved);
    assertThat(varve.snapshots().list(A)).hasSize(3);
    call(CopyOperations.SEND, new SendDisks("vm:web", "vault", true, false, null, false, false));
    work(5);
    upkeep(Duration.ofDays(1));
    assertHealthy();
  }

  @Test
  void aCloneGetsItsBackingFileBack() throws IOException {
    protectTo("vault");
    List<SnapshotView> snapshots = varve.snapshots().list(A);
    varve.clones().fast(A.at(snapshots.get(1).name()), "clone");
    for (SnapshotView each : snapshots) {
      Files.delete(each.file());
    }
    Files.delete(web.files.get("vda"));

    replace("vault", null);

    assertThat(web.read()).isEqualTo(saved);
    assertThat(cell(DiskAddress.parse("main/clone"), 8)).isEqualTo(2);
    assertHealthy();
  }

  @Test
  void aCloneThatCannotBeRepairedWaitsForItsFile() throws IOException {
    protectTo("vault");
    varve.vms().snapshot("web", "local", VmSnapshotSpec.PLAIN);
    varve.clones().fast(A.at("local"), "clone");
    Path file = varve.snapshots().show(A.at("local")).file();
    Path away = Files.move(file, folder.resolve("away"));

    replace("vault", null);

    assertThat(web.read()).isEqualTo(saved);
    Files.move(away, file);
    assertThat(cell(DiskAddress.parse("main/clone"), 16)).isEqualTo(4);
  }

  /// Each attempt dies at the first step that has not killed one yet.
  @ParameterizedTest
  @EnumSource(names = {"NOTHING", "ONE_DISK", "DOMAIN"})
  @Tag("slow")
  void aRepeatedCommandCompletesAfterACrashAtEachStep(Loss loss) throws IOException {
    protectTo("vault");
    suffer(loss);
    Set<String> seen = new HashSet<>();
    hook =
        (operation, step) -> {
          if (seen.add(operation + " " + step)) {
            throw new Crash();
          }
        };
    for (int crashes = 0; crashes == seen.size(); crashes++) {
      Throwable thrown = catchThrowable(() -> replace("vault", null));
      if (crashes == seen.size()) {
        assertThat(thrown).isNull();
      }
    }
    hook = StepHook.NONE;
    assertThat(seen).contains("restore history");
    assertThat(web.read()).isEqualTo(saved);
    if (loss != Loss.DOMAIN) {
      assertThat(cell(B.at("before-restore"), 0)).isEqualTo(4);
    }
    assertHealthy();
    upkeep(Duration.ofDays(1));
  }

  @Test
  void aRenamedVmIsRestoredOverSsh() throws IOException {
    try (Site site = new Site(folder.resolve("site"), 1)) {
      Guest db = Guest.create(site.kvm1, "main", "db", "db", List.of("db"));
      db.write("vda", 0, 1);
      db.send(false);
      db.rename("sql");
      deleteLayers("site/kvm1/main");
      site.kvm1.call(RestoreOperations.RESTORE, request(Site.VAULT + "/sql", null));
      assertThat(db.domain.read()).isEqualTo(db.state);
      assertThat(site.upkeep(site.kvm1).ok()).isTrue();
    }
  }

  private static final class Crash extends Error {
    private static final long serialVersionUID = 1;
  }

  @Test
  void anAbortKeepsTheDisks() throws IOException {
    protectTo("vault");
    suffer(Loss.ONE_DISK);
    hook =
        (_, step) -> {
          if (step.equals("fetched")) {
            throw new Crash();
          }
        };
    assertThatThrownBy(() -> replace("vault", null));
    call(RestoreOperations.ABORT, new RestoreRequest("web", null));
    assertThat(cell(B, 0)).isEqualTo(4);
    assertThat(varve.snapshots().list(A)).hasSize(3);
    assertThat(libvirt.find("web")).isNotNull();
  }

  @Test
  @Tag("slow")
  void anAbortLeavesTheFirmwareThatBelongsToTheDisks() throws IOException {
    protectTo("vault");
    GuestState present = web.read();
    crashAt("installed");
    crashAt("installed");
    assertThat(web.variables).hasContent("variables 3");
    call(RestoreOperations.ABORT, new RestoreRequest("web", null));
    assertThat(web.read()).isEqualTo(present);

    crashAt("replaced");
    call(RestoreOperations.ABORT, new RestoreRequest("web", null));
    assertThat(web.read()).isEqualTo(saved);
  }

  private void crashAt(String fatal) {
    hook =
        (operation, step) -> {
          if (operation.equals("restore") && step.equals(fatal)) {
            throw new Crash();
          }
        };
    assertThatThrownBy(() -> replace("vault", null));
  }

  @Test
  void aReplicaThatHasLostFirmwareNeedsAllowDamage() throws IOException {
    protectTo("vault");
    try (Stream<Path> files = Files.walk(folder.resolve("vault"))) {
      for (Path file : files.filter(each -> each.endsWith("file-uefi-vars")).toList()) {
        Files.delete(file);
      }
    }
    assertThatThrownBy(() -> replace("vault", null)).hasMessageContaining("has lost its file");
    assertThat(cell(B, 0)).isEqualTo(4);
    RestoreVm allowing = RestoreVm.of("vault/web").allowDamage(true).replace(true).build();
    assertThat(call(RestoreOperations.RESTORE, allowing).lost()).contains("uefi-vars");
  }

  @ParameterizedTest
  @ValueSource(ints = {0, 1})
  @Tag("slow")
  void aLostVmIsDeletedAndItsNamesakeIsNotReplaced(int graceDays) throws IOException {
    protectTo("vault");
    varve.clones().fast(A.at(stored("vault").getFirst()), "clone");
    suffer(Loss.ALL);
    varve.vms().delete("web", new VmDeleteSpec(Duration.ofDays(graceDays), true));
    assertThat(varve.disks().list("fast")).isEmpty();
    varve.disks().delete(DiskAddress.parse("main/clone"), true, Duration.ofDays(graceDays));
    upkeep(Duration.ofDays(1));
    assertThatThrownBy(() -> replace("vault", null)).hasMessageContaining("is not a registered VM");

    web = libvirt.define("web", null);
    varve.disks().create("main", "a", DiskSpec.of(1 << 19));
    web.files.put("vda", varve.disks().path(A));
    varve.vms().add("web", web.address);
    assertThatThrownBy(() -> replace("vault", null)).hasMessageContaining("does not have the id");
  }
}
