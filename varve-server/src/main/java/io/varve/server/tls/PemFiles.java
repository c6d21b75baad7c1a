// SPDX-License-Identifier: Apache-2.0
package io.varve.server.tls;

import io.varve.engine.InvalidRequestException;
import io.varve.engine.ProblemCode;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.cert.CertificateException;
import java.security.cert.CertificateFactory;
import java.security.cert.X509Certificate;
import java.util.ArrayList;
import java.util.Base64;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/// Reads certificates from PEM files, with the JDK alone: a client does not load Bouncy Castle.
final class PemFiles {
  private static final Pattern CERTIFICATE =
      Pattern.compile("-----BEGIN CERTIFICATE-----[^-]*-----END CERTIFICATE-----");

  private PemFiles() {}

  /// The certificates of a file, in order. Other blocks, such as a key, are ignored.
  ///
  /// @throws InvalidRequestException if it has none, or a malformed one
  static List<X509Certificate> certificates(Path file) throws IOException {
    return certificates(Files.readString(file, StandardCharsets.ISO_8859_1), file.toString());
  }

  /// @param file names the text in messages
  static List<X509Certificate> certificates(String text, String file) {
    List<X509Certificate> certificates = new ArrayList<>();
    Matcher block = CERTIFICATE.matcher(text);
    try {
      CertificateFactory factory = CertificateFactory.getInstance("X.509");
      while (block.find()) {
        byte[] pem = block.group().getBytes(StandardCharsets.ISO_8859_1);
        certificates.add(
            (X509Certificate) factory.generateCertificate(new ByteArrayInputStream(pem)));
      }
    } catch (CertificateException e) {
      throw invalid(file, "malformed certificate: " + e.getMessage());
    }
    if (certificates.isEmpty()) {
      throw invalid(file, "no certificate found");
    }
    return certificates;
  }

  /// One PEM block.
  static String text(String type, byte[] content) {
    String lines = Base64.getMimeEncoder(64, new byte[] {'\n'}).encodeToString(content);
    return "-----BEGIN " + type + "-----\n" + lines + "\n-----END " + type + "-----\n";
  }

  private static InvalidRequestException invalid(String file, String reason) {
    return new InvalidRequestException(
        ProblemCode.INVALID_REQUEST,
        file + ": " + reason,
        "Use a PEM file with a block that starts with -----BEGIN CERTIFICATE-----.");
  }
}
