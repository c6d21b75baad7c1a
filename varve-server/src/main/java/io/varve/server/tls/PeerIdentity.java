// SPDX-License-Identifier: Apache-2.0
package io.varve.server.tls;

import java.security.cert.X509Certificate;
import java.util.UUID;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import javax.net.ssl.SSLPeerUnverifiedException;
import javax.net.ssl.SSLSession;

/// The member that a certificate of a cluster's CA names.
///
/// @param serial of the certificate, in hexadecimal
public record PeerIdentity(UUID id, boolean witness, String serial) {
  private static final Pattern SUBJECT =
      Pattern.compile(
          "CN=(\\p{XDigit}{8}(?:-\\p{XDigit}{4}){3}-\\p{XDigit}{12}),OU=(host|witness)");

  /// The subject in the order of its encoding, which is the reverse of its usual text form.
  static String subject(UUID id, boolean witness) {
    return "OU=" + (witness ? "witness" : "host") + ",CN=" + id;
  }

  /// @throws SSLPeerUnverifiedException if the peer has presented no member's certificate
  public static PeerIdentity of(SSLSession session) throws SSLPeerUnverifiedException {
    return of((X509Certificate) session.getPeerCertificates()[0]);
  }

  static PeerIdentity of(X509Certificate certificate) throws SSLPeerUnverifiedException {
    Matcher subject = SUBJECT.matcher(certificate.getSubjectX500Principal().getName());
    if (!subject.matches()) {
      throw new SSLPeerUnverifiedException("the certificate is not a cluster member's");
    }
    return new PeerIdentity(
        UUID.fromString(subject.group(1)),
        subject.group(2).equals("witness"),
        certificate.getSerialNumber().toString(16));
  }
}
