// SPDX-License-Identifier: Apache-2.0
package io.varve.image.storage;

import io.varve.ffi.Fd;
import io.varve.ffi.FileSystemStat;
import io.varve.ffi.IoMemory;
import io.varve.ffi.SystemCallException;
import io.varve.image.storage.internal.FileErrors;
import io.varve.image.storage.internal.IoFallback;
import io.varve.image.storage.internal.Ranges;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import org.jspecify.annotations.Nullable;

/// Copies ranges between files, inside the kernel if the file system supports that. Nothing is
/// durable until the target is flushed.
///
/// All methods may be called from any thread. Source and target ranges must not overlap.
public final class FileCopy {
  /// Bytes of one step; between two steps another thread may close either file.
  private static final long STEP = 1L << 27;

  private static final int BUFFER = 1 << 20;

  /// The inode flags `FS_COMPR_FL`, `FS_NOCOMP_FL` and `FS_NOCOW_FL`.
  private static final int STORAGE_FLAGS = 0x4 | 0x400 | 0x80_0000;

  private FileCopy() {}

  /// Gives a new file the Btrfs attributes of `from` that decide how data is stored: `chattr +C`,
  /// `+c` and `+m`. If `from` has none, the file keeps those of its directory. Does nothing on
  /// other file systems.
  ///
  /// Btrfs also refuses reflinks between files that differ in `+C`.
  ///
  /// @param to still empty, because `+C` has no effect afterwards
  public static void inheritAttributes(Path from, FileStorage to) throws IOException {
    try {
      if (to.capabilities().fixedSize()
          || to.fd().fileSystem().type() != FileSystemStat.BTRFS
          || !Files.isRegularFile(from)) {
        return;
      }
      int wanted;
      try (Fd source = Fd.open(from, 0)) {
        wanted =
            source.fileSystem().type() == FileSystemStat.BTRFS
                ? source.inodeFlags() & STORAGE_FLAGS
                : 0;
      }
      if (wanted != 0) {
        to.fd().setInodeFlags((to.fd().inodeFlags() & ~STORAGE_FLAGS) | wanted);
      }
    } catch (SystemCallException e) {
      throw FileErrors.of(to.name(), "copy the attributes of " + from, e);
    }
  }

  /// Reflinks a range of `from` into `to`, so that both share its blocks copy-on-write. Extends the
  /// target if necessary.
  ///
  /// Returns false, with no effect, if reflinks are unsupported, the files are on different file
  /// systems, or the range is not block-aligned. An unaligned end is allowed at the end of `from`.
  public static boolean reflink(
      FileStorage from, long fromPosition, FileStorage to, long toPosition, long length)
      throws IOException {
    Ranges.require(fromPosition, length);
    to.requireWritableRange("reflink", toPosition, length);
    if (length == 0) {
      // The kernel would interpret length 0 as "to the end of the file".
      return true;
    }
    try {
      to.io().change(() -> to.fd().cloneRangeFrom(from.fd(), fromPosition, toPosition, length));
      to.wrote(0);
      return true;
    } catch (SystemCallException e) {
      if (IoFallback.helpsAfter(e)) {
        return false;
      }
      throw FileErrors.of(to.name(), doing("reflink", from, toPosition, length), e);
    }
  }

  /// Copies a range. Holes, and bytes beyond the end of `from`, are zeroed in the target by the
  /// cheapest available method.
  public static void copy(
      FileStorage from, long fromPosition, FileStorage to, long toPosition, long length)
      throws IOException {
    Ranges.require(fromPosition, length);
    to.requireWritableRange("copy", toPosition, length);
    long shift = toPosition - fromPosition;
    long end = fromPosition + length;
    long at = fromPosition;
    while (at < end) {
      Storage.@Nullable DataRange data = from.nextData(at);
      long dataStart = data == null ? end : Math.min(end, data.position());
      to.zero(at + shift, dataStart - at);
      long dataEnd = data == null ? end : Math.min(end, data.position() + data.length());
      copyData(from, dataStart, to, dataStart + shift, dataEnd - dataStart);
      at = dataEnd;
    }
  }

  /// Copies a range by the cheapest available method: a reflink, an in-kernel copy, or a buffer.
  /// Returns true if it was reflinked.
  public static boolean shareOrCopy(
      Storage from, long fromPosition, Storage to, long toPosition, long length)
      throws IOException {
    if (from instanceof FileStorage file && to instanceof FileStorage target) {
      if (reflink(file, fromPosition, target, toPosition, length)) {
        return true;
      }
      copy(file, fromPosition, target, toPosition, length);
      return false;
    }
    ByteBuffer buffer = ByteBuffer.allocate((int) Math.min(BUFFER, length));
    for (long done = 0; done < length; done += buffer.limit()) {
      buffer.clear().limit((int) Math.min(buffer.capacity(), length - done));
      from.read(fromPosition + done, buffer);
      to.write(toPosition + done, buffer.flip());
    }
    return false;
  }

  private static void copyData(
      FileStorage from, long fromPosition, FileStorage to, long toPosition, long length)
      throws IOException {
    long done = 0;
    while (done < length) {
      long step = Math.min(STEP, length - done);
      long copied = copyInKernel(from, fromPosition + done, to, toPosition + done, step);
      if (copied <= 0) {
        copyThroughBuffer(from, fromPosition + done, to, toPosition + done, length - done);
        return;
      }
      done += copied;
    }
  }

  /// Returns the bytes copied, or 0 if the kernel cannot copy between these files.
  private static long copyInKernel(
      FileStorage from, long fromPosition, FileStorage to, long toPosition, long length)
      throws IOException {
    if (from.io().isDirect() || to.io().isDirect()) {
      // The kernel would copy through the page cache, or refuse unaligned ranges.
      return 0;
    }
    try {
      long copied = to.fd().copyRangeFrom(from.fd(), fromPosition, toPosition, length);
      to.wrote(copied);
      return copied;
    } catch (SystemCallException e) {
      if (IoFallback.helpsAfter(e)) {
        return 0;
      }
      throw FileErrors.of(to.name(), doing("copy", from, toPosition, length), e);
    }
  }

  private static void copyThroughBuffer(
      FileStorage from, long fromPosition, FileStorage to, long toPosition, long length)
      throws IOException {
    ByteBuffer buffer = IoMemory.allocate((int) Math.min(BUFFER, length));
    for (long done = 0; done < length; done += buffer.limit()) {
      buffer.clear().limit((int) Math.min(buffer.capacity(), length - done));
      from.read(fromPosition + done, buffer);
      to.write(toPosition + done, buffer.flip());
    }
  }

  private static String doing(String operation, FileStorage from, long toPosition, long length) {
    return operation + " " + Ranges.text(toPosition, length) + " from " + from.name();
  }
}
