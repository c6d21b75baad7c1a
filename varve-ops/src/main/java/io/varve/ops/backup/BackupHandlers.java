// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.backup;

import io.varve.api.ApiException;
import io.varve.api.backup.BackupListing;
import io.varve.api.backup.BackupOperations;
import io.varve.api.backup.CheckBackups;
import io.varve.api.backup.CheckedBackups;
import io.varve.api.backup.CreateBackups;
import io.varve.api.backup.CreatedBackup;
import io.varve.api.backup.CreatedBackups;
import io.varve.api.backup.DeleteBackup;
import io.varve.api.backup.ListBackups;
import io.varve.api.backup.StoredBackup;
import io.varve.api.copy.SendDisks;
import io.varve.api.copy.Transfer;
import io.varve.api.copy.Transfers;
import io.varve.backup.Backup;
import io.varve.backup.BackupCheck;
import io.varve.backup.BackupList;
import io.varve.backup.Manifest;
import io.varve.backup.Repositories;
import io.varve.backup.Repository;
import io.varve.engine.BusyException;
import io.varve.engine.Copies;
import io.varve.engine.DamagedException;
import io.varve.engine.DiskAddress;
import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.StoreException;
import io.varve.engine.model.CopyView;
import io.varve.engine.model.Keep;
import io.varve.engine.replica.Destination;
import io.varve.engine.replica.ReplicaState;
import io.varve.engine.text.Names;
import io.varve.image.words.ShellWord;
import io.varve.ops.Handlers;
import io.varve.ops.NameFilter;
import io.varve.ops.OperationContext;
import io.varve.ops.copy.CopyHandlers;
import io.varve.ops.peer.Destinations;
import io.varve.ops.repository.RepositoryAccess;
import io.varve.ops.repository.RepositoryTarget;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.UUID;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// The handlers of [BackupOperations].
public final class BackupHandlers {
  private BackupHandlers() {}

  public static void register(Handlers handlers) {
    handlers.add(BackupOperations.ADD_REPOSITORY, RepositoryHandlers::add);
    handlers.add(
        BackupOperations.LIST_REPOSITORIES, (_, context) -> RepositoryHandlers.list(context));
    handlers.add(BackupOperations.REMOVE_REPOSITORY, RepositoryHandlers::remove);
    handlers.add(BackupOperations.LOCK_REPOSITORY, RepositoryHandlers::lock);
    handlers.add(BackupOperations.CREATE, BackupHandlers::create);
    handlers.add(BackupOperations.LIST, BackupHandlers::list);
    handlers.add(BackupOperations.CHECK, BackupHandlers::check);
    handlers.add(BackupOperations.DELETE, BackupHandlers::delete);
    handlers.add(
        BackupOperations.HOLD,
        (request, context) -> {
          String reason = Objects.requireNonNullElse(request.reason(), "");
          Names.checkText("reason", reason);
          return setHold(
              request.repository(),
              list -> list.select(request.name(), request.snapshot()),
              reason,
              context);
        });
    handlers.add(
        BackupOperations.RELEASE,
        (request, context) ->
            setHold(
                request.repository(),
                list -> list.select(request.name(), request.snapshot()),
                null,
                context));
  }

  private static CreatedBackups create(CreateBackups request, OperationContext context)
      throws IOException {
    Destination to = Destinations.ofRepository(request.repository());
    RepositoryAccess.writable(context, to.name());
    String keep = checkedKeep(request.keep());
    Keep given = keep == null || keep.equals(RepositoryTarget.KEEP_ALL) ? null : Keep.parse(keep);
    if (given != null && Boolean.FALSE.equals(request.confirmed())) {
      BackupRetentions.requireHarmless(context, to, request.what(), given);
    }
    List<Repository.Written> backups = new ArrayList<>();
    Transfers transfers =
        CopyHandlers.send(
            new SendDisks(
                request.what(),
                to.toString(),
                request.follow(),
                request.noSnapshot(),
                null,
                false,
                request.takeOver()),
            new RepositoryTarget.Options(
                keep, RepositoryHandlers.rate(request.rate()), true, backups::add),
            context);
    List<String> warnings = new ArrayList<>();
    for (Transfer transfer : transfers.copies()) {
      warnings.addAll(transfer.warnings());
      if (!transfer.upToDate()) {
        warnings.add(
            "changes of %s after @%s are not backed up"
                .formatted(transfer.disk(), transfer.snapshot()));
      }
    }
    for (Repository.Written each : backups) {
      Manifest backup = each.backup().manifest();
      if (each.stored().isNew()
          && backup.keep() != null
          && backup.isNamed()
          && backup.expires() == null) {
        warnings.add(
            "%s@%s is named, so it stays until you delete it, whatever the retention"
                .formatted(backup.name(), backup.snapshot()));
      }
      if (given != null && !given.equals(backup.keep())) {
        warnings.add(
            "%s keeps more than %s, because its schedule does; to keep less: varve vm protect %s --dest-keep %s"
                .formatted(to, given, ShellWord.of(backup.name()), given));
      }
    }
    warnings.addAll(transfers.warnings());
    return new CreatedBackups(
        backups.stream().map(BackupHandlers::of).toList(),
        CopyHandlers.withUncovered(transfers, request.what(), context).failed(),
        warnings);
  }

  private static @Nullable String checkedKeep(@Nullable String keep) {
    String cure = "write: `keep` 30d,12mo, or `keep` all";
    try {
      if (keep != null && !keep.equals(RepositoryTarget.KEEP_ALL) && Keep.parse(keep).isNone()) {
        throw ApiException.usage("`keep` must keep at least one backup", cure);
      }
      return keep;
    } catch (IllegalArgumentException e) {
      throw ApiException.usage("`keep`: " + e.getMessage(), cure);
    }
  }

  private static BackupListing list(ListBackups request, OperationContext context)
      throws IOException {
    try (Repository repository =
        RepositoryAccess.open(context, request.repository(), request.asOf())) {
      BackupList list = repository.list();
      Repositories home = RepositoryAccess.of(context);
      List<String> damaged = home.inventory(home.get(request.repository())).damagedBackups();
      if (request.asOf() == null && !damaged.isEmpty()) {
        context.warn("the last check found these damaged: " + String.join(", ", damaged));
      }
      List<Backup> selected = list.backups().stream().filter(matching(request.match())).toList();
      Map<String, List<String>> reasons =
          BackupRetentions.reasons(
              context, Destinations.ofRepository(request.repository()), repository, list, selected);
      return new BackupListing(
          selected.stream()
              .map(each -> of(each, reasons.getOrDefault(each.id(), List.of())))
              .toList(),
          list.damage());
    }
  }

  private static Predicate<Backup> matching(@Nullable String match) {
    NameFilter filter = new NameFilter(match);
    return backup -> filter.matches(backup.manifest().name());
  }

  private static CheckedBackups check(CheckBackups request, OperationContext context)
      throws IOException {
    try (Repository repository =
        RepositoryAccess.open(context, request.repository(), request.asOf())) {
      BackupCheck.Result result =
          repository.check(
              request.match() == null ? null : matching(request.match()), request.readData());
      List<String> problems = new ArrayList<>(result.problems());
      if (result.backups() == 0) {
        problems.add("there is no backup to check");
      }
      return new CheckedBackups(problems.isEmpty(), result.backups(), result.readBytes(), problems);
    } catch (RefusedException | StoreException e) {
      Repositories home = RepositoryAccess.of(context);
      Repositories.Entry entry = home.get(request.repository());
      // An unreachable server is no evidence of damage, unlike a directory without its keys.
      if (request.asOf() == null
          && (e.code() == ProblemCode.REPOSITORY_NOT_FOUND
              || e.code() == ProblemCode.ARCHIVED
              || (e.code() == ProblemCode.IO_ERROR && entry.settings().s3() == null))) {
        home.recordProblem(entry, e.reason());
      }
      throw e;
    }
  }

  private static StoredBackup delete(DeleteBackup request, OperationContext context)
      throws IOException {
    return delete(
        request.repository(), list -> list.select(request.name(), request.snapshot()), context);
  }

  /// Deletes the backup of a VM's state.
  public static void deleteState(String repository, UUID state, OperationContext context)
      throws IOException {
    delete(
        repository,
        list ->
            list.backups().stream()
                .filter(each ->
                    Stream.ofNullable(each.manifest().state())
                        .anyMatch(it -> it.id().equals(state)))
                .max(Backup.ORDER)
                .orElseThrow(() ->
                    new NotFoundException(
                        ProblemCode.SNAPSHOT_NOT_FOUND,
                        "the backup in '%s' has just been deleted".formatted(repository),
                        "Repeat the command.")),
        context);
  }

  private static StoredBackup delete(
      String name, Function<BackupList, Backup> selection, OperationContext context)
      throws IOException {
    Destination place = Destinations.ofRepository(name);
    Repositories.Entry entry = RepositoryAccess.writable(context, place.name());
    try (Repository repository = RepositoryAccess.open(context, entry)) {
      BackupList list = repository.list();
      Backup backup = selection.apply(list);
      repository.delete(backup);
      if (!backup.isSaved() && list.of(backup.manifest().source()).getLast().equals(backup)) {
        recordLoss(backup, place.toString(), context);
      }
      try {
        RepositoryAccess.readBack(context, entry).repairIfDue();
      } catch (StoreException | BusyException | DamagedException | RefusedException e) {
        context.warn("the status reports the damage until the next upkeep: " + e.reason());
      }
      return of(backup);
    }
  }

  /// @param reason null to release it
  private static StoredBackup setHold(
      String name,
      Function<BackupList, Backup> selection,
      @Nullable String reason,
      OperationContext context)
      throws IOException {
    Repositories.Entry entry =
        RepositoryAccess.writable(context, Destinations.ofRepository(name).name());
    try (Repository repository = RepositoryAccess.open(context, entry)) {
      return of(repository.setHold(selection.apply(repository.list()), reason));
    }
  }

  /// The status must not go on showing the deleted backup as the newest one.
  private static void recordLoss(Backup backup, String label, OperationContext context) {
    Copies copies = context.varve().copies();
    for (CopyView copy : copies.list((_, why) -> context.warn(why.reason()))) {
      DiskAddress disk = DiskAddress.parseDisk(copy.disk());
      if (!copy.to().equals(label)) {
        continue;
      }
      UUID id = context.varve().disks().show(disk).id();
      if (backup.manifest().disks().stream().anyMatch(each -> each.id().equals(id))) {
        if (copy.following() || copy.followedElsewhere()) {
          copies.failed(disk, label, "the newest backup was deleted");
        } else {
          copies.forget(disk, label);
        }
      }
    }
  }

  private static CreatedBackup of(Repository.Written written) {
    return new CreatedBackup(
        of(written.backup()),
        written.stored().isNew(),
        written.stored().bytes().values().stream().mapToLong(Long::longValue).sum(),
        written.expired().stream().map(BackupHandlers::of).toList());
  }

  private static StoredBackup of(Backup backup) {
    return of(backup, List.of());
  }

  private static StoredBackup of(Backup backup, List<String> keptAs) {
    Manifest manifest = backup.manifest();
    ReplicaState state = manifest.state();
    return new StoredBackup(
        backup.id(),
        manifest.name(),
        manifest.snapshot(),
        backup.taken(),
        backup.time(),
        manifest.disks().stream().map(Manifest.Disk::file).toList(),
        manifest.disks().stream().mapToLong(disk -> disk.snapshot().size()).sum(),
        Objects.toString(manifest.keep(), null),
        state == null ? List.of() : state.missingDisks(),
        manifest.disks().stream().map(Manifest.Disk::name).toList(),
        manifest.source(),
        backup.hold(),
        manifest.expires(),
        keptAs);
  }
}
