// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.snapshot;

import io.varve.engine.DiskAddress;
import io.varve.engine.InvalidRequestException;
import io.varve.engine.ProblemCode;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.store.tree.Family;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.text.Names;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/// Expands `disk@name` or `disk@from..to`. A range includes both ends, and the disk's storage
/// snapshots between them in the chain.
final class SnapshotRange {
  private final Family family;
  private final DiskRow disk;
  private final DiskAddress address;

  SnapshotRange(Family family, DiskRow disk, DiskAddress address) {
    this.family = family;
    this.disk = disk;
    this.address = address;
  }

  /// Returns the snapshots, oldest first.
  List<DiskAddress> select() {
    String name = Resolver.snapshotName(address);
    int dots = name.indexOf(Names.RANGE);
    if (dots < 0 || row(name).isPresent()) {
      return List.of(address);
    }
    SnapshotRow one = require(name.substring(0, dots));
    SnapshotRow other = require(name.substring(dots + Names.RANGE.length()));
    List<DiskAddress> up = between(one, other);
    List<DiskAddress> range = up.isEmpty() ? between(other, one) : up;
    if (range.isEmpty()) {
      throw new InvalidRequestException(
          ProblemCode.INVALID_REQUEST,
          "'" + address + "' is not a range: neither snapshot is an ancestor of the other",
          "Give two snapshots on one branch, or list each one separately.");
    }
    return range;
  }

  private Optional<SnapshotRow> row(String name) {
    return family.storageNames(disk.id()).stream()
        .filter(row -> row.name().equals(name))
        .findFirst();
  }

  private SnapshotRow require(String name) {
    return row(name).orElseThrow(() -> Resolver.noSnapshot(address.diskOnly().at(name)));
  }

  /// The snapshots from `lower` to `upper`; empty if `lower` is not an ancestor of `upper`.
  private List<DiskAddress> between(SnapshotRow lower, SnapshotRow upper) {
    List<DiskAddress> names = new ArrayList<>();
    for (LayerRow layer : family.chain(upper.layer())) {
      SnapshotRow name = family.name(layer.id());
      if (name != null && name.disk().equals(disk.id())) {
        names.add(address.diskOnly().at(name.name()));
      }
      if (layer.id().equals(lower.layer())) {
        return names.reversed();
      }
    }
    return List.of();
  }
}
