// SPDX-License-Identifier: Apache-2.0
package io.varve.backup;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.backup.restic.Id;
import io.varve.backup.restic.PasswordlessRepository;
import io.varve.backup.store.ObjectStore;
import io.varve.engine.DamagedException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.StoreException;
import io.varve.engine.history.RetentionDecision;
import io.varve.engine.model.Consistency;
import io.varve.engine.model.Keep;
import io.varve.engine.replica.BackupTarget;
import io.varve.engine.replica.ReplicaInventory;
import io.varve.engine.replica.ReplicaReader;
import io.varve.engine.replica.ReplicaSnapshot;
import io.varve.engine.replica.ReplicaState;
import io.varve.engine.replica.SnapshotChanges;
import io.varve.engine.replica.SnapshotContent;
import io.varve.image.diff.internal.DiffReader;
import io.varve.testkit.MemoryFolder;
import java.io.IOException;
import java.io.OutputStream;
import java.io.UncheckedIOException;
import java.lang.reflect.Proxy;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.time.ZoneOffset;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.NullSource;
import org.junit.jupiter.params.provider.ValueSource;

/// Which backups a repository keeps, continues, selects and reports as lost. The disks are empty,
/// because these decisions depend only on the manifests.
class BackupRetentionTest {
  private static final UUID VM = new UUID(1, 1);

  @TempDir(factory = MemoryFolder.class)
  Path root;

  private final List<ReplicaSnapshot> history = new ArrayList<>();
  private Instant now = Instant.parse("2027-01-15T08:00:00Z");
  private Repositories home;
  private Repositories.Entry entry;

  /// Null for a disk without a VM.
  private String vm = "shop";

  private UUID disk = UUID.randomUUID();
  private long generation;
  private boolean takeOver;
  private Instant expires;
  private Runnable duringUpload = () -> {};

  @BeforeEach
  void create() throws IOException {
    home = new Repositories(root.resolve("home"));
    RepositorySettings settings = new RepositorySettings(root + "/store", null, null, 0, null);
    entry = PasswordlessRepository.create(settings);
    try (Repository repository = open()) {
      repository.recordKeys(true);
    }
  }

  private Repository open() throws IOException {
    return open(false);
  }

  private Repository open(boolean repair) throws IOException {
    return Repository.open(
        home,
        entry,
        new Repository.Environment(() -> now, "host", Map.of(), (_, _, _) -> {}, _ -> {}),
        repair);
  }

  private final class EmptyDisk implements ReplicaReader, SnapshotChanges {
    @Override
    public ReplicaInventory list() {
      throw new UnsupportedOperationException();
    }

    @Override
    public void copyFile(UUID state, String file, OutputStream out) {
      throw new UnsupportedOperationException();
    }

    @Override
    public SnapshotContent open(String address, UUID snapshot) {
      return null;
    }

    @Override
    public SnapshotChanges changes(String address, UUID base, UUID snapshot) {
      return this;
    }

    @Override
    public Summary summary() {
      return new Summary(512, 0, 0, "");
    }

    @Override
    public void transfer(long from, DiffReader.Receiver sink) {
      Runnable once = duringUpload;
      duringUpload = () -> {};
      once.run();
    }

    @Override
    public void close() {}
  }

  /// Takes a snapshot an hour later, unless there is one of that name.
  private BackupTarget.Source source(String name) {
    now = now.plusSeconds(3600);
    if (history.stream().noneMatch(each -> each.name().equals(name))) {
      UUID id = UUID.randomUUID();
      history.add(new ReplicaSnapshot(id, id, name, null, now, 512, "", true, List.of()));
    }
    ReplicaSnapshot snapshot =
        history.stream().filter(each -> each.name().equals(name)).findFirst().orElseThrow();
    ReplicaState state =
        vm == null
            ? null
            : new ReplicaState(
                snapshot.id(),
                vm,
                name,
                snapshot.created(),
                Consistency.OFF,
                Consistency.OFF,
                null,
                List.of(new ReplicaState.Member("a", snapshot.id(), "vda")),
                List.of(),
                Map.of(),
                VM);
    return new BackupTarget.Source(
        vm == null ? "a" : vm,
        vm == null ? disk : VM,
        state,
        List.of(
            new BackupTarget.Disk(
                "a",
                "p/a",
                disk,
                generation,
                snapshot,
                List.copyOf(history),
                disk,
                false,
                List.of())),
        new EmptyDisk(),
        takeOver,
        null,
        expires);
  }

  /// Counts each manual backup separately, as `--keep` does.
  private Repository.Written write(BackupTarget.Source source, Repository.Retention rule) {
    Repository.Retention explicit =
        new Repository.Retention() {
          @Override
          public Keep choose(Inventory.Rule current) {
            return rule.choose(current);
          }

          @Override
          public boolean isExplicit() {
            return true;
          }
        };
    try (Repository repository = open()) {
      return repository.write(source, explicit, false, ZoneOffset.UTC);
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  private Repository.Written backUp(String snapshot, String keep) {
    return write(source(snapshot), _ -> Keep.parse(keep));
  }

  /// With the retention in force.
  private Repository.Written backUp(String snapshot) {
    return write(source(snapshot), current -> current == null ? null : current.keep());
  }

  private BackupList list() throws IOException {
    try (Repository repository = open()) {
      return repository.list();
    }
  }

  private List<String> stored() throws IOException {
    return list().backups().stream().map(each -> each.manifest().snapshot()).toList();
  }

  private void delete(String snapshot) throws IOException {
    try (Repository repository = open()) {
      repository.delete(repository.list().select(vm, snapshot));
    }
  }

  private List<String> losses() throws IOException {
    return home.inventory(entry).losses().stream().map(Inventory.Loss::description).toList();
  }

  private List<String> check() throws IOException {
    try (Repository repository = open()) {
      return repository.check(null, false).problems();
    }
  }

  private Path file(Backup backup) {
    return root.resolve("store/snapshots/" + backup.id());
  }

  private void deleteFiles(String directory) {
    try (Stream<Path> files = Files.walk(root.resolve("store/" + directory))) {
      for (Path file : files.filter(Files::isRegularFile).toList()) {
        Files.delete(file);
      }
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  private static List<String> restorable(Repository.Written written) {
    return written.stored().snapshots().values().stream()
        .flatMap(each -> each.values().stream())
        .sorted()
        .toList();
  }

  @Test
  void aRuleDeletesOnlyTheOldBackupsOfItsSource() throws IOException {
    vm = null;
    backUp("other");
    vm = "shop";
    assertThat(backUp("one", "2").stored().notes()).isEmpty();
    backUp("two");
    Repository.Written third = backUp("three");
    assertThat(third.stored().notes()).containsExactly("deleted the expired backup shop@one");
    assertThat(third.stored().isNew()).isTrue();
    assertThat(restorable(third)).containsExactly("three", "two");
    assertThat(stored()).containsExactly("other", "two", "three");
    assertThat(backUp("three").stored().isNew()).isFalse();
    assertThat(losses()).isEmpty();
    assertThat(root.resolve("store/locks")).isEmptyDirectory();
  }

  @Test
  void aManualBackupDisplacesNoScheduledOne() throws IOException {
    backUp("auto-2027-01-15-0900", "1d");
    backUp("one");
    backUp("two");
    assertThat(stored()).containsExactly("auto-2027-01-15-0900", "two");
  }

  @Test
  void aUsersSnapshotThatIsNamedLikeOneOfUpkeepIsManual() throws IOException {
    UUID id = UUID.randomUUID();
    history.add(new ReplicaSnapshot(id, id, "copy-1-auto", null, now, 512, "", false, List.of()));
    backUp("copy-1-auto");
    backUp("copy-2-auto");
    assertThat(list().of(VM))
        .extracting(Backup::origin)
        .containsExactly(RetentionDecision.Origin.MANUAL, RetentionDecision.Origin.UPKEEP);
  }

  @Test
  void aJumpOfTheClockDoesNotEndANamedBackup() throws IOException {
    UUID id = UUID.randomUUID();
    history.add(new ReplicaSnapshot(id, id, "mine", null, now, 512, "", false, List.of()));
    expires = now.plus(Duration.ofDays(30));
    backUp("mine", "1");
    expires = null;

    now = now.plus(Duration.ofDays(60));
    backUp("after");
    assertThat(stored()).contains("mine");

    for (int day = 0; day < 4; day++) {
      now = now.plus(Duration.ofDays(1));
      backUp("day" + day);
    }
    assertThat(stored()).containsExactly("day3");
  }

  @Test
  void aRenamedSnapshotIsNoLongerAutomatic() {
    assertThat(backUp("copy-1").backup().manifest().automatic()).isTrue();
    ReplicaSnapshot old = history.removeLast();
    history.add(
        new ReplicaSnapshot(
            old.id(), old.id(), "mine", null, old.created(), 512, "", false, List.of()));

    assertThat(backUp("mine").backup().manifest().automatic()).isFalse();
  }

  @Test
  void aBackupOfARevertedStateStaysAndDisplacesNoNewerState() throws IOException {
    source("old");
    backUp("new", "1");
    backUp("old");
    assertThat(stored()).containsExactly("new", "old");
  }

  @Test
  void onlyAScheduledBackupIsDatedByItsSnapshot() {
    source("auto-2027-01-15-0900");
    source("manual");
    List<Backup> all =
        Stream.of("auto-2027-01-15-0900", "manual", "later")
            .map(name -> backUp(name).backup())
            .toList();
    assertThat(all.getFirst().date()).isEqualTo(history.getFirst().created());
    assertThat(all.get(1).date()).isEqualTo(all.get(1).time());
  }

  @Test
  void theOrderDoesNotDependOnTheClock() throws IOException {
    backUp("one", "2");
    now = now.minus(Duration.ofDays(9));
    backUp("two");
    assertThat(stored()).containsExactly("one", "two");

    backUp("three");
    assertThat(stored()).containsExactly("two", "three");
  }

  @Test
  void backupsThatAnEarlierVersionDatedInTheFutureGoByTheirUploads() throws IOException {
    Instant future = now.plus(Duration.ofDays(365));
    for (int day = 1; day <= 4; day++) {
      now = now.plus(Duration.ofDays(1));
      UUID id = UUID.randomUUID();
      String name = "auto-2027-01-1%d-0800".formatted(5 + day);
      history.add(
          new ReplicaSnapshot(
              id, id, name, null, future.plusMillis(day), 512, "", true, List.of()));
      backUp(name, "2d");
    }

    assertThat(stored()).containsExactly("auto-2027-01-18-0800", "auto-2027-01-19-0800");
    List<Backup> backups = list().of(VM);
    assertThat(new BackupDates(backups, now).before(now.minus(Duration.ofHours(12))).state())
        .isEqualTo(backups.getFirst());
  }

  @Test
  void expiryResumesWhenAJumpOfTheClockHasLasted() throws IOException {
    List<Integer> counts = new ArrayList<>();
    for (int days : new int[] {0, 1, 90, 1, 1, 1}) {
      now = now.plus(Duration.ofDays(days));
      backUp("s" + counts.size(), "2d");
      counts.add(stored().size());
    }

    assertThat(counts).containsExactly(1, 2, 3, 4, 5, 2);
  }

  @Test
  void aLongerJumpDoesNotConfirmTheOneBeforeButAWeeklyTimerDoes() throws IOException {
    List<Integer> counts = new ArrayList<>();
    for (int days : new int[] {0, 1, 2, 9, 7, 7, 7}) {
      now = now.plus(Duration.ofDays(days));
      backUp("s" + counts.size(), "2d");
      counts.add(stored().size());
    }

    assertThat(counts).containsExactly(1, 2, 3, 4, 3, 3, 3);
  }

  @Test
  void aNewRuleReplacesTheNewestBackupAndOutlastsIt() throws IOException {
    backUp("one", "2");
    backUp("two");
    backUp("two", "9");
    assertThat(stored()).containsExactly("one", "two");
    delete("two");
    assertThat(list().select("shop", null).manifest().keep()).hasToString("9");
    delete("one");
    assertThat(stored()).isEmpty();
    assertThat(backUp("three").backup().manifest().keep()).hasToString("9");
    assertThat(losses()).isEmpty();
  }

  @Test
  void aMissingBackupIsALossAndRevivesNoShorterRule() throws IOException {
    backUp("one", "1");
    Files.delete(file(backUp("two", "9").backup()));
    backUp("three");
    assertThat(stored()).containsExactly("one", "three");
    assertThat(losses()).containsExactly("the backup shop@two was missing");
  }

  @Test
  void aDeleteByAnotherHomeIsNoLoss() throws IOException {
    backUp("one");
    backUp("two");
    home = new Repositories(root.resolve("other"));
    delete("one");
    home = new Repositories(root.resolve("home"));
    assertThat(check()).isEmpty();
    assertThat(losses()).isEmpty();
    assertThat(root.resolve("store/varve-deleted")).isEmptyDirectory();
  }

  @Test
  void aBackupWithoutItsDataIsNotRestorableUntilItIsRepaired() throws IOException {
    backUp("one");
    backUp("two");
    deleteFiles("data");
    now = now.plus(LossDetector.LISTING_INTERVAL);
    assertThat(restorable(backUp("two"))).containsExactly("two");
    assertThat(losses()).hasSize(2);
    assertThat(check()).isNotEmpty();
    assertThat(home.checkProblem(entry)).isNotNull();
    delete("one");
    assertThat(check()).isEmpty();
    assertThat(home.checkProblem(entry)).isNull();
  }

  @Test
  void aNewBackupAlsoFindsLostData() {
    backUp("one");
    deleteFiles("data");
    assertThat(restorable(backUp("two"))).containsExactly("two");
  }

  @Test
  void aLostKeyFailsTheChecksUntilTheNextBackupUploadsIt() throws IOException {
    Backup backup = backUp("one").backup();
    deleteFiles("keys");
    try (Repository repository = open()) {
      assertThatThrownBy(() -> repository.requireReadableByNewHost(backup))
          .hasMessageContaining("key");
    }
    assertThat(home.checkProblem(entry)).contains("key");
    assertThat(check()).isNotEmpty();
    backUp("one");
    assertThat(check()).isEmpty();
  }

  @Test
  void aRemovedKeyIsALossButIsNotUploadedWhileAnotherIsIntact() throws IOException {
    deleteFiles("keys");
    byte[] other = {2};
    Files.write(root.resolve("store/keys/" + Id.of(other)), other);
    backUp("one");
    assertThat(check()).singleElement().asString().contains("was removed");
  }

  @Test
  void aRepositoryWithoutItsConfigIsRefusedOrRepaired() throws IOException {
    Files.delete(root.resolve("store/config"));
    assertThatThrownBy(this::list).isInstanceOf(RefusedException.class);
    open(true).close();
    assertThat(stored()).isEmpty();
    Files.delete(root.resolve("store/config"));
    deleteFiles("keys");
    assertThatThrownBy(() -> open(true).close()).isInstanceOf(RefusedException.class);
  }

  @Test
  void aBackupThatLostItsLockOrWasOvertakenDeletesNothing() throws IOException {
    backUp("one");
    duringUpload = () -> deleteFiles("locks");
    assertThatThrownBy(() -> backUp("unlocked", "1")).hasMessageContaining("was removed");
    BackupTarget.Source slow = source("slow");
    BackupTarget.Source fast = source("fast");
    duringUpload = () -> write(fast, _ -> null);
    assertThatThrownBy(() -> write(slow, _ -> Keep.parse("1")))
        .hasMessageContaining("finished first");
    assertThat(stored()).containsExactly("one", "fast");
  }

  private Repository.Environment environment(String host, List<String> warnings) {
    return new Repository.Environment(() -> now, host, Map.of(), (_, _, _) -> {}, warnings::add);
  }

  /// @param refused the method of the store that fails; empty for none
  private BackupHolds holds(String refused) {
    ObjectStore real = Connection.to(entry.settings(), environment("host", List.of())).store();
    ObjectStore store =
        (ObjectStore)
            Proxy.newProxyInstance(
                ObjectStore.class.getClassLoader(),
                new Class<?>[] {ObjectStore.class},
                (_, method, arguments) -> {
                  if (method.getName().equals(refused)) {
                    throw new StoreException(ProblemCode.ACCESS_DENIED, "denied", "");
                  }
                  return method.invoke(real, arguments);
                });
    Connection connection = new Connection(store, null, environment("host", List.of()));
    return new BackupHolds(connection.files(entry, null), home.cache(entry));
  }

  private void backUpAfter(Duration time) {
    now = now.plus(time);
    backUp("later-" + history.size());
  }

  @Test
  void theHoldOfAnotherHostLastsWhileItIsRefreshedWhateverTheClockDoes() throws IOException {
    Backup one = backUp("one", "1").backup();
    try (Repository live = open();
        ReadHolds reader = new ReadHolds(holds(""), environment("far", List.of()), () -> {})) {
      live.hold(one, new UUID(2, 1), "live");
      reader.add(List.of(one));
      for (int days : new int[] {0, 4000, 0, 0, 0, 1, -4000, 1, 1}) {
        backUpAfter(Duration.ofDays(days));
      }
      for (int day = 0; day < 5; day++) {
        reader.refresh();
        backUpAfter(Duration.ofDays(1));
      }
      assertThat(stored()).contains("one");

      for (int day = 0; day < 3; day++) {
        backUpAfter(Duration.ofDays(1));
      }
      assertThat(stored()).doesNotContain("one");
      assertThat(live.activeHolds()).singleElement().matches(hold -> hold.reader() == null);
    }
    assertThat(losses()).isEmpty();
  }

  @Test
  void aHoldThatCannotBeDeletedEndsWithItsReader() throws IOException {
    Backup one = backUp("one", "1").backup();
    List<String> warnings = new ArrayList<>();
    try (ReadHolds reader =
        new ReadHolds(holds("delete"), environment("host", warnings), () -> {})) {
      reader.add(List.of(one));
      backUp("two");
      assertThat(stored()).containsExactly("one", "two");
      assertThat(check()).isEmpty();
    }
    assertThat(warnings).hasSize(1);
    assertThat(holds("delete").active(environment("host", warnings))).isEmpty();
    backUp("three");
    assertThat(stored()).containsExactly("three");
    assertThat(holds("").list()).isEmpty();
  }

  @Test
  void aHoldThatCannotBeWrittenIsOneWarning() {
    List<Backup> one = List.of(backUp("one").backup());
    List<String> warnings = new ArrayList<>();
    try (ReadHolds reader = new ReadHolds(holds("put"), environment("host", warnings), () -> {})) {
      reader.add(one);
      reader.add(one);
    }
    assertThat(warnings).hasSize(1);
  }

  @Test
  void aHoldOutlastsRetentionAndTheReleaseOfAnother() throws IOException {
    Backup one = backUp("one", "1").backup();
    UUID restore = new UUID(2, 1);
    try (Repository repository = open()) {
      repository.hold(one, restore, "first");
      repository.hold(one, restore, "first");
      repository.hold(one, new UUID(2, 2), "second");
      repository.hold(backUp("two").backup(), restore, "first");
      assertThat(repository.held()).hasSize(3);
      repository.release(restore);
      assertThat(repository.held()).extracting(Backup::tree).containsExactly(one.tree());
      assertThatThrownBy(() -> repository.hold(one, restore, "late"))
          .hasMessageContaining("was deleted");
    }
    assertThat(stored()).containsExactly("two");
  }

  @ParameterizedTest
  @NullSource
  @ValueSource(strings = "shop")
  void aRestoredSourceSupersedesItsOriginal(String name) throws IOException {
    vm = name;
    UUID original = disk;
    backUp("one", "1");
    disk = UUID.randomUUID();
    generation = 1;
    backUp("two");
    backUp("three");
    disk = original;
    generation = 0;
    assertThatThrownBy(() -> backUp("stale")).hasMessageContaining("restored elsewhere");
    assertThat(stored()).containsExactly("three");
    takeOver = true;
    assertThat(backUp("four").stored().generation()).isEqualTo(2);
  }

  @Test
  void ofTwoRestoresTheFirstToBackUpWins() {
    generation = 1;
    backUp("one");
    disk = UUID.randomUUID();
    assertThatThrownBy(() -> backUp("two")).hasMessageContaining("forget vm:shop");
  }

  @Test
  void aDiskOfTheSameNameExpiresNothingUnlessItIsALaterRestore() throws IOException {
    vm = null;
    generation = 1;
    backUp("one");
    disk = UUID.randomUUID();
    assertThat(backUp("sibling", "1").stored().notes())
        .singleElement()
        .asString()
        .contains("another VM or disk");
    disk = UUID.randomUUID();
    generation = 2;
    history.clear();
    Backup namesake = backUp("one", "1").backup();
    BackupList list = list();
    assertThat(list.backups()).hasSize(3);
    assertThatThrownBy(() -> list.select("a", null)).hasMessageContaining("different VMs");
    assertThatThrownBy(() -> list.select("a", "one")).hasMessageContaining("several backups");
    assertThat(list.select("a", namesake.shortId())).isEqualTo(namesake);
    assertThatThrownBy(() -> list.select("b", null)).hasMessageContaining("no backup of 'b'");
    assertThatThrownBy(() -> list.selectDisk("b", null)).hasMessageContaining("Name one of: a");
  }

  @Test
  void theNewestBackupOfADiskIsFoundAfterItsVmWasRenamed() throws IOException {
    backUp("one");
    vm = "outlet";
    backUp("two");
    assertThat(list().selectDisk("a", null).label()).isEqualTo("outlet@two");
  }

  @Test
  void anOlderBackupNeverSilentlyReplacesAnUnreadableOne() throws IOException {
    Backup one = backUp("one").backup();
    Path newest = file(backUp("two").backup());
    Files.delete(newest);
    Files.write(newest, new byte[64]);
    home = new Repositories(root.resolve("other"));
    assertThatThrownBy(() -> list().select("shop", null)).isInstanceOf(DamagedException.class);
    assertThat(list().select("shop", "one")).isEqualTo(one);
    assertThat(home.checkProblem(entry)).isNotNull();
  }

  /// The sizes stay the same, so that a listing shows nothing.
  private void rotFiles(String directory) throws IOException {
    try (Stream<Path> files = Files.walk(root.resolve("store/" + directory))) {
      for (Path file : files.filter(Files::isRegularFile).toList()) {
        byte[] bytes = Files.readAllBytes(file);
        bytes[0]++;
        Files.delete(file);
        Files.write(file, bytes);
      }
    }
  }

  @ParameterizedTest
  @ValueSource(strings = {"keys", "data", "snapshots"})
  void anUnchangedSourceRepairsWhatACheckHasFound(String directory) throws IOException {
    backUp("one");
    assertThat(stored()).hasSize(1);
    rotFiles(directory);
    assertThat(check()).isNotEmpty();
    assertThat(backUp("one").stored().isNew()).isFalse();
    assertThat(check()).isEmpty();
  }

  @Test
  void aHomeWithoutAnInventoryAdoptsTheBackupsOfItsHost() throws IOException {
    Backup one = backUp("one").backup();
    home = new Repositories(root.resolve("upgraded"));
    backUp("two");
    Files.delete(file(one));
    check();
    assertThat(losses()).containsExactly("the backup shop@one was missing");
  }

  @Test
  void retentionDoesNotCountABackupThatWasDeletedSinceTheLastListing() throws IOException {
    backUp("one");
    backUp("two");
    try (Repository repository = open()) {
      repository.write(source("two"), _ -> null, false, ZoneOffset.UTC);
      delete("two");
      assertThat(
              repository
                  .write(source("three"), _ -> Keep.parse("2"), false, ZoneOffset.UTC)
                  .expired())
          .isEmpty();
    }
  }

  @Test
  void anUnchangedSourceIsReadOnlyForARepairWhichNeedsItsLock() throws IOException {
    backUp("one");
    duringUpload = () -> deleteFiles("locks");
    backUp("one");
    try (Repository repository = open()) {
      assertThatThrownBy(() -> repository.write(source("one"), _ -> null, true, ZoneOffset.UTC))
          .hasMessageContaining("was removed");
    }
  }

  @Test
  void aVmThatWasNeverRestoredContinuesWithAnotherDisk() {
    backUp("one");
    disk = UUID.randomUUID();
    assertThat(backUp("two").stored().generation()).isZero();
  }

  @Test
  void damageThatARestoreFindsIsRecorded() throws IOException {
    Backup one = backUp("one").backup();
    rotFiles("data");
    home = new Repositories(root.resolve("other"));
    try (ReplicaReader reader = open().reader(List.of(one))) {
      assertThatThrownBy(() -> reader.open("a", history.getFirst().id()))
          .isInstanceOf(DamagedException.class);
    }
    assertThat(home.checkProblem(entry)).isNotNull();
  }
}
