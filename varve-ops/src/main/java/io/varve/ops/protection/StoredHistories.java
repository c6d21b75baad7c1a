// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.protection;

import io.varve.api.protection.ProtectionPart;
import io.varve.backup.Backup;
import io.varve.backup.Manifest;
import io.varve.backup.Repository;
import io.varve.engine.CancelledException;
import io.varve.engine.VarveException;
import io.varve.engine.model.VmDiskView;
import io.varve.engine.replica.Destination;
import io.varve.engine.replica.ReplicaState;
import io.varve.engine.view.Mirrors;
import io.varve.engine.view.VmDirectory;
import io.varve.ops.OperationContext;
import io.varve.ops.copy.LocalDrive;
import io.varve.ops.peer.Destinations;
import io.varve.ops.repository.RepositoryAccess;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/// Finds the backups that a repository already has of a domain, as after the loss of the home. A VM
/// that gets its first destinations continues those that this host has written. For one request.
final class StoredHistories {
  private record Stored(
      VmDirectory.History history, HostSettings settings, Backup newest, Destination in) {}

  private final OperationContext context;

  /// By repository, and then by the UUID of the domain.
  private final Map<Destination, Map<String, List<Stored>>> read = new HashMap<>();

  StoredHistories(OperationContext context) {
    this.context = context;
  }

  /// @param address of the VM's domain; null if it is none
  void addStep(ProtectionPlan plan, @Nullable String address, List<String> destinations)
      throws IOException {
    List<Map<String, List<Stored>>> repositories = new ArrayList<>();
    for (String to :
        address == null || context.cluster().isPresent() ? List.<String>of() : destinations) {
      Destination place = Destinations.parse(to);
      if (place.isRepository()) {
        repositories.add(histories(place, plan));
      }
    }
    if (address == null || repositories.stream().allMatch(Map::isEmpty)) {
      return;
    }
    String uuid =
        context.internals().mirrors().domain(address).map(Mirrors.Domain::uuid).orElse("");
    List<Stored> all =
        repositories.stream()
            .flatMap(each -> each.getOrDefault(uuid, List.of()).stream())
            .sorted(Comparator.comparing((Stored each) -> each.newest.time()).reversed())
            .toList();
    VmDirectory directory = context.internals().vmDirectory();
    if (all.isEmpty() || all.stream().anyMatch(each -> directory.isTaken(each.history.vm()))) {
      return;
    }
    String host = context.internals().hypervisors().hostName();
    Stored own =
        all.stream().filter(each -> each.settings.host().equals(host)).findFirst().orElse(null);
    if (own == null) {
      plan.notes.add(
          "%s has backups of this domain from host %s; they stay, and the new ones are separate"
              .formatted(all.getFirst().in, all.getFirst().settings.host()));
      return;
    }
    String text =
        "continue its backups in %s, the newest of which is @%s"
            .formatted(own.in, own.newest.manifest().snapshot());
    plan.require(
        ProtectionPart.DISKS,
        text,
        () -> {
          Map<String, String> disks = new HashMap<>();
          for (VmDiskView disk : context.internals().rollbacks().inspect(plan.vm()).disks()) {
            Optional.ofNullable(disk.disk()).ifPresent(it -> disks.put(disk.device(), it));
          }
          directory.continueHistory(plan.vm(), disks, own.history);
          return text;
        });
  }

  /// Empty for a repository that cannot be read, which must not keep a VM from its other ones.
  private Map<String, List<Stored>> histories(Destination place, ProtectionPlan plan)
      throws IOException {
    if (!read.containsKey(place) && LocalDrive.absent(context, place).isEmpty()) {
      try (Repository repository = RepositoryAccess.open(context, place.name(), null)) {
        read.put(
            place,
            repository.list().histories().stream()
                .flatMap(history -> describe(history.getLast(), place).stream())
                .collect(Collectors.groupingBy(each -> each.settings.domain())));
      } catch (CancelledException e) {
        throw e;
      } catch (VarveException e) {
        read.put(place, Map.of());
        plan.notes.add("%s was not searched for earlier backups: %s".formatted(place, e.reason()));
      }
    }
    return read.getOrDefault(place, Map.of());
  }

  private static Optional<Stored> describe(Backup newest, Destination place) {
    Manifest manifest = newest.manifest();
    HostSettings settings = HostSettings.parseOrNull(manifest.settings());
    ReplicaState state = manifest.state();
    if (settings == null || state == null) {
      return Optional.empty();
    }
    Map<String, UUID> disks = new HashMap<>();
    for (ReplicaState.Member member : state.disks()) {
      manifest.disks().stream()
          .filter(disk -> disk.name().equals(member.disk()))
          .forEach(disk -> disks.put(member.device(), disk.id()));
    }
    long generation =
        manifest.disks().stream().mapToLong(Manifest.Disk::generation).max().orElse(0);
    return Optional.of(
        new Stored(
            new VmDirectory.History(manifest.source(), disks, generation),
            settings,
            newest,
            place));
  }
}
