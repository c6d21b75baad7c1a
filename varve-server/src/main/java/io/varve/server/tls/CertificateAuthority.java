// SPDX-License-Identifier: Apache-2.0
package io.varve.server.tls;

import io.varve.nbd.tls.Pem;
import java.io.IOException;
import java.math.BigInteger;
import java.security.GeneralSecurityException;
import java.security.KeyFactory;
import java.security.KeyPair;
import java.security.PrivateKey;
import java.security.PublicKey;
import java.security.SecureRandom;
import java.security.spec.X509EncodedKeySpec;
import java.time.Instant;
import java.util.Base64;
import java.util.Date;
import java.util.Set;
import java.util.UUID;
import org.bouncycastle.asn1.x500.X500Name;
import org.bouncycastle.asn1.x509.BasicConstraints;
import org.bouncycastle.asn1.x509.CRLReason;
import org.bouncycastle.asn1.x509.ExtendedKeyUsage;
import org.bouncycastle.asn1.x509.Extension;
import org.bouncycastle.asn1.x509.GeneralName;
import org.bouncycastle.asn1.x509.GeneralNames;
import org.bouncycastle.asn1.x509.KeyPurposeId;
import org.bouncycastle.asn1.x509.KeyUsage;
import org.bouncycastle.cert.X509v2CRLBuilder;
import org.bouncycastle.cert.X509v3CertificateBuilder;
import org.bouncycastle.cert.jcajce.JcaX509v3CertificateBuilder;
import org.bouncycastle.operator.ContentSigner;
import org.bouncycastle.operator.OperatorCreationException;
import org.bouncycastle.operator.jcajce.JcaContentSignerBuilder;

/// Issues the certificates of a cluster.
///
/// They are valid at any date, so a wrong clock or a missed renewal cannot cost the quorum. A
/// certificate ends when its host is removed.
///
/// @param certificate PEM text
/// @param key PEM text
public record CertificateAuthority(String certificate, String key) {
  private static final Instant BEGIN = Instant.EPOCH;

  /// RFC 5280's value for "no expiration date".
  private static final Instant END = Instant.parse("9999-12-31T23:59:59Z");

  /// A new key pair.
  ///
  /// @param publicKey in Base64, for the host that issues the certificate
  /// @param privateKey PEM text, which stays on its host
  public record Keys(String publicKey, String privateKey) {
    public static Keys generate() throws IOException {
      try {
        KeyPair pair = SelfSignedCertificate.newKeyPair();
        return new Keys(
            Base64.getEncoder().encodeToString(pair.getPublic().getEncoded()),
            PemFiles.text("PRIVATE KEY", pair.getPrivate().getEncoded()));
      } catch (GeneralSecurityException e) {
        throw new IOException("cannot generate a key: " + e.getMessage(), e);
      }
    }
  }

  /// A certificate as PEM text, and its serial number in hexadecimal.
  public record Issued(String certificate, String serial) {}

  public static CertificateAuthority generate() throws IOException {
    Keys keys = Keys.generate();
    BigInteger serial = serial();
    X500Name name = new X500Name("CN=Varve cluster CA " + serial.toString(16));
    X509v3CertificateBuilder builder =
        builder(name, serial, name, keys.publicKey())
            .addExtension(Extension.basicConstraints, true, new BasicConstraints(0))
            .addExtension(Extension.keyUsage, true, new KeyUsage(KeyUsage.keyCertSign));
    return new CertificateAuthority(sign(builder, keys.privateKey()), keys.privateKey());
  }

  /// @param address an IP address
  /// @param publicKey from [Keys]
  public Issued issue(UUID host, boolean witness, String address, String publicKey)
      throws IOException {
    BigInteger serial = serial();
    KeyPurposeId[] purposes = {KeyPurposeId.id_kp_serverAuth, KeyPurposeId.id_kp_clientAuth};
    X500Name subject = new X500Name(PeerIdentity.subject(host, witness));
    X509v3CertificateBuilder builder =
        builder(subjectOf(certificate), serial, subject, publicKey)
            .addExtension(Extension.basicConstraints, true, new BasicConstraints(false))
            .addExtension(Extension.keyUsage, true, new KeyUsage(KeyUsage.digitalSignature))
            .addExtension(Extension.extendedKeyUsage, false, new ExtendedKeyUsage(purposes))
            .addExtension(
                Extension.subjectAlternativeName,
                false,
                new GeneralNames(new GeneralName(GeneralName.iPAddress, address)));
    return new Issued(sign(builder, key), serial.toString(16));
  }

  /// A revocation list in DER, for the member's own etcd. That only compares serial numbers, so the
  /// member signs the list itself; a witness has no other key.
  public static byte[] revocationList(ClusterCredentials member, Set<BigInteger> serials)
      throws IOException {
    X509v2CRLBuilder builder =
        new X509v2CRLBuilder(subjectOf(member.certificate()), Date.from(BEGIN));
    serials.forEach(each -> builder.addCRLEntry(each, Date.from(BEGIN), CRLReason.unspecified));
    return builder.build(signer(member.key())).getEncoded();
  }

  private static BigInteger serial() {
    return new BigInteger(126, new SecureRandom()).setBit(126);
  }

  private static X500Name subjectOf(String certificate) {
    return X500Name.getInstance(
        PemFiles.certificates(new Pem("the cluster's certificate", certificate))
            .getFirst()
            .getSubjectX500Principal()
            .getEncoded());
  }

  private static X509v3CertificateBuilder builder(
      X500Name issuer, BigInteger serial, X500Name subject, String publicKey) throws IOException {
    try {
      PublicKey key =
          KeyFactory.getInstance("EC")
              .generatePublic(new X509EncodedKeySpec(Base64.getDecoder().decode(publicKey)));
      return new JcaX509v3CertificateBuilder(
          issuer, serial, Date.from(BEGIN), Date.from(END), subject, key);
    } catch (GeneralSecurityException | IllegalArgumentException e) {
      throw new IOException("the public key is malformed", e);
    }
  }

  private static String sign(X509v3CertificateBuilder builder, String key) throws IOException {
    return PemFiles.text("CERTIFICATE", builder.build(signer(key)).getEncoded());
  }

  private static ContentSigner signer(String key) throws IOException {
    PrivateKey parsed = PemFiles.key(new Pem("the cluster's key", key));
    try {
      return new JcaContentSignerBuilder("SHA256withECDSA").build(parsed);
    } catch (OperatorCreationException e) {
      throw new IOException("cannot sign a certificate: " + e.getMessage(), e);
    }
  }

  @Override
  public String toString() {
    return "CertificateAuthority";
  }
}
