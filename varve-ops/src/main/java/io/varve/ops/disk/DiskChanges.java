// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.disk;

import io.varve.api.ApiException;
import io.varve.api.disk.CreateDisk;
import io.varve.api.disk.Disk;
import io.varve.api.disk.RenameDisk;
import io.varve.api.disk.ResizeDisk;
import io.varve.api.disk.ResizePreview;
import io.varve.api.disk.ResizedDisk;
import io.varve.engine.DiskAddress;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.DiskView;
import io.varve.ops.Addresses;
import io.varve.ops.BitmapWarnings;
import io.varve.ops.ByteSize;
import io.varve.ops.OperationContext;
import io.varve.ops.machine.VmResults;
import java.util.List;
import java.util.Objects;
import java.util.function.LongUnaryOperator;

/// Creates, renames and resizes disks.
final class DiskChanges {
  private DiskChanges() {}

  static Disk create(CreateDisk request, OperationContext context) {
    long size;
    long clusterSize;
    try {
      size = DiskSizes.parse(request.size());
      clusterSize = request.clusterSize() == null ? 0 : ByteSize.parse(request.clusterSize());
    } catch (IllegalArgumentException e) {
      throw ApiException.usage(String.valueOf(e.getMessage()), null);
    }
    Target target = Target.of(context, request.pool(), request.name());
    if (clusterSize > Integer.MAX_VALUE || (clusterSize == 0 && request.clusterSize() != null)) {
      throw ApiException.usage("unsupported cluster size", "choose 512 to 2M");
    }
    DiskSpec spec =
        new DiskSpec(
            DiskSizes.roundUp(size),
            (int) clusterSize,
            request.extendedL2() ? Boolean.TRUE : null,
            Objects.requireNonNullElse(request.qcow2Version(), 3),
            request.formatDevice());
    return DiskResults.disk(context.varve().disks().create(target.pool(), target.name(), spec));
  }

  static Disk rename(RenameDisk request, OperationContext context) {
    DiskAddress disk = Addresses.disk(request.pool(), request.disk());
    DiskView renamed = context.varve().disks().rename(disk, request.name());
    VmResults.membership(context.varve(), renamed).forEach(context::warn);
    return DiskResults.disk(renamed);
  }

  static ResizePreview previewResize(ResizeDisk request, OperationContext context) {
    LongUnaryOperator size = parseSize(request);
    DiskView disk = context.varve().disks().show(Addresses.disk(request.pool(), request.disk()));
    long newSize = size.applyAsLong(disk.size());
    bitmaps(disk, newSize).report(context);
    return new ResizePreview(disk.address(), disk.size(), newSize);
  }

  /// libvirt cannot combine the bitmaps of layers that differ in size.
  private static BitmapWarnings bitmaps(DiskView disk, long newSize) {
    if (newSize < disk.size()) {
      return BitmapWarnings.of("shrinking invalidates", List.of(disk));
    }
    return newSize > disk.size() && disk.depth() > 1
        ? BitmapWarnings.of("growing after a snapshot may invalidate", List.of(disk))
        : BitmapWarnings.NONE;
  }

  /// Returns the function from a disk's size to its new size.
  private static LongUnaryOperator parseSize(ResizeDisk request) {
    boolean relative = request.size().startsWith("+");
    long given;
    try {
      given =
          relative ? ByteSize.parse(request.size().substring(1)) : DiskSizes.parse(request.size());
    } catch (IllegalArgumentException e) {
      throw ApiException.usage(
          "SIZE: " + e.getMessage(), "give the new size (80G), or the amount to add (+10G)");
    }
    return size -> DiskSizes.roundUp(relative ? size + given : given);
  }

  static ResizedDisk resize(ResizeDisk request, OperationContext context) {
    LongUnaryOperator size = parseSize(request);
    DiskAddress disk = Addresses.disk(request.pool(), request.disk());
    DiskView before = context.varve().disks().show(disk);
    long newSize = size.applyAsLong(before.size());
    BitmapWarnings bitmaps = bitmaps(before, newSize);
    DiskView after = context.varve().disks().resize(disk, newSize, request.shrink());
    bitmaps.report(context);
    return new ResizedDisk(DiskResults.disk(after), before.size());
  }
}
