// SPDX-License-Identifier: Apache-2.0
package io.varve.backup.restic;

import io.varve.backup.store.Digests;
import java.nio.ByteBuffer;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/// The SHA-256 hash that names a blob or a file of the repository.
///
/// It is comparable so that a hash table stays fast if made-up ids have the same hash code.
public record Id(long a, long b, long c, long d) implements Comparable<Id> {
  public static final int LENGTH = 32;

  private static final Pattern HEX = Pattern.compile("[0-9a-f]{64}");

  public static Id of(byte[] content) {
    return of(ByteBuffer.wrap(content));
  }

  static Id of(ByteBuffer content) {
    return read(ByteBuffer.wrap(Digests.of("SHA-256", content)));
  }

  static Id read(ByteBuffer bytes) {
    return new Id(bytes.getLong(), bytes.getLong(), bytes.getLong(), bytes.getLong());
  }

  /// @throws IllegalArgumentException unless it has 64 hexadecimal digits
  public static Id parse(String hex) {
    if (hex.length() != 2 * LENGTH) {
      throw new IllegalArgumentException("an id does not have 64 digits");
    }
    return read(ByteBuffer.wrap(HexFormat.of().parseHex(hex)));
  }

  /// The id in the last part of a key; null for a foreign or temporary file.
  public static @Nullable Id ofKey(String key) {
    String name = key.substring(key.lastIndexOf('/') + 1);
    return HEX.matcher(name).matches() ? parse(name) : null;
  }

  /// Reads the `index`th id of an array with four elements for each.
  public static Id at(long[] ids, int index) {
    return new Id(ids[4 * index], ids[4 * index + 1], ids[4 * index + 2], ids[4 * index + 3]);
  }

  public void storeAt(long[] ids, int index) {
    ids[4 * index] = a;
    ids[4 * index + 1] = b;
    ids[4 * index + 2] = c;
    ids[4 * index + 3] = d;
  }

  public byte[] bytes() {
    return ByteBuffer.allocate(LENGTH).putLong(a).putLong(b).putLong(c).putLong(d).array();
  }

  /// The eight digits that restic prints.
  public String abbreviated() {
    return toString().substring(0, 8);
  }

  @Override
  public int compareTo(Id other) {
    return Arrays.compareUnsigned(
        new long[] {a, b, c, d}, new long[] {other.a, other.b, other.c, other.d});
  }

  @Override
  public String toString() {
    return HexFormat.of().formatHex(bytes());
  }
}
