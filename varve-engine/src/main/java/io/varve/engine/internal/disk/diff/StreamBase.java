// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.diff;

import io.varve.engine.DiskAddress;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.access.open.Sources;
import io.varve.engine.internal.store.lifecycle.PendingRemark;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.model.SnapshotKind;
import io.varve.engine.text.Names;
import io.varve.image.diff.internal.DiffHeader;
import io.varve.image.diff.internal.DiskDigest;
import java.io.IOException;
import java.util.UUID;
import java.util.function.Predicate;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;

/// Finds the target's snapshot that is the base of a stream. It matches by identity, which a
/// received snapshot keeps, and otherwise by content digest if the stream has one.
final class StreamBase {
  private final StreamDependencies deps;
  private final ResolvedDisk found;
  private final DiffHeader header;
  private final @Nullable String trusted;

  StreamBase(
      StreamDependencies deps, ResolvedDisk found, DiffHeader header, @Nullable String trusted) {
    this.deps = deps;
    this.found = found;
    this.header = header;
    this.trusted = trusted;
  }

  /// For a fast clone it may be a snapshot of the disk that it was made from.
  ///
  /// @throws RefusedException if the target has no such snapshot
  SnapshotRow find() throws IOException {
    if (trusted != null) {
      return named(trusted);
    }
    UUID id = header.fromId();
    CopyOfSnapshot copies = new CopyOfSnapshot(deps.context(), found);
    SnapshotRow known = id == null ? null : copies.find(id);
    if (known == null && id != null) {
      known = copies.findBeneath(id);
    }
    if (known != null) {
      return known;
    }
    if (header.baseDigest() != null) {
      return byContent(header.baseDigest());
    }
    throw unknown(found, header);
  }

  static RefusedException unknown(ResolvedDisk found, DiffHeader header) {
    return new RefusedException(
        ProblemCode.NOT_THE_BASE,
        "disk '" + found.address() + "' has no snapshot that is a copy of " + baseName(header),
        "Send from a common snapshot or the whole disk (--full). If the base was copied by other"
            + " means, send with --base-checksum or name it (--base SNAP).");
  }

  static RefusedException otherContent(ResolvedDisk found, DiffHeader header) {
    return new RefusedException(
        ProblemCode.NOT_THE_BASE,
        "neither disk '"
            + found.address()
            + "' nor its current snapshot has the content of "
            + baseName(header),
        "Send from a common snapshot, or send the whole disk (--full).");
  }

  private static String baseName(DiffHeader header) {
    return header.fromName().isEmpty()
        ? "the stream's base"
        : "'" + header.disk() + "@" + header.fromName() + "'";
  }

  private SnapshotRow named(String name) {
    DiskAddress address = new DiskAddress(found.poolDir().row().name(), found.disk().name(), name);
    return deps.context()
        .read(tx -> tx.snapshot(found.disk().id(), name))
        .filter(row -> row.kind() == SnapshotKind.STORAGE)
        .orElseThrow(() -> Resolver.noSnapshot(address));
  }

  /// Compares the digest with the disk's current snapshot, and then with the disk itself, of which
  /// it takes a snapshot on a match. Any other base must be named explicitly.
  private SnapshotRow byContent(byte[] expected) throws IOException {
    SnapshotRow parent = currentSnapshot();
    if (parent != null && has(parent.name(), expected)) {
      return parent;
    }
    if (!has(null, expected)) {
      throw otherContent(found, header);
    }
    String name =
        freeName(
            header, n -> deps.context().read(tx -> tx.snapshot(found.disk().id(), n)).isEmpty());
    DiskAddress disk = new DiskAddress(found.poolDir().row().name(), found.disk().name(), null);
    SnapshotRow kept =
        deps.operations()
            .onDisk(
                disk,
                again -> {
                  deps.takeSnapshot().take(again, name, PendingRemark.NONE);
                  return named(name);
                });
    // The disk may have changed before the snapshot. A result digest would also detect that.
    if (!header.digestFollows() && !has(name, expected)) {
      throw new RefusedException(
          ProblemCode.NOT_THE_BASE,
          "disk '" + found.address() + "' was written to while its content was compared",
          "Apply the stream again while nothing writes to it.");
    }
    return kept;
  }

  private @Nullable SnapshotRow currentSnapshot() {
    LayerRow active = deps.context().read(tx -> tx.layer(found.disk().activeLayer())).orElse(null);
    UUID parent = active == null ? null : active.parent();
    return parent == null
        ? null
        : deps.context()
            .read(tx -> tx.snapshotOfLayer(parent))
            .filter(row -> row.disk().equals(found.disk().id()))
            .orElse(null);
  }

  private boolean has(@Nullable String snapshot, byte[] expected) throws IOException {
    DiskAddress address =
        new DiskAddress(found.poolDir().row().name(), found.disk().name(), snapshot);
    try (Sources.Opened opened =
        deps.operations()
            .opening(
                address,
                again -> deps.sources().open(again, address, false, UnaryOperator.identity()))) {
      return opened.chain().size() == header.fromSize()
          && DiskDigest.same(
              expected, DiskDigest.of(opened.chain(), deps.context().progress("checksum of base")));
    }
  }

  /// The sender's name for the base, with a suffix if it is taken here.
  static String freeName(DiffHeader header, Predicate<String> free) {
    String wanted = Names.isValid(header.fromName()) ? header.fromName() : "base";
    for (int i = 1; ; i++) {
      String name = i == 1 ? wanted : wanted + "-" + i;
      if (free.test(name)) {
        return name;
      }
    }
  }
}
