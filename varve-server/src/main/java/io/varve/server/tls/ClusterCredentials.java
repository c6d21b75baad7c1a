// SPDX-License-Identifier: Apache-2.0
package io.varve.server.tls;

import io.varve.nbd.tls.Pem;
import java.io.IOException;
import java.security.cert.CertificateException;
import org.jspecify.annotations.Nullable;

/// What a member of a cluster authenticates with, as PEM text.
///
/// @param authority the certificate of the cluster's CA
/// @param authorityKey null on a witness, which therefore cannot issue certificates
public record ClusterCredentials(
    String authority, @Nullable String authorityKey, String certificate, String key) {

  /// Presents this member's certificate, and trusts only the cluster's CA.
  public ServerTrust trust() throws IOException {
    return ServerTrust.mutual(authority, certificate + authority, key);
  }

  public PeerIdentity identity() throws IOException {
    return PeerIdentity.of(
        PemFiles.certificates(new Pem("the host's certificate", certificate)).getFirst());
  }

  /// What a join token pins.
  public Fingerprint authorityFingerprint() throws IOException {
    try {
      return Fingerprint.of(
          PemFiles.certificates(new Pem("the cluster's CA", authority)).getFirst());
    } catch (CertificateException e) {
      throw new IOException("the cluster's CA is malformed", e);
    }
  }

  @Override
  public String toString() {
    return "ClusterCredentials";
  }
}
