// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.repository;

import io.varve.backup.Inventory;
import io.varve.backup.Repositories;
import io.varve.backup.Repository;
import io.varve.engine.Copies;
import io.varve.engine.DamagedException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.StoreException;
import io.varve.engine.model.Keep;
import io.varve.engine.model.Schedule;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.replica.BackupTarget;
import io.varve.engine.replica.Destination;
import io.varve.ops.OperationContext;
import java.io.IOException;
import java.time.ZoneId;
import java.util.List;
import java.util.Objects;
import java.util.Set;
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
  private final String label;
  private @Nullable List<Schedule> schedules;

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
    this.label = Destination.repository(name).toString();
    this.entry = rate == null ? stored : stored.with(stored.settings().withRate(rate));
    this.repository = RepositoryAccess.connect(context, entry, true);
  }

  @Override
  public Stored store(Source source) throws IOException {
    try {
      return write(source);
    } catch (StoreException e) {
      if (e.code() != ProblemCode.NO_SPACE || !pruneAfter(e)) {
        throw e;
      }
      return write(source);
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
      context.warn("%s was not pruned: %s".formatted(label, e.reason()));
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
    return written.stored();
  }

  private Repository.Retention retention(Source source) {
    return new Repository.Retention() {
      @Override
      public @Nullable Keep choose(Inventory.@Nullable Rule previous) {
        return keep(source, previous);
      }

      @Override
      public Set<UUID> detachedDisks() {
        return source.state() == null
            ? Set.of()
            : context.internals().vmDirectory().detachedDisks(source.name()).keySet();
      }
    };
  }

  /// The rule is stored in the backups, so that it follows a VM to another host. One from `vm
  /// protect` takes precedence, because the VM's own retention relies on it.
  private @Nullable Keep keep(Source source, Inventory.@Nullable Rule previous) {
    Schedule schedule = source.state() == null ? null : scheduleOf(source.name());
    String text = options.keep;
    Keep given = text == null || text.equals(KEEP_ALL) ? null : Keep.parse(text);
    if (schedule != null && schedule.history().destKeep() != null && isFollowed(schedule)) {
      Keep set = schedule.history().limit();
      if (text != null && !Objects.equals(given, set)) {
        throw new RefusedException(
            ProblemCode.CONFLICT,
            "the protection of VM '%s' sets the retention of its backups".formatted(source.name()),
            "Change it there: varve vm protect %s --dest-keep %s"
                .formatted(source.name(), Objects.toString(given, KEEP_ALL)));
      }
      return set;
    }
    Keep needed =
        schedule != null && schedule.history().offload() && isFollowed(schedule)
            ? schedule.keep()
            : Keep.NONE;
    if (given != null && !given.covers(needed)) {
      throw new RefusedException(
          ProblemCode.CONFLICT,
          "VM '%s' relies on its backups to keep %s".formatted(source.name(), needed),
          "Use --keep %s, or shorten both: varve vm protect %s --keep %s --dest-keep %s"
              .formatted(given.union(needed), source.name(), given, given));
    }
    if (text != null) {
      return given;
    }
    if (previous != null) {
      Keep current = previous.keep();
      return current == null || current.covers(needed) ? current : current.union(needed);
    }
    return schedule == null || schedule.keep().isNone() ? null : schedule.keep();
  }

  private boolean isFollowed(Schedule schedule) {
    return context
        .internals()
        .replicas()
        .isFollowed(new Copies.Followed(schedule.subject().argument(), label, List.of()));
  }

  private @Nullable Schedule scheduleOf(String vm) {
    if (schedules == null) {
      schedules = context.internals().vmSchedules().stored();
    }
    return schedules.stream()
        .filter(each -> each.subject().equals(ScheduleSubject.vm(vm)))
        .findFirst()
        .orElse(null);
  }

  @Override
  public void close() {
    repository.close();
  }
}
