// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.seed;

import io.varve.api.ApiException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.Base64;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/// Checks and repairs the texts of a seed, whose mistakes cloud-init would only log inside the
/// guest. No message quotes them: they may have passwords, and viewers can read errors in the audit
/// log.
final class SeedText {
  private static final int MAX_BYTES = 192 << 10;

  /// The number of fields in each type of public key, including the type itself.
  private static final Map<String, Integer> KEY_FIELDS =
      Map.of(
          "ssh-rsa", 3,
          "ssh-dss", 5,
          "ssh-ed25519", 2,
          "ecdsa-sha2-nistp256", 3,
          "ecdsa-sha2-nistp384", 3,
          "ecdsa-sha2-nistp521", 3,
          "sk-ssh-ed25519@openssh.com", 3,
          "sk-ecdsa-sha2-nistp256@openssh.com", 4);

  private static final Pattern KEY =
      Pattern.compile(
          "(?:^|\\s)((?:ssh|ecdsa|sk)-\\S{1,80})\\s+(AAAA[A-Za-z0-9+/]+={0,2})(?:\\s|$)");

  private SeedText() {}

  /// Removes a byte order mark and carriage returns.
  static String normalize(String what, String text) {
    requireSize(what, text);
    return text.replaceFirst("^\\x{feff}", "").replace("\r\n", "\n");
  }

  static void requireSize(String what, String text) {
    if (text.getBytes(StandardCharsets.UTF_8).length > MAX_BYTES) {
      throw ApiException.usage(
          what + " is larger than " + (MAX_BYTES >> 10) + " KiB",
          "Put large files into the template.");
    }
  }

  /// Returns the keys of a text in the format of `authorized_keys`.
  static List<String> publicKeys(String given) {
    List<String> keys =
        normalize("the list of SSH keys", given)
            .lines()
            .map(String::strip)
            .filter(line -> !line.isEmpty() && !line.startsWith("#"))
            .toList();
    if (keys.isEmpty() || !keys.stream().allMatch(key -> blobOf(key).isPresent())) {
      throw ApiException.usage(
          given.contains("PRIVATE KEY")
              ? "the SSH key is a private key"
              : "the SSH keys are cut off, or are not public keys in OpenSSH's format, one per"
                  + " line",
          "Give a public key, such as ~/.ssh/id_ed25519.pub. Convert one from PuTTY with:"
              + " ssh-keygen -i -f FILE");
    }
    return keys;
  }

  /// The Base64 text of the key in a line of `authorized_keys`; empty unless the key is complete.
  static Optional<String> blobOf(String line) {
    Matcher key = KEY.matcher(line);
    if (!key.find() || key.group(2).length() % 4 != 0) {
      return Optional.empty();
    }
    String type = key.group(1);
    byte[] bytes = Base64.getDecoder().decode(key.group(2));
    boolean complete =
        new String(bytes, StandardCharsets.ISO_8859_1).startsWith(type, Integer.BYTES)
            && (!KEY_FIELDS.containsKey(type) || countFields(bytes) == KEY_FIELDS.get(type));
    return complete ? Optional.of(key.group(2)) : Optional.empty();
  }

  /// Each field starts with its length. Returns -1 if the last one is incomplete.
  private static int countFields(byte[] key) {
    ByteBuffer rest = ByteBuffer.wrap(key);
    int fields = 0;
    for (; rest.hasRemaining(); fields++) {
      int length = rest.remaining() < Integer.BYTES ? -1 : rest.getInt();
      if (length < 0 || length > rest.remaining()) {
        return -1;
      }
      rest.position(rest.position() + length);
    }
    return fields;
  }
}
