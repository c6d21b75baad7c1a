// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.host;

import io.varve.api.ApiException;
import io.varve.api.recovery.RestoreHost;
import io.varve.backup.Backup;
import io.varve.backup.BackupDates;
import io.varve.backup.Repository;
import io.varve.engine.CancelledException;
import io.varve.engine.VarveException;
import io.varve.engine.model.CopyView;
import io.varve.engine.recovery.Restores;
import io.varve.engine.recovery.Restores.State;
import io.varve.engine.replica.Destination;
import io.varve.engine.replica.ReplicaReader;
import io.varve.engine.view.Mirrors;
import io.varve.engine.view.VmDirectory;
import io.varve.ops.OperationContext;
import io.varve.ops.Problems;
import io.varve.ops.copy.LocalDrive;
import io.varve.ops.peer.Destinations;
import io.varve.ops.peer.ReplicaLinks;
import io.varve.ops.policy.Setting;
import io.varve.ops.protection.HostSettings;
import io.varve.ops.repository.RepositoryAccess;
import java.io.IOException;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.UUID;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// Finds newer states of a source's VMs at this host's other destinations. It reads the connected
/// drives, and relies on the records of the last transfers for the rest. It contacts no other host.
final class OtherDrives {
  private final OperationContext context;
  private final String source;
  private final @Nullable Instant before;

  /// By the id of a VM or disk, and then by destination.
  private final Map<UUID, Map<String, Instant>> newest = new HashMap<>();

  private final Set<String> compared = new HashSet<>();

  OtherDrives(OperationContext context, RestoreHost request, String source) throws IOException {
    this.context = context;
    this.source = source;
    this.before = request.before();
    List<Destination> places = new ArrayList<>();
    RepositoryAccess.of(context).names().forEach(name -> places.add(Destination.repository(name)));
    context.internals().poolNames().stream()
        .filter(pool -> !pool.equals(request.pool()))
        .forEach(pool -> places.add(Destinations.parse(pool)));
    compared.add(source);
    for (Destination place : places) {
      if (!place.toString().equals(source)
          && LocalDrive.of(context, place).filter(it -> it.presence().isPresent()).isPresent()) {
        read(place);
      }
    }
    addRecordedTransfers();
  }

  private void read(Destination place) {
    try {
      if (place.isRepository()) {
        readBackups(place);
      } else {
        readReplicas(place);
      }
      compared.add(place.toString());
    } catch (CancelledException e) {
      throw e;
    } catch (IOException | VarveException | ApiException e) {
      context.warn(
          "%s was not searched for newer data: %s".formatted(place, Problems.of(e).detail()));
    }
  }

  private void readBackups(Destination place) throws IOException {
    try (Repository repository = RepositoryAccess.open(context, place.name(), null)) {
      for (List<Backup> history : repository.list().histories()) {
        Backup backup =
            before == null
                ? history.getLast()
                : new BackupDates(history, context.clock().instant()).before(before).state();
        if (backup != null) {
          add(backup.manifest().source(), place.toString(), backup.taken());
        }
      }
    }
  }

  private void readReplicas(Destination place) throws IOException {
    Mirrors.Contents contents = context.internals().mirrors().contents(place.name());
    if (contents.replicas() == 0 && contents.sources().isEmpty()) {
      return;
    }
    try (ReplicaReader reader = ReplicaLinks.read(context, place, true)) {
      for (Restores.Stored each :
          context.internals().restores().survey(reader, place.toString(), before)) {
        UUID id = each.id();
        Restores.Point point = each.point();
        if (id != null && point != null) {
          add(id, place.toString(), point.taken());
        }
      }
    }
  }

  private void addRecordedTransfers() {
    VmDirectory vms = context.internals().vmDirectory();
    Map<String, UUID> byFirstDisk = new HashMap<>();
    for (VmDirectory.Listing vm : vms.list()) {
      vm.disks().stream()
          .findFirst()
          .ifPresent(disk -> vms.id(vm.name()).ifPresent(id -> byFirstDisk.put(disk, id)));
    }
    Set<String> recorded = new HashSet<>();
    // The restore reports a pool that it needs and cannot read.
    for (CopyView copy : context.varve().copies().list((_, _) -> {})) {
      UUID id = byFirstDisk.get(copy.disk());
      Instant taken = copy.baseCreated();
      if (id != null
          && taken != null
          && !compared.contains(copy.to())
          && (before == null || !taken.isAfter(before))) {
        add(id, copy.to(), taken);
        recorded.add(copy.to());
      }
    }
    compared.addAll(recorded);
  }

  private void add(UUID id, String place, Instant taken) {
    newest.computeIfAbsent(id, _ -> new TreeMap<>()).put(place, taken);
  }

  /// A sentence for each destination that has a later state than the source.
  List<String> notes(HostSource.Vm vm, StateHistory history) {
    Instant time = before == null ? Instant.MAX : before;
    Instant own =
        Stream.concat(
                history.states().stream().map(State::taken).filter(each -> !each.isAfter(time)),
                Stream.ofNullable(vm.stored().point()).map(Restores.Point::taken))
            .reduce(Instant.MIN, (a, b) -> a.isAfter(b) ? a : b);
    List<String> notes = new ArrayList<>();
    newest
        .getOrDefault(vm.stored().key(), Map.of())
        .forEach((place, taken) -> {
          if (taken.isAfter(own)
              && history.lastRevert(new State("", "", taken, false), time) == null) {
            notes.add(
                "%s has %s state, of %s"
                    .formatted(
                        place,
                        vm.isTooNew() ? "an earlier" : "a newer",
                        StateSelection.seconds(taken)));
          }
        });
    return notes;
  }

  /// Warns of the destinations of these VMs that could not be compared.
  void warnOfUnknown(List<HostSource.Vm> vms) {
    Set<String> unknown = new TreeSet<>();
    for (HostSource.Vm vm : vms) {
      HostSettings settings = vm.settings();
      if (settings != null) {
        settings.values(Setting.TO).stream()
            .filter(to -> !to.equals(settings.via()) && !compared.contains(to))
            .forEach(unknown::add);
      }
    }
    if (!unknown.isEmpty()) {
      context.warn(
          "the VMs were also sent to %s, which may have newer data than %s"
              .formatted(String.join(", ", unknown), source));
    }
  }
}
