// SPDX-License-Identifier: Apache-2.0
package io.varve.backup;

import io.varve.backup.restic.Id;
import io.varve.backup.restic.Tree;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import java.util.BitSet;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/// The chunks of one disk in a backup. All but the last have one size. A chunk of zeros is a hole,
/// which is never read or hashed.
///
/// In the tree, a hole is a blob of zeros. `restic restore --sparse` makes only those files sparse
/// that have a blob of 512 KiB of zeros, so holes use that size where it does not lengthen the list
/// much.
final class ChunkList {
  static final int SMALLEST = 256 << 10;
  static final int LARGEST = 16 << 20;
  private static final int SPARSE = 512 << 10;

  /// For a first backup. A disk may then grow to [#MOST_CHUNKS].
  private static final long PREFERRED_CHUNKS = 1 << 20;

  private static final long MOST_CHUNKS = 1 << 21;
  private static final int PAGE_CHUNKS = 1024;
  private static final Id HOLE = new Id(0, 0, 0, 0);

  /// The ids of blobs of zeros, by their lengths that are powers of two.
  private static final Map<Integer, Id> ZEROS = new ConcurrentHashMap<>();

  private final long size;
  private final int chunkSize;

  /// The ids, in the layout of [Id#at]. A page is null until one of its chunks has data.
  private final long[] @Nullable [] pages;

  /// A disk of zeros.
  ChunkList(long size, int chunkSize) {
    this.size = size;
    this.chunkSize = chunkSize;
    this.pages = new long[Math.ceilDiv(count(), PAGE_CHUNKS)][];
  }

  static boolean fits(long size, int chunkSize) {
    return Integer.bitCount(chunkSize) == 1
        && chunkSize >= SMALLEST
        && chunkSize <= LARGEST
        && Math.ceilDiv(size, chunkSize) <= MOST_CHUNKS;
  }

  static int chunkSizeFor(long size) {
    int chunkSize = SMALLEST;
    while (chunkSize < LARGEST && Math.ceilDiv(size, chunkSize) > PREFERRED_CHUNKS) {
      chunkSize *= 2;
    }
    if (!fits(size, chunkSize)) {
      throw new RefusedException(
          ProblemCode.NOT_ALLOWED_HERE,
          "a disk of more than 32 TiB cannot be backed up",
          "Replicate it to another pool instead.");
    }
    return chunkSize;
  }

  /// An upper bound for the blobs of [#toFile], which may split one hole.
  static long maxBlobs(long size, int chunkSize) {
    return Math.ceilDiv(size, chunkSize) + chunkSize / SPARSE;
  }

  long size() {
    return size;
  }

  int chunkSize() {
    return chunkSize;
  }

  int count() {
    return (int) Math.ceilDiv(size, chunkSize);
  }

  long start(int chunk) {
    return (long) chunk * chunkSize;
  }

  int length(int chunk) {
    return (int) Math.min(chunkSize, size - start(chunk));
  }

  int chunkAt(long offset) {
    return (int) (offset / chunkSize);
  }

  /// Null for a hole.
  @Nullable Id get(int chunk) {
    long[] page = pages[chunk / PAGE_CHUNKS];
    Id id = page == null ? HOLE : Id.at(page, chunk % PAGE_CHUNKS);
    return id.equals(HOLE) ? null : id;
  }

  void set(int chunk, @Nullable Id id) {
    long[] page = pages[chunk / PAGE_CHUNKS];
    if (page == null) {
      if (id == null) {
        return;
      }
      page = new long[4 * PAGE_CHUNKS];
      pages[chunk / PAGE_CHUNKS] = page;
    }
    Objects.requireNonNullElse(id, HOLE).storeAt(page, chunk % PAGE_CHUNKS);
  }

  /// The chunks that are not holes.
  BitSet data() {
    BitSet data = new BitSet();
    for (int page = 0; page < pages.length; page++) {
      for (int i = 0; pages[page] != null && i < PAGE_CHUNKS; i++) {
        int chunk = page * PAGE_CHUNKS + i;
        data.set(chunk, get(chunk) != null);
      }
    }
    return data;
  }

  /// The chunks whose ids differ from those of another list, which has holes beyond its end.
  ///
  /// @param other not larger, and with the same chunk size
  BitSet differences(ChunkList other) {
    BitSet different = data();
    BitSet theirs = other.data();
    theirs.stream()
        .forEach(chunk -> different.set(chunk, !Objects.equals(get(chunk), other.get(chunk))));
    return different;
  }

  /// @param zeros returns the id of a blob with that many zeros
  Tree.File toFile(Function<Integer, Id> zeros) {
    Tree.FileBuilder file = new Tree.FileBuilder();
    BitSet data = data();
    boolean sparse = false;
    for (int chunk = 0; chunk < count(); ) {
      Id id = get(chunk);
      if (id != null) {
        file.add(id);
        chunk++;
        continue;
      }
      int next = data.nextSetBit(chunk);
      int end = next < 0 ? count() : next;
      long hole = Math.min(size, start(end)) - start(chunk);
      if (chunkSize <= SPARSE) {
        hole -= addZeros(file, zeros, SPARSE, hole);
      } else if (!sparse && hole >= chunkSize) {
        sparse = true;
        hole -= addZeros(file, zeros, SPARSE, chunkSize);
      }
      hole -= addZeros(file, zeros, chunkSize, hole);
      if (hole > 0) {
        file.add(zeros.apply((int) hole));
      }
      chunk = end;
    }
    return file.build(size);
  }

  /// Adds as many blobs of zeros as fit into `bytes`, and returns their total length.
  private static long addZeros(
      Tree.FileBuilder file, Function<Integer, Id> zeros, int blobLength, long bytes) {
    int count = (int) (bytes / blobLength);
    if (count > 0) {
      file.add(zeros.apply(blobLength), count);
    }
    return (long) count * blobLength;
  }

  /// The id of a blob of zeros.
  static Id zeros(int length) {
    return Integer.bitCount(length) == 1
        ? ZEROS.computeIfAbsent(length, _ -> Id.of(new byte[length]))
        : Id.of(new byte[length]);
  }

  /// @throws IllegalArgumentException if the file does not have the chunks of this disk
  static ChunkList of(Manifest.Disk disk, Tree tree) {
    ChunkList list = new ChunkList(disk.snapshot().size(), disk.chunkSize());
    Tree.File file = tree.files().get(disk.file());
    if (file == null || file.size() != list.size) {
      throw new IllegalArgumentException(disk.file() + " is missing or has another size");
    }
    long at = 0;
    for (int run = 0; run < file.runs(); run++) {
      Id id = file.idOfRun(run);
      int left = file.lengthOfRun(run);
      if (id.equals(zeros(SPARSE))) {
        at += (long) left * SPARSE;
        continue;
      }
      while (left > 0) {
        if (at >= list.size || at % list.chunkSize != 0 || id.equals(HOLE)) {
          throw new IllegalArgumentException(disk.file() + " has chunks of another size");
        }
        int chunk = list.chunkAt(at);
        int length = list.length(chunk);
        int count = 1;
        if (id.equals(zeros(length))) {
          count = (int) Math.min(left, (list.size - at) / length);
        } else {
          list.set(chunk, id);
        }
        left -= count;
        at += (long) count * length;
      }
    }
    if (at != list.size) {
      throw new IllegalArgumentException(disk.file() + " has chunks of another size");
    }
    return list;
  }
}
