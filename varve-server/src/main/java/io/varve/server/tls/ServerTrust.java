// SPDX-License-Identifier: Apache-2.0
package io.varve.server.tls;

import io.varve.nbd.tls.Pem;
import java.io.IOException;
import java.net.Socket;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.cert.CertificateException;
import java.security.cert.X509Certificate;
import java.util.List;
import javax.net.ssl.KeyManager;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLEngine;
import javax.net.ssl.SSLException;
import javax.net.ssl.SSLParameters;
import javax.net.ssl.SSLSocket;
import javax.net.ssl.TrustManager;
import javax.net.ssl.TrustManagerFactory;
import javax.net.ssl.X509ExtendedTrustManager;
import org.jspecify.annotations.Nullable;

/// How a client verifies the server: by a pinned certificate or by certificate authorities.
public final class ServerTrust {
  /// Shared by all connections, so that those after the first resume its session.
  private final SSLContext context;

  private ServerTrust(KeyManager @Nullable [] keys, TrustManager... managers) throws SSLException {
    try {
      context = SSLContext.getInstance("TLS");
      context.init(keys, managers, null);
    } catch (GeneralSecurityException e) {
      throw new SSLException(e);
    }
  }

  /// Trusts one certificate, whatever its names and dates.
  public static ServerTrust pinned(Fingerprint fingerprint) throws SSLException {
    return new ServerTrust(null, new PinnedCertificate(fingerprint, false));
  }

  /// Trusts the hosts of the cluster whose CA has this fingerprint, but not its witnesses.
  public static ServerTrust issuedBy(Fingerprint authority) throws SSLException {
    return new ServerTrust(null, new PinnedCertificate(authority, true));
  }

  /// Trusts the certificates in a PEM file, and those that they have signed for the server's name.
  public static ServerTrust authorities(Path file) throws IOException {
    try {
      return new ServerTrust(null, trustManagers(PemFiles.certificates(Pem.read(file))));
    } catch (GeneralSecurityException e) {
      throw new IOException(file + ": " + e.getMessage(), e);
    }
  }

  /// Like [#authorities], and presents a certificate. All arguments are PEM text.
  public static ServerTrust mutual(String authorities, String chain, String key)
      throws IOException {
    try {
      return new ServerTrust(
          Pem.keyManagers(
              PemFiles.certificates(new Pem("the client certificate", chain)),
              PemFiles.key(new Pem("the client's key", key))),
          trustManagers(PemFiles.certificates(new Pem("the CA", authorities))));
    } catch (GeneralSecurityException e) {
      throw new IOException("cannot use the client certificate: " + e.getMessage(), e);
    }
  }

  private static TrustManager[] trustManagers(List<X509Certificate> authorities)
      throws GeneralSecurityException, IOException {
    TrustManagerFactory factory = TrustManagerFactory.getInstance("PKIX");
    factory.init(Pem.trustStore(authorities));
    return factory.getTrustManagers();
  }

  /// With [#mutual], also for listeners that verify their clients in the same way.
  public SSLContext context() {
    return context;
  }

  /// Performs the TLS handshake on a connected socket. Nothing else is sent before it succeeds.
  ///
  /// @throws SSLException if the server cannot be verified
  public SSLSocket secure(Socket socket, String host) throws IOException {
    SSLSocket secure =
        (SSLSocket) context.getSocketFactory().createSocket(socket, host, socket.getPort(), true);
    SSLParameters parameters = secure.getSSLParameters();
    parameters.setEndpointIdentificationAlgorithm("HTTPS");
    secure.setSSLParameters(parameters);
    secure.startHandshake();
    return secure;
  }

  private static final class PinnedCertificate extends X509ExtendedTrustManager {
    private final Fingerprint expected;

    private final boolean issuer;

    /// @param issuer the pinned certificate is the last of the chain, and has signed the first
    PinnedCertificate(Fingerprint expected, boolean issuer) {
      this.issuer = issuer;
      this.expected = expected;
    }

    @Override
    public void checkServerTrusted(X509Certificate[] chain, String type)
        throws CertificateException {
      X509Certificate pinned = chain[issuer ? chain.length - 1 : 0];
      Fingerprint found = Fingerprint.of(pinned);
      if (!found.equals(expected)) {
        throw new CertificateException("its certificate has another fingerprint, " + found);
      }
      if (issuer) {
        requireHost(chain[0], pinned);
      }
    }

    private static void requireHost(X509Certificate certificate, X509Certificate authority)
        throws CertificateException {
      try {
        certificate.verify(authority.getPublicKey());
        if (!PeerIdentity.of(certificate).witness()) {
          return;
        }
      } catch (GeneralSecurityException | SSLException _) {
        // Reported below.
      }
      throw new CertificateException("its certificate is not that of a host of the cluster");
    }

    @Override
    public void checkServerTrusted(X509Certificate[] chain, String type, Socket socket)
        throws CertificateException {
      checkServerTrusted(chain, type);
    }

    @Override
    public void checkServerTrusted(X509Certificate[] chain, String type, SSLEngine engine)
        throws CertificateException {
      checkServerTrusted(chain, type);
    }

    @Override
    public void checkClientTrusted(X509Certificate[] chain, String type)
        throws CertificateException {
      throw new CertificateException("no client is trusted");
    }

    @Override
    public void checkClientTrusted(X509Certificate[] chain, String type, Socket socket)
        throws CertificateException {
      checkClientTrusted(chain, type);
    }

    @Override
    public void checkClientTrusted(X509Certificate[] chain, String type, SSLEngine engine)
        throws CertificateException {
      checkClientTrusted(chain, type);
    }

    @Override
    public X509Certificate[] getAcceptedIssuers() {
      return new X509Certificate[0];
    }
  }
}
