// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.vm.VmBackup;
import io.varve.nbd.Export;
import io.varve.nbd.NbdClient;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.BitSet;
import org.jspecify.annotations.Nullable;

/// A disk that QEMU exports for a [BackupJob].
///
/// @param changes the NBD context of its dirty bitmap; null if the changes are unknown
record BackupExport(NbdClient client, @Nullable String changes, BackupWatchdog watchdog)
    implements VmBackup.Image {

  @Override
  public long size() throws IOException {
    return client.size();
  }

  /// QEMU consults the scratch file and then the disk, so a discard between the two looks like an
  /// old hole. The second query finds that data in the scratch file.
  @Override
  public BitSet data(long offset, long length) throws IOException {
    BitSet blocks = map(Export.ALLOCATION, offset, length, Export.ZERO, 0);
    if (blocks.cardinality() < Math.ceilDiv(length, VmBackup.BLOCK)) {
      blocks.or(map(Export.ALLOCATION, offset, length, Export.ZERO, 0));
    }
    return blocks;
  }

  @Override
  public @Nullable BitSet changed(long offset, long length) throws IOException {
    return changes == null ? null : map(changes, offset, length, Export.DIRTY, Export.DIRTY);
  }

  private BitSet map(String context, long offset, long length, long mask, long wanted)
      throws IOException {
    BitSet blocks = new BitSet();
    long[] at = {0};
    while (at[0] < length) {
      long before = at[0];
      client.status(
          context,
          offset + before,
          length - before,
          (extent, flags) -> {
            long end = Math.min(length, at[0] + extent);
            if ((flags & mask) == wanted) {
              blocks.set((int) (at[0] / VmBackup.BLOCK), (int) Math.ceilDiv(end, VmBackup.BLOCK));
            }
            at[0] = end;
            return end < length;
          });
      if (at[0] == before) {
        throw new IOException(client.name() + ": no block status at " + (offset + before));
      }
    }
    return blocks;
  }

  @Override
  public void read(long offset, ByteBuffer target) throws IOException {
    watchdog.check();
    client.read(offset, target);
  }
}
