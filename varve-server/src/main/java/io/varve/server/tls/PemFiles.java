// SPDX-License-Identifier: Apache-2.0
package io.varve.server.tls;

import io.varve.engine.InvalidRequestException;
import io.varve.engine.ProblemCode;
import io.varve.nbd.tls.Pem;
import java.security.GeneralSecurityException;
import java.security.PrivateKey;
import java.security.cert.X509Certificate;
import java.util.Base64;
import java.util.List;

/// Reports the errors of [Pem] as invalid requests, and writes PEM blocks.
final class PemFiles {
  private PemFiles() {}

  /// @throws InvalidRequestException if it has no certificate, or a malformed one
  static List<X509Certificate> certificates(Pem pem) {
    try {
      return pem.certificates();
    } catch (GeneralSecurityException e) {
      throw invalid(e, "Use a PEM file with a block that starts with -----BEGIN CERTIFICATE-----.");
    }
  }

  /// @throws InvalidRequestException if it has no usable key
  static PrivateKey key(Pem pem) {
    try {
      return pem.key();
    } catch (GeneralSecurityException e) {
      throw invalid(e, "Use an unencrypted RSA, ECDSA or Ed25519 key in PEM format.");
    }
  }

  /// One PEM block.
  static String text(String type, byte[] content) {
    String lines = Base64.getMimeEncoder(64, new byte[] {'\n'}).encodeToString(content);
    return "-----BEGIN " + type + "-----\n" + lines + "\n-----END " + type + "-----\n";
  }

  private static InvalidRequestException invalid(GeneralSecurityException cause, String fix) {
    return new InvalidRequestException(
        ProblemCode.INVALID_REQUEST, String.valueOf(cause.getMessage()), fix);
  }
}
