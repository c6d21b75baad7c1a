// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.host;

import io.varve.api.ApiException;
import io.varve.api.recovery.RestoreHost;
import io.varve.backup.BackupList;
import io.varve.backup.Repository;
import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import io.varve.engine.VarveException;
import io.varve.engine.recovery.Restores;
import io.varve.engine.replica.Destination;
import io.varve.engine.replica.ReplicaReader;
import io.varve.engine.vm.VmBackup;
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
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// The VMs of a repository or a pool of replicas that a request selects. Reading it changes
/// nothing.
///
/// @param name of the source, as a destination
/// @param vms templates before their clones
/// @param skipped the others
/// @param damage the parts of the source that cannot be read
record HostSource(String name, List<Vm> vms, List<Skipped> skipped, List<String> damage) {
  /// A VM that is left out.
  record Skipped(String vm, String reason) {
    @Override
    public String toString() {
      return vm + ": " + reason;
    }
  }

  /// @param selector the `snapshot` of a request for it
  /// @param settings null if the source has none, or none that are valid
  /// @param invalidSettings why they are not valid
  /// @param deleted when its host found its domain missing, if that was by the selected time. Its
  ///   `settings` then have neither `running` nor `autostart`
  /// @param notes what the plan must say about the selected state, a sentence each
  record Vm(
      Restores.Stored stored,
      @Nullable String selector,
      int cloneDepth,
      @Nullable HostSettings settings,
      @Nullable String invalidSettings,
      @Nullable Instant deleted,
      List<String> notes) {
    String name() {
      return stored.name();
    }

    /// True if all its snapshots are newer than the selected time.
    boolean isTooNew() {
      VarveException problem = stored.problem();
      return problem != null && problem.code() == ProblemCode.SNAPSHOT_NOT_FOUND;
    }

    /// True for a domain without disks, whose state has only an empty mirror.
    boolean isDiskless() {
      Restores.Point point = stored.point();
      return point != null
          && point.disks().stream().anyMatch(disk -> disk.device().equals(VmBackup.NO_DISK));
    }

    boolean isDeleted() {
      return deleted != null;
    }

    Vm withSettings(HostSettings changed) {
      return new Vm(
          stored,
          selector,
          cloneDepth,
          isDeleted() ? changed.stayingOff() : changed,
          null,
          deleted,
          notes);
    }

    Vm deletedBy(Instant time) {
      HostSettings off = settings == null ? null : settings.stayingOff();
      return new Vm(stored, selector, cloneDepth, off, invalidSettings, time, notes);
    }

    Vm withNotes(List<String> more) {
      List<String> all = Stream.concat(notes.stream(), more.stream()).toList();
      return new Vm(stored, selector, cloneDepth, settings, invalidSettings, deleted, all);
    }

    /// An earlier retention may delete backups that the latest one has kept, and the latest one may
    /// be an intruder's. If they differ, neither applies to the destinations.
    Vm keepingHistory(@Nullable HostSettings latest, OperationContext context) {
      if (settings == null || settings.hasRetentionOf(latest)) {
        return this;
      }
      context.warn(
          "the retention of VM '%s' may have changed after that backup, so its destinations will keep everything. Once it writes to them, set a limit, such as: varve vm protect %s --dest-keep 30d,12mo"
              .formatted(name(), ShellWord.of(name())));
      return withSettings(settings.keepingAllAtDestinations());
    }

    /// It may be as old as the others, and only have a shorter retention.
    static Vm tooNew(Restores.Stored vm) {
      NotFoundException problem =
          new NotFoundException(
              ProblemCode.SNAPSHOT_NOT_FOUND,
              "it has no snapshot that is old enough",
              "Choose a later time with --before, or leave it out with --except "
                  + ShellWord.of(vm.name()));
      return of(
          new Restores.Stored(
              vm.name(), vm.key(), vm.id(), null, null, problem, vm.settings(), 0, List.of()),
          null,
          0);
    }

    static Vm of(Restores.Stored stored, @Nullable String selector, int depth) {
      String text = stored.settings();
      try {
        HostSettings settings = text == null ? null : HostSettings.parse(text);
        return new Vm(stored, selector, depth, settings, null, null, List.of());
      } catch (IllegalArgumentException e) {
        return new Vm(stored, selector, depth, null, e.getMessage(), null, List.of());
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
    StateSelection selection = new StateSelection(context, all.name, request.before());
    if (place.isRepository()) {
      try (Repository repository = RepositoryAccess.open(context, place.name(), request.asOf())) {
        BackupList list = repository.list();
        all.damage.addAll(list.damage());
        selection.addBackups(repository, list);
        all.add(selection, request, context);
      }
    } else {
      try (ReplicaReader reader = ReplicaLinks.read(context, place, !request.interactive())) {
        selection.addReplicas(reader);
        all.add(selection, request, context);
      }
    }
    return all;
  }

  private void add(StateSelection selection, RestoreHost request, OperationContext context)
      throws IOException {
    List<String> included = new ArrayList<>(selection.names());
    for (String pattern : request.except()) {
      List<String> excepted =
          included.stream().filter(Glob.of(pattern).asMatchPredicate()).toList();
      if (excepted.isEmpty()) {
        context.warn("'%s' matches no further VM in %s".formatted(pattern, name));
      }
      excepted.forEach(vm -> skipped.add(new Skipped(vm, "excepted")));
      included.removeAll(excepted);
    }
    OtherDrives others = new OtherDrives(context, request, name);
    vms.addAll(selection.result(included::contains, others));
    others.warnOfUnknown(vms);
    vms.sort(Comparator.comparingInt(Vm::cloneDepth).thenComparing(Vm::name));
  }
}
