// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.host;

import io.varve.api.ApiException;
import io.varve.api.recovery.RestoreHost;
import io.varve.backup.Backup;
import io.varve.backup.BackupDates;
import io.varve.backup.BackupList;
import io.varve.backup.Manifest;
import io.varve.backup.Repository;
import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import io.varve.engine.VarveException;
import io.varve.engine.history.Chronology;
import io.varve.engine.recovery.Restores;
import io.varve.engine.replica.Destination;
import io.varve.engine.replica.ReplicaReader;
import io.varve.image.words.ShellWord;
import io.varve.ops.Glob;
import io.varve.ops.OperationContext;
import io.varve.ops.peer.Destinations;
import io.varve.ops.peer.ReplicaLinks;
import io.varve.ops.protection.HostSettings;
import io.varve.ops.repository.RepositoryAccess;
import java.io.IOException;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.UUID;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/// The VMs of a repository or a pool of replicas that a request selects. Reading it changes
/// nothing.
///
/// @param name of the source, as a destination
/// @param vms templates before their clones
/// @param skipped the others, each with the reason
/// @param damage the parts of the source that cannot be read
record HostSource(String name, List<Vm> vms, List<String> skipped, List<String> damage) {
  /// @param selector the `snapshot` of a request for it
  /// @param settings null if the source has none, or none that are valid
  /// @param invalidSettings why they are not valid
  record Vm(
      Restores.Stored stored,
      @Nullable String selector,
      int cloneDepth,
      @Nullable HostSettings settings,
      @Nullable String invalidSettings) {
    String name() {
      return stored.name();
    }

    /// True if all its snapshots are newer than the selected time.
    boolean isTooNew() {
      VarveException problem = stored.problem();
      return problem != null && problem.code() == ProblemCode.SNAPSHOT_NOT_FOUND;
    }

    Vm withSettings(HostSettings changed) {
      return new Vm(stored, selector, cloneDepth, changed, null);
    }

    /// An earlier retention may delete backups that the latest one has kept, and the latest one may
    /// be an intruder's. If they differ, neither applies to the destinations.
    private Vm keepingHistory(List<Restores.Stored> latest, OperationContext context) {
      if (settings == null
          || latest.stream()
              .map(each -> of(each, null, 0).settings)
              .anyMatch(settings::hasRetentionOf)) {
        return this;
      }
      context.warn(
          "the retention of VM '%s' may have changed after that backup, so its destinations will keep everything. Once it writes to them, set a limit, such as: varve vm protect %s --dest-keep 30d,12mo"
              .formatted(name(), ShellWord.of(name())));
      return withSettings(settings.keepingAllAtDestinations());
    }

    /// It may be as old as the others, and only have a shorter retention.
    private static Vm tooNew(Restores.Stored vm) {
      NotFoundException problem =
          new NotFoundException(
              ProblemCode.SNAPSHOT_NOT_FOUND,
              "it has no snapshot that is old enough",
              "Choose a later time with --before, or leave it out with --except "
                  + ShellWord.of(vm.name()));
      return of(
          new Restores.Stored(vm.name(), vm.key(), vm.id(), null, null, problem, vm.settings(), 0),
          null,
          0);
    }

    private static Vm of(Restores.Stored stored, @Nullable String selector, int depth) {
      String text = stored.settings();
      try {
        return new Vm(
            stored, selector, depth, text == null ? null : HostSettings.parse(text), null);
      } catch (IllegalArgumentException e) {
        return new Vm(stored, selector, depth, null, e.getMessage());
      }
    }
  }

  static HostSource read(RestoreHost request, OperationContext context) throws IOException {
    Destination place = Destinations.parse(request.source());
    if (place.disk() != null) {
      throw ApiException.usage(
          "'%s' names one VM".formatted(request.source()),
          "name only the repository or the pool, and leave VMs out with `except`");
    }
    if (request.asOf() != null && !place.isRepository()) {
      throw ApiException.usage("`asOf` needs a backup repository", "use `before`");
    }
    HostSource all =
        new HostSource(place.toString(), new ArrayList<>(), new ArrayList<>(), new ArrayList<>());

    if (place.isRepository()) {
      all.addBackups(place, request, context);
    } else {
      all.addReplicas(place, request, context);
    }
    for (String pattern : request.except()) {
      Predicate<String> matches = Glob.of(pattern).asMatchPredicate();
      List<Vm> excepted = all.vms.stream().filter(vm -> matches.test(vm.name())).toList();
      if (excepted.isEmpty()) {
        context.warn("'%s' matches no further VM in %s".formatted(pattern, all.name));
      }
      excepted.forEach(vm -> all.skipped.add(vm.name() + ": excepted"));
      all.vms.removeAll(excepted);
    }

    all.vms.sort(Comparator.comparingInt(Vm::cloneDepth).thenComparing(Vm::name));
    return all;
  }

  private void addReplicas(Destination place, RestoreHost request, OperationContext context)
      throws IOException {
    try (ReplicaReader reader = ReplicaLinks.read(context, place, !request.interactive())) {
      for (Restores.Stored each :
          context.internals().restores().survey(reader, name, request.before())) {
        boolean tooNew = each.point() == null && each.problem() == null;
        vms.add(tooNew ? Vm.tooNew(each) : Vm.of(each, each.selector(), each.cloneDepth()));
      }
    }
  }

  private void addBackups(Destination place, RestoreHost request, OperationContext context)
      throws IOException {
    try (Repository repository = RepositoryAccess.open(context, place.name(), request.asOf())) {
      BackupList list = repository.list();
      damage.addAll(list.damage());
      Instant before = request.before();
      for (UUID id :
          list.backups().stream().map(each -> each.manifest().source()).distinct().toList()) {
        List<Backup> history = list.of(id);
        Backup backup = before == null ? history.getLast() : select(history, before, context);
        if (backup == null) {
          survey(repository, history.getLast(), context).forEach(each -> vms.add(Vm.tooNew(each)));
          continue;
        }
        int depth = backup.manifest().disks().stream().anyMatch(Manifest.Disk::isClone) ? 1 : 0;
        for (Restores.Stored each : survey(repository, backup, context)) {
          Vm vm = Vm.of(each, backup.id(), depth);
          vms.add(
              backup.equals(history.getLast())
                  ? vm
                  : vm.keepingHistory(survey(repository, history.getLast(), context), context));
        }
      }
    }
  }

  private static @Nullable Backup select(
      List<Backup> history, Instant before, OperationContext context) {
    Chronology.Choice<Backup> choice =
        new BackupDates(history, context.clock().instant()).before(before);
    choice.warnings(Backup::label).forEach(context::warn);
    return choice.state();
  }

  private List<Restores.Stored> survey(
      Repository repository, Backup backup, OperationContext context) throws IOException {
    // Closing this reader would close the repository.
    return context.internals().restores().survey(repository.reader(List.of(backup)), name, null);
  }
}
