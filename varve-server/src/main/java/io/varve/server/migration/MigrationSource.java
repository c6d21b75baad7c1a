// SPDX-License-Identifier: Apache-2.0
package io.varve.server.migration;

import io.varve.api.ApiException;
import io.varve.api.Problem;
import io.varve.api.migration.MigratedVm;
import io.varve.api.migration.PeerMigrationOperations;
import io.varve.api.migration.PeerMigrationOperations.Acceptance;
import io.varve.api.migration.PeerMigrationOperations.Announcement;
import io.varve.api.migration.PeerMigrationOperations.GuestQuery;
import io.varve.api.migration.PeerMigrationOperations.Handover;
import io.varve.api.migration.PeerMigrationOperations.MigrationRequest;
import io.varve.api.migration.PeerMigrationOperations.Offer;
import io.varve.api.migration.PeerMigrationOperations.SourceRegistration;
import io.varve.engine.DiskAddress;
import io.varve.engine.VarveException;
import io.varve.engine.serve.Attachment;
import io.varve.engine.serve.ClientProcess;
import io.varve.engine.serve.VhostSockets;
import io.varve.engine.shared.DiskOwner;
import io.varve.engine.shared.Guests;
import io.varve.engine.shared.Host;
import io.varve.engine.shared.Migration;
import io.varve.engine.view.Internals;
import io.varve.engine.vm.GuestPhase;
import io.varve.server.disk.OutgoingDisks;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.UUID;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// The steps of a migration on its source. Thread-safe.
final class MigrationSource {
  private final MigrationParts parts;
  private final OutgoingDisks outgoing;

  MigrationSource(MigrationParts parts) {
    this.parts = parts;
    this.outgoing = parts.disks().outgoing();
  }

  /// A migration that has begun, and where the target finds its disks.
  ///
  /// @param files the path that QEMU has open here, by disk
  record Begun(Migration migration, Acceptance target, Map<DiskAddress, Path> files) {}

  /// The migration of a VM, on any host.
  Optional<Migration> ofVm(String vm) {
    return parts.migrations().list().stream().filter(each -> vm.equals(each.vm())).findFirst();
  }

  /// Begins a migration, or returns the one that was prepared in the same way before.
  Begun begin(String vm, Host target, Migration.Mode mode, @Nullable ClientProcess process) {
    Migration earlier = ofVm(vm).orElse(null);
    Guests.Inventory inventory = parts.guests().inspect(vm);
    List<DiskAddress> served =
        inventory.served().stream().filter(disk -> disk.snapshot() == null).toList();
    List<DiskAddress> disks =
        Stream.concat(inventory.files().keySet().stream(), served.stream()).toList();
    if (disks.isEmpty()) {
      throw Peers.refusal(
          "vm-refused",
          "VM '" + vm + "' has no disk in a pool",
          "Move its images into a shared pool; see varve disk adopt --help.");
    }
    Offer offer =
        new Offer(
            vm,
            inventory.files().keySet().stream().map(DiskAddress::toString).toList(),
            inventory.served().stream().map(DiskAddress::toString).toList(),
            mode == Migration.Mode.MANAGED);
    if (earlier != null && !isRepetition(earlier, target, mode, disks)) {
      throw Peers.refusal(
          "busy",
          "VM '%s' is already migrating to host '%s'".formatted(vm, earlier.target().name()),
          earlier.howToEnd());
    }
    offer(target, offer);
    Migration migration = earlier;
    if (migration == null) {
      served.forEach(outgoing::reserve);
      migration = parts.migrations().begin(vm, disks, target, mode, process);
    }
    try {
      // Only now can no snapshot change the paths any more.
      return inventory.files().isEmpty()
          ? new Begun(migration, offer(target, offer), Map.of())
          : new Begun(migration, offer(target, offer), parts.guests().inspect(vm).files());
    } catch (ApiException | VarveException e) {
      if (earlier == null) {
        outgoing.abort(migration.id(), false);
      }
      throw e;
    }
  }

  /// See [io.varve.engine.vm.GuestMigration#cachedDevices].
  List<String> cachedDevices(String vm) {
    List<Path> files = List.copyOf(parts.guests().inspect(vm).files().values());
    Guests.Registration registration = parts.guests().find(vm);
    String guest = registration == null ? null : registration.guest();
    return guest == null || files.isEmpty()
        ? List.of()
        : parts.guests().call(guest, List.of(), each -> each.migration().cachedDevices(files));
  }

  /// The target's sockets for the disks that the guest has over vhost-user-blk.
  Map<String, String> vhostSockets(Begun begun) {
    Path nbd = Path.of(begun.target().socket());
    Map<String, String> sockets = new TreeMap<>();
    for (Migration.Disk disk : begun.migration().servedDisks()) {
      if (Internals.of(parts.varve()).diskHost().attachments().list(disk.address()).stream()
          .anyMatch(row -> !row.isRevoked() && row.protocol().equals(VhostSockets.PROTOCOL))) {
        sockets.put(disk.address().toString(), VhostSockets.path(nbd, disk.address()).toString());
      }
    }
    return sockets;
  }

  private static boolean isRepetition(
      Migration earlier, Host target, Migration.Mode mode, List<DiskAddress> disks) {
    return mode == Migration.Mode.PREPARED
        && earlier.mode() == mode
        && !earlier.arrived()
        && earlier.target().id().equals(target.id())
        && earlier.disks().stream().map(Migration.Disk::address).toList().containsAll(disks);
  }

  private Acceptance offer(Host target, Offer offer) {
    try {
      return parts.peers().call(target, PeerMigrationOperations.OFFER, offer);
    } catch (ApiException e) {
      throw new ApiException(
          Problem.of(
              e.problem().status(),
              e.problem().code(),
              "host '%s' cannot take the VM: %s".formatted(target.name(), e.problem().detail()),
              e.problem().cure()),
          e);
    }
  }

  /// Begins a migration for a QEMU on `target` that has asked for a served disk. The other disks of
  /// its VM join it.
  synchronized void observe(Announcement announcement, Host target) {
    parts.peers().cluster().view().requireQuorum();
    DiskAddress disk = DiskAddress.parse(announcement.export());
    DiskOwner owner = parts.owners().of(disk);
    Host moving = owner == null ? null : owner.target();
    if (moving != null && moving.id().equals(target.id())) {
      return;
    }
    ClientProcess process = Peers.decode(announcement.process());
    String vm = Internals.of(parts.varve()).diskHost().attachments().vmOf(disk);
    if (vm == null) {
      parts.migrations().begin(null, List.of(disk), target, Migration.Mode.OBSERVED, process);
    } else {
      begin(vm, target, Migration.Mode.OBSERVED, process);
    }
  }

  Guests.@Nullable Registration registration(Migration migration) {
    String vm = migration.vm();
    return vm == null ? null : parts.guests().find(vm);
  }

  /// The address of the guest's hypervisor here; null if it is not known.
  @Nullable String guest(Migration migration) {
    Guests.Registration registration = registration(migration);
    return registration == null ? null : registration.guest();
  }

  SourceRegistration describe(UUID id) {
    Guests.Registration vm = registration(outgoing.current(id));
    return vm == null
        ? new SourceRegistration(false, null, null)
        : new SourceRegistration(true, vm.guest(), vm.identity());
  }

  /// Removes an arrived VM from this host, except for its open disks.
  void unregister(UUID id) throws IOException {
    Migration migration = outgoing.current(id);
    if (!migration.arrived()) {
      throw Peers.refusal(
          "conflict", migration.subject() + " has not arrived", migration.howToEnd());
    }
    String guest = guest(migration);
    if (guest != null && migration.mode() == Migration.Mode.MANAGED) {
      // libvirt keeps the domain here if it did not get the target's last answer.
      parts.guests().discard(guest);
    }
    String vm = migration.vm();
    if (vm != null) {
      parts.guests().disconnect(vm);
    }
    for (Migration.Disk disk : migration.servedDisks()) {
      parts.disks().exports().forget(disk.address());
    }
    Files.deleteIfExists(LibvirtTunnel.socket(parts.socketFolder(), id));
    outgoing.flush(migration);
  }

  void handOver(Handover request) {
    Migration migration = outgoing.current(request.migration());
    Host target = migration.target();
    outgoing.handOver(
        migration,
        new Attachment.Owner(target.id(), target.name(), request.boot(), request.server()),
        request.clients().stream().map(Peers::decode).collect(Collectors.toSet()));
    parts.log().info("%s has moved to %s".formatted(migration.subject(), target.name()));
  }

  /// The guest's phase here; null if its hypervisor is not known.
  @Nullable GuestPhase phaseHere(Migration migration) {
    String guest = guest(migration);
    return guest == null ? null : parts.guests().phase(guest);
  }

  /// The guest's phase on the target; null if the target cannot tell.
  @Nullable GuestPhase phaseThere(Migration migration) {
    GuestQuery query = query(migration);
    if (query.identity() == null && query.process() == null) {
      return null;
    }
    try {
      return phaseOn(migration.target(), query);
    } catch (ApiException _) {
      // Callers decide from what is known here, or wait.
      return null;
    }
  }

  GuestPhase phaseOn(Host host, GuestQuery query) {
    return GuestPhase.valueOf(
        parts.peers().call(host, PeerMigrationOperations.FIND_GUEST, query).phase());
  }

  private GuestQuery query(Migration migration) {
    Guests.Registration vm = registration(migration);
    ClientProcess process = migration.process();
    return new GuestQuery(
        vm == null ? null : vm.identity(), process == null ? null : Peers.encode(process));
  }

  /// Has the target finish the migration.
  MigratedVm complete(Migration migration) {
    return parts
        .peers()
        .call(
            migration.target(),
            PeerMigrationOperations.COMPLETE,
            new MigrationRequest(migration.id()));
  }

  /// Leaves the disks here, and stops what a managed migration has started on the target.
  void abort(Migration migration, boolean force, Consumer<String> warnings) throws IOException {
    outgoing.abort(migration.id(), force);
    Files.deleteIfExists(LibvirtTunnel.socket(parts.socketFolder(), migration.id()));
    parts.log().warning("the migration of " + migration.subject() + " was aborted");
    if (migration.mode() != Migration.Mode.MANAGED || force) {
      return;
    }
    try {
      parts
          .peers()
          .call(migration.target(), PeerMigrationOperations.DISCARD_GUEST, query(migration));
    } catch (ApiException e) {
      warnings.accept(
          "check that host '%s' does not run a copy of %s: %s"
              .formatted(migration.target().name(), migration.subject(), e.problem().detail()));
    }
  }
}
