// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.replication;

import io.varve.engine.DamagedException;
import io.varve.engine.DiskAddress;
import io.varve.engine.InvalidRequestException;
import io.varve.engine.ProblemCode;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.integrity.Damage;
import io.varve.engine.internal.access.open.Sources;
import io.varve.engine.internal.disk.integrity.CopyVerifier;
import io.varve.engine.internal.disk.integrity.KnownDamage;
import io.varve.engine.internal.disk.integrity.VerifiedChain;
import io.varve.engine.internal.disk.space.RangeSet;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.replica.SnapshotContent;
import io.varve.image.chain.ChainExtent;
import io.varve.image.diff.internal.DiskDigest;
import io.varve.image.sparse.SparseChain;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import java.util.function.UnaryOperator;

/// An open snapshot of this home.
public final class LocalContent implements SnapshotContent {
  private final Sources.Opened opened;
  private final Context context;
  private final PoolDirectory poolDir;
  private final VerifiedChain verified;

  /// For a snapshot that has no checksums of its own.
  private final CopyVerifier inherited;

  /// The ranges with known damage when it was opened, which are not read.
  private final RangeSet damaged;

  public LocalContent(ReplicationDependencies dependencies, DiskAddress snapshot) {
    this.context = dependencies.context();
    ResolvedDisk disk = dependencies.resolver().disk(snapshot);
    this.poolDir = disk.poolDir();
    KnownDamage known = new KnownDamage(context);
    Optional<SnapshotRow> stored =
        context.read(tx -> tx.snapshot(disk.disk().id(), Resolver.snapshotName(snapshot)));
    this.damaged =
        stored
            .map(row -> Problems.guard(() -> known.in(disk.poolDir(), row.layer())))
            .orElse(RangeSet.NONE);
    this.opened =
        dependencies
            .operations()
            .opening(
                snapshot,
                found ->
                    dependencies.sources().open(found, snapshot, false, UnaryOperator.identity()));
    UUID layer = opened.compute() == null ? stored.map(SnapshotRow::layer).orElse(null) : null;
    this.verified = new VerifiedChain(context, poolDir, layer, opened.chain(), snapshot.toString());
    this.inherited = new CopyVerifier(context, disk, snapshot);
  }

  static void requireInside(long size, long offset, long length) {
    if (offset < 0 || length < 0 || offset > size - length) {
      throw new InvalidRequestException(
          ProblemCode.INVALID_REQUEST,
          "%d bytes at %d are outside the snapshot's %d bytes".formatted(length, offset, size),
          "");
    }
  }

  @Override
  public long size() {
    return opened.chain().size();
  }

  @Override
  public void read(long offset, ByteBuffer dst) {
    requireInside(size(), offset, dst.remaining());
    requireUndamaged(offset, dst.remaining());
    Problems.guard(() -> {
      if (!verified.hasChecksums()) {
        inherited.verify(offset, dst.remaining());
      }
      verified.read(offset, dst);
      return true;
    });
  }

  private void requireUndamaged(long offset, long length) {
    if (!damaged.isEmpty() && !damaged.within(RangeSet.of(offset, offset + length)).isEmpty()) {
      throw new DamagedException(
          ProblemCode.CORRUPT_IMAGE,
          "%d bytes at %d of a snapshot in pool '%s' include a damaged block"
              .formatted(length, offset, poolDir.row().name()),
          Damage.cure(poolDir.row().name()));
    }
  }

  @Override
  public void verify() {
    // The damage may have kept this snapshot from getting checksums.
    requireUndamaged(0, size());
    Problems.guard(() -> {
      if (!verified.hasChecksums()) {
        inherited.verify(0, size());
      }
      verified.verify();
      return true;
    });
  }

  @Override
  public String digest() {
    return Problems.guard(
        () -> HexFormat.of().formatHex(DiskDigest.of(opened.chain(), context.progress("digest"))));
  }

  @Override
  public List<Extent> map(long offset, long length) {
    return map(offset, length, Integer.MAX_VALUE);
  }

  /// The first `limit` extents.
  List<Extent> map(long offset, long length, int limit) {
    requireInside(size(), offset, length);
    return Problems.guard(() -> {
      SparseChain sparse = new SparseChain(opened.chain());
      List<Extent> extents = new ArrayList<>();
      for (long at = offset; at < offset + length; ) {
        ChainExtent next = sparse.where(at, offset + length - at);
        // A damaged index may show a hole where there was data.
        if (!next.readsAsZero()
            || !damaged.within(RangeSet.of(at, next.end())).isEmpty()
            || verified.recordsData(at, next.end())) {
          Extent last = extents.isEmpty() ? null : extents.getLast();
          long start =
              last != null && last.offset() + last.length() == at
                  ? extents.removeLast().offset()
                  : at;
          if (extents.size() == limit) {
            break;
          }
          extents.add(new Extent(start, next.end() - start));
        }
        at = next.end();
      }
      return extents;
    });
  }

  @Override
  public void close() {
    Problems.guard(() -> {
      try (opened) {
        inherited.close();
      }
      return true;
    });
  }
}
