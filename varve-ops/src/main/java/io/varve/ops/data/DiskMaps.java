// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.data;

import io.varve.api.ApiException;
import io.varve.api.data.Extent;
import io.varve.api.data.ExtentList;
import io.varve.api.data.LayerBand;
import io.varve.api.data.LayerMap;
import io.varve.api.data.LocateRange;
import io.varve.api.data.MapLayers;
import io.varve.api.data.StorageKind;
import io.varve.api.snapshot.TreeRole;
import io.varve.engine.DiskAddress;
import io.varve.engine.Varve;
import io.varve.engine.model.AddressMap;
import io.varve.engine.model.Buckets;
import io.varve.engine.model.WhereExtent;
import io.varve.image.ExtentKind;
import io.varve.ops.Addresses;
import io.varve.ops.Enums;
import io.varve.ops.OperationContext;
import io.varve.ops.Page;
import io.varve.ops.disk.DiskResults;
import java.util.List;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/// Shows which layers hold the bytes of a disk.
final class DiskMaps {
  private DiskMaps() {}

  static ExtentList locate(LocateRange request, OperationContext context) {
    DiskAddress source = Addresses.of(request.pool(), request.disk(), request.snapshot());
    Long start = request.start();
    long length =
        request.length() != null
            ? request.length()
            : start != null ? 1 : size(context.varve(), source);
    List<WhereExtent> all =
        context.varve().data().where(source, start == null ? 0 : start, length).stream()
            .filter(extent -> !request.data() || extent.kind() != ExtentKind.NONE)
            .toList();
    Page<WhereExtent> page = Page.of(all, request.limit(), request.offset());
    return new ExtentList(
        source.toString(), page.items().stream().map(DiskMaps::extent).toList(), page.total());
  }

  static long size(Varve varve, DiskAddress source) {
    return source.snapshot() == null
        ? varve.disks().show(source).size()
        : varve.snapshots().show(source).size();
  }

  private static Extent extent(WhereExtent extent) {
    return new Extent(
        extent.start(),
        extent.length(),
        Enums.convert(extent.kind(), StorageKind.class),
        extent.depth() < 0 ? null : extent.depth(),
        extent.layer(),
        extent.layerName().isEmpty() ? null : extent.layerName(),
        extent.hostOffset() < 0 ? null : extent.hostOffset(),
        Objects.toString(extent.file(), null));
  }

  static LayerMap layers(MapLayers request, OperationContext context) {
    AddressMap map =
        context
            .varve()
            .space()
            .map(
                Addresses.of(request.pool(), request.disk(), request.snapshot()),
                Objects.requireNonNullElse(request.start(), 0L),
                Objects.requireNonNullElse(request.length(), Long.MAX_VALUE),
                buckets(request.buckets()),
                bounded("offset", request.offset(), 0, 0, Integer.MAX_VALUE),
                bounded("limit", request.limit(), 64, 1, 256));
    Buckets buckets = map.buckets();
    return new LayerMap(
        map.size(),
        buckets.offset(),
        buckets.length(),
        buckets.bucketBytes(),
        map.layers().stream().map(DiskMaps::band).toList(),
        map.depth());
  }

  private static LayerBand band(AddressMap.Band band) {
    return new LayerBand(
        band.id(),
        band.name().isEmpty() ? null : band.name(),
        Enums.convert(band.role(), TreeRole.class),
        band.depth(),
        DiskResults.space(band.space()),
        band.mappedBytes(),
        band.visibleBytes());
  }

  /// The number of buckets that a request asks for.
  static int buckets(@Nullable Integer given) {
    return bounded("buckets", given, 256, 1, 1024);
  }

  static int bounded(String field, @Nullable Integer given, int byDefault, int least, int most) {
    if (given != null && (given < least || given > most)) {
      throw ApiException.usage(
          "`%s` is out of range: %d".formatted(field, given),
          "give %d to %d".formatted(least, most));
    }
    return given == null ? byDefault : given;
  }
}
