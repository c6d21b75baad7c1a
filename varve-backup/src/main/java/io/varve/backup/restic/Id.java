// SPDX-License-Identifier: Apache-2.0
package io.varve.backup.restic;

import io.varve.ffi.crypto.Libcrypto;
import java.nio.ByteBuffer;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.Locale;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;

/// The SHA-256 hash that names a blob or a file of the repository.
///
/// It is comparable so that a hash table stays fast if made-up ids have the same hash code.
public record Id(long a, long b, long c, long d) implements Comparable<Id> {
  public static final int LENGTH = 32;

  /// By character; -1 for others. A backup parses the name of every pack and index file.
  private static final int[] DIGITS =
      IntStream.rangeClosed(0, 'f').map("0123456789abcdef"::indexOf).toArray();

  public static Id of(byte[] content) {
    return of(ByteBuffer.wrap(content));
  }

  static Id of(ByteBuffer content) {
    try (Libcrypto.Sha256 hash = Crypto.library().sha256()) {
      hash.write(content.array(), content.arrayOffset() + content.position(), content.remaining());
      return of(hash);
    }
  }

  static Id of(Libcrypto.Sha256 hash) {
    return read(ByteBuffer.wrap(hash.finish()));
  }

  public static Id read(ByteBuffer bytes) {
    return new Id(bytes.getLong(), bytes.getLong(), bytes.getLong(), bytes.getLong());
  }

  /// @throws IllegalArgumentException unless it has 64 hexadecimal digits
  public static Id parse(String hex) {
    if (hex.length() != 2 * LENGTH) {
      throw new IllegalArgumentException("an id does not have 64 digits");
    }
    Id id = ofKey(hex.toLowerCase(Locale.ROOT));
    if (id == null) {
      throw new IllegalArgumentException("an id is not hexadecimal");
    }
    return id;
  }

  /// The id in the last part of a key; null for a foreign or temporary file.
  public static @Nullable Id ofKey(String key) {
    int start = key.length() - 2 * LENGTH;
    if (start < 0 || (start > 0 && key.charAt(start - 1) != '/')) {
      return null;
    }
    return ofDigits(key.toCharArray(), start);
  }

  /// Null unless 64 lower-case hexadecimal digits begin at `start`.
  static @Nullable Id ofDigits(char[] text, int start) {
    long[] words = new long[4];
    for (int i = 0; i < 2 * LENGTH; i++) {
      char digit = text[start + i];
      if (digit >= DIGITS.length || DIGITS[digit] < 0) {
        return null;
      }
      words[i >> 4] = (words[i >> 4] << 4) | DIGITS[digit];
    }
    return at(words, 0);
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

  /// The ids in an index file are not verified, so its author must not be able to predict a hash.
  int hash(long seed) {
    return (int) mix(mix(mix(mix(seed ^ a) ^ b) ^ c) ^ d);
  }

  /// The finalizer of SplitMix64.
  private static long mix(long value) {
    long bits = (value ^ (value >>> 30)) * 0xbf58476d1ce4e5b9L;
    bits = (bits ^ (bits >>> 27)) * 0x94d049bb133111ebL;
    return bits ^ (bits >>> 31);
  }

  boolean isAt(long[] ids, int index) {
    return a == ids[4 * index]
        && b == ids[4 * index + 1]
        && c == ids[4 * index + 2]
        && d == ids[4 * index + 3];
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
