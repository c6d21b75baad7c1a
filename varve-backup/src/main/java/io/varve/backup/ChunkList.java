// SPDX-License-Identifier: Apache-2.0
package io.varve.backup;

import io.varve.backup.restic.Id;
import io.varve.backup.restic.Tree;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import java.util.HashMap;
import java.util.Map;
import java.util.Objects;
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

  /// @param zeros returns the id of a blob with that many zeros
  Tree.File toFile(Function<Integer, Id> zeros) {
    Tree.FileBuilder file = new Tree.FileBuilder();
    boolean sparse = false;
    for (int chunk = 0; chunk < count(); chunk++) {
      Id id = get(chunk);
      if (id != null) {
        file.add(id);
      } else if (chunkSize < SPARSE && start(chunk) + SPARSE <= size && get(chunk + 1) == null) {
        file.add(zeros.apply(SPARSE));
        chunk++;
      } else if (!sparse && chunkSize > SPARSE && length(chunk) == chunkSize) {
        sparse = true;
        for (int i = 0; i < chunkSize / SPARSE; i++) {
          file.add(zeros.apply(SPARSE));
        }
      } else {
        file.add(zeros.apply(length(chunk)));
      }
    }
    return file.build(size);
  }

  /// @throws IllegalArgumentException if the file does not have the chunks of this disk
  static ChunkList of(Manifest.Disk disk, Tree tree) {
    ChunkList list = new ChunkList(disk.snapshot().size(), disk.chunkSize());
    Tree.File file = tree.files().get(disk.file());
    if (file == null || file.size() != list.size) {
      throw new IllegalArgumentException(disk.file() + " is missing or has another size");
    }
    Map<Integer, Id> known = new HashMap<>();
    Function<Integer, Id> zeros =
        length -> known.computeIfAbsent(length, _ -> Id.of(new byte[length]));
    long at = 0;
    for (int i = 0; i < file.blobs(); i++) {
      Id id = file.blob(i);
      if (id.equals(zeros.apply(SPARSE))) {
        at += SPARSE;
      } else if (at >= list.size || at % list.chunkSize != 0 || id.equals(HOLE)) {
        throw new IllegalArgumentException(disk.file() + " has chunks of another size");
      } else {
        int chunk = list.chunkAt(at);
        list.set(chunk, id.equals(zeros.apply(list.length(chunk))) ? null : id);
        at += list.length(chunk);
      }
    }
    if (at != list.size) {
      throw new IllegalArgumentException(disk.file() + " has chunks of another size");
    }
    return list;
  }
}
