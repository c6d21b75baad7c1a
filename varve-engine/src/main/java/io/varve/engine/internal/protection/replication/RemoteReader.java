// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.replication;

import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.StoreException;
import io.varve.engine.VarveException;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.replica.DamagedReads;
import io.varve.engine.replica.ReplicaDisk;
import io.varve.engine.replica.ReplicaInventory;
import io.varve.engine.replica.ReplicaReader;
import io.varve.engine.replica.ReplicaSnapshot;
import io.varve.engine.replica.ReplicaState;
import io.varve.engine.replica.Replicas;
import io.varve.engine.replica.SnapshotChanges;
import io.varve.engine.replica.SnapshotContent;
import io.varve.image.diff.internal.DiffReader;
import java.io.Closeable;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.locks.ReentrantLock;
import org.jspecify.annotations.Nullable;

/// The client of a [ReadServer].
final class RemoteReader implements ReplicaReader {
  /// Bounds the memory that a peer's listing can take.
  private static final int MAX_LINES = 1_000_000;

  private final WireProtocol wire;
  private final Closeable transport;

  /// Held for a request, and while changes are open.
  private final ReentrantLock lock = new ReentrantLock(true);

  private volatile List<ReplicaState> states = List.of();

  RemoteReader(WireProtocol wire, Closeable transport) throws IOException {
    this.wire = wire;
    this.transport = transport;
    Words hello = wire.words();
    if (hello.keyword().equals(WireProtocol.HELLO)) {
      throw new RefusedException(
          ProblemCode.NOT_ALLOWED_HERE,
          "this ssh key may only add to the replicas, not read them",
          "Authorize a second key with command=\"varve copy serve POOL\", and select it: export"
              + " VARVE_SSH_READ='ssh -T -o IdentitiesOnly=yes -i KEY'");
    }
    wire.requireSupported(hello.expect(ReadServer.HELLO));
  }

  private <T> T call(Problems.Body<T> exchange) {
    lock.lock();
    try {
      if (isLost()) {
        throw lost(null);
      }
      return Problems.guard(exchange);
    } catch (VarveException e) {
      if (e.code() == ProblemCode.DAMAGED_STREAM) {
        wire.setOutOfStep(true);
      }
      throw wire.isBroken() ? lost(e) : e;
    } finally {
      lock.unlock();
    }
  }

  private boolean isLost() {
    return wire.isBroken() || wire.isOutOfStep();
  }

  private static StoreException lost(@Nullable Exception cause) {
    return new StoreException(
        ProblemCode.IO_ERROR,
        "the connection to the replica broke",
        "Try again; a transfer resumes where it stopped.",
        cause);
  }

  @Override
  public ReplicaInventory list() {
    return call(() -> {
      wire.request("list");
      List<ReplicaDisk> disks = new ArrayList<>();
      List<ReplicaState> listed = new ArrayList<>();
      int lines = 0;
      for (Words line = wire.answer(); !line.keyword().equals("end"); line = wire.answer()) {
        if (++lines > MAX_LINES || (disks.isEmpty() && !line.keyword().equals("disk"))) {
          throw line.invalid();
        }
        switch (line.keyword()) {
          case "disk" ->
              disks.add(
                  new ReplicaDisk(
                      line.name(1),
                      line.idOrNull(2),
                      line.textOrNull(3),
                      line.idOrNull(4),
                      new ArrayList<>(),
                      new ArrayList<>(),
                      line.idOrNull(5),
                      line.names(6),
                      line.number(7, Succession.MAX_GENERATION),
                      line.raw(8).isEmpty() ? null : line.time(8)));
          case "unreadable" -> disks.getLast().unreadable().add(line.name(1));
          case "snapshot" -> disks.getLast().snapshots().add(snapshot(line));
          default -> listed.add(StateOffers.read(wire, line.expect("state")));
        }
      }
      states = listed;
      return new ReplicaInventory(disks, listed);
    });
  }

  private static ReplicaSnapshot snapshot(Words line) {
    return new ReplicaSnapshot(
        line.id(1),
        line.id(2),
        line.name(3),
        line.idOrNull(4),
        line.time(5),
        line.number(6),
        line.description(7),
        line.flag(8),
        line.names(9));
  }

  @Override
  public @Nullable String settings(String disk) {
    String text =
        call(() -> {
          wire.request("settings", disk);
          wire.answer().expect("settings");
          return wire.receiveText(Replicas.Settings.MAX_BYTES);
        });
    return text.isEmpty() ? null : text;
  }

  @Override
  public void copyFile(UUID state, String file, OutputStream out) {
    long size =
        sizeOf(states, state, file)
            .or(() -> sizeOf(list().states(), state, file))
            .orElseThrow(() ->
                new NotFoundException(
                    ProblemCode.FILE_NOT_FOUND,
                    "the replica has no file '%s' in state %s".formatted(file, state),
                    "Choose another snapshot."));
    call(() -> {
      wire.request("file", state, file);
      RangeFrames.receiveAll(wire, 0, size, out);
      return true;
    });
  }

  @Override
  public long checksum(UUID state, String file) {
    return call(() -> {
      wire.request("checksum", state, file);
      return wire.answer().expect("checksum").number(1);
    });
  }

  private static Optional<Long> sizeOf(List<ReplicaState> all, UUID state, String file) {
    return all.stream()
        .filter(each -> each.id().equals(state))
        .findFirst()
        .map(each -> each.files().get(file));
  }

  @Override
  public SnapshotChanges changes(String disk, @Nullable UUID base, UUID snapshot) {
    return call(() -> {
      wire.request("diff", disk, base, snapshot);
      return new Changes(new RemoteChanges(wire, wire.answer()));
    });
  }

  /// Reserves the connection until it is closed.
  private final class Changes implements SnapshotChanges {
    private final RemoteChanges remote;

    @SuppressWarnings("LockNotBeforeTry")
    private Changes(RemoteChanges remote) {
      this.remote = remote;
      lock.lock();
    }

    @Override
    public Summary summary() {
      return remote.summary();
    }

    @Override
    public byte @Nullable [] checksums() {
      return remote.checksums();
    }

    @Override
    public void transfer(long from, DiffReader.Receiver sink) {
      call(() -> {
        remote.transfer(from, sink);
        return true;
      });
    }

    @Override
    public void close() {
      try {
        if (!remote.isStarted() && !isLost()) {
          call(() -> {
            wire.request("skip");
            return true;
          });
        }
      } finally {
        lock.unlock();
      }
    }
  }

  @Override
  public SnapshotContent open(String disk, UUID snapshot) {
    return call(() -> {
      wire.request("open", disk, snapshot);
      Words line = wire.answer().expect("opened");
      return new Content(line.number(1), line.number(2));
    });
  }

  private final class Content implements SnapshotContent {
    private final long handle;
    private final long size;

    private Content(long handle, long size) {
      this.handle = handle;
      this.size = size;
    }

    @Override
    public long size() {
      return size;
    }

    @Override
    public void read(long offset, ByteBuffer dst) {
      LocalContent.requireInside(size, offset, dst.remaining());
      OutputStream out =
          new OutputStream() {
            @Override
            public void write(int value) {
              dst.put((byte) value);
            }

            @Override
            public void write(byte[] bytes, int at, int length) {
              dst.put(bytes, at, length);
            }
          };
      for (long at = offset; dst.hasRemaining(); at += ReadServer.MAX_READ) {
        long from = at;
        int length = Math.min(dst.remaining(), ReadServer.MAX_READ);
        call(() -> {
          wire.request("read", handle, from, length);
          RangeFrames.receiveAll(wire, from, length, out);
          return true;
        });
      }
    }

    @Override
    public List<Extent> map(long offset, long length) {
      LocalContent.requireInside(size, offset, length);
      List<Extent> extents = new ArrayList<>();
      int count = ReadServer.MAX_EXTENTS;
      while (count == ReadServer.MAX_EXTENTS) {
        long from =
            extents.isEmpty() ? offset : extents.getLast().offset() + extents.getLast().length();
        List<Extent> page = call(() -> page(from, offset + length));
        extents.addAll(page);
        count = page.size();
      }
      return extents;
    }

    @Override
    public String digest() {
      return call(() -> {
        wire.request("digest", handle);
        Words line = wire.answer().expect("digest");
        if (!line.raw(1).matches("[0-9a-f]{64}")) {
          throw line.invalid();
        }
        return line.raw(1);
      });
    }

    @Override
    public void verify() {
      call(() -> {
        wire.request("verify", handle);
        return wire.answer().expect("done");
      });
    }

    private List<Extent> page(long from, long end) throws IOException {
      wire.request("map", handle, from, end - from);
      List<Extent> page = new ArrayList<>();
      long reached = from;
      for (Words line = wire.answer(); !line.keyword().equals("end"); line = wire.answer()) {
        long start = line.expect("extent").number(1, end);
        long length = line.number(2, end - start);
        if (start < reached || length == 0 || page.size() == ReadServer.MAX_EXTENTS) {
          throw line.invalid();
        }
        page.add(new Extent(start, length));
        reached = start + length;
      }
      return page;
    }

    @Override
    public void close() {
      if (!isLost()) {
        call(() -> {
          wire.request("close", handle);
          return wire.answer().expect("done");
        });
      }
    }
  }

  /// The server pins what a connection has opened.
  @Override
  public void pin(Map<UUID, String> snapshots) {
    snapshots.forEach((snapshot, disk) -> {
      try {
        open(disk, snapshot).close();
      } catch (VarveException e) {
        // A damaged snapshot is pinned too, and its reader decides what to do about the damage.
        if (!DamagedReads.isDamage(e)) {
          throw e;
        }
      }
    });
  }

  @Override
  public void hold(UUID snapshot, UUID restore, String description) {
    call(() -> {
      wire.request("hold", snapshot, restore, description);
      return wire.answer().expect("done");
    });
  }

  @Override
  public void release(UUID restore) {
    call(() -> {
      wire.request("release", restore);
      return wire.answer().expect("done");
    });
  }

  /// The server ends when its input does. A request of another thread fails.
  @Override
  public void close() {
    Problems.guard(() -> {
      transport.close();
      return true;
    });
  }
}
