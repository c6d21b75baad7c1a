// SPDX-License-Identifier: Apache-2.0
package io.varve.backup;

import io.varve.backup.restic.BlobReader;
import io.varve.backup.restic.FileCache;
import io.varve.backup.restic.Id;
import io.varve.backup.restic.Key;
import io.varve.backup.restic.ResticRepository;
import io.varve.backup.restic.SharedLock;
import io.varve.backup.store.DirectoryStore;
import io.varve.backup.store.ObjectStore;
import io.varve.backup.store.PointInTimeStore;
import io.varve.backup.store.S3Settings;
import io.varve.backup.store.S3Store;
import io.varve.backup.store.Throttle;
import io.varve.engine.BusyException;
import io.varve.engine.DamagedException;
import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import io.varve.engine.ProgressListener;
import io.varve.engine.model.Count;
import io.varve.engine.model.Keep;
import io.varve.engine.replica.BackupTarget;
import io.varve.engine.replica.ReplicaReader;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.time.InstantSource;
import java.time.ZoneId;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.UUID;
import java.util.function.Consumer;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/// An open repository. For one thread, except for its [#reader]. Methods throw a
/// [io.varve.engine.VarveException] that names the cause.
public final class Repository implements AutoCloseable {
  /// @param host the kernel's host name
  /// @param progress may throw to cancel
  public record Environment(
      InstantSource clock, String host, ProgressListener progress, Consumer<String> warnings) {}

  /// @param created the repository did not exist
  /// @param lockedUntil if the settings have no period: the end of a lock that another host has set
  public record Added(Repositories.Entry entry, boolean created, @Nullable Instant lockedUntil) {}

  /// @param backup the new backup, or the newest one if that already had the same snapshot
  /// @param expired the backups that the retention has deleted
  public record Written(Backup backup, BackupTarget.Stored stored, List<Backup> expired) {}

  /// Chooses the retention of a source's backups.
  public interface Retention {
    /// @param previous the source's newest backup; null if it has none
    /// @return null to keep all
    @Nullable Keep choose(@Nullable Backup previous);
  }

  private final Repositories home;
  private final Repositories.Entry entry;
  private final Environment environment;
  private final Connection connection;
  private final ResticRepository files;
  private final BlobReader blobs;
  private final @Nullable ObjectRetention retention;
  private final Inventory inventory;
  private final LossDetector losses;
  private final Set<Set<Id>> recordedDamage = new HashSet<>();
  private @Nullable WriteSession session;

  /// Consecutive backups compare the repository with the inventory only once.
  private boolean backupsCompared;

  private boolean objectsCompared;

  /// The last listing for [#write]. It is current until a backup is written.
  private BackupList listing = new BackupList(List.of(), List.of());

  private boolean listingCurrent;

  /// @param bucket null for a directory
  private record Connection(ObjectStore store, @Nullable S3Store bucket) {
    static Connection to(RepositorySettings settings) {
      Throttle throttle =
          settings.rate() == 0 ? Throttle.NONE : RateLimit.of(settings.location(), settings.rate());
      S3Settings s3 = settings.s3();
      if (s3 == null) {
        return new Connection(new DirectoryStore(Path.of(settings.location()), throttle), null);
      }
      S3Store bucket = new S3Store(s3, throttle);
      Instant asOf = settings.asOf();
      return new Connection(asOf == null ? bucket : new PointInTimeStore(bucket, asOf), bucket);
    }

    void requireClock(InstantSource clock) {
      if (bucket != null) {
        bucket.requireClock(clock);
      }
    }
  }

  private Repository(
      Repositories home, Repositories.Entry entry, Environment environment, Connection connection) {
    this.home = home;
    this.entry = entry;
    this.environment = environment;
    this.connection = connection;
    RepositorySettings settings = entry.settings();
    boolean present = settings.asOf() == null;
    this.files = files(present ? home.cache(entry) : null);
    this.blobs =
        new BlobReader(
            files,
            null,
            environment.warnings,
            (problem, packs) -> recordDamage(!packs.isEmpty(), problem, packs));
    this.inventory = home.inventory(entry);
    this.losses = new LossDetector(home, entry, files, environment);
    S3Store bucket = connection.bucket;
    Duration lock = settings.lock();
    this.retention =
        bucket == null || lock == null || !present
            ? null
            : new ObjectRetention(bucket, home.ledger(entry), lock, environment);
    files.readConfig();
  }

  private ResticRepository files(@Nullable Path cache) {
    return new ResticRepository(
        connection.store,
        Key.decode(entry.masterKey()),
        entry.settings().location(),
        new FileCache(cache, environment.warnings));
  }

  public static Repository open(
      Repositories home, Repositories.Entry entry, Environment environment) {
    Connection connection = Connection.to(entry.settings());
    try {
      return new Repository(home, entry, environment, connection);
    } catch (RuntimeException e) {
      connection.store.close();
      throw e;
    }
  }

  /// Creates a repository or unlocks an existing one, after proving that the server enforces Object
  /// Lock if the settings need it. The caller stores the entry.
  ///
  /// @param password null to use the key of `known`
  /// @param known the entry that this one replaces; null for none
  public static Added add(
      String name,
      RepositorySettings settings,
      @Nullable String password,
      Repositories.@Nullable Entry known,
      Environment environment) {
    Connection connection = Connection.to(settings);
    try (ObjectStore store = connection.store) {
      String location = settings.location();
      if (settings.asOf() == null) {
        connection.requireClock(environment.clock);
        if (connection.bucket != null && settings.lock() != null) {
          connection.bucket.proveObjectLock(environment.clock.instant());
        }
      }
      if (store instanceof DirectoryStore directory && known == null) {
        directory.prepare();
      }
      boolean create = !ResticRepository.exists(store);
      if (create && (known != null || settings.asOf() != null)) {
        throw new NotFoundException(
            ProblemCode.REPOSITORY_NOT_FOUND,
            location
                + (settings.asOf() == null
                    ? " has no repository"
                    : " had no repository at " + settings.asOf()),
            "Check the location. If objects were deleted, read an earlier state with --as-of"
                + " TIME.");
      }
      Key key;
      if (password == null) {
        key = Key.decode(Objects.requireNonNull(known).masterKey());
      } else if (create) {
        key =
            ResticRepository.create(
                store, location, password, environment.host, environment.clock.instant());
      } else {
        key = ResticRepository.unlock(store, location, password);
      }
      FileCache none = new FileCache(null, environment.warnings);
      String id = new ResticRepository(store, key, location, none).readConfig();
      boolean unlocked =
          !create && known == null && settings.lock() == null && settings.asOf() == null;
      return new Added(
          new Repositories.Entry(name, id, key.encode(), settings),
          create,
          unlocked && connection.bucket != null
              ? connection.bucket.retention(ResticRepository.CONFIG)
              : null);
    }
  }

  public BackupList list() {
    BackupList list = BackupList.read(files, blobs, listing.backups());
    if (!list.damage().isEmpty()) {
      recordDamage(false, list.damage().getFirst(), files.damagedFiles());
    }
    return list;
  }

  /// Records damage for the status and for the next backup. A restore continues if that fails.
  private synchronized void recordDamage(boolean inData, String problem, Set<Id> damaged) {
    try {
      if (entry.settings().asOf() == null && recordedDamage.add(Set.copyOf(damaged))) {
        home.recordDamage(entry, inData, problem, damaged);
      }
    } catch (IOException e) {
      environment.warnings.accept("the damage of the repository was not recorded: " + e);
    }
  }

  /// Records the key files, so that their removal is noticed.
  public void recordKeys() throws IOException {
    keyProblems().forEach(environment.warnings);
  }

  private List<String> keyProblems() throws IOException {
    if (entry.settings().asOf() == null) {
      return losses.compareKeys(false);
    }
    return files.list("keys").isEmpty()
        ? List.of("all key files are gone, so no password opens the repository")
        : List.of();
  }

  /// Lists the backups, records what is lost, and repairs the files that the home has copies of.
  private void compareAndRepair() throws IOException {
    List<String> keys = losses.compareKeys(true);
    if (!keys.isEmpty()) {
      throw new DamagedException(
          ProblemCode.CORRUPT_IMAGE,
          files.location() + ": " + keys.getFirst(),
          "Restore its directory 'keys', or back up to a new repository.");
    }
    if (home.checkProblem(entry) != null) {
      files.repairFromCache(home.damagedPacks(entry));
    }
    listing =
        losses.compareBackups(() -> {
          BackupList list = list();
          return files.repairFromCache(files.damagedFiles()) ? list() : list;
        });
    if (losses.isListingDue()) {
      compareObjects();
    }
    backupsCompared = true;
  }

  private void compareObjects() throws IOException {
    if (!objectsCompared) {
      losses.compareObjects(
          listing.backups(),
          () -> {
            BackupCheck.Result result = checkBackups(_ -> true, false);
            files.repairFromCache(result.damagedPacks());
            return result;
          });
      objectsCompared = true;
    }
  }

  /// Reads these backups, and takes over this repository: closing the reader closes it.
  public ReplicaReader reader(List<Backup> backups) {
    return new BackupReader(files, blobs, backups, this);
  }

  /// The backups that live restores hold, whether or not they were deleted since.
  public List<Backup> held() {
    return new BackupHolds(files).list().stream().map(BackupHolds.Hold::backup).toList();
  }

  /// See [ReplicaReader#hold]. No delete changes an earlier state of a bucket.
  void hold(Backup backup, UUID restore, String description) {
    BackupHolds holds = new BackupHolds(files);
    if (entry.settings().asOf() != null
        || holds.of(restore).stream().anyMatch(hold -> hold.backup().id().equals(backup.id()))) {
      return;
    }
    try (SharedLock _ = lock()) {
      // A prune may have run since the backup was listed.
      if (!files.list(ResticRepository.SNAPSHOTS).containsKey(Id.parse(backup.id()))) {
        throw new NotFoundException(
            ProblemCode.SNAPSHOT_NOT_FOUND,
            "the backup " + backup.label() + " was deleted",
            "Restore another one.");
      }
      if (retention != null) {
        Objects.requireNonNull(connection.bucket).retainUploadsUntil(retention.nextDate());
      }
      holds.add(backup, restore, description, environment.clock.instant(), environment.host);
    }
  }

  /// See [ReplicaReader#release].
  void release(UUID restore) {
    if (entry.settings().asOf() == null) {
      new BackupHolds(files)
          .of(restore)
          .forEach(hold -> files.delete(ResticRepository.SNAPSHOTS, hold.file()));
    }
  }

  /// Takes restic's shared lock for a change.
  private SharedLock lock() {
    connection.requireClock(environment.clock);
    return SharedLock.acquire(files, environment.clock, environment.host, environment.warnings);
  }

  /// Writes a backup unless the source's newest one has the same snapshot, locks it, and then
  /// deletes the source's expired backups. Consecutive calls share restic's lock until [#close].
  ///
  /// @param repair also upload what that newest backup has lost, which costs reading the index
  public Written write(BackupTarget.Source source, Retention rule, boolean repair, ZoneId zone)
      throws IOException {
    boolean fresh = !listingCurrent;
    if (fresh) {
      if (backupsCompared) {
        listing = list();
      } else {
        compareAndRepair();
      }
      listing.damage().forEach(environment.warnings);
      listingCurrent = true;
    }
    UUID id = Succession.identity(source, listing);
    List<Backup> history = new ArrayList<>(listing.of(id));
    Backup previous = history.isEmpty() ? null : history.getLast();
    Succession succession = Succession.of(source, previous, entry.name());
    long generation = succession.generation();
    Keep keep = rule.choose(previous);
    BackupWriter writer = new BackupWriter(files, environment, source, history);
    long sequence = previous == null ? 0 : previous.manifest().sequence();
    Manifest manifest = writer.manifest(id, sequence, generation, keep);
    boolean same = previous != null && previous.manifest().equals(manifest);
    Backup backup;
    List<Backup> expired = new ArrayList<>();
    if (previous != null
        && same
        && !repair
        && home.checkProblem(entry) == null
        && !inventory.isIncomplete(previous)) {
      return new Written(
          previous, new BackupTarget.Stored(false, Map.of(), List.of(), generation), expired);
    }
    listingCurrent = false;
    if (!fresh) {
      // Only a new listing decides about succession and retention.
      return write(source, rule, repair, zone);
    }
    compareObjects();
    if (session == null) {
      session = new WriteSession(files, lock(), environment);
    }
    SharedLock lock = session.lock();
    try {
      if (retention != null) {
        Objects.requireNonNull(connection.bucket).retainUploadsUntil(retention.nextDate());
      }
      manifest = manifest.withSequence(same ? sequence : sequence + 1);
      Set<Id> damaged = home.damagedPacks(entry);
      damaged.addAll(overwrittenPacks());
      Id tree = writer.upload(manifest, lock, session.index(damaged, previous));
      inventory.addObjects(files.drainUploads(), null);
      lock.confirm();
      if (previous != null && previous.tree().equals(tree.toString())) {
        backup = previous;
        inventory.repaired(backup);
      } else {
        requireNotOvertaken(manifest, history);
        backup =
            BackupList.publish(
                files, manifest, tree, environment.clock.instant(), environment.host);
        inventory.add(backup, source.disks().stream().map(BackupTarget.Disk::address).toList());
        if (previous != null && snapshots(previous).equals(snapshots(backup))) {
          // Only a name or the retention has changed.
          losses.delete(history.removeLast());
        }
        history.add(backup);
      }
      extendLocks();
      if (keep != null) {
        Map<Backup, Instant> dates = new HashMap<>();
        history.forEach(each -> dates.put(each, each.date(history)));
        expired.addAll(
            keep.past(
                history.reversed(),
                each -> each.manifest().scheduled(),
                each -> Objects.requireNonNull(dates.get(each)),
                environment.clock.instant(),
                zone));
        expired.remove(backup);
        for (Backup each : expired) {
          losses.delete(each);
        }
      }
    } catch (IOException | RuntimeException e) {
      endSession();
      throw e;
    }
    List<String> notes = new ArrayList<>(succession.notes());
    if (previous == null
        && listing.backups().stream()
            .anyMatch(each -> each.manifest().name().equals(source.name()))) {
      notes.add(
          "the repository also has backups of another VM or disk named '%s'; restore by ID"
              .formatted(source.name()));
    }
    expired.forEach(each -> notes.add("deleted the expired backup " + each.label()));
    return new Written(
        backup,
        new BackupTarget.Stored(!backup.equals(previous), writer.bytes(), notes, generation),
        expired);
  }

  /// A slow backup must not become the newest if one of a later snapshot has finished meanwhile.
  private void requireNotOvertaken(Manifest manifest, List<Backup> history) {
    for (Backup other : BackupList.read(files, blobs, listing.backups()).of(manifest.source())) {
      if (!history.contains(other) && other.manifest().taken().isAfter(manifest.taken())) {
        throw new BusyException(
            ProblemCode.CONFLICT,
            "@%s was not stored, because the newer backup %s finished first"
                .formatted(manifest.snapshot(), other.label()),
            "Check it: varve backup list " + entry.name());
      }
    }
  }

  private Set<Id> overwrittenPacks() {
    return retention == null ? Set.of() : retention.overwrittenPacks();
  }

  private static List<UUID> snapshots(Backup backup) {
    return backup.manifest().disks().stream().map(disk -> disk.snapshot().id()).toList();
  }

  /// Deletes a backup's snapshot file. Its data stays until `restic prune`. The newest backup has
  /// the retention in force, and passes it on to its predecessor.
  public void delete(Backup backup) throws IOException {
    try (SharedLock _ = lock()) {
      List<Backup> history = list().of(backup.manifest().source());
      Keep keep = backup.manifest().keep();
      if (history.equals(List.of(backup))) {
        environment.warnings.accept(
            "the retention of '%s' ends with its last backup; give --keep with the next one"
                .formatted(backup.manifest().name()));
      } else if (history.size() > 1 && history.getLast().equals(backup)) {
        setRetention(history.get(history.size() - 2), keep);
      }
      losses.delete(backup);
    }
  }

  /// Replaces a backup's snapshot file. Its tree stays, so no home reports a loss.
  private void setRetention(Backup backup, @Nullable Keep keep) {
    if (!Objects.equals(backup.manifest().keep(), keep)) {
      if (retention != null) {
        Objects.requireNonNull(connection.bucket).retainUploadsUntil(retention.nextDate());
      }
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
    connection.requireClock(environment.clock);
    if (!backupsCompared) {
      recordKeys();
      losses.compareBackups(this::list);
    }
    Instant until = retention.extend(() -> checkBackups(_ -> true, false).problems());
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
    if (entry.settings().asOf() == null) {
      losses.compareBackups(this::list);
    }
    BackupCheck.Result result =
        checkBackups(selected == null ? _ -> true : selected, readData)
            .withEarlierProblems(keyProblems());
    if (entry.settings().asOf() == null && (selected == null || !result.problems().isEmpty())) {
      home.recordCheck(entry, readData, result);
    }
    List<String> problems = new ArrayList<>(result.problems());
    for (Inventory.Loss key :
        entry.settings().asOf() == null ? inventory.lostKeys() : List.<Inventory.Loss>of()) {
      problems.add(
          "%s; if you removed it, run: varve replica accept-loss repo::%s"
              .formatted(key.description(), entry.name()));
    }
    List<String> unlocked = retention == null ? List.of() : retention.unlocked();
    if (!unlocked.isEmpty()) {
      problems.add(
          "Object Lock does not protect %s, such as %s; run: varve repo lock %s"
              .formatted(Count.of(unlocked.size(), "object"), unlocked.getFirst(), entry.name()));
    }
    return result.withProblems(problems);
  }

  /// Fails unless the keys, the index and a backup's metadata are intact in the repository itself.
  /// A restore on this host does not prove that, because it has the master key and the cache.
  public void requireReadableByNewHost(Backup backup) throws IOException {
    BackupCheck.Result result =
        checkUncached(backup::equals, false).withEarlierProblems(keyProblems());
    if (!result.problems().isEmpty()) {
      recordDamage(false, result.problems().getFirst(), result.damagedPacks());
      throw files.damaged(result.problems().getFirst());
    }
  }

  private BackupCheck.Result checkBackups(Predicate<Backup> selected, boolean readData) {
    try (SharedLock _ = entry.settings().asOf() == null ? lock() : null) {
      return checkUncached(selected, readData);
    }
  }

  private BackupCheck.Result checkUncached(Predicate<Backup> selected, boolean readData) {
    ResticRepository uncached = files(null);
    BackupList list =
        BackupList.read(uncached, new BlobReader(uncached, null, environment.warnings));
    BackupCheck.Result result =
        new BackupCheck(uncached, environment, readData, overwrittenPacks())
            .run(list.backups().stream().filter(selected).toList());
    return result.withEarlierProblems(list.damage());
  }

  private void endSession() {
    try (WriteSession _ = session) {
      session = null;
    }
  }

  @Override
  public void close() {
    try (ObjectStore _ = connection.store) {
      endSession();
    }
  }
}
