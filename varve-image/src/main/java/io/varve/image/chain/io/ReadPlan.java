// SPDX-License-Identifier: Apache-2.0
package io.varve.image.chain.io;

import io.varve.ffi.IoVector;
import io.varve.ffi.aio.IoRing;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.Storage;
import io.varve.image.storage.internal.Zeros;
import io.varve.image.storage.io.FileIo;
import io.varve.image.storage.io.RingPool;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;

/// The file ranges that one read of a disk consists of. One thread at a time uses it.
///
/// A plan holds no lock, so a read in flight delays neither writes nor snapshots. Instead its data
/// counts only if [#isValid] is true after the last transfer. Otherwise the read is repeated.
public final class ReadPlan {
  /// Reads under the layers' locks.
  @FunctionalInterface
  public interface LockedReader {
    /// @param offset from the beginning of the plan
    void read(long offset, IoVector target) throws IOException;
  }

  private enum Kind {
    DATA,
    ZERO,
    /// Compressed, encrypted or of another format: only its layer can read it.
    ENCODED
  }

  private static final class Part {
    final Kind kind;
    final @Nullable Storage storage;
    final long host;
    final long offset;
    long length;
    boolean done;

    Part(Kind kind, @Nullable Storage storage, long host, long offset) {
      this.kind = kind;
      this.storage = storage;
      this.host = host;
      this.offset = offset;
    }

    @Nullable FileIo file() {
      return storage instanceof FileStorage file ? file.io() : null;
    }

    IoVector of(IoVector whole) {
      return whole.slice(offset, length);
    }
  }

  private final List<Part> parts = new ArrayList<>(2);
  private final BooleanSupplier valid;
  private long length;

  public ReadPlan(BooleanSupplier valid) {
    this.valid = valid;
  }

  public void addData(Storage storage, long host, long bytes) {
    add(Kind.DATA, storage, host, bytes);
  }

  public void addZeros(long bytes) {
    add(Kind.ZERO, null, length, bytes);
  }

  public void addEncoded(long bytes) {
    add(Kind.ENCODED, null, length, bytes);
  }

  private void add(Kind kind, @Nullable Storage storage, long host, long bytes) {
    Part last = parts.isEmpty() ? null : parts.getLast();
    if (last == null
        || last.kind != kind
        || last.storage != storage
        || last.host + last.length != host) {
      last = new Part(kind, storage, host, length);
      parts.add(last);
    }
    last.length += bytes;
    length += bytes;
  }

  /// The bytes that the plan covers so far.
  public long length() {
    return length;
  }

  /// False if a cluster may have been freed, or a layer added or removed, since the lookups.
  public boolean isValid() {
    return valid.getAsBoolean();
  }

  /// Reads the parts that need no waiting, and returns the number of the others.
  public int readCached(IoVector target) throws IOException {
    int missing = 0;
    for (Part part : parts) {
      FileIo file = part.file();
      if (part.kind == Kind.ZERO) {
        Zeros.fill(part.of(target));
        part.done = true;
      } else {
        part.done = file != null && file.readCached(part.host, part.of(target));
      }
      missing += part.done ? 0 : 1;
    }
    return missing;
  }

  /// True if io_uring can read all missing parts.
  public boolean canSubmit(IoVector target) {
    for (Part part : parts) {
      if (!part.done && !canSubmit(part, target)) {
        return false;
      }
    }
    return true;
  }

  private static boolean canSubmit(Part part, IoVector target) {
    FileIo file = part.file();
    return file != null && file.canSubmit(part.host, part.of(target));
  }

  /// Adds the missing parts to a ring, and waits whenever it is full. A part that fails or is short
  /// stays missing.
  ///
  /// @param afterEach runs when a transfer has ended
  public void submit(IoRing ring, IoVector target, Runnable afterEach) {
    for (Part part : parts) {
      FileIo file = part.file();
      if (!part.done && file != null && canSubmit(part, target)) {
        if (ring.freeSlots() == 0) {
          ring.drain();
        }
        file.addRead(
            ring,
            part.host,
            part.of(target),
            count -> {
              part.done = count == part.length;
              afterEach.run();
            });
      }
    }
  }

  /// True if all parts have been read.
  public boolean isComplete() {
    for (Part part : parts) {
      if (!part.done) {
        return false;
      }
    }
    return true;
  }

  /// Reads the missing parts, and waits for them. They overlap at the device.
  public void read(IoVector target, LockedReader locked) throws IOException {
    if (parts.size() > 1 && !isComplete()) {
      if (isDirect()) {
        RingPool.run(ring -> submit(ring, target, () -> {}));
      } else if (readCached(target) > 1) {
        prefetch();
      }
    }
    for (Part part : parts) {
      if (part.done) {
        continue;
      }
      if (part.storage != null) {
        part.storage.read(part.host, part.of(target));
      } else if (part.kind == Kind.ZERO) {
        Zeros.fill(part.of(target));
      } else {
        locked.read(part.offset, part.of(target));
      }
    }
  }

  private boolean isDirect() {
    return parts.stream().map(Part::file).anyMatch(file -> file != null && file.isDirect());
  }

  /// Starts to load the missing parts into the page cache. Returns false if some have no file.
  public boolean prefetch() throws IOException {
    boolean all = true;
    for (Part part : parts) {
      FileIo file = part.file();
      if (file == null) {
        all &= part.kind == Kind.ZERO;
      } else if (!part.done && !file.isDirect()) {
        file.prefetch(part.host, part.length);
      }
    }
    return all;
  }
}
