// SPDX-License-Identifier: Apache-2.0
package io.varve.backup.restic;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.varve.ffi.crypto.Libcrypto;
import java.io.ByteArrayOutputStream;
import java.security.MessageDigest;
import java.security.SecureRandom;
import java.time.Instant;
import java.util.Arrays;
import java.util.Base64;
import org.bouncycastle.crypto.generators.SCrypt;
import org.jspecify.annotations.Nullable;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/// A key for AES-256 in counter mode with Poly1305-AES. A sealed message is `IV || ciphertext ||
/// MAC`. Thread-safe.
public final class Key {
  /// The bytes that sealing adds.
  public static final int OVERHEAD = 32;

  private static final int BLOCK = Libcrypto.BLOCK;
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

  /// 32 bytes for encryption, then `k` and `r` of Poly1305-AES.
  private final byte[] bytes;

  private Key(byte[] bytes) {
    if (bytes.length != LENGTH) {
      throw new IllegalArgumentException("a key does not have 64 bytes");
    }
    this.bytes = bytes;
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
    return seal(plain, plain.length);
  }

  /// Seals the first `length` bytes.
  byte[] seal(byte[] plain, int length) {
    byte[] iv = random(BLOCK);
    byte[] sealed = Arrays.copyOf(iv, length + OVERHEAD);
    crypt(iv, plain, 0, sealed, BLOCK, length);
    System.arraycopy(mac(iv, sealed, BLOCK, length), 0, sealed, BLOCK + length, BLOCK);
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
    byte[] iv = Arrays.copyOfRange(buffer, offset, offset + BLOCK);
    byte[] stored = Arrays.copyOfRange(buffer, offset + length - BLOCK, offset + length);
    if (!MessageDigest.isEqual(stored, mac(iv, buffer, offset + BLOCK, length - OVERHEAD))) {
      return false;
    }
    crypt(iv, buffer, offset + BLOCK, plain, 0, length - OVERHEAD);
    return true;
  }

  private void crypt(byte[] iv, byte[] in, int from, byte[] out, int to, int length) {
    Crypto.library().aesCtr(Arrays.copyOf(bytes, 32), iv, in, from, out, to, length);
  }

  /// Poly1305-AES is Poly1305 with the one-time key `r || AES(k, IV)`.
  private byte[] mac(byte[] iv, byte[] ciphertext, int offset, int length) {
    Libcrypto library = Crypto.library();
    byte[] oneTime = Arrays.copyOfRange(bytes, 48, 48 + 2 * BLOCK);
    // In counter mode, a block of zeros becomes the encrypted counter.
    library.aesCtr(Arrays.copyOfRange(bytes, 32, 48), iv, oneTime, BLOCK, oneTime, BLOCK, BLOCK);
    return library.poly1305(oneTime, ciphertext, offset, length);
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
