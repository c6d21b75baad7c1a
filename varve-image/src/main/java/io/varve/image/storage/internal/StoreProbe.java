// SPDX-License-Identifier: Apache-2.0
package io.varve.image.storage.internal;

import io.varve.ffi.AllocateMode;
import io.varve.ffi.Fd;
import io.varve.ffi.FileLocks;
import io.varve.ffi.FileSystemStat;
import io.varve.ffi.OpenFlag;
import io.varve.ffi.SystemCallException;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.atomic.AtomicLong;

/// Probes the capabilities of a directory's file system. The temporary files (`.varve-probe-…`) are
/// unlinked right after they are opened, so only a kill in that short window leaves one behind.
///
/// Thread-safe, even for the same directory.
public final class StoreProbe {
  private static final int BYTES = 1 << 20;

  /// A multiple of every `O_DIRECT` alignment requirement.
  private static final int DIRECT = 1 << 16;

  /// The unit in which the space of files is counted.
  private static final int SMALLEST_BLOCK = 512;

  private static final AtomicLong NUMBER = new AtomicLong();

  private StoreProbe() {}

  /// Runs all probes. Takes a few milliseconds and 1 MiB of space.
  ///
  /// @throws NoSpaceException if that space is not available
  /// @throws IOException if the directory is missing or not writable; the message begins with its
  ///   path
  public static StoreFacts probe(Path folder) throws IOException {
    return probe(folder, Fd::fileSystem);
  }

  static StoreFacts probe(Path folder, FileSystemKind.StatCall statCall) throws IOException {
    try (Scratch scratch = new Scratch(folder)) {
      List<Fd> first = scratch.file("a", new OpenFlag[0]);
      Fd file = first.getFirst();
      Fd second = scratch.file("b").getFirst();
      FileSystemStat system = FileSystemKind.statOrUnknown(file, statCall);
      int block = Math.clamp(system.blockSize(), SMALLEST_BLOCK, Integer.MAX_VALUE);
      fill(file);
      return new StoreFacts(
          FileSystemKind.of(folder, system),
          system.totalBytes(),
          system.freeBytes(),
          block,
          punches(file),
          shares(file, second),
          reportsHoles(second),
          writesDirect(scratch),
          locks(file, first.getLast()));
    } catch (SystemCallException e) {
      throw FileErrors.of(folder.toString(), "probe of the file system", e);
    }
  }

  private static void fill(Fd file) throws IOException {
    byte[] data = new byte[BYTES];
    java.util.Arrays.fill(data, (byte) 0x56);
    file.pwrite(0, ByteBuffer.wrap(data));
    // Blocks must be allocated on disk before they can be reflinked or punched.
    file.fdatasync();
  }

  private static boolean punches(Fd file) throws IOException {
    return works(() -> {
      file.fallocate(AllocateMode.PUNCH_HOLE, BYTES / 2, BYTES / 4);
      ByteBuffer two = ByteBuffer.allocate(2);
      file.pread(BYTES / 2 - 1, two);
      return two.get(0) != 0 && two.get(1) == 0;
    });
  }

  private static boolean shares(Fd from, Fd to) throws IOException {
    return works(() -> {
      to.cloneRangeFrom(from, 0, 0, BYTES / 4);
      return true;
    });
  }

  /// Writes one byte after a large hole, and checks that the hole is reported and takes no space.
  private static boolean reportsHoles(Fd file) throws IOException {
    file.ftruncate(0);
    file.pwrite(4L * BYTES, ByteBuffer.wrap(new byte[] {1}));
    return works(() -> file.seekData(0) > 0 && file.stat().blocks() * 512 < 4L * BYTES);
  }

  private static boolean writesDirect(Scratch scratch) throws IOException {
    // A buffer of twice the size always contains an aligned block.
    ByteBuffer aligned = ByteBuffer.allocateDirect(2 * DIRECT).alignedSlice(DIRECT).limit(DIRECT);
    OpenFlag[] direct = {OpenFlag.WRITE, OpenFlag.DIRECT};
    return works(() -> {
      scratch.file("c", direct).getLast().pwrite(0, aligned);
      return true;
    });
  }

  private static boolean locks(Fd file, Fd again) throws IOException {
    return works(
        () -> new FileLocks(file).tryShared(0, 1) && new FileLocks(again).heldElsewhere(0, 1));
  }

  private interface Attempt {
    boolean works() throws IOException;
  }

  /// Returns false if the feature is unsupported. Lack of space and I/O errors are still thrown.
  private static boolean works(Attempt attempt) throws IOException {
    try {
      return attempt.works();
    } catch (SystemCallException e) {
      if (IoFallback.helpsAfter(e)) {
        return false;
      }
      throw e;
    }
  }

  /// The open, unlinked temporary files.
  private static final class Scratch implements AutoCloseable {
    private final List<Fd> open = new ArrayList<>();
    private final Path folder;
    private final String name =
        ".varve-probe-" + ProcessHandle.current().pid() + "-" + NUMBER.incrementAndGet();

    Scratch(Path folder) {
      this.folder = folder;
    }

    /// Creates a file. Returns its descriptor, followed by another one for each set of flags.
    List<Fd> file(String suffix, OpenFlag[]... flags) throws IOException {
      Path path = folder.resolve(name + suffix);
      open.add(Fd.open(path, 0600, OpenFlag.WRITE, OpenFlag.CREATE, OpenFlag.EXCLUSIVE));
      List<Fd> opened = new ArrayList<>(List.of(open.getLast()));
      try {
        for (OpenFlag[] each : flags) {
          open.add(Fd.open(path, 0, each));
          opened.add(open.getLast());
        }
      } finally {
        Files.delete(path);
      }
      return opened;
    }

    @Override
    public void close() throws IOException {
      for (Fd fd : open) {
        fd.close();
      }
    }
  }
}
