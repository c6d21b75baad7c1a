// SPDX-License-Identifier: Apache-2.0
package io.varve.image.qcow2.crypto;

import java.util.Objects;
import org.jspecify.annotations.Nullable;

/// The parameters of sector encryption, except for the key.
///
/// @param ivHash hash for [IvGenerator#ESSIV]; kept, and of no effect, with other generators
record CipherSpec(
    CipherAlgorithm algorithm,
    CipherMode mode,
    IvGenerator ivGenerator,
    @Nullable HashAlgorithm ivHash) {

  /// Bytes of the master key: two keys for XTS.
  int keyBytes() {
    return mode == CipherMode.XTS ? 2 * algorithm.keyBytes() : algorithm.keyBytes();
  }

  /// The cipher that generates initialisation vectors. Its key is as long as the hash, so it need
  /// not be the cipher of the data.
  CipherAlgorithm ivCipher() throws CipherException {
    CipherAlgorithm.Family family = algorithm.family();
    if (family == null || family == CipherAlgorithm.Family.CAST5) {
      if (family != null && hash().digestBytes() == algorithm.keyBytes()) {
        return algorithm;
      }
      throw new CipherException("Cipher " + algorithm.text() + " not supported with essiv");
    }
    CipherAlgorithm found = algorithm.withKeyBytes(hash().digestBytes());
    if (found == null) {
      throw new CipherException(
          "No %s cipher with key size %d available".formatted(family.title, hash().digestBytes()));
    }
    return found;
  }

  private HashAlgorithm hash() {
    return Objects.requireNonNull(ivHash);
  }

  /// Refuses unsupported combinations, with QEMU's messages.
  void requirePossible() throws CipherException {
    CipherAlgorithm.Family family = algorithm.family();
    if (family == null) {
      throw new CipherException("Algorithm '" + algorithm.text() + "' not supported");
    }
    if (ivGenerator == IvGenerator.ESSIV) {
      ivCipher();
    }
    if (mode == CipherMode.XTS && family.blockBytes != 16) {
      throw new CipherException("Unsupported cipher mode " + mode.text());
    }
  }
}
