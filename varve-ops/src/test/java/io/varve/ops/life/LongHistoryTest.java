// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.life;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.api.Role;
import io.varve.api.backup.AddRepository;
import io.varve.api.backup.BackupOperations;
import io.varve.api.backup.CreateBackups;
import io.varve.api.backup.DeleteBackup;
import io.varve.api.protection.ProtectVm;
import io.varve.api.protection.ProtectionOperations;
import io.varve.api.protection.ProtectionReport;
import io.varve.api.protection.UnprotectVm;
import io.varve.api.schedule.ScheduleOperations;
import io.varve.api.schedule.SetSchedule;
import io.varve.api.schedule.UpkeepReport;
import io.varve.api.system.AttentionItem;
import io.varve.api.system.FindingCode;
import io.varve.api.vm.RevertVm;
import io.varve.api.vm.TimelineState;
import io.varve.api.vm.VmOperations;
import io.varve.api.vm.VmRequest;
import io.varve.api.vm.VmTimeline;
import io.varve.engine.DiskAddress;
import io.varve.engine.ProblemCode;
import io.varve.engine.StoreException;
import io.varve.engine.model.Keep;
import io.varve.engine.model.VmSnapshotView;
import io.varve.engine.model.VmView;
import io.varve.engine.recovery.Histories;
import io.varve.engine.replica.ReplicaReader;
import io.varve.engine.replica.ReplicaState;
import io.varve.engine.view.Internals;
import io.varve.ops.OpsBed;
import io.varve.ops.auth.Caller;
import io.varve.ops.json.ApiJson;
import java.io.IOException;
import java.lang.reflect.Proxy;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.SequencedMap;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// A VM with two disks and UEFI variables, whose libvirt starts 8 layers: it keeps 3 snapshots.
@Tag("slow")
class LongHistoryTest {
  private static final int LIMIT = 8;
  private static final String REPOSITORY = "repo::safe";

  @TempDir Path folder;
  private Site site;
  private Host host;
  private Guest shop;

  /// The expected state of each scheduled snapshot.
  private final SequencedMap<String, GuestState> taken = new LinkedHashMap<>();

  @BeforeEach
  void open() throws IOException {
    site = new Site(folder, 66);
    host = site.kvm1;
    shop = Guest.create(host, "main", "shop", "shop", List.of("root", "data"));
    shop.domain.layerLimit = LIMIT;
  }

  @AfterEach
  void close() throws IOException {
    site.close();
  }

  private void addRepository() {
    host.call(
        BackupOperations.ADD_REPOSITORY,
        AddRepository.of("safe", folder + "/safe").password("password").build());
  }

  private ProtectionReport protect(String keep, String destKeep, String... to) {
    ProtectionReport report =
        host.call(
            ProtectionOperations.PROTECT,
            ProtectVm.of("shop").keep(keep).to(List.of(to)).destKeep(destKeep).build());
    assertThat(report.ok()).as("%s", report).isTrue();
    taken.putIfAbsent(local().getLast(), shop.state);
    return report;
  }

  private List<String> local() {
    return host.varve.vms().show("shop").snapshots().stream().map(VmSnapshotView::name).toList();
  }

  private void pass(int hours) throws IOException {
    for (int i = 0; i < hours; i++) {
      int value = taken.size();
      shop.write("vda", value % 8, value);
      shop.write("vdb", value % 3, value);
      shop.setVariables(value);
      UpkeepReport report = site.upkeep(host);
      assertThat(taken.put(local().getLast(), shop.state)).as("%s", report).isNull();
      assertThat(host.varve.disks().show(shop.address("vda")).depth()).isLessThan(LIMIT);
    }
  }

  private VmTimeline timeline() {
    return host.call(VmOperations.TIMELINE, new VmRequest("shop"));
  }

  private List<String> storedIn(String to) {
    return timeline().states().stream()
        .filter(each -> each.destinations().contains(to))
        .map(TimelineState::name)
        .toList();
  }

  private List<String> newest(int count) {
    return List.copyOf(taken.keySet()).subList(taken.size() - count, taken.size());
  }

  private static RevertVm revert(String snapshot) {
    return RevertVm.of("shop", snapshot).discard(true).build();
  }

  private void assertReverts(String snapshot, GuestState expected) throws IOException {
    host.call(VmOperations.REVERT, revert(snapshot));
    assertThat(shop.domain.read()).as(snapshot).isEqualTo(expected);
    shop.state = expected;
  }

  @Test
  void theStateBeforeARevertIsNotBackedUpAndDisplacesNothing() throws IOException {
    addRepository();
    protect("7h", null, REPOSITORY);
    pass(3);
    GuestState before = shop.domain.read();
    RevertVm request = RevertVm.of("shop", taken.firstEntry().getKey()).build();

    String kept = host.call(VmOperations.REVERT, request).undoSnapshot();
    site.upkeep(host);
    assertThat(kept).startsWith("before-revert-");
    assertThat(host.problems()).isEmpty();
    assertReverts(kept, before);
    site.upkeep(host);
    pass(1);

    assertThat(local()).contains(kept);
    assertThat(storedIn(REPOSITORY)).doesNotContain(kept).containsAll(taken.keySet());
    assertThat(host.problems()).isEmpty();
  }

  @ParameterizedTest
  @ValueSource(strings = {"fast", Site.VAULT, REPOSITORY})
  void theVmKeepsTheNewestAndRevertsToTheOthers(String to) throws IOException {
    if (to.equals(REPOSITORY)) {
      addRepository();
    }
    assertThat(protect("7h", null, to).steps().toString()).contains("the newest 3", "RETENTION");
    pass(4);
    assertThat(local()).isEqualTo(newest(3));
    assertThat(storedIn(to)).isEqualTo(newest(5));

    String oldest = taken.firstEntry().getKey();
    assertThat(host.call(VmOperations.PREVIEW_REVERT, revert(oldest)).fetchFrom()).isEqualTo(to);
    assertThat(local()).isEqualTo(newest(3));
    for (String name : newest(5).subList(0, 2)) {
      assertReverts(name, taken.get(name));
    }

    site.upkeep(host);
    pass(1);
    assertThat(timeline().states()).extracting(TimelineState::selector).isEqualTo(newest(6));
    assertThat(host.problems()).isEmpty();
  }

  @Test
  void theRuleOfADestinationCoversOnlyThisVm() throws IOException {
    addRepository();
    assertThat(protect("1h", "3h", "fast", REPOSITORY, Site.VAULT).notes())
        .contains(
            "on nas, run: varve schedule set vault/root --keep 3h && varve schedule set vault/data"
                + " --keep 3h");
    pass(3);
    site.upkeep(host);

    assertThat(storedIn("fast")).isEqualTo(storedIn(REPOSITORY)).isEqualTo(newest(3));
    assertThat(Internals.of(host.varve).vmSchedules().stored())
        .extracting(each -> each.subject().argument())
        .containsExactlyInAnyOrder("vm:shop", "disk:fast/root", "disk:fast/data");
    CreateBackups shorter =
        ApiJson.mapper()
            .convertValue(
                Map.of("what", "vm:shop", "repository", "safe", "keep", "1h", "noSnapshot", true),
                CreateBackups.class);
    assertThat(OpsBed.refusal(() -> host.call(BackupOperations.CREATE, shorter)))
        .isEqualTo("conflict");

    protect(null, "all");
    pass(1);
    site.upkeep(host);
    assertThat(storedIn("fast")).isEqualTo(storedIn(REPOSITORY)).isEqualTo(newest(4));
    protect(null, "unset");
    host.call(BackupOperations.CREATE, shorter);
  }

  @Test
  void snapshotsWaitForTheirDestinationUntilTheChainIsFull() throws IOException {
    addRepository();
    protect("1h", "24h", REPOSITORY);
    Files.move(folder.resolve("safe"), folder.resolve("away"));
    pass(4);
    assertThat(local()).isEqualTo(newest(5));
    assertThat(host.problems())
        .extracting(AttentionItem::code)
        .containsExactly(FindingCode.REPLICATION_FAILED);
    assertThat(timeline().destinations().getFirst().problem()).isNotNull();
    assertThatThrownBy(() -> host.call(VmOperations.REVERT, revert("older")))
        .hasMessageContaining("repo::safe was not searched");

    pass(2);
    List<String> lost = newest(6).subList(0, 2);
    assertThat(host.problems().toString()).contains(lost);
    Files.move(folder.resolve("away"), folder.resolve("safe"));
    site.upkeep(host);
    assertThat(storedIn(REPOSITORY)).hasSize(5).doesNotContainAnyElementsOf(lost);
    assertThat(host.problems())
        .singleElement()
        .matches(each -> each.message().contains("2 states"));
    host.apply(host.problems().getFirst().fix());
    assertThat(host.problems()).isEmpty();
  }

  @Test
  void aNewRepositoryGetsTheOlderSnapshotsBeforeTheyLeave() throws IOException {
    addRepository();
    protect("6h", null);
    pass(5);
    protect("24h", null, REPOSITORY);
    pass(1);

    assertThat(local()).isEqualTo(newest(3));
    assertThat(storedIn(REPOSITORY)).isEqualTo(newest(7));
    assertThat(host.problems()).isEmpty();
  }

  @Test
  void aSnapshotThatTheReplicaHasDeletedStays() throws IOException {
    protect("7h", null, "fast");
    pass(1);
    String oldest = taken.firstEntry().getKey();
    host.varve.snapshots().delete(DiskAddress.parse("fast/data@" + oldest));
    pass(3);

    assertThat(local()).hasSize(3).contains(oldest);
    pass(4);
    assertThat(local()).isEqualTo(newest(3));
  }

  private void setRule(Host on, String subject, String keep) {
    on.call(
        ScheduleOperations.SET,
        new SetSchedule(subject, keep, null, "100", null, null, null, null));
  }

  @Test
  void aBackupHostThatDeletesARetainedStateIsReported() throws IOException {
    protect("1h", "3h", Site.VAULT);
    setRule(site.nas, "pool:vault", "3h");
    pass(3);
    site.upkeep(site.nas);
    site.upkeep(host);
    assertThat(storedIn(Site.VAULT)).isEqualTo(newest(3));
    assertThat(host.problems()).isEmpty();

    setRule(site.nas, "pool:vault", "2h");
    site.upkeep(site.nas);
    site.upkeep(host);
    assertThat(host.problems())
        .singleElement()
        .matches(each -> each.code() == FindingCode.DESTINATION_LOSS)
        .matches(each -> each.message().contains(newest(3).getFirst()));
    host.apply(host.problems().getFirst().fix());
    site.upkeep(host);
    assertThat(host.problems()).isEmpty();
  }

  @Test
  void aSnapshotWhoseBackupWasDeletedStaysUntilItExpires() throws IOException {
    addRepository();
    protect("7h", null, REPOSITORY);
    pass(1);
    String oldest = taken.firstEntry().getKey();
    host.call(BackupOperations.DELETE, new DeleteBackup("safe", "shop", oldest));
    pass(5);
    assertThat(local()).contains(oldest);

    pass(2);
    assertThat(local()).isEqualTo(newest(3));
    assertThat(host.problems()).isEmpty();
  }

  @Test
  void aRepositoryKeepsWhatTheVmOffloads() throws IOException {
    addRepository();
    protect("7h", null, REPOSITORY);
    setRule(host, "vm:shop", "9h");
    pass(7);
    assertThat(storedIn(REPOSITORY)).isEqualTo(newest(8));

    CreateBackups shorter =
        ApiJson.mapper()
            .convertValue(
                Map.of("what", "vm:shop", "repository", "safe", "keep", "1h", "noSnapshot", true),
                CreateBackups.class);
    assertThat(host.call(BackupOperations.CREATE, shorter).warnings())
        .anyMatch(text -> text.contains("keeps more than 1h"));
    assertThat(storedIn(REPOSITORY)).isEqualTo(newest(8));
    protect("1h", "1h");
    assertThat(storedIn(REPOSITORY)).isEqualTo(newest(1));
  }

  @Test
  void aRuleThatNobodyWouldKeepIsRefused() {
    assertThat(OpsBed.refusal(() -> protect("24h", null))).isEqualTo("vm-refused");
    assertThat(OpsBed.refusal(() -> protect("3h", "7d"))).isEqualTo("usage");
    assertThat(OpsBed.refusal(() -> protect("3h", "none", "fast"))).isEqualTo("usage");
    assertThat(OpsBed.refusal(() -> protect("3h", "long", "fast"))).isEqualTo("usage");
    assertThatThrownBy(() -> protect("24h,4w", "30d", "fast")).hasMessageContaining("30d at fast");
    host.call(
        ScheduleOperations.SET,
        new SetSchedule("pool:fast", "3d", null, null, null, null, null, null));
    assertThatThrownBy(() -> protect("24h", null, "fast")).hasMessageContaining("3d at fast");
    assertThat(local()).isEmpty();

    protect("24h,4w", "24h,30d", "fast");
    assertThat(OpsBed.refusal(() -> protect(null, null, "none"))).isEqualTo("vm-refused");
    assertThat(protect("3h", null, "none").notes().toString()).contains("--fetch-from fast");
    assertThat(Internals.of(host.varve).vmSchedules().offloading()).isEmpty();
  }

  @Test
  void aRuleIsShortenedWhereItKeepsMost() {
    assertThat(Keep.parse("24h,7d,4w").reducedTo(22)).hasToString("11h,7d,4w");
    assertThat(Keep.parse("7d").reducedTo(-1).isNone()).isTrue();
  }

  /// Leaves `@good` only in the replica, and returns its state.
  private GuestState replicateAndDelete() throws IOException {
    shop.snapshot("good");
    GuestState good = shop.state;
    protect("2h", null, "fast");
    pass(1);
    host.varve.vms().delete("shop", "good", null);
    return good;
  }

  @Test
  void aStateWhoseNameWasReusedIsSelectedById() throws IOException {
    GuestState old = replicateAndDelete();
    shop.snapshot("good");
    GuestState recent = shop.state;

    assertReverts(timeline().states().getFirst().selector(), old);
    assertReverts("good", recent);
    assertReverts("good-2", old);
  }

  @Test
  void aRevertCompletesAnInterruptedFetch() throws IOException {
    GuestState good = replicateAndDelete();
    Histories histories = Internals.of(host.varve).restores().histories();
    VmView vm = host.varve.vms().show("shop");
    try (ReplicaReader reader = Internals.of(host.varve).replicas().open("fast")) {
      ReplicaState state = histories.stored(vm, reader.list()).getFirst().stored();
      for (int requests = 0; requests < 2; requests++) {
        assertThatThrownBy(() -> histories.fetch(vm, breakingAfterOneDisk(reader), state, false))
            .hasMessageContaining("disconnected");
        assertThat(timeline().states().getFirst().local()).isFalse();
        assertThat(shop.domain.read()).isEqualTo(shop.state);
      }
    }
    assertThat(local()).as("disks without their record").doesNotContain("good");
    assertReverts("good", good);
  }

  private static ReplicaReader breakingAfterOneDisk(ReplicaReader reader) {
    AtomicInteger transfers = new AtomicInteger();
    return (ReplicaReader)
        Proxy.newProxyInstance(
            ReplicaReader.class.getClassLoader(),
            new Class<?>[] {ReplicaReader.class},
            (_, method, arguments) -> {
              if (method.getName().matches("changes|copyFile") && transfers.incrementAndGet() > 1) {
                throw new StoreException(ProblemCode.IO_ERROR, "disconnected", "");
              }
              return method.invoke(reader, arguments);
            });
  }

  @Test
  void aTokenReadsOnlyTheDestinationsThatItMayUse() throws IOException {
    protect("1h", null, "fast", Site.VAULT);
    pass(2);
    Caller limited = OpsBed.token(Role.OPERATOR, "main");
    RevertVm oldest = revert(taken.firstEntry().getKey());

    VmTimeline seen = host.call(limited, VmOperations.TIMELINE, new VmRequest("shop"));
    assertThat(seen.states()).allMatch(each -> each.destinations().isEmpty());
    assertThat(seen.toString()).contains("role admin").doesNotContain("fast");
    assertThat(OpsBed.refusal(() -> host.call(limited, VmOperations.REVERT, oldest)))
        .isEqualTo("snapshot-not-found");
    RevertVm named = RevertVm.of("shop", oldest.snapshot()).fetchFrom("fast").build();
    assertThat(OpsBed.refusal(() -> host.call(limited, VmOperations.REVERT, named)))
        .isEqualTo("forbidden");

    host.call(ProtectionOperations.UNPROTECT, new UnprotectVm("shop", false));
    host.call(OpsBed.token(Role.OPERATOR), VmOperations.REVERT, named);
    assertThat(shop.domain.read()).isEqualTo(taken.firstEntry().getValue());
  }
}
