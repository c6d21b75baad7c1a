// SPDX-License-Identifier: Apache-2.0
package io.varve.fuzz;

import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import io.varve.image.storage.Storage;
import io.varve.image.storage.StorageCapabilities;
import io.varve.image.storage.internal.MemoryStorage;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.stream.IntStream;

/// Encodes up to four sparse files as one short input, so that mutations hit their structures
/// instead of their padding. Any bytes are a valid encoding.
///
/// | bytes of a record | field |
/// |---|---|
/// | 0 | number of the file |
/// | 1-4 | offset, below 64 MiB |
/// | 5-6 | length of the data that follows; 0 sets the length of the file to the offset |
public final class SparseFiles {
  private static final int FILES = 4;
  private static final int HEADER = 7;
  private static final int MAX_LENGTH = 64 << 20;
  private static final int BLOCK = 128;
  private static final int MAX_DATA = 1 << 15;

  private SparseFiles() {}

  /// An empty file that is full at 64 MiB of data.
  public static MemoryStorage empty(String name) {
    return new MemoryStorage(
        name, new StorageCapabilities(true, false, false, true), 0, MAX_LENGTH);
  }

  /// Always returns four files.
  public static List<MemoryStorage> decode(byte[] input) throws IOException {
    List<MemoryStorage> files = IntStream.range(0, FILES).mapToObj(i -> empty("file" + i)).toList();
    ByteBuffer in = ByteBuffer.wrap(input);
    while (in.remaining() >= HEADER) {
      Storage file = files.get(in.get() & (FILES - 1));
      int offset = in.getInt() & (MAX_LENGTH - 1);
      int length = Math.min(in.getChar(), in.remaining());
      if (length == 0) {
        file.truncate(offset);
      } else {
        file.write(offset, in.slice(in.position(), length));
        in.position(in.position() + length);
      }
    }
    return files;
  }

  public static byte[] encode(byte[]... files) {
    ByteArrayOutputStream out = new ByteArrayOutputStream();
    for (int number = 0; number < files.length; number++) {
      byte[] file = files[number];
      out.writeBytes(header(number, file.length, 0));
      for (int at = 0; at < file.length; ) {
        int end = at;
        while (end < file.length && end - at < MAX_DATA && !isZero(file, end)) {
          end = Math.min(file.length, end + BLOCK);
        }
        if (end > at) {
          out.writeBytes(header(number, at, end - at));
          out.write(file, at, end - at);
        }
        at = end > at ? end : at + BLOCK;
      }
    }
    return out.toByteArray();
  }

  private static byte[] header(int file, int offset, int length) {
    return ByteBuffer.allocate(HEADER)
        .put((byte) file)
        .putInt(offset)
        .putChar((char) length)
        .array();
  }

  private static boolean isZero(byte[] file, int at) {
    int length = Math.min(BLOCK, file.length - at);
    return Arrays.equals(file, at, at + length, new byte[BLOCK], 0, length);
  }

  /// Reads a range into a new big-endian buffer.
  public static ByteBuffer read(Storage file, long offset, int length) throws IOException {
    ByteBuffer bytes = ByteBuffer.allocate(length);
    file.read(offset, bytes);
    return bytes.clear();
  }

  /// A file's first byte, for inputs that select one of several fixtures.
  public static <T> T choose(Storage file, List<T> choices) throws IOException {
    return choices.get(Math.floorMod(read(file, 0, 1).get(), choices.size()));
  }

  /// Creates or replaces a real file, with the same holes.
  public static void save(Storage file, Path path) throws IOException {
    Files.deleteIfExists(path);
    try (FileStorage copy = FileStorage.create(path, LockMode.NONE)) {
      copy.truncate(file.size());
      overlay(file, copy);
    }
  }

  /// Writes the data of one file over another.
  public static void overlay(Storage from, Storage to) throws IOException {
    for (Storage.DataRange data = from.nextData(0);
        data != null;
        data = from.nextData(data.position() + data.length())) {
      to.write(data.position(), read(from, data.position(), (int) data.length()));
    }
  }
}
