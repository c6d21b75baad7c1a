// SPDX-License-Identifier: Apache-2.0
package io.varve.image.qcow2.crypto;

/// A keyed block cipher in ECB mode, applied to many blocks at once. All other modes are built on
/// this bulk operation, because hardware AES is fastest that way. Not thread-safe.
interface BlockCipher {
  /// Bytes of one block.
  int blockBytes();

  /// Encrypts blocks in place; `length` is a multiple of the block's.
  void encrypt(byte[] data, int from, int length);

  /// Decrypts blocks in place; `length` is a multiple of the block's.
  void decrypt(byte[] data, int from, int length);

  static BlockCipher of(CipherAlgorithm algorithm, byte[] key, int from) {
    CipherAlgorithm.Family family = java.util.Objects.requireNonNull(algorithm.family());
    return family == CipherAlgorithm.Family.AES
        ? new AesBlocks(key, from, algorithm.keyBytes())
        : new OtherBlocks(family, key, from, algorithm.keyBytes());
  }
}
