// SPDX-License-Identifier: Apache-2.0
package io.varve.server.disk;

import io.varve.engine.BusyException;
import io.varve.engine.DiskAddress;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.Varve;
import io.varve.engine.VarveException;
import io.varve.engine.serve.Attachment;
import io.varve.engine.serve.ClientProcess;
import io.varve.engine.serve.DiskHost;
import io.varve.engine.shared.Guests;
import io.varve.engine.shared.Migration;
import io.varve.engine.shared.Migrations;
import io.varve.engine.view.Internals;
import io.varve.engine.vm.VmState;
import io.varve.image.device.DeviceClient;
import io.varve.image.threads.Together;
import io.varve.ops.cluster.PeerStream;
import io.varve.server.relay.RelayHello;
import io.varve.server.relay.RelaySession;
import io.varve.server.runtime.ServerLog;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// The source's side of migrating served disks: it carries out the target's relayed requests, stops
/// the local guest from writing once the guest has arrived there, and hands the disks over.
/// Thread-safe.
public final class OutgoingDisks {
  /// The name of the peer service.
  public static final String RELAY = "relay";

  /// How long the first relayed write waits for the local hypervisor.
  private static final Duration GUEST_QUERY = Duration.ofSeconds(2);

  private final DiskHost host;
  private final Migrations migrations;
  private final Guests guests;
  private final OpenDiskTable table;
  private final ServerLog log;

  /// Guarded by itself.
  private final List<Relay> relays = new ArrayList<>();

  /// Orders arrivals and aborts. A hand-over must not hold it, because it waits for the relays.
  private final Object decisions = new Object();

  private volatile boolean stopping;

  OutgoingDisks(Varve varve, OpenDiskTable table, ServerLog log) {
    this.host = Internals.of(varve).diskHost();
    this.migrations = Internals.of(varve).migrations();
    this.guests = Internals.of(varve).migratingGuests();
    this.table = table;
    this.log = log;
  }

  private final class Relay implements DeviceClient {
    final PeerStream stream;
    final RelayHello hello;
    final CompletableFuture<Boolean> ended = new CompletableFuture<>();

    Relay(PeerStream stream, RelayHello hello) {
      this.stream = stream;
      this.hello = hello;
    }

    @Override
    public String protocol() {
      return RELAY;
    }

    @Override
    public long process() {
      return 0;
    }

    @Override
    public void disconnect() {
      try {
        stream.close();
      } catch (IOException e) {
        log.error("cannot close a relay: " + e);
      }
    }
  }

  /// Opens a disk for a running guest that has not connected to it.
  public void reserve(DiskAddress disk) {
    table.reserve(host.find(disk));
  }

  /// Serves one stream of the [#RELAY] service.
  public void serve(PeerStream stream) throws IOException {
    RelaySession session = new RelaySession(stream);
    Relay relay = new Relay(stream, session.hello());
    List<Relay> superseded;
    synchronized (relays) {
      superseded = relays(relay.hello::supersedes);
      relays.add(relay);
    }
    try {
      // Otherwise a late write could overwrite what follows its repetition.
      end(superseded);
      serve(session, relay);
    } finally {
      synchronized (relays) {
        relays.remove(relay);
      }
      relay.ended.complete(true);
    }
  }

  private static void end(List<Relay> some) {
    some.forEach(Relay::disconnect);
    some.forEach(each -> each.ended.join());
  }

  private void serve(RelaySession session, Relay relay) throws IOException {
    GatedDevice device;
    DeviceLease lease;
    try {
      OpenDisk disk = table.pin(admit(relay), RELAY, null);
      try {
        // Opening the disk may have revealed lost writes.
        admit(relay);
        device = disk.device().unfenced();
        lease = disk.connect(relay, ClientProcess.UNKNOWN);
      } finally {
        disk.unpin();
      }
    } catch (VarveException e) {
      session.refuse(e.reason());
      return;
    }
    try {
      session.serve(device, () -> arrive(relay.hello.migration()));
    } catch (VarveException e) {
      log.warning("refused a write from another host: " + e.reason());
    } finally {
      lease.release().run();
    }
  }

  private DiskHost.Known admit(Relay relay) {
    DiskHost.Known known = host.find(relay.hello.disk().toString());
    Migration migration = known == null ? null : table.migration(known);
    if (stopping
        || known == null
        || migration == null
        || !migration.id().equals(relay.hello.migration())
        || !migration.target().id().equals(relay.stream.peer())
        || !migration.disks().stream().allMatch(disk -> disk.served() && disk.intact())) {
      throw new BusyException(ProblemCode.CONFLICT, "the disk is not migrating to that host", "");
    }
    return known;
  }

  /// A migration from this host, with all its disks.
  ///
  /// @throws BusyException if it has ended
  public Migration current(UUID id) {
    UUID self = migrations.self(table.server()).host();
    return migrations.list().stream()
        .filter(each -> each.id().equals(id) && each.source().id().equals(self))
        .findFirst()
        .orElseThrow(() -> new BusyException(ProblemCode.CONFLICT, "the migration has ended", ""));
  }

  /// Before the target's first write. A guest that still runs here may have written since its
  /// memory was copied, so the target's copy loses.
  private void arrive(UUID id) {
    synchronized (decisions) {
      Migration migration = current(id);
      if (!migration.arrived() && !tryArrive(migration)) {
        migrations.abort(migration, false);
        throw stillRunning(migration, "");
      }
    }
  }

  /// Records that the guest is on the target, and revokes the local guest's right to write.
  ///
  /// @throws RefusedException if it is running here
  public void confirmArrival(UUID id) {
    synchronized (decisions) {
      Migration migration = current(id);
      if (migration.arrived()) {
        // A crash may have left out a pool.
        migrations.markArrived(migration);
      } else if (!tryArrive(migration)) {
        throw stillRunning(
            migration,
            "Migrate its guest first, or run: varve vm migrate " + migration.vm() + " --abort");
      }
    }
  }

  private static RefusedException stillRunning(Migration migration, String cure) {
    return new RefusedException(
        ProblemCode.VM_RUNS,
        "%s is still running on host '%s'"
            .formatted(migration.subject(), migration.source().name()),
        cure);
  }

  private boolean tryArrive(Migration migration) {
    CompletableFuture<Boolean> revoked = new CompletableFuture<>();
    List<OpenDisk> pinned = new ArrayList<>();
    try {
      for (Migration.Disk disk : migration.servedDisks()) {
        if (disk.intact()) {
          pinned.add(table.pin(host.find(disk.address()), RELAY, null));
          pinned.getLast().device().fence(revoked);
        }
      }
      if (isRunningHere(migration.vm())) {
        return false;
      }
      // First, because a transaction that reports a failure may have been committed.
      revoked.complete(true);
      migrations.markArrived(migration);
      return true;
    } finally {
      revoked.complete(false);
      pinned.forEach(OpenDisk::unpin);
    }
  }

  /// False if that is not known. The fence then still leaves one writer.
  private boolean isRunningHere(@Nullable String vm) {
    Guests.Registration registration = vm == null ? null : guests.find(vm);
    String guest = registration == null ? null : registration.guest();
    if (guest == null) {
      return false;
    }
    return CompletableFuture.supplyAsync(
            () -> guests.call(guest, false, each -> each.state() == VmState.RUNNING),
            task -> Thread.ofPlatform().daemon().name("guest state").start(task))
        .orTimeout(GUEST_QUERY.toMillis(), TimeUnit.MILLISECONDS)
        .exceptionally(e -> {
          log.error("cannot tell whether VM '%s' still runs here: %s".formatted(vm, e));
          return false;
        })
        .join();
  }

  private List<OpenDisk> open(Migration migration) {
    return migration.servedDisks().stream()
        .flatMap(disk -> Stream.ofNullable(table.find(disk.id().toString())))
        .toList();
  }

  /// Flushes the disks while they still take requests, which shortens the hand-over.
  public void flush(Migration migration) throws IOException {
    Together.each(
        open(migration),
        disk -> {
          if (disk.pin(disk::held)) {
            try {
              disk.device().flush();
            } finally {
              disk.unpin();
            }
          }
        });
  }

  /// Lets the requests in flight finish, closes the disks and gives them to the target.
  public void handOver(Migration migration, Attachment.Owner receiver, Set<ClientProcess> clients) {
    migrations.handOver(migration, receiver, clients, () -> close(migration));
  }

  private void close(Migration migration) {
    try {
      Together.each(open(migration), disk -> disk.evict(Runnable::run));
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  /// See [Migrations#abort]. No relayed request runs after this has returned.
  public void abort(UUID id, boolean force) {
    Migration migration;
    synchronized (decisions) {
      migration = current(id);
      migrations.abort(migration, force);
      if (!migration.arrived()) {
        open(migration).forEach(disk -> disk.device().fence(GatedDevice.OPEN));
      }
    }
    end(relays(hello -> hello.migration().equals(id)));
    if (migration.arrived()) {
      open(migration).forEach(table::closeRevoked);
    }
  }

  private List<Relay> relays(Predicate<RelayHello> which) {
    synchronized (relays) {
      return relays.stream().filter(each -> which.test(each.hello)).toList();
    }
  }

  /// Ends all relays. Their hosts connect again to the next server.
  void stop() {
    stopping = true;
    end(relays(_ -> true));
  }
}
