// SPDX-License-Identifier: Apache-2.0
package io.varve.ffi.crypto;

import static java.nio.charset.StandardCharsets.US_ASCII;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.security.GeneralSecurityException;
import java.security.MessageDigest;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.Random;
import javax.crypto.Cipher;
import javax.crypto.spec.IvParameterSpec;
import javax.crypto.spec.SecretKeySpec;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;

class LibcryptoTest {
  private static final int[] LENGTHS = {0, 1, 16, 17, Libcrypto.SLICE, 2 * Libcrypto.SLICE + 5};

  private static Libcrypto library;

  @BeforeAll
  static void load() throws IOException {
    library = Libcrypto.load();
  }

  private static byte[] random(int length) {
    byte[] bytes = new byte[length];
    new Random(length).nextBytes(bytes);
    return bytes;
  }

  /// RFC 8439, section 2.5.2.
  @Test
  void poly1305MatchesTheStandard() {
    byte[] key =
        HexFormat.of().parseHex("85d6be7857556d337f4452fe42d506a80103808afb0db2fd4abff6af4149f51b");
    byte[] message = "..Cryptographic Forum Research Group.".getBytes(US_ASCII);

    assertThat(library.poly1305(key, message, 2, 34))
        .isEqualTo(HexFormat.of().parseHex("a8061dc1305136c6c22b8baf0c0127a9"));
  }

  @Test
  void sha256MatchesTheJdk() throws GeneralSecurityException {
    for (int length : LENGTHS) {
      byte[] data = random(length + 3);
      try (Libcrypto.Sha256 hash = library.sha256()) {
        hash.write(data[0]);
        hash.write(data, 1, length);

        assertThat(hash.finish())
            .isEqualTo(
                MessageDigest.getInstance("SHA-256").digest(Arrays.copyOf(data, length + 1)));
        assertThatThrownBy(() -> hash.write(0)).isInstanceOf(IllegalStateException.class);
      }
    }
  }

  /// The counter overflows after the first block.
  @Test
  void aesMatchesTheJdk() throws GeneralSecurityException {
    byte[] counter = new byte[Libcrypto.BLOCK];
    Arrays.fill(counter, (byte) 0xff);
    for (byte[] key : new byte[][] {random(16), random(32)}) {
      for (int length : LENGTHS) {
        byte[] plain = random(length + 3);
        byte[] expected = new byte[length + 7];
        Cipher jdk = Cipher.getInstance("AES/CTR/NoPadding");
        jdk.init(Cipher.ENCRYPT_MODE, new SecretKeySpec(key, "AES"), new IvParameterSpec(counter));
        jdk.doFinal(plain, 1, length, expected, 5);
        byte[] actual = new byte[length + 7];

        library.aesCtr(key, counter, plain, 1, actual, 5, length);

        assertThat(actual).isEqualTo(expected);
      }
    }
  }

  @Test
  void invalidRangesAndKeysAreRejected() {
    byte[] key = new byte[32];
    byte[] block = new byte[Libcrypto.BLOCK];

    assertThatThrownBy(() -> library.poly1305(key, block, 1, 16))
        .isInstanceOf(IndexOutOfBoundsException.class);
    assertThatThrownBy(() -> library.aesCtr(key, block, key, 0, block, 0, 17))
        .isInstanceOf(IndexOutOfBoundsException.class);
    assertThatThrownBy(() -> library.aesCtr(new byte[24], block, key, 0, key, 0, 1))
        .isInstanceOf(IllegalArgumentException.class);
    assertThatThrownBy(() -> library.poly1305(block, block, 0, 1))
        .isInstanceOf(IllegalArgumentException.class);
  }

  @Test
  void aMissingLibraryIsNamed() {
    assertThatThrownBy(() -> Libcrypto.load("libcrypto.so.0"))
        .isInstanceOf(IOException.class)
        .hasMessageStartingWith("libcrypto.so.0 is missing");
  }
}
