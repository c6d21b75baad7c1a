// SPDX-License-Identifier: Apache-2.0
package io.varve.image.qcow2;

import io.varve.image.ImageException;
import io.varve.image.qcow2.format.HeaderArea;
import io.varve.image.qcow2.format.HeaderUpdate;
import io.varve.image.qcow2.format.HeaderUpdate.SectorWrite;
import io.varve.image.qcow2.format.Qcow2FormatException;
import io.varve.image.storage.Storage;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;

/// The first cluster of an image in its file: header, extensions and backing name.
final class HeaderFile {
  private static final int FIRST_READ = HollowClusters.START;
  private static final int CLUSTER_BITS_AT = 20;
  private static final int MIN_BITS = 9;
  private static final int MAX_BITS = 21;

  private HeaderFile() {}

  /// Reads and validates the header area. It tries the start of the cluster first: the rest is
  /// nearly always a hole, which the kernel would have to fill with zeros.
  static HeaderArea read(Storage storage) throws IOException {
    ByteBuffer start = ByteBuffer.allocate(FIRST_READ);
    storage.read(0, start);
    HeaderArea area = HeaderArea.parseStart(start.flip());
    if (area != null) {
      return area;
    }
    try {
      return HeaderArea.parse(ByteBuffer.wrap(bytes(storage)));
    } catch (Qcow2FormatException e) {
      throw FormatErrors.named(storage.name(), e);
    }
  }

  /// Reads it leniently for a check, which reports some kinds of damage itself.
  static HeaderArea readForCheck(Storage storage) throws IOException {
    try {
      HeaderArea area = HeaderArea.inspect(ByteBuffer.wrap(bytes(storage)));
      area.requireSupported();
      return area;
    } catch (Qcow2FormatException e) {
      throw FormatErrors.named(storage.name(), e);
    }
  }

  /// Updates the header area atomically and durably: a crash leaves the old area or the new one.
  ///
  /// @throws ImageException if the new area does not fit; nothing has changed then
  static HeaderArea change(Storage storage, UnaryOperator<HeaderArea> change) throws IOException {
    return change(storage, change, null);
  }

  /// Like [#change(Storage, UnaryOperator)], with the extensions where QEMU would write them.
  ///
  /// @param kept the area as QEMU would hold it in memory since opening the image; null for Varve's
  ///   order
  static HeaderArea change(
      Storage storage, UnaryOperator<HeaderArea> change, @Nullable HeaderArea kept)
      throws IOException {
    byte[] old = bytes(storage);
    try {
      HeaderArea changed = change.apply(HeaderArea.parse(ByteBuffer.wrap(old)));
      HeaderArea next = kept == null ? changed : changed.asQemuWrites(kept);
      List<SectorWrite> plan =
          kept == null ? HeaderUpdate.plan(old, next) : HeaderUpdate.planAsOrdered(old, next);
      for (SectorWrite write : plan) {
        storage.write(write.position(), write.bytes().buffer());
        if (write.flushAfter()) {
          storage.flush();
        }
      }
      return next;
    } catch (Qcow2FormatException e) {
      throw FormatErrors.named(storage.name(), e);
    }
  }

  /// Reads the first cluster, zero-padded beyond the end of the file as in QEMU. The cluster size
  /// is validated before use.
  private static byte[] bytes(Storage storage) throws IOException {
    ByteBuffer start = ByteBuffer.allocate(FIRST_READ);
    storage.read(0, start);
    int bits = start.getInt(CLUSTER_BITS_AT);
    if (storage.size() == 0 || bits < MIN_BITS || bits > MAX_BITS) {
      return start.array();
    }
    ByteBuffer cluster = ByteBuffer.allocate(1 << bits);
    if (HollowClusters.isHollow(storage, 0, cluster.capacity(), start)) {
      return cluster.put(start.flip()).array();
    }
    storage.read(0, cluster);
    return cluster.array();
  }
}
