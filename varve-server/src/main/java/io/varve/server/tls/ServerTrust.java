// SPDX-License-Identifier: Apache-2.0
package io.varve.server.tls;

import java.io.IOException;
import java.net.Socket;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.KeyStore;
import java.security.cert.CertificateException;
import java.security.cert.X509Certificate;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLEngine;
import javax.net.ssl.SSLException;
import javax.net.ssl.SSLParameters;
import javax.net.ssl.SSLSocket;
import javax.net.ssl.TrustManager;
import javax.net.ssl.TrustManagerFactory;
import javax.net.ssl.X509ExtendedTrustManager;

/// How a client verifies the server: by a pinned certificate or by certificate authorities.
public final class ServerTrust {
  /// Shared by all connections, so that those after the first resume its session.
  private final SSLContext context;

  private ServerTrust(TrustManager... managers) throws SSLException {
    try {
      context = SSLContext.getInstance("TLS");
      context.init(null, managers, null);
    } catch (GeneralSecurityException e) {
      throw new SSLException(e);
    }
  }

  /// Trusts one certificate, whatever its names and dates.
  public static ServerTrust pinned(Fingerprint fingerprint) throws SSLException {
    return new ServerTrust(new PinnedCertificate(fingerprint));
  }

  /// Trusts the certificates in a PEM file, and those that they have signed for the server's name.
  public static ServerTrust authorities(Path file) throws IOException {
    try {
      KeyStore store = KeyStore.getInstance("PKCS12");
      store.load(null, null);
      for (X509Certificate certificate : PemFiles.certificates(file)) {
        store.setCertificateEntry(Integer.toString(store.size()), certificate);
      }
      TrustManagerFactory factory = TrustManagerFactory.getInstance("PKIX");
      factory.init(store);
      return new ServerTrust(factory.getTrustManagers());
    } catch (GeneralSecurityException e) {
      throw new IOException(file + ": " + e.getMessage(), e);
    }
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

    PinnedCertificate(Fingerprint expected) {
      this.expected = expected;
    }

    @Override
    public void checkServerTrusted(X509Certificate[] chain, String type)
        throws CertificateException {
      Fingerprint found = Fingerprint.of(chain[0]);
      if (!found.equals(expected)) {
        throw new CertificateException("its certificate has another fingerprint, " + found);
      }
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
