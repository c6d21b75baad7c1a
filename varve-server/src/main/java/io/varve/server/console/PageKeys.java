// SPDX-License-Identifier: Apache-2.0
package io.varve.server.console;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.varve.server.http.HttpExchange;
import java.security.GeneralSecurityException;
import java.security.MessageDigest;
import java.security.SecureRandom;
import java.util.HexFormat;
import javax.crypto.Mac;
import javax.crypto.spec.SecretKeySpec;
import org.jspecify.annotations.Nullable;

/// The second secret of a login. Browsers send a cookie to every port of a host, but only the
/// console's own origin can read the key that its page has stored. Thread-safe.
final class PageKeys {
  private static final String ALGORITHM = "HmacSHA256";
  private static final String SIGNATURE = "signature";

  private final byte[] secret = new byte[32];

  PageKeys() {
    new SecureRandom().nextBytes(secret);
  }

  /// The key that belongs to a cookie. Only the response that sets the cookie may contain it.
  String of(String cookie) {
    return sign(secret, cookie);
  }

  /// True if the request has the cookie's key in its header. A link cannot set one, so a GET may
  /// instead end with a signature of its own path and query, which reveals nothing of the key.
  boolean isShown(HttpExchange exchange, String cookie) {
    String key = of(cookie);
    String signature =
        exchange.method().equals("GET") ? exchange.takeLastParameter(SIGNATURE) : null;
    return signature == null
        ? isEqual(key, exchange.header(Site.PAGE_HEADER))
        : isEqual(sign(key.getBytes(UTF_8), exchange.target()), signature);
  }

  private static boolean isEqual(String expected, @Nullable String given) {
    return given != null && MessageDigest.isEqual(expected.getBytes(UTF_8), given.getBytes(UTF_8));
  }

  static String sign(byte[] key, String text) {
    try {
      Mac mac = Mac.getInstance(ALGORITHM);
      mac.init(new SecretKeySpec(key, ALGORITHM));
      return HexFormat.of().formatHex(mac.doFinal(text.getBytes(UTF_8)));
    } catch (GeneralSecurityException e) {
      throw new IllegalStateException("every JDK has " + ALGORITHM, e);
    }
  }
}
