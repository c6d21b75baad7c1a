// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.repository;

import io.varve.backup.Backup;
import io.varve.backup.BackupList;
import io.varve.backup.Repository;
import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import io.varve.engine.replica.Destination;
import io.varve.engine.replica.Namesakes;
import io.varve.engine.replica.ReplicaReader;
import io.varve.ops.OperationContext;
import java.io.IOException;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/// The one backup that a restore reads. A reader lists only this one, or the restore would copy all
/// others as its history. The text form is stored as the source of an unfinished restore.
///
/// @param asOf null for the repository's own setting
public record SelectedBackup(String repository, String id, @Nullable Instant asOf) {
  private static final Pattern TEXT = Pattern.compile("([^?]+)\\?id=(\\w+)(?:&as-of=(.+))?");

  /// Warns if another VM's domain has taken the name.
  ///
  /// @param selector see [BackupList#select]
  public static SelectedBackup select(
      OperationContext context,
      String repository,
      String name,
      @Nullable String selector,
      @Nullable Instant asOf)
      throws IOException {
    List<Backup> selected = new ArrayList<>();
    Repository opened = RepositoryAccess.open(context, repository, asOf);
    try (ReplicaReader all =
        RepositoryAccess.read(
            opened,
            list -> {
              selected.add(select(opened, list, name, selector));
              return list.backups();
            })) {
      Namesakes.of(
              all,
              all.list(),
              Destination.repository(repository).toString(),
              name,
              selected.getFirst().manifest().source())
          .forEach(context::warn);
    }
    return new SelectedBackup(repository, selected.getFirst().id(), asOf);
  }

  /// The whole id also selects a deleted backup that is held, as by the plan of a host restore.
  private static Backup select(
      Repository opened, BackupList list, String name, @Nullable String selector) {
    try {
      return list.select(name, selector);
    } catch (NotFoundException e) {
      return opened.held().stream()
          .filter(each -> each.id().equals(selector) && each.manifest().name().equals(name))
          .findFirst()
          .orElseThrow(() -> e);
    }
  }

  /// Like [#select], for a boot test: it fails if only this host's key or cache could read the
  /// backup.
  public static SelectedBackup selectForTest(
      OperationContext context, String repository, String name, @Nullable String selector)
      throws IOException {
    try (Repository opened = RepositoryAccess.open(context, repository, null)) {
      Backup backup = select(opened, opened.list(), name, selector);
      opened.requireReadableByNewHost(backup);
      return new SelectedBackup(repository, backup.id(), null);
    }
  }

  /// Null if the source is not a backup.
  public static @Nullable SelectedBackup parse(String source) {
    Matcher parts = TEXT.matcher(source);
    return parts.matches()
            && Destination.read(parts.group(1)).orElse(null) instanceof Destination.Repository from
        ? new SelectedBackup(
            from.name(),
            parts.group(2),
            parts.group(3) == null ? null : Instant.parse(parts.group(3)))
        : null;
  }

  public ReplicaReader read(OperationContext context) throws IOException {
    Repository opened = RepositoryAccess.open(context, repository, asOf);
    return RepositoryAccess.read(
        opened,
        list ->
            List.of(
                find(list.backups())
                    .or(() -> find(opened.held()))
                    .orElseThrow(() ->
                        new NotFoundException(
                            ProblemCode.SNAPSHOT_NOT_FOUND,
                            "the backup %.8s in '%s' was deleted or is damaged"
                                .formatted(id, repository),
                            "Restore another one, after --abort if this restore has begun."))));
  }

  private Optional<Backup> find(List<Backup> backups) {
    return backups.stream().filter(each -> each.id().equals(id)).findFirst();
  }

  @Override
  public String toString() {
    return Destination.repository(repository)
        + "?id="
        + id
        + (asOf == null ? "" : "&as-of=" + asOf);
  }
}
