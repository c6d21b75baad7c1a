// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.repository;

import io.varve.backup.Backup;
import io.varve.backup.BackupExpiry;
import io.varve.backup.Inventory;
import io.varve.backup.Manifest;
import io.varve.backup.Repositories;
import io.varve.backup.Repository;
import io.varve.engine.Copies;
import io.varve.engine.DamagedException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.StoreException;
import io.varve.engine.model.Keep;
import io.varve.engine.model.Schedule;
import io.varve.engine.replica.BackupTarget;
import io.varve.engine.replica.Destination;
import io.varve.ops.OperationContext;
import io.varve.ops.retention.RetentionGate;
import java.io.IOException;
import java.time.ZoneId;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.UUID;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/// A repository as the destination of one replication run. For one thread.
public final class RepositoryTarget implements BackupTarget, AutoCloseable {
  public static final String KEEP_ALL = "all";

  private final OperationContext context;
  private final Repositories.Entry entry;
  private Repository repository;
  private final Options options;
  private final Destination to;

  /// @param keep a retention rule or [#KEEP_ALL]; null for that of the previous backup
  /// @param rate null for the repository's
  /// @param repair see [Repository#write]
  /// @param results receives each backup
  public record Options(
      @Nullable String keep,
      @Nullable Long rate,
      boolean repair,
      Consumer<Repository.Written> results) {
    /// For a command without options for backups.
    public static final Options MANUAL = new Options(null, null, true, _ -> {});

    /// Upkeep runs every few minutes, so it reads little if nothing has changed.
    public static final Options SCHEDULED = new Options(null, null, false, _ -> {});
  }

  public RepositoryTarget(OperationContext context, String name, Options options)
      throws IOException {
    Repositories.Entry stored = RepositoryAccess.writable(context, name);
    Long rate = options.rate;
    this.context = context;
    this.options = options;
    this.to = Destination.repository(name);
    this.entry = rate == null ? stored : stored.with(stored.settings().withRate(rate));
    this.repository = RepositoryAccess.connect(context, entry, true);
  }

  @Override
  public Stored store(Source source) throws IOException {
    try {
      return write(source);
    } catch (StoreException e) {
      if (e.code() != ProblemCode.NO_SPACE) {
        throw e;
      }
      boolean expired = expireAfter(e, source);
      if (!pruneAfter(e) && !expired) {
        throw e;
      }
      return write(source);
    }
  }

  /// See [Repository#prepare].
  public List<String> prepare(String vm, UUID id, Map<UUID, Long> generations, boolean takeOver)
      throws IOException {
    try {
      return repository.prepare(vm, id, generations, takeOver);
    } catch (StoreException e) {
      if (e.code() != ProblemCode.NO_SPACE) {
        throw e;
      }
      // Not even the lock fits. The backup itself then tries to free some space.
      return repository.list().backups().stream()
          .filter(each -> each.manifest().source().equals(id))
          .map(each -> each.manifest().snapshot())
          .toList();
    }
  }

  /// True if the newest backup of a VM has this snapshot, and is intact as far as that is known.
  ///
  /// @param settings replace those in the backup; null to keep them
  public boolean confirm(UUID vm, UUID snapshot, @Nullable String settings) throws IOException {
    Backup newest = repository.newest(vm, snapshot);
    if (newest != null) {
      repository.replaceSettings(newest, settings, extended(newest.manifest()));
      options.results.accept(
          new Repository.Written(
              newest, new Stored(false, Map.of(), List.of(), 0, Map.of()), List.of()));
    }
    return newest != null;
  }

  /// A longer retention is recorded at once, so that no later command can undo it unasked. A
  /// shorter one waits for the next backup. Null keeps all.
  private @Nullable Keep extended(Manifest newest) {
    Keep recorded = newest.keep();
    Keep policy = policy(context.internals().vmSchedules().ofVm(newest.name()).orElse(null));
    if (recorded == null
        || policy == null
        || !RetentionGate.either(recorded, policy).equals(policy)) {
      return recorded;
    }
    return policy.isNone() ? null : policy;
  }

  /// Returns true if it has deleted backups.
  private boolean expireAfter(StoreException full, Source source) throws IOException {
    try {
      List<Backup> expired =
          repository.expireWhenFull(source, retention(source), ZoneId.systemDefault());
      expired.forEach(each ->
          context.warn("%s is full; deleted the expired backup %s".formatted(to, each.label())));
      return !expired.isEmpty();
    } catch (StoreException e) {
      context.warn("%s has backups that could not expire: %s".formatted(to, e.reason()));
      full.addSuppressed(e);
      return false;
    }
  }

  /// Returns true if the backup may fit now. The failed write has released its lock.
  private boolean pruneAfter(StoreException full) throws IOException {
    RepositoryAccess.of(context).unusedSpace(entry).recordFull();
    try {
      if (RepositoryAccess.autoPrune(context, entry).runIfDue() == null) {
        return false;
      }
    } catch (StoreException | DamagedException e) {
      context.warn("%s was not pruned: %s".formatted(to, e.reason()));
      full.addSuppressed(e);
      return false;
    }
    // It has cached the index from before the prune.
    try (Repository _ = repository) {
      repository = RepositoryAccess.connect(context, entry, true);
    }
    return true;
  }

  private Stored write(Source source) throws IOException {
    Repository.Written written =
        repository.write(source, retention(source), options.repair, ZoneId.systemDefault());
    options.results.accept(written);
    Stored stored = written.stored();
    Keep policy = policy(scheduleOf(source));
    if (policy == null) {
      return stored;
    }
    RetentionGate gate = new RetentionGate(context, source.name());
    Keep recorded = Objects.requireNonNullElse(written.backup().manifest().keep(), Keep.NONE);
    // A retention that was named during the upload is still to be recorded.
    if (recorded.equals(policy) || source.takeOver()) {
      gate.recorded(to, policy);
    }
    List<String> notes = new ArrayList<>(stored.notes());
    String notice = gate.notice(to, recorded, policy).orElse(null);
    if (notice != null) {
      RepositoryAccess.of(context).inventory(entry).keepRuleOf(written.backup());
      if (stored.isNew()) {
        notes.add(notice);
      }
    }
    return new Stored(
        stored.isNew(), stored.bytes(), notes, stored.generation(), stored.snapshots());
  }

  /// The retention that a VM's policy has for this repository; null for none.
  private @Nullable Keep policy(@Nullable Schedule schedule) {
    if (schedule == null) {
      return null;
    }
    Keep keep = context.storage(schedule.subject().name()).retentionOfBackups(schedule);
    return keep == null || !isFollowed(schedule) ? null : keep;
  }

  private Repository.Retention retention(Source source) {
    return new Repository.Retention() {
      private @Nullable Keep recorded;
      private @Nullable Keep chosen;

      @Override
      public @Nullable Keep choose(Inventory.@Nullable Rule previous) {
        recorded = previous == null ? null : previous.keep();
        chosen = keep(source, previous);
        return chosen;
      }

      @Override
      public boolean isExplicit() {
        // A command that extends the retention deletes nothing on that account.
        boolean extending =
            recorded != null
                && chosen != null
                && !chosen.equals(recorded)
                && chosen.covers(recorded);
        return (options.keep != null && !extending)
            || (chosen != null
                && source.state() != null
                && !source.takeOver()
                && new RetentionGate(context, source.name())
                    .countsEachBackup(to, recorded, chosen));
      }

      @Override
      public BackupExpiry.Safeguards safeguards() {
        return source.state() == null
            ? BackupExpiry.Safeguards.NONE
            : new RetentionGate(context, source.name()).safeguards(to);
      }
    };
  }

  /// The rule is stored in the backups, so that it follows a VM to another host. Without
  /// `destKeep`, a destination of the VM keeps at least what its schedule does.
  private @Nullable Keep keep(Source source, Inventory.@Nullable Rule previous) {
    Schedule schedule = scheduleOf(source);
    String text = options.keep;
    Keep given = text == null || text.equals(KEEP_ALL) ? null : Keep.parse(text);
    Keep policy = policy(schedule);
    if (policy != null) {
      if (text != null && !policy.equals(Objects.requireNonNullElse(given, Keep.NONE))) {
        throw new RefusedException(
            ProblemCode.CONFLICT,
            "the protection of VM '%s' sets the retention of its backups".formatted(source.name()),
            "Change it there: varve vm protect %s --dest-keep %s"
                .formatted(source.name(), Objects.toString(given, KEEP_ALL)));
      }
      Keep recorded =
          previous == null ? null : Objects.requireNonNullElse(previous.keep(), Keep.NONE);
      // The other host may have extended the retention since a command named this one.
      Keep keep =
          source.takeOver() && text == null && recorded != null
              ? RetentionGate.either(recorded, policy)
              : new RetentionGate(context, source.name(), text != null)
                  .retention(to, recorded, policy);
      return keep.isNone() ? null : keep;
    }
    Keep own = text != null ? given : previous != null ? previous.keep() : null;
    if (schedule == null || schedule.keep().isNone()) {
      return own;
    }
    if (text == null && previous == null) {
      return schedule.keep();
    }
    return own == null || own.covers(schedule.keep()) || !isFollowed(schedule)
        ? own
        : own.union(schedule.keep());
  }

  private boolean isFollowed(Schedule schedule) {
    return context
        .internals()
        .replicas()
        .isFollowed(new Copies.Followed(schedule.subject().argument(), to.toString(), List.of()));
  }

  /// It is read each time, because a run may take hours.
  private @Nullable Schedule scheduleOf(Source source) {
    return source.state() == null
        ? null
        : context.internals().vmSchedules().ofVm(source.name()).orElse(null);
  }

  @Override
  public void close() {
    repository.close();
  }
}
