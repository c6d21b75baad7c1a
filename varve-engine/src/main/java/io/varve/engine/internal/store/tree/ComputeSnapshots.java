// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.tree;

import io.varve.engine.DiskAddress;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.model.SnapshotKind;
import io.varve.image.qcow2.InternalSnapshot;
import io.varve.image.qcow2.Qcow2Layer;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Reconciles an image's internal snapshots with the metadata. The image is authoritative; the
/// metadata adds their parents, which plain qcow2 does not record.
public final class ComputeSnapshots {
  private static final String ID_MARK = "#";

  private ComputeSnapshots() {}

  /// Finds a snapshot by name, or else by an ID written as `#7`. IDs need the prefix because names
  /// can be numeric too, and a deleted name must not match another snapshot's ID.
  ///
  /// @throws io.varve.engine.NotFoundException if there is none
  public static InternalSnapshot find(Qcow2Layer layer, String nameOrMark, DiskAddress address)
      throws IOException {
    List<InternalSnapshot> all = layer.snapshots().list();
    requireOne(all, nameOrMark, address);
    return find(all, nameOrMark).orElseThrow(() -> Resolver.noSnapshot(address));
  }

  /// Refuses an ambiguous name. QEMU allows duplicates.
  private static void requireOne(List<InternalSnapshot> all, String name, DiskAddress address) {
    List<String> ids =
        all.stream().filter(s -> s.name().equals(name)).map(InternalSnapshot::id).toList();
    if (ids.size() > 1) {
      throw new RefusedException(
          ProblemCode.INVALID_REQUEST,
          "'%s' names %d snapshots inside the image, with the ids %s"
              .formatted(address, ids.size(), String.join(", ", ids)),
          "Give the id instead of the name: "
              + new DiskAddress(address.pool(), address.disk(), ID_MARK + ids.getFirst())
              + ".");
    }
  }

  public static Optional<InternalSnapshot> find(List<InternalSnapshot> all, String nameOrMark) {
    return all.stream()
        .filter(s -> s.name().equals(nameOrMark))
        .findFirst()
        .or(() -> all.stream().filter(s -> isMark(nameOrMark, s.id())).findFirst());
  }

  /// The snapshot's unambiguous `#ID` reference.
  public static String mark(InternalSnapshot entry) {
    return ID_MARK + entry.id();
  }

  /// True if the text is the `#ID` reference for this ID.
  public static boolean isMark(String text, @Nullable String id) {
    return text.equals(ID_MARK + id);
  }

  /// The rows of an image's snapshots. Missing rows are derived from the image.
  public static List<SnapshotRow> rows(
      List<InternalSnapshot> inFile, List<SnapshotRow> known, DiskRow disk) {
    return inFile.stream().map(entry -> row(entry, known, disk)).toList();
  }

  private static SnapshotRow row(InternalSnapshot entry, List<SnapshotRow> known, DiskRow disk) {
    return known.stream()
        .filter(row -> isOf(row, entry))
        .findFirst()
        .orElseGet(() ->
            new SnapshotRow(
                idOf(disk, entry),
                disk.id(),
                entry.name(),
                SnapshotKind.COMPUTE,
                disk.activeLayer(),
                entry.id(),
                false,
                entry.lineage() == null ? null : entry.lineage().parentId(),
                entry.lineage() != null,
                entry.takenAt().toEpochMilli()));
  }

  /// A deterministic ID, which survives the loss of the catalog.
  public static UUID idOf(DiskRow disk, InternalSnapshot entry) {
    String name = disk.id() + "@" + entry.id() + "@" + entry.takenAt();
    return UUID.nameUUIDFromBytes(name.getBytes(StandardCharsets.UTF_8));
  }

  /// The internal ID of the snapshot that the image marks as current. Null if there is none, or if
  /// QEMU, which does not update the mark, has taken a later snapshot.
  public static @Nullable String current(List<InternalSnapshot> inFile) {
    return inFile.stream()
        .filter(entry -> entry.lineage() != null && entry.lineage().current())
        .filter(entry ->
            inFile.stream()
                .noneMatch(
                    other -> other.lineage() == null && other.takenAt().isAfter(entry.takenAt())))
        .map(InternalSnapshot::id)
        .findFirst()
        .orElse(null);
  }

  /// True if the snapshot was copied from the one with this ID.
  public static boolean isCopyOf(InternalSnapshot entry, UUID elsewhere) {
    return entry.lineage() != null && elsewhere.equals(entry.lineage().origin());
  }

  public static boolean isOf(SnapshotRow row, InternalSnapshot entry) {
    return row.kind() == SnapshotKind.COMPUTE
        && entry.id().equals(row.internalId())
        && entry.name().equals(row.name());
  }

  /// Synchronizes a disk's snapshot rows with its image: deletes the rows of snapshots that no
  /// longer exist, and adds rows for those that another program created.
  public static void align(CatalogTx tx, DiskRow disk, List<InternalSnapshot> inFile) {
    List<SnapshotRow> known =
        tx.snapshots(disk.id()).stream().filter(r -> r.kind() == SnapshotKind.COMPUTE).toList();
    for (SnapshotRow row : known) {
      if (inFile.stream().noneMatch(entry -> isOf(row, entry))) {
        tx.deleteSnapshot(row.id());
      }
    }
    for (SnapshotRow row : rows(inFile, known, disk)) {
      if (known.stream().noneMatch(k -> k.id().equals(row.id()))) {
        tx.insert(row);
      }
    }
  }
}
