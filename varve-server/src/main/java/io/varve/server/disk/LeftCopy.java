// SPDX-License-Identifier: Apache-2.0
package io.varve.server.disk;

import io.varve.image.GuestOffset;
import io.varve.image.WritableLayer.ZeroMode;
import io.varve.image.chain.Chain;
import io.varve.image.storage.FileAccess;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import io.varve.server.disk.NoteFile.Note;
import java.io.BufferedInputStream;
import java.io.BufferedOutputStream;
import java.io.DataInputStream;
import java.io.DataOutputStream;
import java.io.EOFException;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/// The file that holds unflushed writes while [LeftWrites] puts them back. Each change has three
/// numbers of 8 bytes: guest offset, length, and 1 if its data follows or 0 for zeros.
final class LeftCopy {
  private static final int HEAD = 3 * Long.BYTES;
  private static final int PIECE = 1 << 20;

  private LeftCopy() {}

  /// What these changes take in it, at most.
  static long bytes(List<Note> changes) {
    return changes.stream().mapToLong(each -> HEAD + (each.isZero() ? 0 : each.length())).sum();
  }

  /// The file gets its name once it is whole.
  ///
  /// @param layers by the numbers that the notes have
  static void make(List<Note> changes, List<Path> layers, Path copy) throws IOException {
    Path part = CopyPlaces.part(copy);
    // It holds what guests have written.
    Files.createFile(
        part, PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rw-------")));
    Map<Integer, Source> sources = new HashMap<>();
    try (DataOutputStream to =
        new DataOutputStream(new BufferedOutputStream(Files.newOutputStream(part), PIECE))) {
      int headed = 0;
      for (int i = 0; i < changes.size(); i++) {
        Note each = changes.get(i);
        if (i == headed) {
          headed = endOfNeighbours(changes, i);
          to.writeLong(each.offset());
          to.writeLong(changes.get(headed - 1).end() - each.offset());
          to.writeLong(each.isZero() ? 0 : 1);
        }
        if (!each.isZero()) {
          Source from = sources.get(each.layer());
          if (from == null) {
            from = new Source(layers.get(each.layer()));
            sources.put(each.layer(), from);
          }
          from.copy(each.host(), each.length(), to);
        }
      }
    } finally {
      for (Source each : sources.values()) {
        each.file.close();
      }
    }
    Files.move(part, copy, StandardCopyOption.ATOMIC_MOVE);
  }

  /// The index behind the changes that continue the first one without a gap. They become one.
  private static int endOfNeighbours(List<Note> changes, int first) {
    int end = first + 1;
    while (end < changes.size()
        && changes.get(end).offset() == changes.get(end - 1).end()
        && changes.get(end).isZero() == changes.get(first).isZero()) {
      end++;
    }
    return end;
  }

  /// The file of a layer.
  private static final class Source {
    private final ByteBuffer piece = ByteBuffer.allocate(PIECE);
    private final long size;
    private final FileStorage file;

    Source(Path layer) throws IOException {
      size = Files.size(layer);
      file = FileStorage.open(layer, FileAccess.READ_ONLY, LockMode.NONE);
      // Else the kernel reads ahead, and fills the holes between the writes with pages of zeros.
      file.adviseRandom();
    }

    void copy(long at, long length, DataOutputStream to) throws IOException {
      if (at + length > size) {
        throw new EOFException(file.name() + " ends before " + (at + length));
      }
      for (long done = 0; done < length; done += piece.limit()) {
        file.read(at + done, piece.clear().limit((int) Math.min(PIECE, length - done)));
        to.write(piece.array(), 0, piece.limit());
      }
    }
  }

  /// Makes the changes in their order.
  static void writeInto(Path copy, Chain disk) throws IOException {
    byte[] piece = new byte[PIECE];
    try (DataInputStream from =
        new DataInputStream(new BufferedInputStream(Files.newInputStream(copy), PIECE))) {
      for (long left = Files.size(copy); left > 0; left -= HEAD) {
        long offset = from.readLong();
        long length = from.readLong();
        if (from.readLong() == 0) {
          disk.zero(GuestOffset.of(offset), length, ZeroMode.UNMAP);
          continue;
        }
        for (long done = 0; done < length; done += PIECE) {
          int count = (int) Math.min(PIECE, length - done);
          from.readFully(piece, 0, count);
          disk.write(GuestOffset.of(offset + done), ByteBuffer.wrap(piece, 0, count));
        }
        left -= length;
      }
    }
  }
}
