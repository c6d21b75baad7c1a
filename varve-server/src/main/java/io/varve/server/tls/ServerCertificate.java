// SPDX-License-Identifier: Apache-2.0
package io.varve.server.tls;

import io.varve.engine.InvalidRequestException;
import io.varve.engine.ProblemCode;
import io.varve.nbd.tls.Pem;
import java.io.IOException;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.PrivateKey;
import java.security.Signature;
import java.security.SignatureException;
import java.security.cert.X509Certificate;
import java.time.Instant;
import java.util.Collection;
import java.util.List;
import java.util.Locale;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import javax.net.ssl.SSLContext;
import javax.net.ssl.TrustManager;
import org.bouncycastle.asn1.x509.GeneralName;

/// The server's certificate chain and private key.
///
/// @param file of the certificate, which clients can use as their CA if it is self-signed
public record ServerCertificate(
    Path file,
    Fingerprint fingerprint,
    Instant expires,
    Set<String> hostNames,
    SSLContext context) {

  /// Reads PEM files. The key is unencrypted, in PKCS #8, PKCS #1 or SEC 1 format.
  ///
  /// @param certificateFile the server's certificate, followed by any intermediate ones
  /// @throws InvalidRequestException if a file is unusable, or the two do not belong together
  public static ServerCertificate read(Path certificateFile, Path keyFile) throws IOException {
    List<X509Certificate> chain = PemFiles.certificates(Pem.read(certificateFile));
    X509Certificate leaf = chain.getFirst();
    PrivateKey key = PemFiles.key(Pem.read(keyFile));
    try {
      if (!matches(key, leaf)) {
        throw invalid(
            keyFile + " is not the key of the first certificate in " + certificateFile,
            "Give the matching key, and put the server's certificate before its issuers.");
      }
      SSLContext context = SSLContext.getInstance("TLS");
      context.init(Pem.keyManagers(chain, key), new TrustManager[0], null);
      return new ServerCertificate(
          certificateFile,
          Fingerprint.of(leaf),
          leaf.getNotAfter().toInstant(),
          hostNames(leaf),
          context);
    } catch (GeneralSecurityException e) {
      throw invalid(keyFile + ": " + e.getMessage(), "Use an RSA, ECDSA or Ed25519 key.");
    }
  }

  /// The DNS names among the subject's alternative names, in lower case.
  private static Set<String> hostNames(X509Certificate certificate)
      throws GeneralSecurityException {
    return Stream.ofNullable(certificate.getSubjectAlternativeNames())
        .flatMap(Collection::stream)
        .filter(name -> name.getFirst().equals(GeneralName.dNSName))
        .map(name -> name.get(1).toString().toLowerCase(Locale.ROOT))
        .collect(Collectors.toUnmodifiableSet());
  }

  private static boolean matches(PrivateKey key, X509Certificate certificate)
      throws GeneralSecurityException {
    if (!key.getAlgorithm().equals(certificate.getPublicKey().getAlgorithm())) {
      return false;
    }
    Signature signature =
        Signature.getInstance(
            switch (key.getAlgorithm()) {
              case "RSA" -> "SHA256withRSA";
              case "EC" -> "SHA256withECDSA";
              default -> key.getAlgorithm();
            });
    signature.initSign(key);
    signature.update(certificate.getEncoded());
    byte[] signed = signature.sign();
    signature.initVerify(certificate.getPublicKey());
    signature.update(certificate.getEncoded());
    try {
      return signature.verify(signed);
    } catch (SignatureException _) {
      // The keys differ in length.
      return false;
    }
  }

  private static InvalidRequestException invalid(String reason, String cure) {
    return new InvalidRequestException(ProblemCode.INVALID_REQUEST, reason, cure);
  }
}
