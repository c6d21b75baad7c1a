// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.admin.upgrade;

import io.varve.engine.internal.admin.upgrade.LegacyLog.Write;
import io.varve.image.GuestOffset;
import io.varve.image.WritableLayer.ZeroMode;
import io.varve.image.chain.Chain;
import io.varve.image.storage.FileAccess;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import io.varve.image.storage.Storage;
import java.io.EOFException;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;

/// A copy of unflushed writes. Their clusters are not allocated, so writing them again could
/// overwrite the ones that are still to be read.
///
/// Each write is three numbers of 8 bytes (guest offset, length, 1 if data follows or 0 for zeros).
/// The file begins with its own length, which is written last. An old server's copy lacks that.
final class WriteCopy {
  static final int PREFIX = Long.BYTES;

  private static final int HEAD = 3 * Long.BYTES;
  private static final int PIECE = 1 << 20;

  private WriteCopy() {}

  static boolean isComplete(Path copy) throws IOException {
    if (!Files.exists(copy)) {
      return false;
    }
    try (FileStorage file = FileStorage.open(copy, FileAccess.READ_ONLY, LockMode.NONE)) {
      ByteBuffer length = ByteBuffer.allocate(PREFIX);
      file.read(0, length);
      return file.size() > 0 && length.getLong(0) == file.size();
    }
  }

  static void make(List<Write> writes, Storage layer, Path copy) throws IOException {
    Files.deleteIfExists(copy);
    Files.createFile(
        copy, PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rw-------")));
    ByteBuffer piece = ByteBuffer.allocate(PIECE);
    long size = layer.size();
    try (FileStorage to = FileStorage.open(copy, FileAccess.READ_WRITE, LockMode.NONE)) {
      long at = PREFIX;
      for (Write write : writes) {
        piece.clear().putLong(write.offset()).putLong(write.length());
        to.write(at, piece.putLong(write.isZero() ? 0 : 1).flip());
        at += HEAD;
        long length = write.isZero() ? 0 : write.length();
        if (length > 0 && write.host() > size - length) {
          throw new EOFException(layer.name() + " is shorter than its unflushed writes");
        }
        for (long done = 0; done < length; done += PIECE) {
          layer.read(
              write.host() + done, piece.clear().limit((int) Math.min(PIECE, length - done)));
          to.write(at + done, piece.flip());
        }
        at += length;
      }
      to.write(0, ByteBuffer.allocate(PREFIX).putLong(0, at));
    }
  }

  /// @param start [#PREFIX], or 0 in an old server's copy
  static void writeInto(Chain disk, Path copy, int start) throws IOException {
    ByteBuffer piece = ByteBuffer.allocate(PIECE);
    try (FileStorage from = FileStorage.open(copy, FileAccess.READ_ONLY, LockMode.NONE)) {
      long size = from.size();
      for (long at = start; at < size; ) {
        from.read(at, piece.clear().limit(HEAD));
        at += HEAD;
        long offset = piece.getLong(0);
        long length = piece.getLong(8);
        boolean zero = piece.getLong(16) == 0;
        if (offset < 0
            || length <= 0
            || length > disk.size() - offset
            || (!zero && length > size - at)) {
          throw new IOException(copy + " has an invalid record");
        }
        if (zero) {
          disk.zero(GuestOffset.of(offset), length, ZeroMode.UNMAP);
          continue;
        }
        for (long done = 0; done < length; done += PIECE) {
          from.read(at + done, piece.clear().limit((int) Math.min(PIECE, length - done)));
          disk.write(GuestOffset.of(offset + done), piece.flip());
        }
        at += length;
      }
    }
  }
}
