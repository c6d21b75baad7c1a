// SPDX-License-Identifier: Apache-2.0
package io.varve.server.migration;

import io.varve.api.migration.MigratedVm;
import io.varve.api.migration.PeerMigrationOperations;
import io.varve.api.migration.PeerMigrationOperations.Acceptance;
import io.varve.api.migration.PeerMigrationOperations.GuestProcess;
import io.varve.api.migration.PeerMigrationOperations.GuestQuery;
import io.varve.api.migration.PeerMigrationOperations.Handover;
import io.varve.api.migration.PeerMigrationOperations.MigrationRequest;
import io.varve.api.migration.PeerMigrationOperations.Offer;
import io.varve.api.migration.PeerMigrationOperations.SourceRegistration;
import io.varve.engine.DiskAddress;
import io.varve.engine.VarveException;
import io.varve.engine.serve.Attachment;
import io.varve.engine.shared.Host;
import io.varve.engine.shared.Migration;
import io.varve.engine.view.Internals;
import io.varve.engine.vm.GuestPhase;
import io.varve.ops.cluster.PeerStream;
import io.varve.server.disk.IncomingDisks;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// What the target of a migration does. Thread-safe.
final class MigrationTarget {
  private final MigrationParts parts;
  private final LocalLibvirt libvirt;

  /// The migrations that are being finished.
  private final Set<UUID> finishing = ConcurrentHashMap.newKeySet();

  MigrationTarget(MigrationParts parts) {
    this.parts = parts;
    this.libvirt = LocalLibvirt.ofServer(parts.environment());
  }

  /// Checks that this host can run the VM, and exports the snapshots that it reads.
  Acceptance accept(Offer offer) throws IOException {
    List<DiskAddress> files = offer.files().stream().map(DiskAddress::parse).toList();
    List<DiskAddress> exports = offer.exports().stream().map(DiskAddress::parse).toList();
    List<DiskAddress> disks =
        Stream.concat(files.stream(), exports.stream().map(DiskAddress::diskOnly)).toList();
    disks.stream().map(DiskAddress::pool).distinct().forEach(this::requireReadable);
    List<Path> paths = Internals.of(parts.varve()).diskHost().files(disks);
    String name = offer.name();
    if (name != null) {
      parts.guests().requireNameFree(name, disks);
    }
    if (offer.libvirt()) {
      // Fails if the daemon is unreachable.
      parts.guests().phase(libvirt.address(new UUID(0, 0).toString()));
    }
    for (DiskAddress export : exports) {
      if (export.snapshot() != null) {
        parts.disks().exports().add(export.toString());
      }
    }
    // The source offers again once it has begun the migration.
    parts.disks().exports().syncSockets();
    Map<String, String> located = new TreeMap<>();
    for (int i = 0; i < files.size(); i++) {
      located.put(offer.files().get(i), paths.get(i).toString());
    }
    return new Acceptance(parts.socket().toString(), located, libvirt.name());
  }

  /// An evicted host is still a live member, and still knows its pools' last rows.
  private void requireReadable(@Nullable String pool) {
    VarveException why =
        Internals.of(parts.varve()).sharedPools().unavailable(Objects.requireNonNull(pool));
    if (why != null) {
      throw why;
    }
  }

  void serveTunnel(PeerStream stream) throws IOException {
    LibvirtTunnel.serve(
        stream,
        libvirt.socket(parts.environment()),
        id ->
            incoming()
                .anyMatch(each ->
                    each.id().toString().equals(id)
                        && each.mode() == Migration.Mode.MANAGED
                        && each.source().id().equals(stream.peer())));
  }

  private Stream<Migration> incoming() {
    return parts.migrations().list().stream().filter(each -> parts.peers().isSelf(each.target()));
  }

  /// A process tells nothing about its guest, so it counts as incoming for as long as it exists.
  GuestPhase find(GuestQuery query) throws IOException {
    String identity = query.identity();
    GuestProcess process = query.process();
    if (identity != null) {
      return parts.guests().phase(libvirt.address(identity));
    }
    return process != null && Peers.decode(process).isAlive()
        ? GuestPhase.INCOMING
        : GuestPhase.OFF;
  }

  /// Stops a domain that a failed migration has left here.
  void discard(GuestQuery query) throws IOException {
    String identity = query.identity();
    if (identity != null && find(query).isResident()) {
      parts.guests().discard(libvirt.address(identity));
    }
  }

  MigratedVm finish(UUID id) throws IOException {
    Migration migration =
        incoming()
            .filter(each -> each.id().equals(id))
            .findFirst()
            .orElseThrow(() -> Peers.refusal("conflict", "the migration has ended", ""));
    return finish(migration, null);
  }

  /// Takes the VM's registration and its disks from the source. Each step may be repeated.
  ///
  /// @param address of the guest on this host; null to derive it from the source's
  MigratedVm finish(Migration migration, @Nullable String address) throws IOException {
    if (!finishing.add(migration.id())) {
      throw Peers.refusal(
          "busy",
          "the migration of " + migration.subject() + " is being finished",
          "Wait for it: varve vm migrate --list");
    }
    try {
      long start = System.nanoTime();
      MigrationRequest request = new MigrationRequest(migration.id());
      Host source = migration.source();
      String guest = addressHere(migration, address);
      parts.peers().call(source, PeerMigrationOperations.ARRIVE, request);
      register(migration, guest);
      parts.peers().call(source, PeerMigrationOperations.UNREGISTER, request);
      long paused = System.nanoTime();
      parts.disks().incoming().takeOver(migration, () -> requestHandOver(migration));
      long end = System.nanoTime();
      parts.log().info("%s has arrived from %s".formatted(migration.subject(), source.name()));
      return MigrationResults.migrated(migration, end - start, end - paused);
    } finally {
      finishing.remove(migration.id());
    }
  }

  /// Returns null if there is nothing to register.
  private @Nullable String addressHere(Migration migration, @Nullable String given) {
    if (migration.vm() == null) {
      return null;
    }
    SourceRegistration source =
        parts
            .peers()
            .call(
                migration.source(),
                PeerMigrationOperations.DESCRIBE,
                new MigrationRequest(migration.id()));
    String identity = source.identity();
    String guest =
        given != null ? given : identity != null ? libvirt.address(identity) : source.guest();
    if (guest == null) {
      return source.registered() ? byDisks(migration) : null;
    }
    if (guest.startsWith("serve:") || parts.guests().phase(guest).isResident()) {
      return guest;
    }
    if (given == null && identity == null && migration.mode() == Migration.Mode.OBSERVED) {
      parts
          .log()
          .warning(
              "the monitor of %s is not known here, so it is registered by its disks"
                  .formatted(migration.subject()));
      return byDisks(migration);
    }
    // A domain that has arrived may have been shut down since.
    if (migration.arrived() && (identity != null || given != null)) {
      return guest;
    }
    throw Peers.refusal(
        "vm-refused",
        "host '%s' has no running guest at %s".formatted(migration.target().name(), guest),
        ("Wait until QEMU has migrated it. If it has another monitor there, add --qmp SOCKET. To"
                + " give up: varve vm migrate %s --abort")
            .formatted(migration.vm()));
  }

  private String byDisks(Migration migration) {
    return parts.disks().incoming().self().server()
        + "#"
        + String.join(",", MigrationResults.disks(migration));
  }

  private void register(Migration migration, @Nullable String guest) throws IOException {
    for (Migration.Disk disk : migration.servedDisks()) {
      parts.disks().exports().ensure(disk.address());
    }
    String vm = migration.vm();
    if (vm != null && guest != null) {
      parts
          .guests()
          .requireNameFree(vm, migration.disks().stream().map(Migration.Disk::address).toList());
      parts.guests().connect(vm, guest);
    }
  }

  private void requestHandOver(Migration migration) {
    IncomingDisks incoming = parts.disks().incoming();
    Attachment.Owner self = incoming.self();
    List<GuestProcess> clients =
        incoming.clients(migration.id()).stream().map(Peers::encode).toList();
    parts
        .peers()
        .call(
            migration.source(),
            PeerMigrationOperations.HAND_OVER,
            new Handover(migration.id(), self.boot(), self.server(), clients));
  }
}
