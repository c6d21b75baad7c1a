// SPDX-License-Identifier: Apache-2.0
package io.varve.image.qcow2.format;

import java.nio.ByteBuffer;
import java.util.Optional;
import java.util.UUID;

/// The header extension that names a layer's redo log. It counts only while the autoclear bit
/// [FeatureBits#REDO] is set. All integers are big endian.
///
/// | bytes | field |
/// |---|---|
/// | 0-15 | log id |
/// | 16-23 | hash of the writer's host |
/// | 24-31 | hash of that host's boot id |
/// | 32-39 | inode number of the layer, to distinguish it from a copy |
/// | 40-43 | user id of the log's owner |
public record RedoExtension(UUID log, long host, long boot, long inode, int owner) {
  /// "VRDO".
  public static final int MAGIC = 0x5652444f;

  private static final int LENGTH = 44;

  /// The log that may contain changes which the file lacks.
  public static Optional<RedoExtension> pendingIn(HeaderArea area) {
    Bytes data = isMarked(area) ? area.extension(MAGIC).orElse(null) : null;
    if (data == null || data.length() < LENGTH) {
      return Optional.empty();
    }
    ByteBuffer in = data.buffer();
    UUID log = new UUID(in.getLong(), in.getLong());
    return Optional.of(
        new RedoExtension(log, in.getLong(), in.getLong(), in.getLong(), in.getInt()));
  }

  private static boolean isMarked(HeaderArea area) {
    return (area.header().autoclear() & FeatureBits.REDO) != 0;
  }

  /// Drops an extension that no longer applies, which makes space for a longer identity.
  public static HeaderArea withoutStale(HeaderArea area) {
    return isMarked(area) ? area : area.without(MAGIC);
  }

  /// The header with this extension and its autoclear bit.
  public HeaderArea addTo(HeaderArea area) {
    ByteBuffer out = ByteBuffer.allocate(LENGTH);
    out.putLong(log.getMostSignificantBits()).putLong(log.getLeastSignificantBits());
    out.putLong(host).putLong(boot).putLong(inode).putInt(owner);
    return area.with(new HeaderExtension(MAGIC, out.array()))
        .withHeader(area.header().withAutoclear(area.header().autoclear() | FeatureBits.REDO));
  }

  /// True if [HeaderUpdate] can add the extension atomically.
  public static boolean fits(HeaderArea area) {
    HeaderArea next =
        area.with(new HeaderExtension(MAGIC, new byte[LENGTH]))
            .without(HeaderExtension.FEATURE_NAMES);
    int name = area.header().clusterSize() < 4096 ? HeaderLayout.nameLength(next) : 0;
    return HeaderLayout.lengthOf(next) + name <= HeaderUpdate.SECTOR;
  }
}
