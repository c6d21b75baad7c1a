// SPDX-License-Identifier: Apache-2.0
package io.varve.image.qcow2.steps;

import io.varve.image.qcow2.metadata.MetadataCache;
import io.varve.image.qcow2.metadata.OverlapCheck;
import io.varve.image.qcow2.metadata.SealedWrite;
import io.varve.image.qcow2.metadata.WriteStage;
import io.varve.image.storage.Storage;
import io.varve.image.storage.StorageEvent;
import io.varve.image.storage.internal.ForwardingStorage;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// Reads and writes whole tables, and 64 KiB of large ones, as QEMU does.
final class StepCache extends MetadataCache {
  private final Storage storage;

  StepCache(Storage storage, int clusterSize, long maxBytes) {
    super(storage, clusterSize, maxBytes, LARGEST_BLOCK, 0);
    this.storage = storage;
  }

  @Override
  protected void read(long start, ByteBuffer dst, boolean counts) throws IOException {
    if (!counts) {
      storage.announce(StorageEvent.L2_LOAD);
    }
    super.read(start, dst, counts);
  }

  @Override
  public Storage tables() {
    return new ForwardingStorage(storage) {
      @Override
      public void read(long position, ByteBuffer dst) throws IOException {
        announce(StorageEvent.L2_LOAD);
        super.read(position, dst);
      }

      @Override
      public void write(long position, ByteBuffer src) throws IOException {
        announce(StorageEvent.L2_UPDATE);
        super.write(position, src);
      }
    };
  }

  /// Does not skip holes, because any read may be the target of an injected fault.
  @Override
  public long storedFrom(long hostOffset, long end) {
    return hostOffset;
  }

  /// Writes the changed blocks of one stage at once.
  ///
  /// @param overlaps checks each block first
  void write(WriteStage stage, @Nullable OverlapCheck overlaps) throws IOException {
    if (overlaps != null && overlaps.anyDisputed()) {
      for (long offset : waiting(stage).keySet()) {
        overlaps.requireUndisputed(offset, blockSize());
      }
    }
    List<SealedWrite> writes = seal(stage, true);
    unseal();
    SealedWrite.makeAll(
        writes,
        write -> {
          storage.announce(
              write.counts() ? StorageEvent.REFBLOCK_UPDATE_PART : StorageEvent.L2_UPDATE);
          storage.write(write.position(), write.bytes());
        });
  }
}
