// SPDX-License-Identifier: Apache-2.0
package io.varve.image.qcow2.io;

import io.varve.image.Below;
import io.varve.image.GuestOffset;
import io.varve.image.qcow2.alloc.ClusterRun;
import io.varve.image.qcow2.alloc.Loss;
import io.varve.image.qcow2.format.Geometry;
import io.varve.image.storage.FileCopy;
import io.varve.image.storage.Storage;
import java.io.IOException;
import java.nio.ByteBuffer;

/// Room in the file for data of the guest, to which the index does not refer yet:
///
/// 1. [ClusterWriter#reserve]: the room, under the layer's exclusive lock;
/// 2. [#write]: the data, and around it what showed there, without a lock;
/// 3. [#publish]: the index, under the exclusive lock.
///
/// A crash before 3 is durable leaks the room. The caller keeps all others from changing these
/// guest clusters meanwhile, but for writes in place, and the tables from being given up.
public final class Room {
  /// Data that is copied once more to be written in one piece with what lies around it.
  private static final int MOST_COPIED = 1 << 20;

  private static final int SECTOR = 512;

  private final ClusterWriter writer;
  private final ImageParts parts;
  private final DataArea data;
  private final Geometry geometry;
  private final long at;
  private final long length;
  private final ClusterRun run;
  private final boolean inPlace;

  /// What the layer held in the first and in the last cluster.
  private final ClusterState first;

  private final ClusterState last;

  /// Bytes before and behind the data that get what the guest saw there.
  private final int head;

  private final int tail;

  /// The data must be durable before the reference.
  private boolean ordered;

  /// So many clusters at the beginning had an empty entry: most of those that a new image gets.
  private final long empty;

  /// Clusters of the run that the index refers to by now.
  private long referred;

  /// @param inPlace the guest clusters have these already, and a part holds nothing yet
  /// @param ordered the file may end before this room until the data is there
  Room(
      ClusterWriter writer,
      long at,
      long length,
      ClusterRun run,
      boolean inPlace,
      ClusterState first,
      ClusterState last,
      long empty,
      boolean ordered) {
    this.writer = writer;
    this.parts = writer.parts;
    this.data = parts.data();
    this.geometry = parts.geometry();
    this.at = at;
    this.length = length;
    this.run = run;
    this.inPlace = inPlace;
    this.first = first;
    this.last = last;
    this.empty = Math.min(empty, run.count());
    // What lay here before, or was durable elsewhere, must not show after a crash.
    this.ordered = ordered || !run.blank();
    long lastAt = Math.max(at, geometry.clusterStart(at + length - 1));
    int from = Integer.numberOfTrailingZeros(gained(first, at)) << geometry.subclusterBits();
    int to = 32 - Integer.numberOfLeadingZeros(gained(last, lastAt)) << geometry.subclusterBits();
    this.head = Math.max(0, geometry.inCluster(at) - from);
    this.tail = Math.max(0, to - (int) (at + length - geometry.clusterStart(lastAt)));
  }

  /// The subclusters that a cluster gets here, from this guest offset on.
  private int gained(ClusterState old, long from) {
    int touched = geometry.touched(from, at + length - from);
    return inPlace ? touched & ~old.allocated() : old.filledWith(touched);
  }

  /// Bytes of the write that go here.
  public long length() {
    return length;
  }

  /// Refuses to copy by an entry that cannot be right.
  void requireSound() throws IOException {
    if (head > 0) {
      writer.map.requireSound(first, at);
    }
    if (tail > 0) {
      writer.map.requireSound(last, at + length - 1);
    }
  }

  /// True if nothing has to be written before or behind the data.
  public boolean isFilledByData() {
    return head == 0 && tail == 0;
  }

  /// The host offset of the data.
  public long host() {
    return geometry.hostOffset(run.first()) + geometry.inCluster(at);
  }

  /// Takes the data from another file, without carrying it through the JVM where the store can do
  /// that. True if it shares its blocks with that file, so that nothing moved.
  public boolean copy(Storage from, long position) throws IOException {
    ordered = true;
    boolean shared = FileCopy.shareOrCopy(from, position, parts.storage(), host(), length);
    // Also where the other file had set room aside and written nothing.
    parts.storage().reserve(host(), length);
    return shared;
  }

  /// As [#write], for data that is durable elsewhere: it is durable here before its reference.
  public void fill(ByteBuffer src, Below below) throws IOException {
    ordered = true;
    write(src, below);
  }

  /// Writes `src`, and around it what the guest saw so far. Where that is zero, as is known without
  /// reading, it is made zero first, with its space reserved: a hole within data would be told as
  /// such by programs that look through to the host.
  public void write(ByteBuffer src, Below below) throws IOException {
    long host = host();
    long end = at + length;
    if (isFilledByData()) {
      writer.writeData(host, at, src);
    } else if (!data.encrypted()
        && isZero(first, at - head, head, below)
        && isZero(last, end, tail, below)) {
      writer.beforeZeros();
      writeBetweenZeros(src, host);
    } else {
      ordered = true;
      if (length > MOST_COPIED) {
        writer.writeCopied(host - head, at - head, old(first, at - head, head, below));
        writer.writeData(host, at, src);
        writer.writeCopied(host + length, end, old(last, end, tail, below));
      } else {
        writeMixed(src, host, below);
      }
    }
  }

  private ByteBuffer old(ClusterState state, long from, int bytes, Below below) throws IOException {
    writer.beforeOld();
    ByteBuffer old = ByteBuffer.allocate(bytes);
    writer.reader.readOld(state, from, old, below);
    return old.flip();
  }

  private void writeMixed(ByteBuffer src, long host, Below below) throws IOException {
    writer.beforeOld();
    int end = head + (int) length;
    ByteBuffer all = ByteBuffer.allocate(end + tail);
    writer.reader.readOld(first, at - head, all.limit(head), below);
    all.limit(end).put(src);
    writer.reader.readOld(last, at + length, all.limit(end + tail), below);
    writer.writeMixed(host - head, at - head, all.flip());
  }

  /// Writes `src` with zeros up to the next sectors, and zeros before and behind it. The guest's
  /// own bytes may lie there: each sector changes at once, so that a crash shows it old or new.
  private void writeBetweenZeros(ByteBuffer src, long host) throws IOException {
    if (run.blank()) {
      data.makeBlank(host - head, head + length + tail, true);
      writer.writeData(host, at, src);
      return;
    }
    int before = Math.min(head, (int) (host & (SECTOR - 1)));
    int after = Math.min(tail, (int) (-(host + length) & (SECTOR - 1)));
    data.makeBlank(host - head, head - before, false);
    data.makeBlank(host + length + after, tail - after, false);
    if (before == 0 && after == 0) {
      writer.writeData(host, at, src);
      return;
    }
    ByteBuffer padded = ByteBuffer.allocate(before + src.remaining() + after);
    padded.put(before, src, src.position(), src.remaining());
    writer.writeData(host - before, at - before, padded);
  }

  /// True if a part of a cluster is known to read as zero, by the indexes alone. Where space is
  /// spent as QEMU spends it, that must be of one kind and lie inside the disk: QEMU asks but once.
  private boolean isZero(ClusterState old, long from, int bytes, Below below) throws IOException {
    if (bytes == 0) {
      return true;
    }
    int asked = geometry.touched(from, bytes);
    int zero = old.zero() & asked;
    boolean asQemu = parts.rules().qemuLayout();
    if ((old.allocated() & asked) != 0
        || (asQemu && from + bytes > (parts.header().now().size() & -512L))) {
      return false;
    }
    if (zero == asked) {
      return true;
    }
    GuestOffset start = GuestOffset.of(from);
    return asQemu ? zero == 0 && below.knownAsZero(start, bytes) : below.readsAsZero(start, bytes);
  }

  /// Lets the index refer to it, and gives up what lay elsewhere.
  public void publish() throws IOException {
    if (ordered) {
      parts.flushOrder().keepOrder();
    }
    if (!inPlace) {
      writer.beforeReference();
    }
    while (referred < run.count()) {
      long cluster = geometry.clusterStart(at) + (referred << geometry.clusterBits());
      long host = geometry.hostOffset(run.first() + referred);
      if (referred < empty) {
        referred += writer.tables.setNewData(cluster, empty - referred, host);
        continue;
      }
      ClusterState old = writer.map.state(cluster);
      int held = old.allocated() | gained(old, Math.max(at, cluster));
      if (!inPlace || held != old.allocated()) {
        writer.tables.setNewData(cluster, host, held, old.zero() & ~held);
      }
      referred++;
      if (!inPlace) {
        writer.tables.dropHost(old, Loss.REPLACED);
      }
    }
  }

  /// After a failure: gives back what nothing refers to. Returns the failure.
  public <E extends Exception> E giveBack(E failure) {
    long left = run.count() - referred;
    try {
      if (inPlace) {
        // A part of the data may lie there, where the next write would count on zeros.
        parts.fresh().contentKept();
      } else if (left > 0) {
        parts.unallocateData(new ClusterRun(run.first() + referred, left, run.blank()));
      }
    } catch (IOException e) {
      failure.addSuppressed(e);
    }
    return failure;
  }
}
