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

/// Host clusters that are reserved for a write, but not yet referenced by the index. An allocating
/// write has three phases:
///
/// 1. [ClusterWriter#reserve] allocates the clusters, under the layer's exclusive lock;
/// 2. [#write] writes the data and any copy-on-write padding, without the lock;
/// 3. [#publish] updates the index, under the exclusive lock.
///
/// A crash before phase 3 is durable leaks the clusters. Throughout, the caller must prevent the
/// tables from being freed, and any change to these guest clusters other than an overwrite in
/// place.
public final class ClusterReservation {
  /// The largest write that is buffered together with its padding, to need only one request.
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

  /// The previous states of the first and the last cluster.
  private final ClusterState first;

  private final ClusterState last;

  /// The lengths of the copy-on-write padding before and after the data.
  private final int head;

  private final int tail;

  /// The data must be durable before the reference.
  private boolean ordered;

  /// The number of leading clusters with an empty entry, the common case in a new image.
  private final long empty;

  /// The number of clusters of the run that the index already refers to.
  private long referred;

  /// @param inPlace the host clusters are already assigned, but partly unallocated
  /// @param ordered the file may not include these clusters until the data is written
  ClusterReservation(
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
    // A crash must not expose a reused cluster's stale content, or lose data that was durable
    // elsewhere.
    this.ordered = ordered || !run.blank();
    long lastAt = Math.max(at, geometry.clusterStart(at + length - 1));
    int from = Integer.numberOfTrailingZeros(gained(first, at)) << geometry.subclusterBits();
    int to = 32 - Integer.numberOfLeadingZeros(gained(last, lastAt)) << geometry.subclusterBits();
    this.head = Math.max(0, geometry.inCluster(at) - from);
    this.tail = Math.max(0, to - (int) (at + length - geometry.clusterStart(lastAt)));
  }

  /// The subclusters that this write fills in the cluster at `from`.
  private int gained(ClusterState old, long from) {
    int touched = geometry.touched(from, at + length - from);
    return inPlace ? touched & ~old.allocated() : old.filledWith(touched);
  }

  /// The number of bytes of the write that this reservation covers.
  public long length() {
    return length;
  }

  /// Fails if the copy-on-write would read through a corrupt entry.
  void requireSound() throws IOException {
    if (head > 0) {
      writer.map.requireSound(first, at);
    }
    if (tail > 0) {
      writer.map.requireSound(last, at + length - 1);
    }
  }

  /// True if nothing has to be written before or after the data.
  public boolean isFilledByData() {
    return head == 0 && tail == 0;
  }

  /// The host offset of the data.
  public long host() {
    return geometry.hostOffset(run.first()) + geometry.inCluster(at);
  }

  /// Copies the data from another file, in the kernel if possible. Returns true if it was
  /// reflinked.
  public boolean copy(Storage from, long position) throws IOException {
    ordered = true;
    boolean shared = FileCopy.shareOrCopy(from, position, parts.storage(), host(), length);
    // Allocate the space even if the source was preallocated and never written.
    parts.storage().reserve(host(), length);
    return shared;
  }

  /// Like [#write], for data that is already durable elsewhere. The copy is made durable before the
  /// index refers to it.
  public void fill(ByteBuffer src, Below below) throws IOException {
    ordered = true;
    write(src, below);
  }

  /// Writes `src`, padded with the previous content. Padding that the indexes show to be zero is
  /// zeroed and preallocated instead of copied. It must not stay a hole, which tools that inspect
  /// the host file would report.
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

  /// Writes `src` zero-padded to sector boundaries, and zeroes the rest of the padding. The area
  /// may contain live guest data, so each sector is changed in one write, and a crash leaves it old
  /// or new.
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

  /// True if the indexes show that part of a cluster reads as zeros. In QEMU layout mode it must
  /// also be a single extent within the disk, because QEMU makes only one block status query.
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

  /// Points the index at the new clusters, and drops those that they replace.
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

  /// Frees the clusters that are still unreferenced after a failure. Returns the failure.
  public <E extends Exception> E giveBack(E failure) {
    long left = run.count() - referred;
    try {
      if (inPlace) {
        // The failed write may have left data where the next one would expect zeros.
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
