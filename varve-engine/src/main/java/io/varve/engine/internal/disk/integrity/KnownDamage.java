// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.integrity;

import io.varve.engine.DamagedException;
import io.varve.engine.DiskAddress;
import io.varve.engine.ProblemCode;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.integrity.Damage;
import io.varve.engine.internal.disk.space.RangeSet;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.tree.Family;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.model.NodeRole;
import io.varve.engine.text.Count;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.storage.LockMode;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.function.Predicate;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;

/// The damage that verification has recorded, and who is affected by it.
public record KnownDamage(Context context) {

  /// The damaged layers of a pool.
  Map<LayerRow, ChecksumRow> layers(PoolDirectory poolDir) {
    return context.read(tx -> {
      Map<LayerRow, ChecksumRow> damaged = new LinkedHashMap<>();
      for (ChecksumRow row : ChecksumRow.ROWS.in(tx, poolDir.row().id()).list()) {
        if (row.isDamaged()) {
          tx.layer(row.layer()).ifPresent(layer -> damaged.put(layer, row));
        }
      }
      return damaged;
    });
  }

  /// The damaged layers in the family of this layer.
  private Map<LayerRow, ChecksumRow> inFamily(UUID member) {
    return context.read(tx -> {
      Map<LayerRow, ChecksumRow> damaged = new LinkedHashMap<>();
      for (LayerRow layer :
          tx.layer(member).map(row -> tx.layersOfFamily(row.family())).orElse(List.of())) {
        ChecksumRow.of(tx, layer)
            .filter(ChecksumRow::isDamaged)
            .ifPresent(row -> damaged.put(layer, row));
      }
      return damaged;
    });
  }

  /// All damage of a pool.
  public List<Damage> all(PoolDirectory poolDir) throws IOException {
    List<Damage> all = of(poolDir, _ -> true);
    all.addAll(new StateFileChecksums(context, poolDir).damage());
    return all;
  }

  List<Damage> of(PoolDirectory poolDir, Predicate<LayerRow> which) throws IOException {
    List<Damage> all = new ArrayList<>(new WrittenSnapshots(context, poolDir).damage(which));
    for (Map.Entry<LayerRow, ChecksumRow> each : layers(poolDir).entrySet()) {
      if (which.test(each.getKey())) {
        Damage damage = describe(poolDir, each.getKey(), each.getValue());
        if (!damage.affected().isEmpty()) {
          all.add(damage);
        }
      }
    }
    return all;
  }

  /// The guest ranges that are known to be damaged as a layer shows them. Opens no file if the pool
  /// has no damage.
  public RangeSet in(PoolDirectory poolDir, UUID top) throws IOException {
    RangeSet ranges = RangeSet.NONE;
    for (Map.Entry<LayerRow, ChecksumRow> each : inFamily(top).entrySet()) {
      ranges = ranges.plus(shown(poolDir, each.getKey(), each.getValue(), top));
    }
    return ranges;
  }

  /// True if a snapshot's data or a file of its VM state is known to be damaged.
  public boolean affects(PoolDirectory poolDir, SnapshotRow snapshot) throws IOException {
    return !in(poolDir, snapshot.layer()).isEmpty()
        || new StateFileChecksums(context, poolDir)
            .damagedFiles().stream()
                .flatMap(file -> file.disks().stream())
                .anyMatch(member -> member.snapshot().equals(snapshot.id()));
  }

  /// Compares files of a VM snapshot of these disks with their checksums, before they are restored.
  ///
  /// @throws DamagedException if one is damaged
  public void requireIntact(List<ResolvedDisk> disks, List<Path> files) throws IOException {
    for (PoolDirectory poolDir : disks.stream().map(ResolvedDisk::poolDir).distinct().toList()) {
      StateFileChecksums checksums = new StateFileChecksums(context, poolDir);
      checksums.verify(files);
      for (Damage damage : checksums.damage()) {
        if (files.contains(damage.file())) {
          throw new DamagedException(
              ProblemCode.CORRUPT_IMAGE,
              damage.describe(damage.file().toString()),
              damage.fix(poolDir.row().name()));
        }
      }
    }
  }

  private RangeSet shown(PoolDirectory poolDir, LayerRow damaged, ChecksumRow row, UUID top)
      throws IOException {
    Family family = context.read(tx -> Family.read(tx, damaged.family()));
    LayerRow reader = family.layer(top);
    return reader == null || !family.branch(damaged.id()).contains(top)
        ? RangeSet.NONE
        : DamageReach.of(poolDir, family, damaged, row.damaged(), row.altered())
            .getOrDefault(reader, RangeSet.NONE);
  }

  /// Refuses to read a range of a layer that is known to be damaged.
  ///
  /// @throws DamagedException if it is
  public void requireNone(PoolDirectory poolDir, UUID top, RangeSet ranges) throws IOException {
    for (Map.Entry<LayerRow, ChecksumRow> each : inFamily(top).entrySet()) {
      if (!shown(poolDir, each.getKey(), each.getValue(), top).within(ranges).isEmpty()) {
        throw refusal(poolDir, each.getKey());
      }
    }
  }

  /// Refuses to copy a range of a disk or of a snapshot if it includes known damage, which the copy
  /// would turn into good data.
  ///
  /// @throws DamagedException if it does
  public void requireNone(ResolvedDisk disk, DiskAddress source, RangeSet ranges)
      throws IOException {
    String name = source.snapshot();
    UUID top =
        name == null
            ? disk.disk().activeLayer()
            : context
                .read(tx -> tx.snapshot(disk.disk().id(), name))
                .map(SnapshotRow::layer)
                .orElse(disk.disk().activeLayer());
    new WrittenSnapshots(context, disk.poolDir()).requireNone(top);
    requireRecordedSize(disk.poolDir(), top);
    requireNone(disk.poolDir(), top, ranges);
  }

  /// Refuses to send the difference between two layers if it includes damaged data.
  ///
  /// @param base null if all of `top` is sent
  /// @throws DamagedException if it does
  public void requireNone(PoolDirectory poolDir, UUID top, @Nullable UUID base) throws IOException {
    requireRecordedSize(poolDir, top);
    requireUnmodified(poolDir, top);
    if (base != null) {
      requireUnmodified(poolDir, base);
    }
    if (in(poolDir, top).isEmpty()) {
      return;
    }
    Family family = new LayerVerifier(context).familyOf(top);
    List<LayerRow> newer = family.chain(top);
    List<LayerRow> older = base == null ? List.of() : family.chain(base);
    RangeSet sent = older.isEmpty() ? RangeSet.ALL : RangeSet.NONE;
    try (LayerReader reader = new LayerReader(poolDir, family, LockMode.NONE)) {
      RangeSet damaged = in(poolDir, top);
      for (LayerRow row : older.isEmpty() ? older : family.layers()) {
        if (newer.contains(row) != older.contains(row)) {
          // A damaged index may have lost what its layer held.
          RangeSet.Builder broken = new RangeSet.Builder();
          sent =
              sent.plus(reader.held(row, damaged, broken))
                  .plus(broken.build())
                  .plus(RangeSet.of(reader.layer(row).size(), Long.MAX_VALUE))
                  .plus(
                      context
                          .read(tx -> ChecksumRow.of(tx, row))
                          .map(ChecksumRow::damaged)
                          .orElse(RangeSet.NONE));
        }
      }
    }
    requireNone(poolDir, top, sent);
  }

  /// Refuses a chain with a layer that another program has changed. A difference would lack that
  /// change, although the disk has it.
  void requireUnmodified(PoolDirectory poolDir, UUID top) throws IOException {
    new WrittenSnapshots(context, poolDir).requireNone(top);
    for (Map.Entry<LayerRow, ChecksumRow> each : inFamily(top).entrySet()) {
      LayerRow layer = each.getKey();
      if (each.getValue().modified()
          && new LayerVerifier(context).familyOf(layer.id()).branch(layer.id()).contains(top)
          && !describe(poolDir, layer, each.getValue()).affected().isEmpty()) {
        throw refusal(poolDir, layer);
      }
    }
  }

  /// A header with too large a size damages no block, but the replica would keep that size.
  private void requireRecordedSize(PoolDirectory poolDir, UUID top) throws IOException {
    for (LayerRow layer : inFamily(top).keySet()) {
      if (layer.id().equals(top)) {
        try (Qcow2Layer open = LayerFiles.openToInspect(poolDir.file(layer))) {
          if (open.size() != new ChecksumFiles(poolDir).header(top).size()) {
            throw refusal(poolDir, layer);
          }
        } catch (ChecksumFiles.Invalid _) {
          // Damaged checksums are no reason to stop the backups.
        }
      }
    }
  }

  DamagedException refusal(PoolDirectory poolDir, LayerRow layer) throws IOException {
    ChecksumRow row = context.read(tx -> ChecksumRow.of(tx, layer)).orElse(null);
    Damage damage = row == null ? null : describe(poolDir, layer, row);
    return new DamagedException(
        ProblemCode.CORRUPT_IMAGE,
        damage == null
            ? "layer %s is damaged".formatted(layer.id())
            : damage.describe("layer " + layer.id()),
        damage == null ? Damage.cure(poolDir.row().name()) : damage.fix(poolDir.row().name()));
  }

  private Damage describe(PoolDirectory poolDir, LayerRow layer, ChecksumRow row)
      throws IOException {
    Family family = context.read(tx -> Family.read(tx, layer.family()));
    Map<LayerRow, RangeSet> reached =
        DamageReach.of(poolDir, family, layer, row.damaged(), row.altered());
    if (row.problem() != null) {
      Set<UUID> branch = family.branch(layer.id());
      family.layers().stream()
          .filter(each -> branch.contains(each.id()) && each.role() != NodeRole.RETIRED)
          .forEach(each -> reached.putIfAbsent(each, RangeSet.NONE));
    }
    List<Damage.Affected> affected = new ArrayList<>();
    reached.forEach((each, ranges) ->
        affected.add(new Damage.Affected(name(poolDir, family, each), list(ranges))));
    long blocks = row.damaged().bytes() / Blocks.SIZE;
    String mismatch =
        Count.of(blocks, "block")
            + (blocks == 1 ? " does not match its checksum" : " do not match their checksums");
    String problem = row.problem();
    DiskRow disk = family.disk(layer.disk());
    return new Damage(
        poolDir.file(layer),
        problem == null ? mismatch : blocks == 0 ? problem : problem + ", and " + mismatch,
        affected,
        row.modified(),
        disk == null ? null : disk.name());
  }

  private String name(PoolDirectory poolDir, Family family, LayerRow layer) {
    SnapshotRow snapshot = family.name(layer.id());
    DiskRow disk = family.disk(snapshot == null ? layer.disk() : snapshot.disk());
    if (disk == null) {
      return "a deleted disk of pool " + poolDir.row().name();
    }
    String address = poolDir.row().name() + "/" + disk.name();
    if (layer.role() == NodeRole.DELETED) {
      return "a deleted snapshot of " + address;
    }
    return snapshot == null ? address : address + "@" + snapshot.name();
  }

  private static List<Damage.Range> list(RangeSet ranges) {
    return IntStream.range(0, ranges.count())
        .mapToObj(i -> new Damage.Range(ranges.start(i), ranges.end(i) - ranges.start(i)))
        .toList();
  }
}
