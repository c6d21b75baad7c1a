// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.lifecycle;

import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.store.row.RowType;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Marks a disk as created for a clone of a VM.
///
/// @param vm the id of the clone. The row means nothing for another VM that gets the disk
/// @param template the id of the VM that was cloned
/// @param expires when upkeep deletes the clone; null for never
/// @param identity null for an exact copy, empty for a seed alone, and otherwise the settings of
///   its preparation
/// @param versions what it was cloned from and moved to, oldest first; empty unless it is a fast
///   clone
/// @param excluded resets leave it as it is
public record CloneRow(
    UUID disk,
    UUID vm,
    @Nullable UUID template,
    @Nullable Instant expires,
    @Nullable String identity,
    List<Version> versions,
    boolean excluded) {

  public static final RowType<CloneRow> ROWS =
      RowType.<CloneRow>of(
              "clone",
              CloneRow::disk,
              (row, out) ->
                  out.id(row.disk)
                      .id(row.vm)
                      .id(row.template)
                      .number(StoredValues.millis(row.expires))
                      .text(row.identity)
                      .texts(row.versions.stream().map(Version::encode).toList())
                      .flag(row.excluded),
              in ->
                  new CloneRow(
                      in.id(),
                      in.id(),
                      in.idOrNull(),
                      StoredValues.time(in.numberOrNull()),
                      in.textOrNull(),
                      in.texts().stream().map(Version::decode).toList(),
                      in.flag()))
          .ownedBy(CloneRow::disk);

  private static final int MAX_VERSIONS = 32;

  /// Both are the layers of snapshots, which keep their ids in a merge.
  ///
  /// @param snapshot the template's
  /// @param start what a reset returns to: the same, or the clone's own after its preparation; null
  ///   until that has ended
  public record Version(UUID snapshot, @Nullable UUID start) {
    private String encode() {
      return start == null ? snapshot.toString() : snapshot + " " + start;
    }

    private static Version decode(String text) {
      String[] ids = text.split(" ", 2);
      return new Version(UUID.fromString(ids[0]), ids.length == 1 ? null : UUID.fromString(ids[1]));
    }
  }

  public static Optional<CloneRow> of(CatalogTx tx, DiskRow disk, @Nullable UUID vm) {
    return ROWS.in(tx, disk.pool()).get(disk.id()).filter(row -> row.vm.equals(vm));
  }

  public void store(CatalogTx tx, DiskRow owner) {
    ROWS.in(tx, owner.pool()).put(this);
  }

  /// True if a program has changed the guest before its first start.
  public boolean isPrepared() {
    return identity != null && !identity.isEmpty();
  }

  /// The version that the disk is on, which an undone reset makes an earlier one. Empty if its
  /// start has been deleted: merges and compaction change a layer that is no longer a snapshot.
  public Optional<Version> current(CatalogTx tx, List<LayerRow> chain) {
    for (LayerRow layer : chain) {

      for (Version version : versions.reversed()) {
        UUID start = version.start;
        // The disk may have absorbed a deleted version, and show an older one beneath it.
        if (start == null || tx.snapshotOfLayer(start).isEmpty()) {
          break;
        }
        if (start.equals(layer.id())) {
          return Optional.of(version);
        }
      }
    }
    return Optional.empty();
  }

  /// Makes a version the latest one.
  public CloneRow with(Version version) {
    List<Version> all = new ArrayList<>(versions);
    all.removeIf(each -> each.snapshot.equals(version.snapshot));
    all.add(version);
    return new CloneRow(
        disk,
        vm,
        template,
        expires,
        identity,
        List.copyOf(all.subList(Math.max(0, all.size() - MAX_VERSIONS), all.size())),
        excluded);
  }

  public CloneRow withExpiry(@Nullable Instant time) {
    return new CloneRow(disk, vm, template, time, identity, versions, excluded);
  }

  public CloneRow withExcluded(boolean value) {
    return new CloneRow(disk, vm, template, expires, identity, versions, value);
  }
}
