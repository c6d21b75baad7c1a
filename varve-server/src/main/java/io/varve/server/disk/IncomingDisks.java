// SPDX-License-Identifier: Apache-2.0
package io.varve.server.disk;

import io.varve.engine.DiskAddress;
import io.varve.engine.Varve;
import io.varve.engine.serve.Attachment;
import io.varve.engine.serve.Attachments;
import io.varve.engine.serve.ClientProcess;
import io.varve.engine.serve.DiskHost;
import io.varve.engine.shared.DiskOwner;
import io.varve.engine.shared.Host;
import io.varve.engine.shared.Migration;
import io.varve.engine.shared.Migrations;
import io.varve.engine.shared.Owners;
import io.varve.engine.view.Internals;
import io.varve.image.device.DeviceClient;
import io.varve.image.threads.Together;
import io.varve.ops.cluster.PeerStream;
import io.varve.server.relay.RelayDevice;
import io.varve.server.relay.RelayHello;
import io.varve.server.runtime.ServerLog;
import java.io.IOException;
import java.time.Duration;
import java.util.Arrays;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// The target's side of migrating served disks: it gives local clients an [IncomingDevice].
/// Thread-safe.
public final class IncomingDisks {
  /// How the server reaches the other hosts of its cluster.
  public interface Sources {
    /// Opens a stream to [OutgoingDisks#RELAY].
    PeerStream connect(Host source) throws IOException;

    /// Asks the owner of a disk to begin a [Migration.Mode#OBSERVED] migration to this host.
    void announce(Host source, DiskAddress disk, ClientProcess process) throws IOException;
  }

  /// How long a request waits for a hand-over before it tries the relay again.
  private static final Duration HAND_OVER = Duration.ofSeconds(1);

  private final Migrations migrations;
  private final Owners owners;
  private final Attachments attachments;
  private final OpenDiskTable table;
  private final ServerLog log;
  private final UUID instance = UUID.randomUUID();
  private final Set<IncomingDevice> devices = ConcurrentHashMap.newKeySet();
  private final Map<UUID, CompletableFuture<Boolean>> handOvers = new ConcurrentHashMap<>();
  private volatile @Nullable Sources sources;

  IncomingDisks(Varve varve, OpenDiskTable table, ServerLog log) {
    this.migrations = Internals.of(varve).migrations();
    this.owners = Internals.of(varve).owners();
    this.attachments = Internals.of(varve).diskHost().attachments();
    this.table = table;
    this.log = log;
  }

  /// @param cluster null while this host is in no cluster
  public void use(@Nullable Sources cluster) {
    sources = cluster;
  }

  /// Identifies this server in an attachment.
  public Attachment.Owner self() {
    return migrations.self(table.server());
  }

  /// The migration that brings a disk to this host, or null.
  @Nullable Migration migration(DiskHost.Known known) {
    Migration migration = table.migration(known);
    return migration != null
            && migration.target().id().equals(self().host())
            && !migration.servedDisks().isEmpty()
        ? migration
        : null;
  }

  /// The served disks that are migrating to this host.
  Set<DiskAddress> disks() {
    return sources == null
        ? Set.of()
        : migrations.list().stream()
            .filter(migration -> migration.target().id().equals(self().host()))
            .flatMap(migration -> migration.servedDisks().stream())
            .map(Migration.Disk::address)
            .collect(Collectors.toSet());
  }

  /// Like [#migration], but begins one if the process is a QEMU that waits for a guest, and another
  /// host serves the disk.
  @Nullable Migration route(DiskHost.Known known, ClientProcess process) throws IOException {
    Migration prepared = migration(known);
    Sources cluster = sources;
    if (prepared != null || cluster == null) {
      return prepared;
    }
    DiskOwner owner = owners.of(known.address());
    if (owner == null
        || !owner.served()
        || owner.host().id().equals(self().host())
        || !awaitsGuest(process)) {
      return null;
    }
    cluster.announce(owner.host(), known.address(), process);
    return migration(known);
  }

  private static boolean awaitsGuest(ClientProcess process) {
    return process.isKnown()
        && ProcessHandle.of(process.pid()).flatMap(handle -> handle.info().arguments()).stream()
            .flatMap(Arrays::stream)
            .anyMatch(word -> word.equals("-incoming") || word.equals("--incoming"));
  }

  DeviceLease connect(
      Migration migration, DiskHost.Known known, DeviceClient client, ClientProcess process)
      throws IOException {
    IncomingDevice device = new IncomingDevice(new Route(migration, known, client, process));
    devices.add(device);
    Runnable release =
        () -> {
          devices.remove(device);
          device.release();
        };
    try {
      device.open();
    } catch (IOException | RuntimeException e) {
      release.run();
      throw e;
    }
    return new DeviceLease(known.address().toString(), device, release);
  }

  /// Where a client's requests belong.
  enum Place {
    SOURCE,
    HERE,
    /// The migration has ended without a hand-over, so the client's caches do not match the disk.
    NOWHERE
  }

  /// What one client's device needs of the server.
  final class Route {
    final Migration migration;
    final DeviceClient client;
    final ClientProcess process;
    private final DiskHost.Known known;
    private final UUID disk;

    Route(Migration migration, DiskHost.Known known, DeviceClient client, ClientProcess process) {
      this.migration = migration;
      this.known = known;
      this.client = client;
      this.process = process;
      this.disk = UUID.fromString(known.key());
    }

    /// Reads the rows, which alone decide.
    Place place() {
      Migration now = table.migration(known);
      if (now != null && now.id().equals(migration.id())) {
        return now.disks().getFirst().intact() ? Place.SOURCE : Place.NOWHERE;
      }
      UUID epoch = migration.targetEpoch(disk);
      return attachments.local(known.pool()).stream()
              .anyMatch(row -> row.epoch().equals(epoch) && !row.isRevoked())
          ? Place.HERE
          : Place.NOWHERE;
    }

    void awaitHandOver() {
      CompletableFuture<Boolean> running = handOvers.get(migration.id());
      if (running != null) {
        running.copy().completeOnTimeout(false, HAND_OVER.toMillis(), TimeUnit.MILLISECONDS).join();
      }
    }

    RelayDevice dial() throws IOException {
      Sources cluster = sources;
      if (cluster == null) {
        throw new IOException("this host is in no cluster");
      }
      return new RelayDevice(cluster.connect(migration.source()));
    }

    RelayHello hello(UUID lane) {
      return new RelayHello(migration.id(), disk, instance, lane);
    }

    DeviceLease openHere() {
      OpenDisk open = table.pin(known, client.protocol(), null);
      try {
        return open.connect(client, process);
      } finally {
        open.unpin();
      }
    }

    void report(String message) {
      log.warning("relay of %s: %s".formatted(known.address(), message));
    }
  }

  private Stream<IncomingDevice> of(UUID migration) {
    return devices.stream().filter(device -> device.route().migration.id().equals(migration));
  }

  /// The processes that are connected to the disks of a migration.
  public Set<ClientProcess> clients(UUID migration) {
    return of(migration).map(device -> device.route().process).collect(Collectors.toSet());
  }

  /// Runs the source's hand-over, and opens the disks here. Clients keep their connections.
  public void takeOver(Migration migration, Runnable handOver) throws IOException {
    CompletableFuture<Boolean> running = new CompletableFuture<>();
    handOvers.put(migration.id(), running);
    try {
      handOver.run();
    } finally {
      handOvers.remove(migration.id(), running);
      running.complete(true);
    }
    Together.each(of(migration.id()).toList(), IncomingDevice::refresh);
  }

  /// Moves idle clients to their disks' new places, and frees requests that wait for a lost source.
  public void refresh() {
    devices.forEach(IncomingDevice::refresh);
  }

  /// Disconnects the clients first, so that no request fails because the server stops.
  void stop() {
    for (IncomingDevice device : devices) {
      device.route().client.disconnect();
      device.stop();
    }
  }
}
