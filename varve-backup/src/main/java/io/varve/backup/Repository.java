// SPDX-License-Identifier: Apache-2.0
package io.varve.backup;

import io.varve.backup.restic.BlobReader;
import io.varve.backup.restic.Id;
import io.varve.backup.restic.PackRepair;
import io.varve.backup.restic.ResticRepository;
import io.varve.backup.restic.SharedLock;
import io.varve.backup.store.ObjectStore;
import io.varve.backup.store.S3Store;
import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import io.varve.engine.ProgressListener;
import io.varve.engine.RefusedException;
import io.varve.engine.StoreException;
import io.varve.engine.model.Keep;
import io.varve.engine.model.KeepReason;
import io.varve.engine.replica.BackupTarget;
import io.varve.engine.replica.ReplicaReader;
import io.varve.engine.text.Count;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.time.InstantSource;
import java.time.ZoneId;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.UUID;
import java.util.function.Consumer;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// An open repository. For one thread, except for its [#reader]. Methods throw a
/// [io.varve.engine.VarveException] that names the cause.
public final class Repository implements AutoCloseable {
  /// @param host the kernel's host name
  /// @param variables of the process, for a proxy
  /// @param progress may throw to cancel
  public record Environment(
      InstantSource clock,
      String host,
      Map<String, String> variables,
      ProgressListener progress,
      Consumer<String> warnings) {}

  /// @param backup the new backup, or the newest one if that already had the same snapshot
  /// @param expired the backups that the retention has deleted
  public record Written(Backup backup, BackupTarget.Stored stored, List<Backup> expired) {}

  /// Chooses the retention of a source's backups.
  public interface Retention {
    /// @param current that of the source's newest backup; null if it never had one
    /// @return null to keep all
    @Nullable Keep choose(Inventory.@Nullable Rule current);

    /// See [BackupExpiry#explicit].
    default boolean isExplicit() {
      return false;
    }

    default BackupExpiry.Safeguards safeguards() {
      return BackupExpiry.Safeguards.NONE;
    }
  }

  private static final String DUPLICATES =
      "damaged copies of repaired chunks remain, and a prune might keep those; upkeep removes them"
          + " when it can write there and no other process has a lock";

  private final Repositories home;
  private final Repositories.Entry entry;
  private final Environment environment;
  private final Connection connection;
  private final ResticRepository files;
  private final BlobReader blobs;
  private final @Nullable ObjectRetention retention;
  private final Inventory inventory;
  private final LossDetector losses;
  private final CheckRunner checks;
  private final ExpiryRunner expiry;
  private final BackupHolds holds;
  private final ReadHolds readHolds;
  private final BackupRun run;
  private final Set<Set<Id>> recordedDamage = new HashSet<>();

  private Repository(Repositories home, Repositories.Entry entry, Connection connection) {
    this.home = home;
    this.entry = entry;
    this.environment = connection.environment();
    this.connection = connection;
    RepositorySettings settings = entry.settings();
    boolean present = settings.asOf() == null;
    this.files = connection.files(entry, present ? home.cache(entry) : null);
    this.blobs = new BlobReader(files, environment.warnings, this::recordDamage);
    this.inventory = home.inventory(entry);
    this.losses = new LossDetector(home, entry, files, environment);
    S3Store bucket = connection.bucket();
    Duration lock = settings.lock();
    this.retention =
        bucket == null || lock == null || !present
            ? null
            : new ObjectRetention(bucket, home.ledger(entry), lock, environment);
    this.checks = new CheckRunner(home, entry, connection, retention);
    this.holds = new BackupHolds(files, home.cache(entry));
    this.readHolds =
        new ReadHolds(
            holds,
            environment,
            () -> {
              if (retention != null) {
                connection.requireClock();
                lockUploads();
              }
            });
    this.expiry = new ExpiryRunner(inventory, losses, checks, holds, environment);
    this.run = new BackupRun(this, expiry);
  }

  /// @param repair replace a damaged `config` by the home's copy
  public static Repository open(
      Repositories home, Repositories.Entry entry, Environment environment, boolean repair)
      throws IOException {
    Connection connection = Connection.to(entry.settings(), environment);
    try {
      Repository repository = new Repository(home, entry, connection);
      repository.verifyConfig(repair);
      new ResticProcess(home, entry, environment).recover(repository.files);
      return repository;
    } catch (IOException | RuntimeException e) {
      connection.store().close();
      throw e;
    }
  }

  private void verifyConfig(boolean repair) throws IOException {
    try {
      files.readConfig();
    } catch (StoreException e) {
      home.requirePresent(entry, e);
      throw e;
    } catch (RefusedException e) {
      home.requirePresent(entry, e);
      if (!repair || e.code() != ProblemCode.REPOSITORY_NOT_FOUND || !losses.repairConfig()) {
        throw e;
      }
    }
  }

  public BackupList list() {
    BackupList list = BackupList.read(files, blobs, run.known());
    if (!list.damage().isEmpty()) {
      recordDamage(list.damage().getFirst(), files.damagedFiles());
    }
    return list;
  }

  /// Records damage for the status and for the next backup. A restore continues if that fails.
  private synchronized void recordDamage(String problem, Set<Id> damaged) {
    try {
      if (entry.settings().asOf() == null && recordedDamage.add(Set.copyOf(damaged))) {
        home.damage(entry).record(problem, damaged);
      }
    } catch (IOException e) {
      environment.warnings.accept("the damage of the repository was not recorded: " + e);
    }
  }

  /// Records the key files, so that their removal is noticed.
  ///
  /// @param isNew the home has just added this repository, so it wrote none of its backups
  public void recordKeys(boolean isNew) throws IOException {
    (isNew ? compareKeys() : keyProblems()).forEach(environment.warnings);
  }

  private List<String> keyProblems() throws IOException {
    losses.adoptEarlier(this::list);
    return compareKeys();
  }

  private List<String> compareKeys() throws IOException {
    if (entry.settings().asOf() == null) {
      return losses.compareKeys(false);
    }
    return files.list("keys").isEmpty()
        ? List.of("all key files are gone, so no password opens the repository")
        : List.of();
  }

  /// Records the problem, because an idle upkeep would not find it again.
  void requireNotArchived() throws IOException {
    try {
      connection.requireNotArchived();
    } catch (StoreException e) {
      if (e.code() == ProblemCode.ARCHIVED) {
        home.recordProblem(entry, e.reason());
      }
      throw e;
    }
  }

  void lockUploads() {
    if (retention != null) {
      Objects.requireNonNull(connection.bucket()).retainUploadsUntil(retention.nextDate());
    }
  }

  /// Reads these backups, and takes over this repository: closing the reader closes it.
  public ReplicaReader reader(List<Backup> backups) {
    return new BackupReader(files, blobs, backups, this);
  }

  /// The backups that readers and live restores hold, whether or not they were deleted since.
  public List<Backup> held() {
    return holds.list().stream().map(BackupHolds.Hold::backup).toList();
  }

  /// Deletes the abandoned holds, and returns the others.
  List<BackupHolds.Hold> activeHolds() {
    return holds.active(environment);
  }

  /// See [ReplicaReader#pin].
  void pin(Collection<Backup> backups) {
    if (entry.settings().asOf() == null) {
      readHolds.add(backups);
    }
  }

  /// See [ReplicaReader#hold]. No delete changes an earlier state of a bucket.
  void hold(Backup backup, UUID restore, String description) {
    if (entry.settings().asOf() != null
        || holds.of(restore).stream().anyMatch(hold -> hold.backup().id().equals(backup.id()))) {
      return;
    }
    try (SharedLock _ = connection.lock(files)) {
      // A prune may have run since the backup was listed.
      if (!files.list(ResticRepository.SNAPSHOTS).containsKey(Id.parse(backup.id()))
          && !readHolds.has(backup)) {
        throw new NotFoundException(
            ProblemCode.SNAPSHOT_NOT_FOUND,
            "the backup " + backup.label() + " was deleted",
            "Restore another one.");
      }
      lockUploads();
      holds.add(backup, restore, description, environment.clock.instant(), environment.host);
    }
  }

  /// See [ReplicaReader#release].
  void release(UUID restore) {
    if (entry.settings().asOf() == null) {
      activeHolds().stream()
          .filter(hold -> hold.restore().equals(restore.toString()))
          .forEach(hold -> files.delete(ResticRepository.SNAPSHOTS, hold.file()));
    }
  }

  /// Writes a backup unless the source's newest one has the same snapshot, locks it, and then
  /// deletes the source's expired backups. Consecutive calls share restic's lock until [#close].
  ///
  /// @param repair also upload what that newest backup has lost, which costs reading the index
  public Written write(BackupTarget.Source source, Retention rule, boolean repair, ZoneId zone)
      throws IOException {
    return run.write(source, rule, repair, zone);
  }

  /// Does all that can precede the direct backup of a VM, so that its guest waits for none of it:
  /// it takes the lock, loads the index, and refuses a VM that was superseded.
  ///
  /// @param generations by the id of each of its disks
  /// @return the names that the VM's backups have
  public List<String> prepare(String vm, UUID id, Map<UUID, Long> generations, boolean takeOver)
      throws IOException {
    return run.prepare(vm, id, generations, takeOver);
  }

  /// The newest backup of a source, if it has this snapshot and is not known to be damaged. Like an
  /// idle [#write], it records what the repository has lost.
  public @Nullable Backup newest(UUID source, UUID snapshot) throws IOException {
    return run.newest(source, snapshot);
  }

  /// Writes a [Backup#isSaved] state. It deletes nothing, whichever host wrote the other backups.
  public Backup save(BackupTarget.Source source) throws IOException {
    return run.save(source);
  }

  /// Applies the retention after a backup did not fit, and returns the backups that it has deleted.
  /// The failed backup displaces none. While a check has found damage, nothing is deleted.
  public List<Backup> expireWhenFull(BackupTarget.Source source, Retention rule, ZoneId zone)
      throws IOException {
    return home.checkProblem(entry) == null
        ? expiry.whenFull(source, list(), rule, zone)
        : List.of();
  }

  /// The backups that a retention would keep now, by their ids.
  ///
  /// @param history of one source, oldest first
  public Map<String, Set<KeepReason>> kept(List<Backup> history, BackupExpiry rule) {
    return rule.kept(history, inventory::isIncomplete, environment.clock().instant());
  }

  /// The retention that the backups of a source record; null if it never had a backup.
  public Inventory.@Nullable Rule rule(UUID source, List<Backup> history) throws IOException {
    return inventory.rule(source, history.isEmpty() ? null : history.getLast());
  }

  /// Deletes a backup's snapshot file. Its data stays until `restic prune`. The newest backup has
  /// the retention in force, and passes it on to its predecessor, or else to this home.
  public void delete(Backup backup) throws IOException {
    if (backup.hold() != null) {
      throw new RefusedException(
          ProblemCode.HELD,
          "the backup %s is held%s"
              .formatted(backup.label(), backup.hold().isEmpty() ? "" : ": " + backup.hold()),
          "Release it first: varve backup release %s %s@%s"
              .formatted(entry.name(), backup.manifest().name(), backup.shortId()));
    }
    try (SharedLock _ = connection.lock(files)) {
      List<Backup> history = list().of(backup.manifest().source());
      Inventory.Rule rule =
          Objects.requireNonNull(inventory.rule(backup.manifest().source(), backup));
      if (history.equals(List.of(backup))) {
        inventory.keepRule(rule);
      } else if (history.size() > 1 && history.getLast().equals(backup)) {
        setRetention(history.get(history.size() - 2), rule.keep());
        inventory.forgetRule(rule.source());
      }
      losses.delete(backup);
      home.unusedSpace(entry).invalidate(true);
      if (history.size() == 1) {
        // No later backup may follow.
        checks.measureIfDue(files.listObjects().packBytes(), () -> {});
      }
    }
  }

  /// Places or releases a user's hold. The backup gets another id, and is returned with it.
  ///
  /// @param reason null to release it
  public Backup setHold(Backup backup, @Nullable String reason) throws IOException {
    try (SharedLock _ = connection.lock(files)) {
      if (!Objects.equals(reason, backup.hold())) {
        lockUploads();
        BackupList.replace(files, backup, backup.manifest(), reason);
      }
      return list().backups().stream()
          .filter(each -> each.tree().equals(backup.tree()) && Objects.equals(each.hold(), reason))
          .findFirst()
          .orElseThrow(() ->
              new NotFoundException(
                  ProblemCode.SNAPSHOT_NOT_FOUND,
                  "the backup %s has just been deleted or replaced".formatted(backup.label()),
                  "List the backups: varve backup list " + entry.name()));
    }
  }

  /// Changes the host's settings and the retention in a source's newest backup, unless another home
  /// has written it. It deletes nothing.
  ///
  /// @param settings null to keep them
  /// @param keep null keeps all
  public void replaceSettings(Backup backup, @Nullable String settings, @Nullable Keep keep)
      throws IOException {
    Manifest manifest =
        (settings == null ? backup.manifest() : backup.manifest().withSettings(settings))
            .withKeep(keep);
    if (inventory.isOwn(backup.tree()) && !manifest.equals(backup.manifest())) {
      try (SharedLock _ = connection.lock(files)) {
        lockUploads();
        BackupList.replace(files, backup, manifest);
      }
    }
  }

  /// Replaces a backup's snapshot file. Its tree stays, so no home reports a loss.
  private void setRetention(Backup backup, @Nullable Keep keep) {
    if (!Objects.equals(backup.manifest().keep(), keep)) {
      lockUploads();
      BackupList.replace(files, backup, backup.manifest().withKeep(keep));
    }
  }

  /// Puts every object under Object Lock for at least the configured period.
  ///
  /// @return the earliest end of a lock; null if the repository has no such period
  public @Nullable Instant extendLocks() throws IOException {
    if (retention == null) {
      return null;
    }
    connection.requireClock();
    if (!run.hasComparedBackups()) {
      recordKeys(false);
      losses.compareBackups(this::list);
    }
    Instant until =
        retention.extend(
            files,
            inventory.objects().sizes().keySet(),
            () -> checks.check(null, false).problems());
    home.recordLockProblem(entry, null);
    return until;
  }

  /// Checks that backups are complete, and that all objects are locked if they should be. It does
  /// not use the cache. The home records damage, for the status and for the next backup.
  ///
  /// @param selected null for all backups
  /// @param readData also download and verify every chunk
  public BackupCheck.Result check(@Nullable Predicate<Backup> selected, boolean readData)
      throws IOException {
    BackupCheck.Result result = checkBackups(selected, readData, true);
    List<String> problems = new ArrayList<>(result.problems());
    for (Inventory.Loss key :
        entry.settings().asOf() == null ? inventory.lostKeys() : List.<Inventory.Loss>of()) {
      problems.add(
          "%s; if you removed it, run: varve replica accept-loss repo::%s"
              .formatted(key.description(), entry.name()));
    }
    List<String> unlocked = retention == null ? List.of() : retention.unlocked();
    if (!unlocked.isEmpty()) {
      ObjectRetention.makeDue(home.ledger(entry));
      problems.add(
          "Object Lock does not protect %s, such as %s; run: varve repo lock %s"
              .formatted(Count.of(unlocked.size(), "object"), unlocked.getFirst(), entry.name()));
    }
    return result.withProblems(problems);
  }

  /// The part of [#check] that concerns the backups.
  ///
  /// @param withLosses false leaves out the problems that were recorded as losses, which the user
  ///   may have accepted
  BackupCheck.Result checkBackups(
      @Nullable Predicate<Backup> selected, boolean readData, boolean withLosses)
      throws IOException {
    boolean present = entry.settings().asOf() == null;
    Instant began = environment.clock.instant();
    if (present) {
      losses.compareBackups(this::list);
    }
    BackupCheck.Result result = checks.check(selected, readData).withEarlierProblems(keyProblems());
    if (!withLosses) {
      result = result.without(inventory::isLost);
    }
    if (result.duplicated()) {
      result =
          result.withProblems(
              Stream.concat(result.problems().stream(), Stream.of(DUPLICATES)).toList());
    }
    requireNotArchived();
    if (present && selected == null) {
      home.damage(entry).recordCheck(result);
      if (readData) {
        home.verification(entry).recordComplete(began, environment.clock.instant());
      }
    } else if (present && !result.problems().isEmpty()) {
      home.damage(entry).record(result.problems().getFirst(), result.damagedPacks());
    }
    return result;
  }

  /// Runs a [PackRepair], and returns the number of packs that it has retired; null if it has to
  /// wait for another lock.
  @Nullable Integer repairPacks() throws IOException {
    Set<Id> damaged = home.damage(entry).files();
    try (SharedLock lock = connection.lock(files)) {
      lockUploads();
      PackRepair repair =
          new PackRepair(files, lock, () -> environment.progress.progress("check", 0, 0));
      try {
        return repair.run(damaged) ? repair.retired().size() : null;
      } finally {
        home.damage(entry).forgetFiles(repair.retired());
      }
    }
  }

  ResticRepository files() {
    return files;
  }

  CheckRunner checks() {
    return checks;
  }

  /// Fails unless the keys, the index and a backup's metadata are intact in the repository itself.
  /// A restore on this host does not prove that, because it has the master key and the cache.
  public void requireReadableByNewHost(Backup backup) throws IOException {
    pin(List.of(backup));
    BackupCheck.Result result =
        checks.checkWithoutLock(backup::equals, false).withEarlierProblems(keyProblems());
    if (!result.problems().isEmpty()) {
      recordDamage(result.problems().getFirst(), result.damagedPacks());
      throw files.damaged(result.problems().getFirst());
    }
  }

  @Override
  public void close() {
    try (ObjectStore _ = connection.store();
        readHolds) {
      run.close();
    }
  }
}
