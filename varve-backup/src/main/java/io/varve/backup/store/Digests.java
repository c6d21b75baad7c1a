// SPDX-License-Identifier: Apache-2.0
package io.varve.backup.store;

import java.nio.ByteBuffer;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;

/// Hashes large buffers.
public final class Digests {
  /// The bytes for one call of a hash. The JVM uses the CPU's instructions for it only after
  /// thousands of calls, however much data each one has.
  private static final int SLICE = 2048;

  private Digests() {}

  /// Does not change the buffer's position.
  public static byte[] of(String algorithm, ByteBuffer content) {
    MessageDigest digest = create(algorithm);
    update(digest, content);
    return digest.digest();
  }

  /// Does not change the buffer's position.
  public static void update(MessageDigest digest, ByteBuffer content) {
    int end = content.arrayOffset() + content.limit();
    for (int at = content.arrayOffset() + content.position(); at < end; at += SLICE) {
      digest.update(content.array(), at, Math.min(SLICE, end - at));
    }
  }

  /// @param algorithm one that every Java has
  public static MessageDigest create(String algorithm) {
    try {
      return MessageDigest.getInstance(algorithm);
    } catch (NoSuchAlgorithmException e) {
      throw new IllegalStateException("every Java has " + algorithm, e);
    }
  }
}
