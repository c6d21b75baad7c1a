// SPDX-License-Identifier: Apache-2.0
package io.varve.backup.restic;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.varve.backup.store.Digests;
import java.io.ByteArrayOutputStream;
import java.security.GeneralSecurityException;
import java.security.MessageDigest;
import java.security.SecureRandom;
import java.time.Instant;
import java.util.Arrays;
import java.util.Base64;
import javax.crypto.Cipher;
import javax.crypto.spec.IvParameterSpec;
import javax.crypto.spec.SecretKeySpec;
import org.bouncycastle.crypto.generators.SCrypt;
import org.bouncycastle.crypto.macs.Poly1305;
import org.bouncycastle.crypto.params.KeyParameter;
import org.jspecify.annotations.Nullable;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/// A key for AES-256 in counter mode with Poly1305-AES. A sealed message is `IV || ciphertext ||
/// MAC`. Thread-safe.
public final class Key {
  /// The bytes that sealing adds.
  public static final int OVERHEAD = 32;

  private static final int BLOCK = 16;
  private static final int LENGTH = 64;
  private static final int SCRYPT_N = 1 << 15;
  private static final int SCRYPT_R = 8;
  private static final int SCRYPT_P = 3;

  /// A system property with which the tests make their many repositories quick to open.
  static final String TEST_SCRYPT_N = "varve.test.scryptN";

  /// A key file is not authenticated, and must not exhaust the heap.
  private static final long SCRYPT_MEMORY_LIMIT = 512 << 20;

  /// For `N * r * p`: 85 times the work of Varve's own key files.
  private static final long SCRYPT_WORK_LIMIT = 1 << 26;

  private static final SecureRandom RANDOM = new SecureRandom();

  private static final ThreadLocal<Cipher> COUNTER_MODE = cipher("AES/CTR/NoPadding");
  private static final ThreadLocal<Cipher> ONE_BLOCK = cipher("AES/ECB/NoPadding");

  /// 32 bytes for encryption, then `k` and `r` of Poly1305-AES.
  private final byte[] bytes;

  private Key(byte[] bytes) {
    if (bytes.length != LENGTH) {
      throw new IllegalArgumentException("a key does not have 64 bytes");
    }
    this.bytes = bytes;
  }

  /// Each thread reuses its ciphers, because looking one up is slow.
  @SuppressWarnings("InsecureCryptoUsage") // ECB is used for a single block.
  private static ThreadLocal<Cipher> cipher(String name) {
    return ThreadLocal.withInitial(() -> {
      try {
        return Cipher.getInstance(name);
      } catch (GeneralSecurityException e) {
        throw new IllegalStateException("every Java has AES", e);
      }
    });
  }

  static byte[] random(int length) {
    byte[] random = new byte[length];
    RANDOM.nextBytes(random);
    return random;
  }

  static Key generate() {
    return new Key(random(LENGTH));
  }

  /// The inverse of [#encode].
  public static Key decode(String text) {
    return new Key(Base64.getDecoder().decode(text));
  }

  /// The key in plain text.
  public String encode() {
    return base64(bytes);
  }

  private static String base64(byte[] bytes) {
    return Base64.getEncoder().encodeToString(bytes);
  }

  private static byte[] base64(JsonNode node, String field) {
    return Base64.getDecoder().decode(Json.text(node, field));
  }

  public byte[] seal(byte[] plain) {
    byte[] sealed = Arrays.copyOf(random(BLOCK), plain.length + OVERHEAD);
    try {
      crypt(counterMode(sealed, 0), plain, 0, plain.length, sealed, BLOCK);
      System.arraycopy(mac(sealed, 0, plain.length), 0, sealed, BLOCK + plain.length, BLOCK);
    } catch (GeneralSecurityException e) {
      throw new IllegalStateException("every Java has AES", e);
    }
    return sealed;
  }

  /// Null if the message is damaged or was sealed with another key.
  public byte @Nullable [] open(byte[] buffer, int offset, int length) {
    if (length < OVERHEAD || length > buffer.length - offset) {
      return null;
    }
    byte[] plain = new byte[length - OVERHEAD];
    return open(buffer, offset, length, plain) ? plain : null;
  }

  /// Decrypts a message that is inside the buffer to the start of `plain`; false if it is damaged.
  boolean open(byte[] buffer, int offset, int length, byte[] plain) {
    try {
      byte[] stored = Arrays.copyOfRange(buffer, offset + length - BLOCK, offset + length);
      if (!MessageDigest.isEqual(stored, mac(buffer, offset, length - OVERHEAD))) {
        return false;
      }
      crypt(counterMode(buffer, offset), buffer, offset + BLOCK, length - OVERHEAD, plain, 0);
      return true;
    } catch (GeneralSecurityException e) {
      throw new IllegalStateException("every Java has AES", e);
    }
  }

  private static void crypt(Cipher cipher, byte[] in, int from, int length, byte[] out, int to)
      throws GeneralSecurityException {
    int written = 0;
    for (int at = 0; at < length; at += Digests.SLICE) {
      written +=
          cipher.update(in, from + at, Math.min(Digests.SLICE, length - at), out, to + written);
    }
    cipher.doFinal(out, to + written);
  }

  private Cipher counterMode(byte[] message, int offset) throws GeneralSecurityException {
    Cipher cipher = COUNTER_MODE.get();
    cipher.init(
        Cipher.ENCRYPT_MODE,
        new SecretKeySpec(bytes, 0, 32, "AES"),
        new IvParameterSpec(message, offset, BLOCK));
    return cipher;
  }

  /// Poly1305-AES is Poly1305 with the one-time key `r || AES(k, IV)`.

  private byte[] mac(byte[] message, int offset, int length) throws GeneralSecurityException {
    Cipher aes = ONE_BLOCK.get();
    aes.init(Cipher.ENCRYPT_MODE, new SecretKeySpec(bytes, 32, BLOCK, "AES"));
    byte[] oneTime = Arrays.copyOfRange(bytes, 48, 48 + 2 * BLOCK);
    aes.doFinal(message, offset, BLOCK, oneTime, BLOCK);
    Poly1305 poly = new Poly1305();
    poly.init(new KeyParameter(oneTime));
    poly.update(message, offset + BLOCK, length);
    byte[] mac = new byte[BLOCK];
    poly.doFinal(mac, 0);
    return mac;
  }

  /// A file for `keys/` that contains this key under a password.
  byte[] toKeyFile(String password, String host, Instant now) {
    ObjectNode master = Json.object().put("encrypt", base64(Arrays.copyOf(bytes, 32)));
    master
        .putObject("mac")
        .put("k", base64(Arrays.copyOfRange(bytes, 32, 48)))
        .put("r", base64(Arrays.copyOfRange(bytes, 48, LENGTH)));
    byte[] salt = random(LENGTH);
    int n = Integer.getInteger(TEST_SCRYPT_N, SCRYPT_N);
    Key user = derive(password, salt, n, SCRYPT_R, SCRYPT_P);
    return Json.bytes(
        Json.object()
            .put("created", now.toString())
            .put("username", "varve")
            .put("hostname", host)
            .put("kdf", "scrypt")
            .put("N", n)
            .put("r", SCRYPT_R)
            .put("p", SCRYPT_P)
            .put("salt", base64(salt))
            .put("data", base64(user.seal(Json.bytes(master)))));
  }

  /// Null if the password is not that of this key file.
  ///
  /// @throws IllegalArgumentException or a [JacksonException] if the file is not valid
  static @Nullable Key fromKeyFile(byte[] file, String password) {
    JsonNode json = Json.MAPPER.readTree(file);
    int n = (int) Json.number(json, "N", 1 << 24);
    int r = (int) Json.number(json, "r", 64);
    int p = (int) Json.number(json, "p", 1024);
    if (!Json.text(json, "kdf").equals("scrypt")
        || 128L * n * r > SCRYPT_MEMORY_LIMIT
        || (long) n * r * p > SCRYPT_WORK_LIMIT) {
      throw new IllegalArgumentException("its key derivation is not supported");
    }
    byte[] data = base64(json, "data");
    byte[] plain = derive(password, base64(json, "salt"), n, r, p).open(data, 0, data.length);
    if (plain == null) {
      return null;
    }
    JsonNode master = Json.MAPPER.readTree(plain);
    ByteArrayOutputStream key = new ByteArrayOutputStream();
    key.writeBytes(base64(master, "encrypt"));
    key.writeBytes(base64(master.path("mac"), "k"));
    key.writeBytes(base64(master.path("mac"), "r"));
    return new Key(key.toByteArray());
  }

  private static Key derive(String password, byte[] salt, int n, int r, int p) {
    return new Key(SCrypt.generate(password.getBytes(UTF_8), salt, n, r, p, LENGTH));
  }
}
