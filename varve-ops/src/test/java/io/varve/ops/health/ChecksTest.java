// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.health;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.api.Observer;
import io.varve.api.Role;
import io.varve.api.hook.HookEvent;
import io.varve.api.hook.HookOperations;
import io.varve.api.hook.SetHook;
import io.varve.api.recovery.Verification;
import io.varve.api.recovery.VerificationSchedule;
import io.varve.api.system.AttentionItem;
import io.varve.api.system.FindingCode;
import io.varve.api.system.Fix;
import io.varve.api.system.Protection;
import io.varve.backup.Repositories;
import io.varve.backup.RepositorySettings;
import io.varve.engine.Copies;
import io.varve.engine.DiskAddress;
import io.varve.engine.EngineConfig;
import io.varve.engine.ProblemCode;
import io.varve.engine.Varve;
import io.varve.engine.integrity.IntegrityStatus;
import io.varve.engine.integrity.ScrubSchedule;
import io.varve.engine.internal.store.metadata.MemoryCatalog;
import io.varve.engine.model.Cadence;
import io.varve.engine.model.CopyView;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.DiskView;
import io.varve.engine.model.EventSubject;
import io.varve.engine.model.FailureCause;
import io.varve.engine.model.FailureCause.Step;
import io.varve.engine.model.HistoryPolicy;
import io.varve.engine.model.Keep;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.model.PoolView;
import io.varve.engine.model.Schedule;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.model.ScheduleView;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.view.VmDirectory;
import io.varve.ops.OperationContext;
import io.varve.ops.OpsBed;
import io.varve.ops.cluster.Membership;
import io.varve.ops.copy.Absences;
import io.varve.ops.dispatch.Contexts;
import io.varve.ops.dispatch.Dispatcher;
import io.varve.ops.hook.Failure;
import io.varve.ops.repository.RepositoryAccess;
import io.varve.ops.sharing.OwnerHosts;
import io.varve.testkit.MemoryFolder;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/// What counts as protected, as advice and as a failure. The tests supply the inventory: VM `shop`
/// has the disks `p/a` and `p/b`. `FindingTableIT` causes the real faults, and runs the fixes.
class ChecksTest {
  private static final Instant NOW = Instant.parse("2027-01-15T08:00:00Z");
  private static final ScheduleSubject SHOP = ScheduleSubject.vm("shop");
  private static final List<String> DISKS = List.of("p/a", "p/b");

  @TempDir(factory = MemoryFolder.class)
  Path root;

  private final List<PoolView> pools = new ArrayList<>();
  private final List<ScheduleView> schedules = new ArrayList<>();
  private final List<CopyView> replicas = new ArrayList<>();
  private final Map<String, DiskView> disks = new HashMap<>();
  private final Map<String, IntegrityStatus> checksums = new HashMap<>();
  private final List<VerificationSchedule> bootSchedules = new ArrayList<>();
  private final List<Verification> bootTests = new ArrayList<>();
  private final Gaps gaps = new Gaps();
  private Instant clock = NOW;
  private Varve varve;
  private Dispatcher.Environment host;
  private OperationContext context;

  @BeforeEach
  void open() throws IOException {
    Path home = Files.createDirectory(root.resolve("home"));
    varve = Varve.open(EngineConfig.of(home, new MemoryCatalog()).withClock(() -> clock));
    host = new Dispatcher.Environment(() -> varve, home, () -> clock, Map.of(), Membership.NONE);
    context = Contexts.of(host, OpsBed.ADMIN, Observer.NONE);
    LastScrape.record(context);
  }

  @AfterEach
  void close() {
    varve.close();
  }

  private static Instant ago(Integer hours) {
    return hours == null ? null : NOW.minus(Duration.ofHours(hours));
  }

  private Inventory inventory() {
    return new Inventory(
        NOW,
        pools,
        disks,
        List.of(),
        Map.of("shop", new VmDirectory.Listing("shop", DISKS, List.of())),
        Map.of("p/a", "shop", "p/b", "shop"),
        replicas.stream().collect(Collectors.groupingBy(CopyView::disk)),
        List.of(),
        OwnerHosts.NONE,
        new Promises(schedules, replicas, checksums, bootSchedules, bootTests, List.of()),
        Absences.NONE,
        List.of(),
        gaps);
  }

  private Findings run() {
    return Checks.run(context, inventory(), null);
  }

  /// Each item as its code and subject, with advice in parentheses.
  private static String text(List<AttentionItem> items) {
    return items.stream()
        .map(item ->
            item.urgent()
                ? item.code() + " " + item.subject()
                : "(" + item.code() + " " + item.subject() + ")")
        .collect(Collectors.joining(", "));
  }

  private void assertFinds(String expected) {
    assertThat(text(run().items())).isEqualTo(expected);
  }

  private String command() {
    return run().items().getFirst().fix().command();
  }

  private static Schedule rule(String subject, String keep) {
    return new Schedule(
        ScheduleSubject.parse(subject).orElseThrow(), Keep.parse(keep), Cadence.HOURLY, 90, false);
  }

  private void schedule(String subject, String keep, Integer last, Integer next) {
    schedules.add(new ScheduleView(rule(subject, keep), 1, 1, ago(last), ago(next), 10, null));
  }

  private void replica(String disk, String to, boolean followed, String problem) {
    ProblemCode code =
        problem == null
            ? null
            : problem.equals("no space") ? ProblemCode.NO_SPACE : ProblemCode.IO_ERROR;
    // Each has its own wording.
    String text = problem == null ? null : problem + " for " + disk;
    replicas.add(
        new CopyView(disk, to, "base", ago(27), 1, text, followed, List.of(), false, null, code));
  }

  private void upkeepRan(int hours) {
    clock = ago(hours);
    UpkeepRecord.write(context, true);
    clock = NOW;
  }

  private void upkeepFailed(String subject, String message) {
    upkeepFailed(subject, FailureCause.of(Step.SNAPSHOT, ProblemCode.NO_SPACE), message);
  }

  private void upkeepFailed(String subject, FailureCause cause, String message) {
    UpkeepFailure.write(
        context,
        List.of(
            new UpkeepFailure(
                null,
                new Failure(EventSubject.parse(subject), cause, message, "Free space."),
                false)));
  }

  private void createDisk() {
    varve.pools().create(PoolSpec.virtual("p", root.resolve("p")));
    disks.put("p/a", varve.disks().create("p", "a", DiskSpec.of(1 << 20)));
  }

  @ParameterizedTest
  @CsvSource({
    "1, -1, false",
    "1, 0, false",
    "2, 1, true",
    ", 0, true",
    "-9, 0, true",
    "9, , false"
  })
  void aSnapshotIsOverdue(Integer last, Integer next, boolean overdue) {
    schedule("vm:shop", "7d", last, next);
    assertFinds(overdue ? "SNAPSHOT_OVERDUE shop" : "");
  }

  @Test
  void aNewScheduleWaitsOnlyForTheNextUpkeep() {
    schedule("pool:p", "7d", null, 0);
    UpkeepRecord.write(context, false);
    assertFinds("");
    upkeepRan(0);
    assertFinds("SNAPSHOT_OVERDUE p");
  }

  @Test
  void blockedSchedulesFailAndAFullPoolIsReportedOnce() {
    schedules.add(new ScheduleView(rule("pool:q", "7d"), 0, 0, null, NOW, 10, "no disks"));
    schedules.add(new ScheduleView(rule("vm:web", "7d"), 0, 0, null, NOW, 10, "no disks"));
    assertThat(command()).isEqualTo("varve schedule remove vm:web");
    schedules.add(new ScheduleView(rule("vm:shop", "7d"), 2, 0, null, NOW, 90, "full"));
    assertFinds("SCHEDULE_BLOCKED web, SCHEDULE_BLOCKED shop");
    schedules.add(new ScheduleView(rule("disk:p/c", "7d"), 1, 0, null, NOW, 90, "full"));
    assertFinds("SCHEDULE_BLOCKED web, SCHEDULE_BLOCKED p");
  }

  @ParameterizedTest
  @CsvSource({"72, false", "73, true", "-1, true"})
  void aDailyScrubIsOverdue(int hours, boolean overdue) {
    checksums.put(
        "p",
        new IntegrityStatus(1, 0, ago(hours), new ScrubSchedule(Duration.ofDays(1), 0), List.of()));
    assertFinds(overdue ? "SCRUB_OVERDUE p" : "");
  }

  @ParameterizedTest
  @CsvSource(
      delimiter = '|',
      textBlock =
          """
          # last run | problem | repository | passed by hand | in pool | finding
          2  |      |      | 3  | p | ''
          99 |      |      | 99 | p | BOOT_TEST_OVERDUE shop
          -9 |      |      | 3  | p | BOOT_TEST_OVERDUE shop
          2  | hung |      | 3  | p | BOOT_TEST_FAILED shop
          2  | hung |      | 1  | p | ''
          2  | hung |      | 1  | q | BOOT_TEST_FAILED shop
          2  | hung |      | -9 | p | BOOT_TEST_FAILED shop
          2  | hung | safe | 1  | p | BOOT_TEST_FAILED shop
          """)
  void aScheduledBootTest(
      int last, String problem, String repository, int passed, String pool, String expected) {
    bootSchedules.add(
        new VerificationSchedule("p", "shop", "1d", null, 60, ago(last), problem, repository));
    bootTests.add(new Verification(pool, "shop", "s", ago(passed), 1, true, "up"));
    assertFinds(expected);
  }

  @Test
  void aFailedBootTestIsReportedOnce() {
    bootSchedules.add(new VerificationSchedule("p", "shop", "1d", null, 60, NOW, "hung", null));
    bootTests.add(new Verification("p", "shop", "s", NOW, 1, false, "hung"));
    assertFinds("BOOT_TEST_FAILED shop");
    assertThat(command()).isEqualTo("varve vm verify p/shop");
  }

  @ParameterizedTest
  @CsvSource(
      delimiter = '|',
      textBlock =
          """
          # sent | behind | followed | finding
             | 0 | true  | ''
             | 1 | true  | REPLICA_BEHIND p/a
             | 1 | false | ''
          26 | 1 | true  | ''
          27 | 1 | true  | REPLICA_BEHIND p/a
          27 | 1 | false | (REPLICA_BEHIND p/a)
          27 | 0 | true  | ''
          -1 | 1 | true  | REPLICA_BEHIND p/a
          """)
  void aReplicaIsBehind(Integer sent, int behind, boolean followed, String expected) {
    replicas.add(
        new CopyView(
            "p/a", "vault", "s", ago(sent), behind, null, followed, List.of(), false, ago(sent),
            null));
    assertFinds(expected);
  }

  @Test
  void aReplicaLacksOldWritesThatNoSnapshotHas() {
    createDisk();
    replicas.add(
        new CopyView("p/a", "vault", "s", ago(27), 0, null, false, List.of(), true, null, null));
    assertFinds("");
    DiskAddress disk = DiskAddress.parse("p/a");
    varve.data().write(disk, 0, new ByteArrayInputStream(new byte[] {1}), 1);
    disks.put("p/a", varve.disks().show(disk));
    assertFinds("REPLICA_BEHIND p/a");
  }

  @ParameterizedTest
  @CsvSource({"1, ''", "30, REPLICA_BEHIND p/a"})
  void aRecentTransferDoesNotExcuseAnOldUnsentSnapshot(int age, String expected) {
    clock = ago(99);
    createDisk();
    DiskAddress disk = DiskAddress.parse("p/a");
    Instant base = varve.snapshots().create(disk, "base", SnapshotKindChoice.AUTO).created();
    clock = ago(age);
    varve.snapshots().create(disk, "unsent", SnapshotKindChoice.AUTO);
    disks.put("p/a", varve.disks().show(disk));
    replicas.add(
        new CopyView("p/a", "vault", "base", NOW, 1, null, true, List.of(), false, base, null));
    assertFinds(expected);
  }

  @Test
  void adviceForOneDiskDoesNotHideTheFailureOfAnother() {
    replica("p/a", "vault", false, null);
    replica("p/b", "vault", true, null);
    assertFinds("REPLICA_BEHIND p/b, (REPLICA_BEHIND p/a)");
  }

  @Test
  void failedTransfersAreReportedOnceForEachCause() {
    replica("p/a", "vault", true, "no space");
    replica("p/b", "usb", true, "unplugged");
    assertThat(command()).isEqualTo("varve replica send disk:p/a vault");
    replica("p/b", "vault", true, "no space");
    upkeepFailed(
        "p/a", FailureCause.of(Step.REPLICATION, ProblemCode.NO_SPACE).at("vault"), "other words");
    assertFinds("REPLICATION_FAILED p/a, REPLICATION_FAILED p/b");
    assertThat(run().items().getFirst().fix().description())
        .startsWith("Free space.")
        .endsWith("varve replica send vm:shop vault");
    replica("p/c", "vault", true, "no space");
    assertFinds("REPLICATION_FAILED p/b, REPLICATION_FAILED vault");
    context = Contexts.of(host, OpsBed.token(Role.VIEWER, "p"), Observer.NONE);
    assertThat(run().items().getLast().fix().description()).doesNotContain("Free space");
  }

  private Repositories.Entry addRepository() throws IOException {
    Repositories.Entry entry =
        new Repositories.Entry(
            "safe", "id", "key", new RepositorySettings(root + "/safe", null, null, 0, null));
    RepositoryAccess.of(context).put(entry);
    Files.createDirectories(root.resolve("safe/keys"));
    return entry;
  }

  @Test
  void theRecordedProblemsOfARepositoryAreFailures() throws IOException {
    Repositories home = RepositoryAccess.of(context);
    Repositories.Entry entry = addRepository();
    replicas.add(
        new CopyView("p/a", "repo::safe", "s", NOW, 0, null, true, List.of(), false, null, null));
    replicas.add(
        new CopyView("p/c", "vault", "s", NOW, 0, null, true, List.of(), false, null, null));
    assertFinds("");
    home.recordProblem(entry, "a pack is missing");
    assertFinds("BACKUP_DAMAGED safe");
    assertThat(run().items().getFirst().affects())
        .containsExactly("disk:p/a", "disk:p/b", "vm:shop");
    Files.writeString(context.home().resolve("repositories/safe.json"), "{");
    assertFinds("NOT_CHECKED safe");
    assertThat(text(run().unfolded())).contains("LOCK_NOT_EXTENDED safe");
  }

  @Test
  void aDestroyedVmOutranksOneWhoseProtectionFails() {
    Findings found = new Findings(inventory());
    Fix fix = FixCommand.manual("Repair it.");
    found.add(FindingCode.SNAPSHOT_OVERDUE, ScheduleSubject.vm("app"), "late", fix);
    found.add(FindingCode.DISK_DELETED, SHOP, "lost", fix);
    assertThat(text(found.items())).isEqualTo("DISK_DELETED shop, SNAPSHOT_OVERDUE app");
  }

  private void sendToVault() {
    try (Copies.Connection vault = varve.copies().connect("vault", null)) {
      vault.send(DiskAddress.parse("p/a"), "a", "vault", true);
    }
  }

  @Test
  void aLossIsHiddenOnlyWhileItsOwnTransferFails() throws IOException {
    createDisk();
    varve.pools().create(PoolSpec.virtual("vault", root.resolve("vault")));
    sendToVault();
    varve.disks().delete(DiskAddress.parse("vault/a"), true);
    sendToVault();
    replica("p/a", "usb", true, "unplugged");
    assertFinds("REPLICATION_FAILED p/a, DESTINATION_LOSS vault");
    assertThat(run().items().getLast().affects()).contains("vm:shop");
    replicas.clear();
    replica("p/a", "vault", true, "no space");
    assertFinds("REPLICATION_FAILED p/a");
    replicas.clear();
    RepositoryAccess.of(context).recordProblem(addRepository(), "a pack is missing");
    assertFinds("BACKUP_DAMAGED safe, DESTINATION_LOSS vault");
  }

  @Test
  void whatCannotBeReadIsAFailure() {
    gaps.list(
        "disks",
        () -> {
          throw new UncheckedIOException(new IOException("bad sector"));
        });
    gaps.add("jobs", "p", "stale", "stale handle", "");
    gaps.add("holds", "p", "stale", "stale handle", "");
    assertFinds("NOT_CHECKED checks, NOT_CHECKED p");
    assertThat(
            run()
                .mayPersist(
                    new Failure(EventSubject.parse("q"), FailureCause.UNKNOWN, "earlier", ""),
                    _ -> true))
        .isTrue();
  }

  @Test
  void aSilentUpkeepIsAdviceUntilWorkIsOverdue() {
    upkeepRan(3);
    assertFinds("");
    replica("p/c", "vault", false, null);
    schedule("pool:q", "7d", 3, -1);
    assertFinds("(UPKEEP_STOPPED upkeep), (REPLICA_BEHIND p/c)");
    replicas.clear();
    schedule("vm:shop", "7d", 3, 2);
    assertFinds("UPKEEP_STOPPED upkeep");
    upkeepRan(1);
    assertFinds("SNAPSHOT_OVERDUE shop");
    schedule("vm:web", "7d", 3, 2);
    assertFinds("UPKEEP_STOPPED upkeep");
  }

  @Test
  void aFailedUpkeepReplacesOnlyItsOwnOverdueWork() {
    schedule("vm:shop", "7d", 3, 2);
    schedule("vm:web", "7d", 3, 2);
    upkeepFailed("VM shop", "no space");
    assertFinds("SNAPSHOT_OVERDUE web, UPKEEP_FAILED shop");
    replica("p/a", "repo::safe", true, null);
    replica("p/b", "repo::safe", true, null);
    assertFinds("SNAPSHOT_OVERDUE web, UPKEEP_FAILED shop, REPLICA_BEHIND p/a");
    assertThat(run().items().getLast().fix().command())
        .isEqualTo("varve backup create vm:shop safe");
    assertThat(run().items().getLast().destination()).isEqualTo("repo::safe");
  }

  @ParameterizedTest
  @CsvSource({"VM shop, 1", "VM web, 0", "p, 1", "q, 0", "p/a, 1", "q/a, 0", "hooks, 0"})
  void aLimitedCallerSeesOnlyItsOwnFailuresWithoutTheirText(String subject, int visible) {
    pools.add(varve.pools().create(PoolSpec.virtual("p", root.resolve("p"))));
    upkeepFailed(subject, "secret");
    assertThat(run().failures()).extracting(Failure::message).containsExactly("secret");
    context = Contexts.of(host, OpsBed.token(Role.VIEWER, "p"), Observer.NONE);
    assertThat(run().failures())
        .hasSize(visible)
        .noneMatch(each -> each.message().contains("secret"));
  }

  @Test
  void anUpkeepOfOnePoolClearsOnlyItsOwnFailures() {
    Checks.afterUpkeep(
        context,
        "p",
        List.of(new Failure(EventSubject.parse("p"), FailureCause.UNKNOWN, "first", "")));
    Checks.afterUpkeep(
        context,
        "q",
        List.of(new Failure(EventSubject.parse("q"), FailureCause.UNKNOWN, "second", "")));
    assertThat(text(Checks.afterUpkeep(context, "q", List.of()).items()))
        .isEqualTo("UPKEEP_FAILED p");
    assertThat(text(Checks.run(context).items())).isEqualTo("UPKEEP_FAILED p");
    Checks.afterUpkeep(context, null, List.of());
    assertFinds("");
  }

  private void hook(HookEvent on, String match, String command, boolean required) {
    new Dispatcher(host)
        .client(OpsBed.ADMIN)
        .call(
            HookOperations.SET,
            new SetHook(
                "h", on, match, command, null, null, required, List.of(), null, null, null, null,
                null),
            Observer.NONE);
  }

  @Test
  void onlyAUsableHookNotifies() throws IOException {
    schedule("vm:shop", "7d", 1, -1);
    Files.delete(context.home().resolve("last-scrape"));
    hook(HookEvent.BEFORE_SNAPSHOT, null, "true", true);
    assertFinds("(NOBODY_NOTIFIED hooks)");
    hook(HookEvent.FAILURE, null, "true", false);
    assertFinds("");
    hook(HookEvent.FAILURE, null, root + "/missing", false);
    assertFinds("HOOK_UNUSABLE hooks");
    hook(HookEvent.BEFORE_SNAPSHOT, null, root + "/missing", true);
    assertFinds("HOOK_UNUSABLE hooks, (NOBODY_NOTIFIED hooks)");
    hook(HookEvent.BEFORE_SNAPSHOT, "absent*", "true", true);
    assertFinds("HOOK_UNUSABLE hooks, (NOBODY_NOTIFIED hooks)");
    Files.writeString(context.home().resolve("hooks/h.json"), "{");
    assertFinds("NOT_CHECKED checks, (NOBODY_NOTIFIED hooks)");
  }

  @Test
  void onlyAnUrgentCauseHidesItsOwnConsequences() {
    Findings found = new Findings(inventory());
    Fix fix = FixCommand.manual("Repair it.");
    Finding cause =
        found
            .add(FindingCode.POOL_UNAVAILABLE, ScheduleSubject.pool("p"), "gone", fix)
            .asCause()
            .coveringCodes(ProblemCode.POOL_GONE)
            .advice();
    found.add(FindingCode.SNAPSHOT_OVERDUE, SHOP, "late", fix).asConsequence();
    found.add(FindingCode.SCRUB_OVERDUE, ScheduleSubject.pool("q"), "late", fix).asConsequence();
    assertThat(text(found.items(List.of("p"))))
        .isEqualTo("SNAPSHOT_OVERDUE shop, (POOL_UNAVAILABLE p)");
    assertThat(found.explains(SHOP, FailureCause.of(Step.SNAPSHOT, ProblemCode.POOL_GONE)))
        .isFalse();
    Failure earlier =
        new Failure(
            EventSubject.parse("p/a"),
            "",
            "",
            FindingCode.REPLICA_BEHIND,
            List.of("vm:shop"),
            null);
    assertThat(found.mayPersist(earlier, _ -> true)).isFalse();
    assertThat(
            found.mayPersist(
                new Failure(
                    EventSubject.parse("q"), "", "", FindingCode.SCRUB_OVERDUE, List.of(), null),
                _ -> true))
        .isTrue();

    cause.urgentIf(true);
    assertThat(text(found.items())).isEqualTo("POOL_UNAVAILABLE p, SCRUB_OVERDUE q");
    assertThat(found.explains(SHOP, FailureCause.UNKNOWN)).isTrue();
    assertThat(found.explains(ScheduleSubject.pool("q"), FailureCause.UNKNOWN)).isFalse();
    assertThat(found.mayPersist(earlier, _ -> true)).isTrue();
  }

  @Test
  void aFailureIsNotHiddenByTheWordsOfAnother() {
    replica("p/a", "vault", true, "no space");
    upkeepFailed("VM shop", "no snapshot: no space for p/a");

    assertFinds("UPKEEP_FAILED shop, REPLICATION_FAILED p/a");
  }

  @Test
  void equalFindingsOfSeveralVmsAreOne() {
    schedule("vm:shop", "7d", 3, 2);
    schedule("vm:web", "7d", 3, 2);

    assertFinds("SNAPSHOT_OVERDUE shop");
    assertThat(run().items().getFirst().affects()).contains("vm:shop", "vm:web");
  }

  @Test
  void aFailureThatAnEarlierReleaseHasStoredIsReported() throws IOException {
    Files.writeString(
        context.home().resolve("upkeep-failures.json"),
        "[{\"failure\":{\"subject\":\"VM shop\",\"message\":\"m\",\"cure\":\"\"}}]");

    assertFinds("UPKEEP_FAILED shop");
  }

  @Test
  void aFindingWithoutADiskConcernsEveryPool() {
    schedule("vm:web", "7d", 3, 2);
    assertThat(run().items(List.of("p"))).hasSize(1);
  }

  @Test
  void onlyTheDisksOfAMissingPoolAreUnreadable() throws IOException {
    createDisk();
    assertThat(Checks.run(context).isUnreadable("p/a")).isFalse();
    Files.move(root.resolve("p"), root.resolve("unmounted"));
    Findings found = Checks.run(context);
    assertThat(text(found.items())).isEqualTo("POOL_UNAVAILABLE p");
    assertThat(found.isUnreadable("p/a")).isTrue();
    assertThat(found.isUnreadable("q/a")).isFalse();
  }

  private ProtectionIndex index() {
    return new ProtectionIndex(inventory());
  }

  @Test
  void aVmIsScheduledOnlyIfAllItsDisksAre() {
    schedule("pool:p", "3d", 1, -1);
    assertThat(index().of("shop", DISKS).keep()).isEqualTo("3d");
    assertThat(index().coversAny("shop", DISKS)).isTrue();
    Schedule own = rule("vm:shop", "7d").withHistory(new HistoryPolicy(Keep.parse("12mo"), true));
    schedules.add(new ScheduleView(own, 2, 0, null, null, 0, null));
    bootSchedules.add(new VerificationSchedule("p", "shop", "1d", null, 60, null, null, null));
    assertThat(index().of("shop", DISKS))
        .isEqualTo(new Protection("7d", List.of(), "1d", "12mo", List.of(), false));
    schedule("disk:p/b", "none", null, null);
    assertThat(index().of("shop", DISKS).keep()).isNull();
  }

  @Test
  void aVmIsReplicatedOnlyWhereAllItsDisksAreFollowed() {
    replica("p/a", "usb", false, null);
    assertThat(index().coversAny("shop", DISKS)).isFalse();
    replica("p/b", "usb", true, null);
    assertThat(index().coversAny("shop", DISKS)).isTrue();
    DISKS.forEach(disk -> replica(disk, "vault", true, null));
    assertThat(index().of("shop", DISKS).to()).containsExactly("vault");
  }

  @Test
  void theBootTestOfAReplicaIsNotThatOfTheVm() {
    bootTests.add(new Verification("p", "shop", "s", ago(1), 1, false, "hung"));
    bootTests.add(new Verification("vault", "shop", "s", NOW, 1, true, "up"));
    assertThat(index().bootTest("shop", DISKS).passed()).isFalse();
  }
}
