// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.files;

import io.varve.nbd.Export;
import java.io.EOFException;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/// Makes a read-only disk writable by keeping modified blocks in a temporary file. The file is
/// unlinked at once, so a crash leaves nothing behind. Thread-safe.
final class ScratchOverlay implements Export {
  private static final int BLOCK = 4096;

  private final Export base;
  private final long size;
  private final Path path;
  private final FileChannel file;

  /// Maps the disk offset of each modified block to its offset in the file.
  private final TreeMap<Long, Long> blocks = new TreeMap<>();

  private @Nullable IOException failure;

  /// @param base is never written or closed
  ScratchOverlay(Export base) throws IOException {
    this.base = base;
    size = base.size();
    path = Files.createTempFile("varve-overlay", null);
    try {
      file = FileChannel.open(path, StandardOpenOption.READ, StandardOpenOption.WRITE);
    } finally {
      Files.delete(path);
    }
  }

  @Override
  public long size() {
    return size;
  }

  @Override
  public boolean readOnly() {
    return false;
  }

  @Override
  public synchronized void read(long offset, ByteBuffer dst) throws IOException {
    long end = offset + dst.remaining();
    ByteBuffer whole = dst.slice();
    base.read(offset, dst);
    for (var block : blocks.subMap(offset - offset % BLOCK, end).entrySet()) {
      long from = Math.max(offset, block.getKey());
      long to = Math.min(end, block.getKey() + BLOCK);
      ByteBuffer part = whole.slice((int) (from - offset), (int) (to - from));
      while (part.hasRemaining()) {
        if (file.read(part, block.getValue() + from % BLOCK + part.position()) < 0) {
          throw new EOFException("the scratch overlay is truncated");
        }
      }
    }
  }

  @Override
  public synchronized void write(long offset, ByteBuffer src) throws IOException {
    for (long at = offset; src.hasRemaining(); ) {
      long start = at - at % BLOCK;
      ByteBuffer block = ByteBuffer.allocate((int) Math.min(BLOCK, size - start));
      int length = Math.min(src.remaining(), (int) (start + BLOCK - at));
      if (length < block.capacity()) {
        read(start, block);
      }
      block.put((int) (at - start), src, src.position(), length);
      store(start, block.clear());
      src.position(src.position() + length);
      at += length;
    }
  }

  private void store(long start, ByteBuffer block) throws IOException {
    long position = blocks.getOrDefault(start, (long) blocks.size() * BLOCK);
    try {
      while (block.hasRemaining()) {
        file.write(block, position + block.position());
      }
    } catch (IOException e) {
      failure =
          new IOException(
              "cannot write the scratch overlay in %s: %s"
                  .formatted(path.getParent(), e.getMessage()),
              e);
      throw failure;
    }
    blocks.put(start, position);
  }

  @Override
  public boolean zero(long offset, long length, boolean mayPunch, boolean onlyFast)
      throws IOException {
    if (onlyFast) {
      return false;
    }
    for (long done = 0; done < length; done += BLOCK) {
      write(offset + done, ByteBuffer.allocate((int) Math.min(BLOCK, length - done)));
    }
    return true;
  }

  /// Does nothing: the content of a trimmed range is undefined.
  @Override
  public void trim(long offset, long length) {}

  /// Does nothing: the overlay does not outlive this process.
  @Override
  public void flush() {}

  synchronized void requireNoError() throws IOException {
    if (failure != null) {
      throw failure;
    }
  }

  @Override
  public void close() throws IOException {
    file.close();
  }
}
