// SPDX-License-Identifier: Apache-2.0
package io.varve.backup;

import io.varve.backup.restic.BlobWriter;
import io.varve.backup.restic.Id;
import io.varve.backup.restic.KnownBlobs;
import io.varve.engine.vm.VmBackup;
import java.io.IOException;
import java.util.BitSet;
import java.util.Objects;
import java.util.function.LongConsumer;
import org.jspecify.annotations.Nullable;

/// The chunk ids of one disk during a [DirectRead]. For one thread.
final class TrackedDisk {

  private final String device;
  private final ImageChunks image;
  private final ChunkList ids;

  /// The chunks that may contain other bytes than zeros. No other one is ever read.
  private final BitSet data;

  private final BitSet unknown;

  /// The chunks with data whose ids are from an earlier read.
  private final BitSet inherited;

  /// How much of a disk is known to be as it was at the last read.
  enum Changes {
    NONE,
    /// The image may have a map of them.
    TRACKED
  }

  /// @param earlier is not changed; null to read everything
  TrackedDisk(
      String device,
      VmBackup.Image source,
      int chunkSize,
      ChunkCache.@Nullable Disk earlier,
      Changes changes)
      throws IOException {
    this.device = device;
    this.ids = new ChunkList(source.size(), chunkSize);
    this.image = new ImageChunks(source, ids);
    this.data = image.data();
    this.inherited = new BitSet();
    BitSet changed =
        earlier == null
                || earlier.ids().size() != ids.size()
                || earlier.ids().chunkSize() != chunkSize
            ? null
            : changes == Changes.NONE ? new BitSet() : image.changed(data);
    if (earlier != null && changed != null) {
      inherited.or(data);
      inherited.andNot(changed);
      inherited.andNot(earlier.unknown());
      if (changes == Changes.TRACKED) {
        dropTruncated(earlier.ids());
      }
      inherited.stream().forEach(chunk -> ids.set(chunk, earlier.ids().get(chunk)));
    }
    this.unknown = (BitSet) data.clone();
    unknown.andNot(inherited);
  }

  /// A bitmap misses the range that a disk has lost by shrinking and growing again, and QEMU may
  /// still report it as data. Its clean chunks read as zeros, so the cut is in or after the last
  /// clean chunk that does not.
  private void dropTruncated(ChunkList earlier) throws IOException {
    for (int chunk = inherited.length() - 1;
        chunk >= 0;
        chunk = inherited.previousSetBit(chunk - 1)) {
      if (earlier.get(chunk) != null) {
        inherited.clear(chunk);
        if (!image.isZero(chunk)) {
          return;
        }
      }
    }
  }

  ChunkList ids() {
    return ids;
  }

  ChunkCache.Disk toCache() {
    return new ChunkCache.Disk(ids, unknown);
  }

  boolean inheritsAny() {
    return !inherited.isEmpty();
  }

  /// Reads every `slices`th inherited chunk.
  ///
  /// @throws TrackingException if one has changed
  void check(int slice, int slices, LongConsumer progress) throws IOException {
    BitSet sample = new BitSet();
    inherited.stream().filter(chunk -> chunk % slices == slice).forEach(sample::set);
    image.read(
        sample,
        (chunk, content) -> {
          record(chunk, content == null ? null : Id.of(content));
          progress.accept(ids.length(chunk));
        });
  }

  private void record(int chunk, @Nullable Id id) {
    if (!unknown.get(chunk) && !Objects.equals(id, ids.get(chunk))) {
      throw new TrackingException(device, ids.start(chunk));
    }
    ids.set(chunk, id);
    unknown.clear(chunk);
  }

  /// The chunks that have changed, or that a repository lacks.
  private BitSet missing(KnownBlobs index) {
    BitSet missing = (BitSet) unknown.clone();
    for (int chunk = data.nextSetBit(0); chunk >= 0; chunk = data.nextSetBit(chunk + 1)) {
      Id id = ids.get(chunk);
      if (id != null && !index.contains(id, false)) {
        missing.set(chunk);
      }
    }
    return missing;
  }

  long missingBytes(KnownBlobs index) {
    return image.bytes(missing(index));
  }

  /// Completes the ids, and stores the chunks that the index lacks.
  ///
  /// @param progress receives the length of each chunk that was read
  /// @throws TrackingException if a chunk has another id than it is known by
  void upload(KnownBlobs index, BlobWriter writer, LongConsumer progress) throws IOException {
    image.read(
        missing(index),
        (chunk, content) -> {
          if (content == null) {
            record(chunk, null);
          } else {
            writer.add(content, id -> record(chunk, id));
          }
          progress.accept(ids.length(chunk));
        });
    writer.drain();
  }

  /// True if both are complete, and have the same contents.
  boolean equalsRead(ChunkCache.@Nullable Disk other) {
    return other != null
        && other.unknown().isEmpty()
        && unknown.isEmpty()
        && other.ids().size() == ids.size()
        && other.ids().chunkSize() == ids.chunkSize()
        && ids.differences(other.ids()).isEmpty();
  }
}
