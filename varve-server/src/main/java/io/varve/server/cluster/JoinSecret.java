// SPDX-License-Identifier: Apache-2.0
package io.varve.server.cluster;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.varve.api.ApiException;
import io.varve.server.tls.Fingerprint;
import java.security.SecureRandom;
import java.util.Base64;
import java.util.HexFormat;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/// The content of a join token.
///
/// @param issuer the host that admits the new member
/// @param authority of the cluster's CA, which that host must prove before it gets the secret
record JoinSecret(NodeAddress issuer, Fingerprint authority, String secret) {
  private static final String PREFIX = "varve-join-";
  private static final int SECRET_BYTES = 16;
  private static final Pattern CONTENT =
      Pattern.compile("(\\S+) (\\d{1,5}) ([0-9a-f]{64}) ([0-9a-f]{32})");

  static JoinSecret generate(NodeAddress issuer, Fingerprint authority) {
    byte[] secret = new byte[SECRET_BYTES];
    new SecureRandom().nextBytes(secret);
    return new JoinSecret(issuer, authority, HexFormat.of().formatHex(secret));
  }

  /// @throws ApiException if it is malformed
  static JoinSecret parse(String token) {
    String text = token.strip();
    try {
      if (text.startsWith(PREFIX)) {
        byte[] content = Base64.getUrlDecoder().decode(text.substring(PREFIX.length()));
        Matcher parts = CONTENT.matcher(new String(content, UTF_8));
        if (parts.matches()) {
          return new JoinSecret(
              NodeAddress.parse(parts.group(1), Integer.valueOf(parts.group(2))),
              new Fingerprint(parts.group(3)),
              parts.group(4));
        }
      }
    } catch (IllegalArgumentException | ApiException _) {
      // Reported below.
    }
    throw ApiException.usage(
        "the join token is malformed or incomplete",
        "Copy the whole last line that a member prints: varve cluster token");
  }

  String token() {
    String content = issuer.ip() + " " + issuer.port() + " " + authority.hex() + " " + secret;
    return PREFIX + Base64.getUrlEncoder().withoutPadding().encodeToString(content.getBytes(UTF_8));
  }

  @Override
  public String toString() {
    return "JoinSecret";
  }
}
