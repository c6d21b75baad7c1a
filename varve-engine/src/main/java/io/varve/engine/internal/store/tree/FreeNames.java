// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.tree;

import io.varve.engine.AlreadyExistsException;
import io.varve.engine.DamagedException;
import io.varve.engine.ProblemCode;
import io.varve.engine.VarveException;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.model.SnapshotKind;
import io.varve.engine.text.Names;
import io.varve.image.CorruptImageException;
import io.varve.image.WrongFormatException;
import io.varve.image.qcow2.Qcow2Layer;
import java.io.IOException;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;

/// Checks that names for new disks and snapshots are unused.
public record FreeNames(Context context) {
  /// For this many names, one scan of the pool is faster than a lookup of each.
  private static final int MANY = 32;

  /// Refuses if a storage or compute snapshot of the disk has this name.
  public void require(ResolvedDisk found, String name) throws IOException {
    require(found, name, "Choose another name, or delete it first.");
  }

  public void require(ResolvedDisk found, String name, String cure) throws IOException {
    DiskRow disk = found.disk();
    Optional<SnapshotRow> row = context.read(tx -> tx.snapshot(disk.id(), name));
    boolean taken = row.isPresent() && row.get().kind() == SnapshotKind.STORAGE;
    if (!taken) {
      LayerRow active = Layers.active(context, disk);
      try (Qcow2Layer layer = LayerFiles.openToInspect(found.poolDir().file(active))) {
        taken = layer.snapshots().list().stream().anyMatch(s -> s.name().equals(name));
      } catch (CorruptImageException | WrongFormatException e) {
        if (!found.poolDir().virtual()) {
          throw e;
        }
        VarveException damage = Problems.of(e);
        throw new DamagedException(
            damage.code(),
            damage.reason(),
            "The active layer is damaged. Revert the disk to a snapshot, without --keep-as.",
            e);
      }
    }
    if (taken) {
      throw new AlreadyExistsException(
          ProblemCode.SNAPSHOT_EXISTS,
          "a snapshot '" + found.address() + "@" + name + "' already exists",
          cure);
    }
  }

  /// Derives a valid, unused name from one that another program assigned, and adds it to `taken`.
  public static String derive(String given, Set<String> taken) {
    String plain =
        given
            .strip()
            .replaceAll("[^\\p{L}\\p{M}\\p{N}._-]+|\\.{2,}", "-")
            .replaceFirst("^[._-]+", "");
    String cut = plain.substring(0, Math.min(50, plain.length()));
    String stem = Names.isValid(cut) ? cut : "snapshot";
    String name = stem;
    for (int i = 2; !taken.add(name); i++) {
      name = stem + "-" + i;
    }
    return name;
  }

  /// @throws AlreadyExistsException if one of the names is taken, or two are the same
  public void requireForDisks(PoolDirectory poolDir, List<String> names) {
    Set<String> taken = new HashSet<>();
    context.write(tx -> {
      if (names.size() < MANY) {
        names.stream()
            .filter(name -> tx.disk(poolDir.row().id(), name).isPresent())
            .forEach(taken::add);
      } else {
        tx.disksOfPool(poolDir.row().id()).forEach(disk -> taken.add(disk.name()));
      }
    });
    for (String name : names) {
      if (taken.contains(name)) {
        throw diskExists(poolDir, name);
      }
    }
    if (names.stream().distinct().count() < names.size()) {
      throw new AlreadyExistsException(
          ProblemCode.DISK_EXISTS, "the names of the new disks are not unique", "");
    }
  }

  public static AlreadyExistsException diskExists(PoolDirectory poolDir, String name) {
    return new AlreadyExistsException(
        ProblemCode.DISK_EXISTS,
        "a disk '" + poolDir.row().name() + "/" + name + "' already exists",
        "Choose another name.");
  }
}
