// SPDX-License-Identifier: Apache-2.0
package io.varve.backup.restic;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import java.security.GeneralSecurityException;
import java.time.Instant;
import java.util.Arrays;
import java.util.Base64;
import java.util.Random;
import javax.crypto.Cipher;
import javax.crypto.spec.IvParameterSpec;
import javax.crypto.spec.SecretKeySpec;
import org.bouncycastle.crypto.engines.AESEngine;
import org.bouncycastle.crypto.macs.Poly1305;
import org.bouncycastle.crypto.params.KeyParameter;
import org.bouncycastle.crypto.params.ParametersWithIV;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class KeyTest {
  /// Releases up to 0.4.0 sealed messages with the JDK's AES and Bouncy Castle's Poly1305.
  @ParameterizedTest
  @ValueSource(ints = {0, 1, 16, 4097, (1 << 20) + 3})
  void messagesMatchThoseOfEarlierReleases(int length) throws GeneralSecurityException {
    Key key = Key.generate();
    byte[] plain = new byte[length];
    new Random(length).nextBytes(plain);

    byte[] sealed = key.seal(plain);

    byte[] secret = Base64.getDecoder().decode(key.encode());
    byte[] iv = Arrays.copyOf(sealed, 16);
    byte[] expected = Arrays.copyOf(iv, length + Key.OVERHEAD);
    Cipher aes = Cipher.getInstance("AES/CTR/NoPadding");
    aes.init(Cipher.ENCRYPT_MODE, new SecretKeySpec(secret, 0, 32, "AES"), new IvParameterSpec(iv));
    aes.doFinal(plain, 0, length, expected, 16);
    byte[] macKey = Arrays.copyOfRange(secret, 48, 80);
    System.arraycopy(secret, 32, macKey, 16, 16);
    Poly1305 mac = new Poly1305(AESEngine.newInstance());
    mac.init(new ParametersWithIV(new KeyParameter(macKey), iv));
    mac.update(expected, 16, length);
    mac.doFinal(expected, 16 + length);
    assertThat(sealed).isEqualTo(expected);
    assertThat(key.open(expected, 0, expected.length)).isEqualTo(plain);
    for (int at : new int[] {0, 15 + length, expected.length - 1}) {
      byte[] damaged = expected.clone();
      damaged[at] ^= 1;
      assertThat(key.open(damaged, 0, damaged.length)).isNull();
    }
  }

  @Test
  void aKeyFileHasTheFullCostOutsideTheTests() {
    Key master = Key.generate();
    byte[] file;
    String cheap = System.clearProperty(Key.TEST_SCRYPT_N);
    try {
      file = master.toKeyFile("secret", "host", Instant.EPOCH);
    } finally {
      if (cheap != null) {
        System.setProperty(Key.TEST_SCRYPT_N, cheap);
      }
    }

    assertThat(new String(file, UTF_8)).contains("\"N\":32768,\"r\":8,\"p\":3,");
    assertThat(Key.fromKeyFile(file, "secret")).usingRecursiveComparison().isEqualTo(master);
  }
}
