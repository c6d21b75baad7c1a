// SPDX-License-Identifier: Apache-2.0
package io.varve.nbd;

import io.varve.nbd.tls.Pem;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.KeyStore;
import java.security.cert.CRL;
import java.security.cert.CRLException;
import java.security.cert.CertStore;
import java.security.cert.CertificateFactory;
import java.security.cert.CollectionCertStoreParameters;
import java.security.cert.PKIXBuilderParameters;
import java.security.cert.X509CertSelector;
import java.util.Collection;
import javax.net.ssl.CertPathTrustManagerParameters;
import javax.net.ssl.KeyManager;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLEngine;
import javax.net.ssl.SSLParameters;
import javax.net.ssl.TrustManagerFactory;
import org.jspecify.annotations.Nullable;

/// Certificates for TLS, from a folder as QEMU's `tls-creds-x509` has it.
///
/// | file | of | needed |
/// |---|---|---|
/// | `ca-cert.pem` | the signers of the other side | always |
/// | `ca-crl.pem` | the same: what they take back | no |
/// | `server-cert.pem`, `server-key.pem` | the server | by a server |
/// | `client-cert.pem`, `client-key.pem` | the client | where the server asks for it |
///
/// Keys are not encrypted. A server asks for certificates of its clients unless it is told not to.
public final class NbdTls {
  private final SSLContext context;
  private final boolean server;
  private final boolean verify;

  private NbdTls(SSLContext context, boolean server, boolean verify) {
    this.context = context;
    this.server = server;
    this.verify = verify;
  }

  /// For a server.
  ///
  /// @param verifyClients only a client with a certificate of the authority gets in
  /// @throws IOException if a file is missing or of no use
  public static NbdTls server(Path folder, boolean verifyClients) throws IOException {
    return read(folder, "server", true, verifyClients);
  }

  /// For a client. It goes without a certificate of its own where the folder has none.
  ///
  /// @param verifyServer the server has to have a certificate of the authority, for its host name
  public static NbdTls client(Path folder, boolean verifyServer) throws IOException {
    return read(folder, "client", false, verifyServer);
  }

  private static NbdTls read(Path folder, String side, boolean server, boolean verify)
      throws IOException {
    try {
      KeyManager[] keys = keys(folder, side, server);
      SSLContext context = SSLContext.getInstance("TLS");
      context.init(
          keys,
          verify
              ? trust(folder).getTrustManagers()
              : new javax.net.ssl.TrustManager[] {new TrustAllManager()},
          null);
      return new NbdTls(context, server, verify);
    } catch (GeneralSecurityException e) {
      throw new IOException("cannot use the TLS credentials: " + e.getMessage(), e);
    }
  }

  private static KeyManager @Nullable [] keys(Path folder, String side, boolean needed)
      throws IOException, GeneralSecurityException {
    Path certificate = folder.resolve(side + "-cert.pem");
    if (!needed && !Files.exists(certificate)) {
      return null;
    }
    return Pem.keyManagers(
        Pem.read(certificate).certificates(), Pem.read(folder.resolve(side + "-key.pem")).key());
  }

  private static TrustManagerFactory trust(Path folder)
      throws IOException, GeneralSecurityException {
    KeyStore store = Pem.trustStore(Pem.read(folder.resolve("ca-cert.pem")).certificates());
    PKIXBuilderParameters rules = new PKIXBuilderParameters(store, new X509CertSelector());
    Path revocations = folder.resolve("ca-crl.pem");
    rules.setRevocationEnabled(Files.exists(revocations));
    if (rules.isRevocationEnabled()) {
      try (InputStream in = Files.newInputStream(revocations)) {
        Collection<? extends CRL> lists = CertificateFactory.getInstance("X.509").generateCRLs(in);
        rules.addCertStore(
            CertStore.getInstance("Collection", new CollectionCertStoreParameters(lists)));
      } catch (CRLException e) {
        throw new CRLException(revocations + ": " + e.getMessage(), e);
      }
    }
    TrustManagerFactory factory = TrustManagerFactory.getInstance("PKIX");
    factory.init(new CertPathTrustManagerParameters(rules));
    return factory;
  }

  /// @param host the name that the server's certificate has to have, null for any
  SSLEngine engine(@Nullable String host) {
    SSLEngine engine = host == null ? context.createSSLEngine() : context.createSSLEngine(host, -1);
    engine.setUseClientMode(!server);
    if (server) {
      engine.setNeedClientAuth(verify);
      if (verify) {
        // GnuTLS, which QEMU and libnbd have, keeps its RSA certificate from a server of TLS 1.3
        // that takes no signatures of the older kind. Java's takes none.
        engine.setEnabledProtocols(new String[] {"TLSv1.2"});
      }
    } else if (verify && host != null) {
      SSLParameters parameters = engine.getSSLParameters();
      parameters.setEndpointIdentificationAlgorithm("HTTPS");
      engine.setSSLParameters(parameters);
    }
    return engine;
  }
}
