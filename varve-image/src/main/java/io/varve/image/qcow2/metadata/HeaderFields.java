// SPDX-License-Identifier: Apache-2.0
package io.varve.image.qcow2.metadata;

import io.varve.image.qcow2.format.FeatureBits;
import io.varve.image.qcow2.format.Header;
import io.varve.image.storage.Storage;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.function.Consumer;

/// The header fields that change while an image is in use. Fields that belong together lie side by
/// side, so each change is one write inside the first 512-byte sector and cannot be torn (spec:
/// "Header", bytes 0 to 103).
///
/// A write that fails may have reached the file all the same. So the fields are read again: if they
/// hold the new values the change was made, and the caller's next barrier tells whether it lasts;
/// if they hold the old ones nothing has changed.
///
/// Nothing here flushes: the caller places the barriers. The layer's exclusive lock guards it.
public class HeaderFields {
  private final Storage storage;
  private final Consumer<IOException> unknown;
  private Header now;

  /// Fields as they stand in a header that was parsed and checked.
  ///
  /// @param unknown told of a failed write of which nobody can tell whether it was made
  public HeaderFields(Storage storage, Header header, Consumer<IOException> unknown) {
    this.storage = storage;
    this.unknown = unknown;
    this.now = header;
  }

  /// The header with these fields as they are; what else it has may have changed in the file.
  public Header now() {
    return now;
  }

  /// Marks the image corrupt; durable on return. Version 2 has no such mark.
  void markCorrupt() throws IOException {
    if (now.version() >= 3) {
      // Only a repair opens it again, and that counts anew: the dirty bit has no more to say,
      // unless the image is one whose counts lag behind.
      long others = now.incompatible() & (now.lazyRefcounts() ? -1 : ~FeatureBits.DIRTY);
      writeFeatures(others | FeatureBits.CORRUPT, now.autoclear());
      storage.flush();
    }
  }

  /// Says that the refcounts may be wrong, if the header does not say so; durable on return.
  public void markDirty() throws IOException {
    if (!now.dirty()) {
      writeFeatures(now.incompatible() | FeatureBits.DIRTY, now.autoclear());
      storage.flush();
    }
  }

  /// Says that the refcounts are right, if the header says otherwise. They must be durable.
  public void markClean() throws IOException {
    if (now.version() >= 3 && now.dirty()) {
      writeFeatures(now.incompatible() & ~FeatureBits.DIRTY, now.autoclear());
      storage.flush();
    }
  }

  /// Takes over the feature bits of a header that was written past this object.
  public void adoptFeatures(Header header) {
    now =
        now.withIncompatible(header.incompatible())
            .withCompatible(header.compatible())
            .withAutoclear(header.autoclear());
  }

  /// Writes the fields of `next` that lie in `[from, end)`, in one sector, so that the file holds
  /// all of the new ones or none.
  private void write(Header next, int from, int end) throws IOException {
    ByteBuffer whole = ByteBuffer.allocate(next.encodedLength());
    next.encode(whole);
    ByteBuffer bytes = whole.slice(from, end - from);
    try {
      storage.write(from, bytes.duplicate());
    } catch (IOException e) {
      if (!wasMade(from, bytes, e)) {
        throw e;
      }
    }
    now = next;
  }

  /// True if the file holds these bytes, though their write has failed.
  protected boolean wasMade(int position, ByteBuffer bytes, IOException failure) {
    ByteBuffer found = ByteBuffer.allocate(bytes.capacity());
    try {
      storage.read(position, found);
      return found.flip().equals(bytes);
    } catch (IOException e) {
      failure.addSuppressed(e);
      unknown.accept(failure);
      return false;
    }
  }

  /// Where the disk ends, and its L1 table.
  public void writeSizeAndL1(long newDiskSize, int newL1Size, long newL1Offset) throws IOException {
    Header next = now.withSize(newDiskSize).withL1(newL1Size, newL1Offset);
    write(next, Header.SIZE_AT, Header.REFCOUNT_TABLE_AT);
  }

  /// Where the refcount table lies and how many clusters it fills.
  public void writeRefcountTable(long offset, int clusters) throws IOException {
    write(now.withRefcountTable(offset, clusters), Header.REFCOUNT_TABLE_AT, Header.SNAPSHOTS_AT);
  }

  /// How many internal snapshots there are and where their table lies.
  public void writeSnapshots(int count, long offset) throws IOException {
    write(now.withSnapshots(count, offset), Header.SNAPSHOTS_AT, Header.INCOMPATIBLE_AT);
  }

  /// The feature words of version 3.
  public void writeFeatures(long incompatible, long autoclear) throws IOException {
    if (now.version() < 3) {
      throw new IllegalStateException("version 2 has no feature bits");
    }
    Header next = now.withIncompatible(incompatible).withAutoclear(autoclear);
    write(next, Header.INCOMPATIBLE_AT, Header.AUTOCLEAR_AT + Long.BYTES);
  }
}
