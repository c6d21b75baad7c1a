// SPDX-License-Identifier: Apache-2.0
package io.varve.server.cluster;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.varve.server.tls.CertificateAuthority;
import java.security.GeneralSecurityException;
import java.security.MessageDigest;
import java.util.HexFormat;
import java.util.Optional;
import javax.crypto.Mac;
import javax.crypto.spec.SecretKeySpec;

/// Authenticates values in etcd with a key that only hosts have. A witness can write to etcd, and
/// could otherwise add an API token or a VM definition.
final class Seal {
  private static final String ALGORITHM = "HmacSHA256";

  private final SecretKeySpec secret;

  Seal(CertificateAuthority authority) {
    this.secret = new SecretKeySpec(authority.key().getBytes(UTF_8), ALGORITHM);
  }

  String seal(String key, String value) {
    try {
      Mac mac = Mac.getInstance(ALGORITHM);
      mac.init(secret);
      return HexFormat.of().formatHex(mac.doFinal((key + "\0" + value).getBytes(UTF_8)))
          + " "
          + value;
    } catch (GeneralSecurityException e) {
      throw new AssertionError("every JDK has HMAC-SHA-256", e);
    }
  }

  /// The value, or empty if no host has written it under this key.
  Optional<String> open(String key, String sealed) {
    String value = sealed.substring(sealed.indexOf(' ') + 1);
    return MessageDigest.isEqual(seal(key, value).getBytes(UTF_8), sealed.getBytes(UTF_8))
        ? Optional.of(value)
        : Optional.empty();
  }
}
