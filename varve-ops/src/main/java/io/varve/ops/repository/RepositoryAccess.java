// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.repository;

import io.varve.api.Permission;
import io.varve.backup.AutoPrune;
import io.varve.backup.Backup;
import io.varve.backup.BackupList;
import io.varve.backup.ReadBack;
import io.varve.backup.Repositories;
import io.varve.backup.Repository;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.replica.ReplicaInventory;
import io.varve.engine.replica.ReplicaReader;
import io.varve.engine.replica.ReplicaState;
import io.varve.ops.OperationContext;
import io.varve.ops.auth.Authorization;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.List;
import java.util.Set;
import java.util.UUID;
import java.util.function.Function;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// Opens the repositories of a request's home.
public final class RepositoryAccess {
  private RepositoryAccess() {}

  public static Repositories of(OperationContext context) {
    return new Repositories(context.home());
  }

  /// @param asOf null for the repository's own setting
  public static Repository open(OperationContext context, String name, @Nullable Instant asOf)
      throws IOException {
    Authorization.require(context.caller(), Permission.ADMINISTER, "a backup repository");
    Repositories.Entry entry = of(context).get(name);
    return open(context, entry.with(entry.settings().withAsOf(asOf)));
  }

  public static Repository open(OperationContext context, Repositories.Entry entry)
      throws IOException {
    return connect(context, entry, false);
  }

  /// @param repair see [Repository#open]
  static Repository connect(OperationContext context, Repositories.Entry entry, boolean repair)
      throws IOException {
    Authorization.require(context.caller(), Permission.ADMINISTER, "a backup repository");
    return Repository.open(of(context), entry, environment(context), repair);
  }

  public static Repository.Environment environment(OperationContext context) throws IOException {
    String host = Files.readString(Path.of("/proc/sys/kernel/hostname")).strip();
    return new Repository.Environment(
        context.clock(), host, context.environment(), context::progress, context::warn);
  }

  public static AutoPrune autoPrune(OperationContext context, Repositories.Entry entry)
      throws IOException {
    Authorization.require(context.caller(), Permission.ADMINISTER, "a backup repository");
    return new AutoPrune(of(context), entry, environment(context));
  }

  public static ReadBack readBack(OperationContext context, Repositories.Entry entry)
      throws IOException {
    Authorization.require(context.caller(), Permission.ADMINISTER, "a backup repository");
    return new ReadBack(of(context), entry, environment(context));
  }

  /// Fails unless backups can be written to the repository.
  public static void requireWritable(OperationContext context, String name) throws IOException {
    open(context, writable(context, name)).close();
  }

  public static Repositories.Entry writable(OperationContext context, String name)
      throws IOException {
    Repositories.Entry entry = of(context).get(name);
    if (entry.settings().asOf() != null) {
      throw new RefusedException(
          ProblemCode.READ_ONLY,
          "repository '%s' was added with --as-of, and is read-only".formatted(entry.name()),
          "Write backups to another repository.");
    }
    return entry;
  }

  /// Reads the backups of a repository, without the states that restores have saved.
  public static ReplicaReader read(OperationContext context, String name) throws IOException {
    return read(
        open(context, name, null),
        list -> {
          list.damage().forEach(context::warn);
          return list.backups().stream().filter(each -> !each.isSaved()).toList();
        });
  }

  /// Lists what [#read(OperationContext, String)] reads, and then the states that restores have
  /// saved.
  public static List<ReplicaInventory> listWithSaved(OperationContext context, String name)
      throws IOException {
    try (Repository repository = open(context, name, null)) {
      BackupList list = repository.list();
      list.damage().forEach(context::warn);
      return Stream.of(false, true)
          .map(saved -> list.backups().stream().filter(each -> each.isSaved() == saved).toList())
          .map(backups -> repository.reader(backups).list())
          .toList();
    }
  }

  /// Reads the backups with these ids.
  public static ReplicaReader read(
      OperationContext context, String name, @Nullable Instant asOf, Set<String> ids)
      throws IOException {
    return read(
        open(context, name, asOf),
        list -> list.backups().stream().filter(each -> ids.contains(each.id())).toList());
  }

  /// Reads the newest backup of a VM state.
  public static ReplicaReader readState(OperationContext context, String name, UUID state)
      throws IOException {
    return read(
        open(context, name, null),
        list ->
            list.backups().stream()
                .filter(each ->
                    Stream.ofNullable(each.manifest().state())
                        .map(ReplicaState::id)
                        .anyMatch(state::equals))
                .max(Backup.ORDER)
                .stream()
                .toList());
  }

  /// Closes the repository if that fails.
  static ReplicaReader read(Repository repository, Function<BackupList, List<Backup>> selection) {
    try {
      return repository.reader(selection.apply(repository.list()));
    } catch (RuntimeException e) {
      repository.close();
      throw e;
    }
  }
}
