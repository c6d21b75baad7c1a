// SPDX-License-Identifier: Apache-2.0
package io.varve.image.storage;

import io.varve.ffi.IoVector;
import java.io.Closeable;
import java.io.IOException;
import java.nio.ByteBuffer;

/// The byte storage of one layer: a file, a block device or memory. It is independent of image
/// formats.
///
/// All positions and lengths are bytes, positions are host offsets (from the start of the file).
///
/// **Guarantees.** A read returns the newest completed write. Bytes past the end, and holes, read
/// as zero. After [#flush()] returns, every write, zero, punch and truncate that had returned
/// before `flush` was called survives a crash of the machine.
///
/// **Non-guarantees.** Without a flush nothing is guaranteed to survive a crash: the result may
/// contain any subset of the 512-byte sectors written since the last one, in any order. Writes of
/// more than one sector are not atomic; a write inside one 512-byte sector is.
///
/// **Threads.** Thread-safe. After concurrent overlapping writes, each sector contains the data of
/// one of them. Use platform threads for disk I/O. After `close`, every method throws
/// `ClosedChannelException`.
///
/// **Errors.** A full storage throws [NoSpaceException]; one that was opened read-only throws
/// [ReadOnlyStorageException] from every mutating method; everything else is an `IOException` whose
/// message begins with [#name()].
public interface Storage extends Closeable {
  /// The name for messages, normally the path that the user gave.
  String name();

  /// Length in bytes now; for a block device its fixed size.
  long size() throws IOException;

  /// Fills `dst` from `position` on; bytes past the end of the storage are zero.
  void read(long position, ByteBuffer dst) throws IOException;

  /// Writes all of `src` at `position`, extending the storage if necessary.
  void write(long position, ByteBuffer src) throws IOException;

  /// Like [#read(long, ByteBuffer)], for several buffers. A file needs one system call for them.
  default void read(long position, IoVector target) throws IOException {
    target.forEach((offset, buffer) -> read(position + offset, buffer));
  }

  /// Like [#write(long, ByteBuffer)], for several buffers. A file needs one system call for them.
  default void write(long position, IoVector source) throws IOException {
    source.forEach((offset, buffer) -> write(position + offset, buffer));
  }

  /// Makes everything durable that returned before this call (fdatasync).
  void flush() throws IOException;

  /// Truncates the storage, or extends it with zeros. A fixed-size storage refuses to grow with
  /// [NoSpaceException], and ignores a smaller size.
  void truncate(long size) throws IOException;

  /// Deallocates the whole blocks in a range; the entire range then reads as zeros. Returns false,
  /// with no effect, if hole punching is unsupported.
  boolean punch(long position, long length) throws IOException;

  /// Like [#punch], for a range that will not be read before it is rewritten. Zeroes the range if
  /// hole punching is unsupported.
  default void discard(long position, long length) throws IOException {
    if (!punch(position, length)) {
      zero(position, length);
    }
  }

  /// Zeroes a range by the cheapest available method, which may leave it allocated. Extends the
  /// storage if necessary.
  void zero(long position, long length) throws IOException;

  /// Preallocates a range without changing its content; unwritten parts read as zeros. Extends the
  /// storage if necessary, which is all that the default implementation does.
  default void reserve(long position, long length) throws IOException {
    if (!capabilities().fixedSize() && size() < position + length) {
      truncate(position + length);
    }
  }

  /// Zeroes and preallocates a range, in one system call if possible.
  default void zeroReserved(long position, long length) throws IOException {
    zero(position, length);
    reserve(position, length);
  }

  /// The allocated size in bytes (`st_blocks * 512`).
  long allocatedBytes() throws IOException;

  /// True if [#allocatedBytes] may count holes as well, as on CephFS, which reports a file's
  /// length.
  default boolean hidesHoles() {
    return false;
  }

  /// Returns the first data range at or after `position`, or null if only a hole follows. A storage
  /// that cannot detect holes returns everything up to its end.
  @org.jspecify.annotations.Nullable
  DataRange nextData(long position) throws IOException;

  /// The capabilities of this storage, which are constant for its lifetime.
  StorageCapabilities capabilities();

  boolean readOnly();

  /// False if the data is encrypted in the underlying file.
  default boolean plain() {
    return true;
  }

  /// True if the last failed flush never started, so that a retry can still make its data durable.
  /// After any other flush failure, the kernel may have dropped accepted writes.
  default boolean keepsUnflushed() {
    return false;
  }

  /// Announces the caller's next step to a fault-injecting storage, which may block. Other storages
  /// ignore it.
  default void announce(StorageEvent event) {}

  /// True if announced events trigger fault injection. The caller then follows QEMU's sequence of
  /// steps, one write at a time, so that `blkdebug` rules written for QEMU match.
  default boolean listens() {
    return false;
  }

  /// True while a request is suspended in [#announce]. Until it is resumed, the layer's index does
  /// not change and can be read concurrently.
  default boolean holdsUp() {
    return false;
  }

  /// Closes without flushing. Idempotent.
  @Override
  void close() throws IOException;

  /// A range of a storage that is not a hole.
  ///
  /// @param position host offset of its first byte
  /// @param length bytes, above zero
  record DataRange(long position, long length) {}
}
