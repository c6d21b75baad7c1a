// SPDX-License-Identifier: Apache-2.0
package io.varve.vhost;

import io.varve.image.device.BlockDevice;
import java.nio.ByteBuffer;

/// Turns descriptor chains into requests. One thread uses it.
final class RequestDecoder {
  private static final int ID_BYTES = 20;

  private static final int READ = 0;
  private static final int WRITE = 1;
  private static final int FLUSH = 4;
  private static final int GET_ID = 8;
  private static final int DISCARD = 11;
  private static final int WRITE_ZEROES = 13;
  private static final int UNMAP = 1;

  /// The header has the type, a reserved word and the sector. The range of a discard has as many
  /// bytes: the sector, the number of sectors, and flags.
  private static final int HEADER_BYTES = 16;

  private static final BlockRequest INVALID = new BlockRequest.Answered(BlockRequest.IO_ERROR);
  private static final BlockRequest EMPTY = new BlockRequest.Answered(BlockRequest.OK);
  private static final BlockRequest UNKNOWN = new BlockRequest.Answered(BlockRequest.UNSUPPORTED);

  private final BlockDevice device;
  private final long[] fields = new long[2];

  RequestDecoder(BlockDevice device) {
    this.device = device;
  }

  /// @param chain has at least one writable byte, for the status
  BlockRequest decode(DescriptorChain chain) {
    if (!chain.readFields(0, fields)) {
      return INVALID;
    }
    int type = (int) fields[0];
    long sector = fields[1];
    long sent = chain.readable() - HEADER_BYTES;
    long wanted = chain.writable() - 1;
    return switch (type) {
      case READ -> sent == 0 ? read(chain, sector, wanted) : INVALID;
      case WRITE -> wanted == 0 && !device.readOnly() ? write(chain, sector, sent) : INVALID;
      case FLUSH -> new BlockRequest.Flush();
      case GET_ID -> getId(chain, (int) Math.min(wanted, ID_BYTES));
      case DISCARD, WRITE_ZEROES -> sent == HEADER_BYTES ? range(chain, type) : UNKNOWN;
      default -> UNKNOWN;
    };
  }

  private boolean isInside(long sector, long length) {
    long sectors = device.size() / BlockConfig.SECTOR;
    return length <= BlockConfig.MAX_REQUEST_BYTES
        && length % BlockConfig.SECTOR == 0
        && sector >= 0
        && sector <= sectors - length / BlockConfig.SECTOR;
  }

  private BlockRequest read(DescriptorChain chain, long sector, long length) {
    ByteBuffer[] targets =
        isInside(sector, length) ? chain.buffers(HEADER_BYTES, (int) length) : null;
    if (targets == null || length == 0) {
      return targets == null ? INVALID : EMPTY;
    }
    return new BlockRequest.Read(sector * BlockConfig.SECTOR, (int) length, targets);
  }

  private BlockRequest write(DescriptorChain chain, long sector, long length) {
    ByteBuffer[] sources =
        isInside(sector, length) ? chain.buffers(HEADER_BYTES, (int) length) : null;
    if (sources == null || length == 0) {
      return sources == null ? INVALID : EMPTY;
    }
    return new BlockRequest.Write(sector * BlockConfig.SECTOR, sources);
  }

  private static BlockRequest getId(DescriptorChain chain, int length) {
    ByteBuffer[] targets = chain.buffers(chain.readable(), length);
    return targets == null ? INVALID : new BlockRequest.GetId(length, targets);
  }

  private BlockRequest range(DescriptorChain chain, int type) {
    if (!chain.readFields(HEADER_BYTES, fields)) {
      return INVALID;
    }
    long sector = fields[0];
    long length = Integer.toUnsignedLong((int) fields[1]) * BlockConfig.SECTOR;
    int flags = (int) (fields[1] >>> Integer.SIZE);
    if ((flags & ~(type == DISCARD ? 0 : UNMAP)) != 0) {
      return UNKNOWN;
    }
    if (device.readOnly() || !isInside(sector, length)) {
      return INVALID;
    }
    if (length == 0) {
      return EMPTY;
    }
    long offset = sector * BlockConfig.SECTOR;
    return type == DISCARD
        ? new BlockRequest.Discard(offset, length)
        : new BlockRequest.WriteZeroes(offset, length, flags == UNMAP);
  }
}
