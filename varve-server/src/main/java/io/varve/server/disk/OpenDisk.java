// SPDX-License-Identifier: Apache-2.0
package io.varve.server.disk;

import io.varve.engine.BusyException;
import io.varve.engine.ProblemCode;
import io.varve.engine.serve.Attachment;
import io.varve.engine.serve.Attachments;
import io.varve.engine.serve.ClientProcess;
import io.varve.engine.serve.DiskHost;
import io.varve.engine.serve.HeldDisk;
import io.varve.image.device.ChainDevice;
import io.varve.image.device.DeviceClient;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.time.InstantSource;
import java.util.HashSet;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/// A disk or snapshot that is open while it is pinned, has a client, or awaits one. It owns the
/// device and the client list, and keeps its attachment row up to date. Once closed it is not
/// reopened. Thread-safe.
final class OpenDisk {
  /// How long a client is awaited even if its process is unknown or has exited, as a proxy does.
  /// QEMU retries at least every 16 seconds while a request is pending.
  static final Duration RECONNECT_GRACE = Duration.ofSeconds(30);

  private final DiskHost.Known known;
  private final DiskMeter meter;
  private final IoLimiter limiter;
  private final Attachments attachments;
  private final InstantSource clock;
  private final Consumer<OpenDisk> onClosed;

  /// Changed under this object's lock.
  private final Set<Client> clients = ConcurrentHashMap.newKeySet();

  /// Processes that had the disk earlier, and may have cached its content. Changed under the lock.
  private final Set<ClientProcess> awaited = ConcurrentHashMap.newKeySet();

  private Instant graceEnd = Instant.MIN;
  private int pins;
  private boolean evicting;
  private volatile boolean stopping;
  private volatile boolean opening;
  private volatile boolean closed;
  private volatile @Nullable Opened opened;

  /// The row as this object last read or wrote it; null for a snapshot.
  private volatile @Nullable Attachment attachment;

  private final CloseDeadline deadline;

  private record Opened(HeldDisk held, GatedDevice device) {}

  /// Compared by identity: one connection may hold two for a moment.
  private static final class Client {
    final DeviceClient connection;
    final ClientProcess process;

    Client(DeviceClient connection, ClientProcess process) {
      this.connection = connection;
      this.process = process;
    }
  }

  OpenDisk(
      DiskHost.Known known,
      DiskMeter meter,
      Attachments attachments,
      InstantSource clock,
      Consumer<OpenDisk> onClosed) {
    this.known = known;
    this.meter = meter;
    this.limiter = new IoLimiter(IoLimiter.Time.REAL, meter);
    this.attachments = attachments;
    this.clock = clock;
    this.onClosed = onClosed;
    this.deadline = new CloseDeadline(known.address().toString(), clock);
  }

  DiskHost.Known known() {
    return known;
  }

  String name() {
    return known.address().toString();
  }

  DiskMeter meter() {
    return meter;
  }

  IoLimiter limiter() {
    return limiter;
  }

  @Nullable Attachment attachment() {
    return attachment;
  }

  /// The number of connections.
  int clients() {
    return clients.size();
  }

  List<DeviceClient> connections() {
    return clients.stream().map(client -> client.connection).toList();
  }

  /// True while its files may be locked although [#heldNow] returns null.
  boolean isOpening() {
    return opening;
  }

  /// Only while pinned.
  HeldDisk held() {
    return Objects.requireNonNull(opened).held;
  }

  /// Only while pinned.
  GatedDevice device() {
    return Objects.requireNonNull(opened).device;
  }

  CloseDeadline deadline() {
    return deadline;
  }

  /// Null unless it is open. Waits if it is being closed, but not if it is being opened: that waits
  /// for the operations of other processes, which may ask meanwhile what is open.
  @Nullable HeldDisk heldNow() {
    if (closed) {
      deadline.await();
      return null;
    }
    Opened now = opened;
    return now == null || deadline.isHung() ? null : now.held;
  }

  /// Waits for a client that is just leaving, and returns false if the disk has closed.
  ///
  /// @param deadline a value of [System#nanoTime]
  synchronized boolean staysOpen(long deadline) {
    try {
      while (!closed && deadline - System.nanoTime() > 0) {
        TimeUnit.NANOSECONDS.timedWait(this, deadline - System.nanoTime());
      }
    } catch (InterruptedException _) {
      Thread.currentThread().interrupt();
    }
    return !closed;
  }

  /// Keeps the disk open until [#unpin]. Returns false if it has been closed.
  ///
  /// @param opener called for the first pin
  /// @throws BusyException if closing it hangs
  boolean pin(Supplier<HeldDisk> opener) {
    if (closed) {
      deadline.await();
    }
    deadline.refuseIfHung();
    return pinLocked(opener);
  }

  private synchronized boolean pinLocked(Supplier<HeldDisk> opener) {
    if (opened == null && !closed) {
      opening = true;
      try {
        open(opener.get());
      } finally {
        if (opened == null) {
          closed = true;
          onClosed.accept(this);
        }
        opening = false;
      }
    }
    if (!closed) {
      pins++;
    }
    return !closed;
  }

  private void open(HeldDisk held) {
    Attachment row = held.attachment();
    if (row != null) {
      awaited.addAll(row.clients());
    }
    attachment = row;
    meter.opened(held.chain().directIo());
    graceEnd = clock.instant().plus(RECONNECT_GRACE);
    opened =
        new Opened(
            held, new GatedDevice(new ChainDevice(held.chain(), row == null), meter, limiter));
  }

  synchronized void unpin() {
    pins--;
    settle();
  }

  /// Adds a client to a pinned disk. Its process is in the row before it gets the device.
  ///
  /// @throws BusyException if the disk is being taken from its clients
  synchronized DeviceLease connect(DeviceClient connection, ClientProcess process) {
    Client client = new Client(connection, process);
    clients.add(client);
    boolean wasAwaited = awaited.remove(process);
    boolean admitted = false;
    try {
      admitted = !evicting && writeRow();
    } finally {
      if (!admitted) {
        clients.remove(client);
        if (wasAwaited) {
          awaited.add(process);
        }
      }
    }
    if (!admitted) {
      throw new BusyException(
          ProblemCode.CONFLICT,
          "disk '" + name() + "' is being detached or reverted",
          "Try again.");
    }
    return new DeviceLease(name(), device(), () -> leave(client));
  }

  private synchronized void leave(Client client) {
    if (clients.remove(client)) {
      if (stopping) {
        awaited.add(client.process);
      }
      settle();
    }
  }

  /// Stops awaiting processes that have exited or are unknown, once the grace period is over.
  void expire() throws IOException {
    if (awaited.isEmpty()) {
      expireLocked();
    } else {
      deadline.run(this::expireLocked);
    }
  }

  private synchronized void expireLocked() throws IOException {
    if (opened != null && !stopping && clock.instant().isAfter(graceEnd)) {
      for (ClientProcess process : List.copyOf(awaited)) {
        if (!process.isAlive()) {
          awaited.remove(process);
        }
      }
      settle();
    }
  }

  /// Rewrites the row after a reset has changed its state.
  synchronized void refreshRow() {
    if (opened != null && !closed && !evicting) {
      writeRow();
    }
  }

  /// Writes the row again if it has disappeared. Returns false if it was revoked or replaced.
  synchronized boolean restoreRow() {
    Attachment row = attachment;
    return closed || row == null || attachments.restore(row);
  }

  /// From now on, clients that leave are awaited by the next server.
  void beginStop() {
    stopping = true;
    limiter.lift();
  }

  /// Closes the disk after [#beginStop], once the front ends have closed their connections.
  synchronized void finishStop() {
    if (opened != null) {
      settle();
    }
  }

  /// Closes the disk if nothing needs it, and otherwise updates its row.
  private void settle() {
    notifyAll();
    if (closed || evicting) {
      return;
    }
    Attachment row = attachment;
    if (pins == 0 && clients.isEmpty() && (awaited.isEmpty() || stopping)) {
      close(true);
    } else if (row != null && !row.equals(withClients(row))) {
      writeRow();
    }
  }

  private Attachment withClients(Attachment row) {
    Set<ClientProcess> processes = new HashSet<>(awaited);
    clients.forEach(client -> processes.add(client.process));
    return row.withClients(processes, !awaited.isEmpty());
  }

  /// Returns false if the row no longer lets clients have the disk.
  private boolean writeRow() {
    Attachment row = attachment;
    if (row == null) {
      return true;
    }
    List<Attachment> now = attachments.update(List.of(row), this::withClients);
    now.forEach(written -> attachment = written);
    return !now.isEmpty() && !now.getFirst().needsReset();
  }

  /// The row outlasts the image lock, so that the disk is never open without one.
  private void close(boolean updateRow) {
    deadline.begin();
    closed = true;
    try {
      held().close();
      Attachment row = attachment;
      if (updateRow && row != null && awaited.isEmpty()) {
        attachments.release(row);
      } else if (updateRow && writeRow() && row != null) {
        attachments.seal(row);
      }
    } finally {
      onClosed.accept(this);
      deadline.end();
    }
    notifyAll();
  }

  /// Disconnects all clients and closes the disk, leaving its row as it is. No request is answered
  /// after the connections are closed.
  ///
  /// @param closer must run the action that it gets, which closes the disk
  void evict(Consumer<Runnable> closer) {
    synchronized (this) {
      if (evicting || closed || opened == null) {
        await(() -> closed || opened == null);
        return;
      }
      evicting = true;
      deadline.begin();
      clients.forEach(client -> client.connection.disconnect());
      limiter.lift();
      await(clients::isEmpty);
    }
    closer.accept(this::closeEvicted);
  }

  private synchronized void closeEvicted() {
    await(() -> pins == 0);
    close(false);
  }

  private synchronized void await(BooleanSupplier condition) {
    boolean interrupted = false;
    while (!condition.getAsBoolean()) {
      try {
        wait();
      } catch (InterruptedException _) {
        interrupted = true;
      }
    }
    if (interrupted) {
      Thread.currentThread().interrupt();
    }
  }
}
