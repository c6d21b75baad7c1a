// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.space;

import io.varve.engine.DiskAddress;
import io.varve.engine.InvalidRequestException;
import io.varve.engine.ProblemCode;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.store.tree.Family;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.model.AddressMap;
import io.varve.engine.model.Buckets;
import io.varve.engine.model.NodeRole;
import io.varve.engine.model.SnapshotKind;
import io.varve.engine.model.SnapshotView;
import io.varve.engine.model.SpaceView;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import java.util.stream.LongStream;
import org.jspecify.annotations.Nullable;

/// Builds an [AddressMap] from the cached ranges of each layer.
public final class AddressMaps {

  private record Layer(
      UUID id, String name, NodeRole role, long size, LayerRuns runs, SpaceView space) {}

  private final ResolvedDisk found;
  private final Family family;
  private final LayerSpaces spaces;

  public AddressMaps(ResolvedDisk found, Family family, LayerSpaces spaces) {
    this.found = found;
    this.family = family;
    this.spaces = spaces;
  }

  /// See [io.varve.engine.Space#map].
  ///
  /// @param snapshot null for the disk's current state
  public AddressMap of(
      @Nullable SnapshotView snapshot, long offset, long length, int count, int skip, int limit)
      throws IOException {
    List<LayerRow> chain = family.chain(topLayer(snapshot));
    Layer top =
        snapshot != null && snapshot.kind() == SnapshotKind.COMPUTE
            ? computeSnapshot(chain.getFirst(), snapshot)
            : layer(chain.getFirst());
    if (offset < 0 || offset > top.size() || length < 0 || count < 1 || skip < 0) {
      throw new InvalidRequestException(
          ProblemCode.INVALID_REQUEST,
          "cannot map %d bytes at %d of %d bytes in %d buckets"
              .formatted(length, offset, top.size(), count),
          "Give an offset within the disk, and at least one bucket.");
    }
    Buckets buckets = Buckets.of(offset, Math.min(length, top.size() - offset), count);
    List<AddressMap.Band> bands = new ArrayList<>();
    RangeSet hidden = RangeSet.NONE;
    for (int depth = 0; depth < chain.size() && bands.size() < limit; depth++) {
      Layer layer = depth == 0 ? top : layer(chain.get(depth));
      RangeSet mapped = RangeSet.of(layer.runs());
      if (depth >= skip) {
        bands.add(
            new AddressMap.Band(
                layer.id(),
                layer.name(),
                layer.role(),
                depth,
                layer.space(),
                sums(buckets, mapped, layer.size()),
                sums(buckets, mapped.without(hidden), layer.size())));
      }
      hidden = hidden.plus(mapped);
    }
    return new AddressMap(top.size(), buckets, chain.size(), bands);
  }

  private UUID topLayer(@Nullable SnapshotView snapshot) {
    DiskRow disk = found.disk();
    if (snapshot == null || snapshot.kind() == SnapshotKind.COMPUTE) {
      return disk.activeLayer();
    }
    return family.storageNames(disk.id()).stream()
        .filter(row -> row.id().equals(snapshot.id()))
        .findFirst()
        .orElseThrow(() -> Resolver.noSnapshot(address(snapshot)))
        .layer();
  }

  private static DiskAddress address(SnapshotView snapshot) {
    return DiskAddress.parseDisk(snapshot.disk()).at(snapshot.name());
  }

  private Layer layer(LayerRow row) throws IOException {
    LayerSpaces.LayerSpace read = spaces.of(found.poolDir().file(row));
    SnapshotRow snapshot = family.name(row.id());
    DiskRow owner = family.disk(row.disk());
    String name =
        owner == null || (snapshot == null && row.role() != NodeRole.ACTIVE)
            ? ""
            : found.poolDir().row().name()
                + "/"
                + owner.name()
                + (snapshot == null ? "" : "@" + snapshot.name());
    return new Layer(row.id(), name, row.role(), read.size(), spaces.runs(read), read.space());
  }

  private Layer computeSnapshot(LayerRow image, SnapshotView snapshot) throws IOException {
    LayerSpaces.Inside inside =
        spaces.of(found.poolDir().file(image)).inside().stream()
            .filter(each -> each.name().equals(snapshot.name()))
            .findFirst()
            .orElseThrow(() -> Resolver.noSnapshot(address(snapshot)));
    return new Layer(
        snapshot.id(),
        address(snapshot).toString(),
        NodeRole.SNAPSHOT,
        inside.size(),
        inside.covers(),
        inside.space());
  }

  /// @param size of the layer; its last range marks everything beyond that as hidden
  private static List<Long> sums(Buckets buckets, RangeSet ranges, long size) {
    long[] sums = new long[buckets.count()];
    for (int i = 0; i < ranges.count(); i++) {
      buckets.add(sums, ranges.start(i), Math.min(ranges.end(i), size));
    }
    return LongStream.of(sums).boxed().toList();
  }
}
