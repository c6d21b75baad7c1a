// SPDX-License-Identifier: Apache-2.0
package io.varve.server.disk;

import io.varve.engine.VarveException;
import io.varve.image.device.AsyncIo;
import io.varve.image.device.Attempt;
import io.varve.image.device.BlockDevice;
import io.varve.server.relay.RelayDevice;
import io.varve.server.relay.RelayLostException;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.BlockingDeque;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.LinkedBlockingDeque;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// One client's disk during and after its migration to this host. Thread-safe.
///
/// Requests are relayed to the source. Whenever the relay ends, the pool's rows decide where they
/// continue, and unanswered ones are repeated there. A hand-over, a restart of the source's server
/// and a network failure thus take the same path, and the client notices only a delay.
final class IncomingDevice implements BlockDevice {
  private static final long MIN_DELAY_MILLIS = 10;
  private static final long MAX_DELAY_MILLIS = 500;

  /// Each costs a connection and a thread on the source.
  private static final int REQUEST_LANES = 16;

  private final IncomingDisks.Route route;
  private final Lanes requests = new Lanes(REQUEST_LANES);

  /// A flush must not delay other requests.
  private final Lanes flushes = new Lanes(1);

  private final CountDownLatch stopped = new CountDownLatch(1);
  private volatile @Nullable DeviceLease local;
  private volatile boolean abandoned;
  private volatile long size;

  IncomingDevice(IncomingDisks.Route route) {
    this.route = route;
  }

  /// Lets requests overlap. A request keeps its lane while it is repeated, and the lane that was
  /// used last comes first, so that only as many are connected as the client needs.
  private final class Lanes {
    final List<Lane> all;
    final BlockingDeque<Lane> idle;

    Lanes(int count) {
      all = Stream.generate(Lane::new).limit(count).toList();
      idle = new LinkedBlockingDeque<>(all);
    }

    void drop() {
      all.forEach(lane -> lane.drop(lane.relay.get()));
    }
  }

  /// A relay stream, which is replaced when it breaks.
  private final class Lane {
    private final UUID id = UUID.randomUUID();
    private final AtomicReference<@Nullable RelayDevice> relay = new AtomicReference<>();

    synchronized BlockDevice device() throws IOException {
      RelayDevice connected = relay.get();
      if (connected != null) {
        return connected;
      }
      route.awaitHandOver();
      return switch (route.place()) {
        case SOURCE -> connect();
        case HERE -> openHere();
        case NOWHERE -> throw abandon();
      };
    }

    private RelayDevice connect() throws RelayLostException {
      RelayDevice opening;
      try {
        opening = route.dial();
      } catch (IOException e) {
        throw new RelayLostException(
            "host '%s' is unreachable: %s".formatted(route.migration.source().name(), e), e);
      }
      // Published first, so that another thread can interrupt a source that never answers.
      relay.set(opening);
      try {
        if (stopped.getCount() == 0) {
          throw new RelayLostException("the server is stopping", null);
        }
        opening.open(route.hello(id));
        return opening;
      } catch (RelayLostException e) {
        drop(opening);
        throw e;
      }
    }

    void drop(@Nullable BlockDevice broken) {
      if (broken instanceof RelayDevice old && relay.compareAndSet(old, null)) {
        try {
          old.close();
        } catch (IOException e) {
          route.report("cannot close: " + e);
        }
      }
    }
  }

  IncomingDisks.Route route() {
    return route;
  }

  /// Connects once, without retrying.
  void open() throws IOException {
    size = requests.all.getFirst().device().size();
    flushes.all.getFirst().device();
  }

  private synchronized BlockDevice openHere() throws IOException {
    DeviceLease lease = local;
    if (lease == null) {
      if (stopped.getCount() == 0) {
        throw new IOException("the client has disconnected");
      }
      lease = route.openHere();
      local = lease;
    }
    return lease.device();
  }

  private IOException abandon() {
    abandoned = true;
    return new IOException(
        "the migration of %s has ended without this guest".formatted(route.migration.subject()));
  }

  private interface Request<T> {
    T run(BlockDevice device) throws IOException;
  }

  private <T> T run(Lanes lanes, Request<T> request) throws IOException {
    DeviceLease lease = local;
    if (lease != null) {
      return request.run(lease.device());
    }
    Lane lane;
    try {
      lane = lanes.idle.takeFirst();
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new IOException("interrupted while waiting for the relay", e);
    }
    try {
      return run(lane, request);
    } finally {
      lanes.idle.addFirst(lane);
    }
  }

  private <T> T run(Lane lane, Request<T> request) throws IOException {
    for (long delay = 0; true; delay = Math.clamp(2 * delay, MIN_DELAY_MILLIS, MAX_DELAY_MILLIS)) {
      DeviceLease lease = local;
      if (lease != null) {
        return request.run(lease.device());
      }
      if (abandoned) {
        throw abandon();
      }
      BlockDevice device = null;
      try {
        device = lane.device();
        return request.run(device);
      } catch (RelayLostException | VarveException e) {
        lane.drop(device);
        if (delay > MAX_DELAY_MILLIS / 2 && delay < MAX_DELAY_MILLIS) {
          route.report("waiting: " + e.getMessage());
        }
        pause(delay, e);
      }
    }
  }

  private void pause(long millis, Exception cause) throws IOException {
    try {
      if (stopped.await(millis, TimeUnit.MILLISECONDS)) {
        throw new IOException("the server is stopping", cause);
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new IOException("interrupted while waiting for the disk", e);
    }
  }

  /// Leaves the relay if the rows no longer lead there.
  void refresh() {
    try {
      IncomingDisks.Place place = local != null || abandoned ? null : route.place();
      if (place == IncomingDisks.Place.HERE) {
        openHere();
      }
      abandoned |= place == IncomingDisks.Place.NOWHERE;
    } catch (IOException | VarveException e) {
      route.report("cannot open the disk on this host yet: " + e.getMessage());
    }
    if (local != null || abandoned) {
      dropRelays();
    }
  }

  private void dropRelays() {
    requests.drop();
    flushes.drop();
  }

  /// Fails the requests that are waiting for the source.
  void stop() {
    stopped.countDown();
    dropRelays();
  }

  /// Called after the client's last request.
  synchronized void release() {
    stop();
    DeviceLease lease = local;
    if (lease != null) {
      lease.release().run();
    }
  }

  @Override
  public long size() {
    DeviceLease lease = local;
    return lease == null ? size : lease.device().size();
  }

  @Override
  public boolean readOnly() {
    return false;
  }

  private interface Action {
    void run(BlockDevice device) throws IOException;
  }

  private void perform(Lanes lanes, Action action) throws IOException {
    run(
        lanes,
        device -> {
          action.run(device);
          return true;
        });
  }

  @Override
  public void read(long offset, ByteBuffer... targets) throws IOException {
    perform(requests, device -> device.read(offset, targets));
  }

  @Override
  public void write(long offset, ByteBuffer... sources) throws IOException {
    perform(requests, device -> device.write(offset, sources));
  }

  @Override
  public Attempt tryRead(long offset, ByteBuffer[] targets, AsyncIo async) throws IOException {
    DeviceLease lease = local;
    return lease == null ? Attempt.WOULD_BLOCK : lease.device().tryRead(offset, targets, async);
  }

  @Override
  public Attempt tryWrite(long offset, ByteBuffer[] sources, AsyncIo async) throws IOException {
    DeviceLease lease = local;
    return lease == null ? Attempt.WOULD_BLOCK : lease.device().tryWrite(offset, sources, async);
  }

  @Override
  public void flush() throws IOException {
    perform(flushes, BlockDevice::flush);
  }

  @Override
  public boolean zero(long offset, long length, boolean mayUnmap, boolean onlyFast)
      throws IOException {
    return run(requests, device -> device.zero(offset, length, mayUnmap, onlyFast));
  }

  @Override
  public void discard(long offset, long length) throws IOException {
    perform(requests, device -> device.discard(offset, length));
  }

  @Override
  public Extent status(long offset, long maxLength) throws IOException {
    return run(requests, device -> device.status(offset, maxLength));
  }
}
