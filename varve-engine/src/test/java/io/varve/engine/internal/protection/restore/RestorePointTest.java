// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.restore;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowableOfType;

import io.varve.engine.ProblemCode;
import io.varve.engine.VarveException;
import io.varve.engine.model.Consistency;
import io.varve.engine.recovery.Restores;
import io.varve.engine.replica.ReplicaDisk;
import io.varve.engine.replica.ReplicaInventory;
import io.varve.engine.replica.ReplicaSnapshot;
import io.varve.engine.replica.ReplicaState;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.time.Instant;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

/// Which VM and which snapshots a restore selects from a listing. All disks belong to VM `shop`
/// unless a test assigns them to another.
class RestorePointTest {
  private static final UUID SHOP = new UUID(1, 1);
  private static final UUID OTHER = new UUID(1, 2);

  private final Map<String, Disk> disks = new LinkedHashMap<>();
  private final List<ReplicaState> states = new ArrayList<>();
  private Instant now = Instant.EPOCH;
  private UUID wantedVm;
  private List<String> excluded = List.of();
  private String restoreAs = "shop";

  private static final class Disk {
    final List<ReplicaSnapshot> snapshots = new ArrayList<>();
    String vm = "shop";
    UUID vmId = SHOP;
    UUID current;
    Instant created;
    long generation;
    List<String> unreadable = List.of();
    List<String> formerNames = List.of();

    ReplicaDisk listed(String name) {
      return new ReplicaDisk(
          name, null, vm, current, snapshots, unreadable, vmId, formerNames, generation, created);
    }
  }

  private Disk disk(String name) {
    return disks.computeIfAbsent(name, _ -> new Disk());
  }

  private static UUID id(String address) {
    return UUID.nameUUIDFromBytes(address.getBytes(StandardCharsets.UTF_8));
  }

  private void assign(String vm, UUID id, String... names) {
    for (String name : names) {
      disk(name).vm = vm;
      disk(name).vmId = id;
    }
  }

  private void diskSnapshot(String name, String... on) {
    now = now.plusSeconds(60);
    for (String each : on) {
      Disk disk = disk(each);
      UUID id = id(each + "@" + name);
      disk.snapshots.add(
          new ReplicaSnapshot(id, id, name, disk.current, now, 512, "", false, List.of()));
      disk.current = id;
      disk.created = now;
    }
  }

  private void vmSnapshot(String name, String... on) {
    state(name, Map.of(ReplicaState.DEFINITION, 1L), List.of(), on);
  }

  private void state(String name, Map<String, Long> files, List<String> missing, String... on) {
    diskSnapshot(name, on);
    List<ReplicaState.Member> members =
        Stream.of(on)
            .map(each -> new ReplicaState.Member(each, id(each + "@" + name), "vd" + each))
            .toList();
    Disk first = disk(on[0]);
    states.add(
        new ReplicaState(
            new UUID(2, states.size()),
            first.vm,
            name,
            now,
            Consistency.CRASH,
            Consistency.CRASH,
            null,
            members,
            missing,
            files,
            first.vmId));
  }

  private void renameNewest(String disk, String name, String... former) {
    ReplicaSnapshot old = disk(disk).snapshots.removeLast();
    disk(disk)
        .snapshots
        .add(
            new ReplicaSnapshot(
                old.id(),
                old.id(),
                name,
                old.parent(),
                old.created(),
                512,
                "",
                false,
                List.of(former)));
  }

  private void damageNewest(String disk) {
    disk(disk).unreadable = List.of(disk(disk).snapshots.removeLast().name());
  }

  private ReplicaInventory inventory() {
    return new ReplicaInventory(
        disks.keySet().stream().map(name -> disk(name).listed(name)).toList(), states);
  }

  private Restores.Spec spec(String snapshot) {
    return Restores.Spec.of("vault", "shop", "p")
        .snapshot(snapshot)
        .name(restoreAs)
        .vmId(wantedVm)
        .exclude(excluded)
        .build();
  }

  private RestorePoint select(String snapshot) {
    return RestorePoint.select(inventory(), spec(snapshot), null);
  }

  private RestorePoint assertSelects(String snapshot, String... expected) {
    RestorePoint point = select(snapshot);
    assertThat(point.disks())
        .extracting(Restores.Disk::snapshot)
        .as(point.name())
        .isEqualTo(Stream.of(expected).map(RestorePointTest::id).toList());
    return point;
  }

  private static VarveException refusal(ProblemCode code, Runnable request) {
    VarveException refusal = catchThrowableOfType(VarveException.class, request::run);
    assertThat(refusal).extracting(VarveException::code).isEqualTo(code);
    return refusal;
  }

  @Test
  void theDefaultIsTheLastSnapshotOfTheWholeVm() {
    vmSnapshot("one", "a", "b");
    vmSnapshot("two", "a", "b");
    state("single", Map.of(), List.of(), "a");
    RestorePoint point = assertSelects(null, "a@two", "b@two");
    assertThat(point.warnings()).singleElement().asString().startsWith("a@single");
    assertThat(point.snapshots()).containsExactly("one", "two", "single");
    assertThat(assertSelects("one", "a@one", "b@one").warnings()).isEmpty();
    assertSelects("#" + id("b@one"), "a@one", "b@one");
    refusal(ProblemCode.SNAPSHOT_NOT_FOUND, () -> select("single"));
    assertThat(refusal(ProblemCode.SNAPSHOT_NOT_FOUND, () -> select("none")).cure())
        .contains("@single, @two, @one");
  }

  @Test
  void aRevertCountsAlthoughADetachedDiskStaysOnALaterSnapshot() {
    vmSnapshot("one", "a");
    vmSnapshot("two", "a", "b");
    disk("a").current = id("a@one");
    assertThat(assertSelects(null, "a@one").warnings())
        .singleElement()
        .asString()
        .contains("'b' is not part");
  }

  @Test
  void aHigherGenerationCountsBeforeALaterTime() {
    vmSnapshot("one", "a");
    vmSnapshot("two", "b");
    assertSelects(null, "b@two");
    disk("a").generation = 1;
    assertSelects(null, "a@one");
  }

  @Test
  void anOlderSnapshotNeverSilentlyReplacesAnUnreadableOne() {
    vmSnapshot("one", "a", "b");
    diskSnapshot("two", "a", "b");
    damageNewest("b");
    refusal(ProblemCode.CORRUPT_IMAGE, () -> select(null));
    assertSelects("one", "a@one", "b@one");
    state("partial", Map.of(ReplicaState.DEFINITION, 1L), List.of("vdb"), "a");
    refusal(ProblemCode.CORRUPT_IMAGE, () -> select(null));
    vmSnapshot("detached", "a");
    assertSelects(null, "a@detached");
  }

  @Test
  void anUnreadableDiskOfTheSnapshotIsRefusedWhateverItsTime() {
    vmSnapshot("one", "a", "b");
    now = Instant.EPOCH.minusSeconds(600);
    diskSnapshot("two", "b");
    damageNewest("b");
    refusal(ProblemCode.CORRUPT_IMAGE, () -> select(null));
  }

  @Test
  void disksWithoutAVmStateAreMatchedByName() {
    diskSnapshot("early", "a");
    diskSnapshot("one", "a", "b");
    diskSnapshot("two", "a", "b");
    disk("a").current = null;
    assertSelects(null, "a@two", "b@two");
    assertSelects("#" + id("b@one"), "a@one", "b@one");
    assertSelects("#" + id("a@early"), "a@early");
    renameNewest("b", "renamed", "two");
    assertSelects("two", "a@two", "b@two");
  }

  @Test
  void theNameInAVmStateIsOnlyAFallback() {
    vmSnapshot("one", "a");
    renameNewest("a", "renamed");
    assertSelects("one", "a@one");
    diskSnapshot("two", "a");
    renameNewest("a", "one");
    assertThat(assertSelects("one", "a@two").warnings())
        .singleElement()
        .asString()
        .startsWith("a@renamed (");
    damageNewest("a");
    refusal(ProblemCode.SNAPSHOT_NOT_FOUND, () -> select("one"));
  }

  @Test
  void aNameOfSeveralSnapshotsIsRefused() {
    diskSnapshot("one", "a");
    diskSnapshot("two", "a");
    renameNewest("a", "two", "one");
    assertThat(refusal(ProblemCode.CONFLICT, () -> select("one")).cure())
        .contains("#" + id("a@one"), "#" + id("a@two"));
    vmSnapshot("three", "a");
    diskSnapshot("three", "b");
    refusal(ProblemCode.CONFLICT, () -> select("three"));
  }

  @Test
  void aResumedRestoreKeepsItsSnapshot() {
    vmSnapshot("one", "a");
    vmSnapshot("two", "a");
    assertThat(RestorePoint.select(inventory(), spec(null), id("a@one")).name()).isEqualTo("one");
    assertThat(
            refusal(
                    ProblemCode.SNAPSHOT_NOT_FOUND,
                    () -> RestorePoint.select(inventory(), spec("two"), id("a@one")))
                .cure())
        .contains("--abort");
  }

  @Test
  void aCopyGetsOtherNamesAndOnlyTheWantedDisks() {
    vmSnapshot("one", "a", "b");
    excluded = List.of("vda");
    assertThat(assertSelects(null, "b@one").disks().getFirst().name()).isEqualTo("b");
    restoreAs = "drill";
    assertThat(select(null).disks().getFirst().name()).contains("drill");
    excluded = List.of("vda", "vdb");
    refusal(ProblemCode.INVALID_REQUEST, () -> select(null));
  }

  @Test
  void namesakesNeedAnId() {
    assign("shop", OTHER, "b");
    vmSnapshot("one", "a");
    vmSnapshot("one", "b");
    assertThat(refusal(ProblemCode.CONFLICT, () -> select("one")).cure())
        .contains(SHOP + " (a@one", OTHER + " (b@one");
    assertSelects("#" + id("a@one"), "a@one");
    assertSelects("#" + id("b@one"), "b@one");
    assertThat(ReplicaVm.withId(inventory(), spec(null), SHOP).disks())
        .extracting(ReplicaDisk::name)
        .containsExactly("a");
    wantedVm = OTHER;
    assertSelects(null, "b@one");
    refusal(ProblemCode.CONFLICT, () -> ReplicaVm.withId(inventory(), spec(null), SHOP));
    wantedVm = new UUID(9, 9);
    refusal(ProblemCode.VM_NOT_FOUND, () -> select(null));
  }

  @Test
  void aDiskThatMovedToAnotherVmLeavesItsSnapshotsWithTheFirst() {
    vmSnapshot("one", "a", "b");
    assign("web", OTHER, "b");
    vmSnapshot("two", "a");
    vmSnapshot("two", "b");
    assertSelects("two", "a@two");
    assertSelects("#" + id("b@one"), "a@one", "b@one");
    assign("shop", OTHER, "b");
    assertSelects("#" + id("b@one"), "a@one", "b@one");
    wantedVm = OTHER;
    refusal(ProblemCode.CONFLICT, () -> select("one"));
    assertThat(assertSelects("#" + id("b@one"), "b@one").state()).isNull();
  }

  @Test
  void aVmThatWasRegisteredAgainOrRenamedKeepsItsStates() {
    assign("old", OTHER, "a");
    vmSnapshot("one", "a");
    assertThat(refusal(ProblemCode.VM_NOT_FOUND, () -> select(null)).cure()).contains("old");
    assign("shop", SHOP, "a");
    assertThat(select(null).state()).isEqualTo(states.getFirst());
    vmSnapshot("two", "a");
    assign("new", SHOP, "a", "b");
    vmSnapshot("three", "a", "b");
    assertSelects(null, "a@three", "b@three");
  }

  @Test
  void aVmWhoseDisksAllWentToAnotherHasOnlyItsOwnStates() {
    vmSnapshot("one", "a");
    assign("web", null, "a", "b");
    vmSnapshot("two", "a", "b");
    assertThat(assertSelects(null, "a@one").vm().disks()).hasSize(1);
    states.set(0, states.getFirst().inheritedBy("shop"));
    refusal(ProblemCode.VM_NOT_FOUND, () -> select(null));
  }

  @Test
  void withoutIdsTheDisksOfAVmShareAStateOrHaveNone() {
    assign("shop", null, "a", "b", "c", "d", "e");
    state("one", Map.of(), List.of(), "a", "b");
    vmSnapshot("one", "c");
    state("one", Map.of(), List.of(), "d");
    diskSnapshot("one", "e");
    assertThat(refusal(ProblemCode.CONFLICT, () -> select(null)).reason()).startsWith("3 VMs");
    wantedVm = id("a@one");
    assertSelects(null, "a@one", "b@one");
    wantedVm = id("c@one");
    assertThat(assertSelects(null, "c@one").vm().states()).hasSize(1);
    wantedVm = id("d@one");
    assertSelects(null, "d@one", "e@one");
  }

  @Test
  void aDiskCompetesWithAVmOfItsPresentOrFormerName() {
    vmSnapshot("one", "shop");
    assign("web", OTHER, "b");
    vmSnapshot("one", "b");
    assertSelects(null, "shop@one");
    disk("b").formerNames = List.of("shop");
    refusal(ProblemCode.CONFLICT, () -> select(null));
    wantedVm = id("b@one");
    assertThat(assertSelects(null, "b@one").vm().states()).containsExactly(states.getLast());
  }

  private void requireComplete(String snapshot) throws IOException {
    new CompletenessCheck(null, null, inventory(), spec(snapshot), select(snapshot), null, null)
        .run();
  }

  @Test
  void anUnfinishedFirstTransferIsRestoredOnlyByName() throws IOException {
    assign(null, null, "b");
    diskSnapshot("one", "a", "b");
    requireComplete(null);
    disk("b").current = null;
    assertThatThrownBy(() -> requireComplete(null)).hasMessageContaining("never finished");
    requireComplete("one");
    diskSnapshot("two", "a");
    requireComplete(null);
    disk("a").current = null;
    assertThatThrownBy(() -> requireComplete(null)).hasMessageContaining("never finished");
  }
}
