// SPDX-License-Identifier: Apache-2.0
package io.varve.server.tls;

import io.varve.engine.InvalidRequestException;
import io.varve.engine.ProblemCode;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.security.cert.CertificateException;
import java.security.cert.X509Certificate;
import java.util.HexFormat;
import java.util.Locale;

/// The SHA-256 digest of a certificate, printed as by `openssl x509 -fingerprint -sha256`.
///
/// @param hex 64 lower-case digits
public record Fingerprint(String hex) {
  public static Fingerprint of(X509Certificate certificate) throws CertificateException {
    try {
      byte[] digest = MessageDigest.getInstance("SHA-256").digest(certificate.getEncoded());
      return new Fingerprint(HexFormat.of().formatHex(digest));
    } catch (NoSuchAlgorithmException e) {
      throw new AssertionError("every JDK has SHA-256", e);
    }
  }

  /// Accepts either case, with or without colons and the prefix `sha256:`.
  ///
  /// @throws InvalidRequestException if the text is not a whole fingerprint
  public static Fingerprint parse(String text) {
    String hex =
        text.strip().toLowerCase(Locale.ROOT).replaceFirst("^sha-?256[:=]", "").replace(":", "");
    if (!hex.matches("[0-9a-f]{64}")) {
      throw new InvalidRequestException(
          ProblemCode.INVALID_REQUEST,
          "'" + text + "' is not a SHA-256 fingerprint",
          "Use the 64 hexadecimal digits that the server prints at its start.");
    }
    return new Fingerprint(hex);
  }

  @Override
  public String toString() {
    return HexFormat.ofDelimiter(":").withUpperCase().formatHex(HexFormat.of().parseHex(hex));
  }
}
