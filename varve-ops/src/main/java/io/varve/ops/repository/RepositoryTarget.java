// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.repository;

import io.varve.backup.Backup;
import io.varve.backup.Repositories;
import io.varve.backup.Repository;
import io.varve.engine.model.Keep;
import io.varve.engine.model.Schedule;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.replica.BackupTarget;
import io.varve.engine.view.VmSchedules;
import io.varve.ops.OperationContext;
import java.io.IOException;
import java.time.ZoneId;
import java.util.List;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/// A repository as the destination of one replication run. For one thread.
public final class RepositoryTarget implements BackupTarget, AutoCloseable {
  public static final String KEEP_ALL = "all";

  private final OperationContext context;
  private final Repository repository;
  private final Options options;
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
    Repositories.Entry entry = RepositoryAccess.writable(context, name);
    Long rate = options.rate;
    this.context = context;
    this.options = options;
    this.repository =
        RepositoryAccess.open(
            context, rate == null ? entry : entry.with(entry.settings().withRate(rate)));
  }

  @Override
  public Stored store(Source source) throws IOException {
    Repository.Written written =
        repository.write(
            source, previous -> keep(source, previous), options.repair, ZoneId.systemDefault());
    options.results.accept(written);
    return written.stored();
  }

  /// The rule is stored in the backups, so that it follows a VM to another host.
  private @Nullable Keep keep(Source source, @Nullable Backup previous) {
    String given = options.keep;
    if (given != null) {
      return given.equals(KEEP_ALL) ? null : Keep.parse(given);
    }
    if (previous != null) {
      return previous.manifest().keep();
    }
    if (schedules == null) {
      schedules = VmSchedules.of(context.varve()).stored();
    }
    return schedules.stream()
        .filter(each -> source.state() != null && each.subject().kind() == ScheduleSubject.Kind.VM)
        .filter(each -> each.subject().name().equals(source.name()) && !each.keep().isNone())
        .map(each -> each.keep())
        .findFirst()
        .orElse(null);
  }

  @Override
  public void close() {
    repository.close();
  }
}
