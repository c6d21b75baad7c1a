// SPDX-License-Identifier: Apache-2.0
package io.varve.server.tls;

import io.varve.engine.file.AtomicFile;
import java.io.IOException;
import java.math.BigInteger;
import java.net.InetSocketAddress;
import java.net.NetworkInterface;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.KeyPair;
import java.security.KeyPairGenerator;
import java.security.SecureRandom;
import java.security.spec.ECGenParameterSpec;
import java.time.Duration;
import java.time.Instant;
import java.util.Date;
import java.util.LinkedHashSet;
import java.util.Set;
import org.bouncycastle.asn1.x500.X500Name;
import org.bouncycastle.asn1.x509.BasicConstraints;
import org.bouncycastle.asn1.x509.ExtendedKeyUsage;
import org.bouncycastle.asn1.x509.Extension;
import org.bouncycastle.asn1.x509.GeneralName;
import org.bouncycastle.asn1.x509.GeneralNames;
import org.bouncycastle.asn1.x509.KeyPurposeId;
import org.bouncycastle.cert.jcajce.JcaX509v3CertificateBuilder;
import org.bouncycastle.operator.OperatorCreationException;
import org.bouncycastle.operator.jcajce.JcaContentSignerBuilder;
import org.bouncycastle.util.IPAddress;

/// The certificate that the server generates on its first start and keeps, so that clients can pin
/// it. It is not a CA: trusting it lets its key impersonate no other host.
public final class SelfSignedCertificate {
  private static final Duration VALIDITY = Duration.ofDays(3650);

  /// For clients whose clocks are behind.
  private static final Duration BACKDATED = Duration.ofDays(1);

  private SelfSignedCertificate() {}

  /// Reads `server.crt` and `server.key` in the folder, and generates them if there is no
  /// certificate. The caller holds the server's lock.
  public static ServerCertificate in(Path folder, InetSocketAddress listening, Instant now)
      throws IOException {
    Path certificate = folder.resolve("server.crt");
    Path key = folder.resolve("server.key");
    if (!Files.exists(certificate)) {
      AtomicFile.createFolder(folder);
      try {
        KeyPair pair = newKeyPair();
        // The key first: after a crash in between, the next start generates both again.
        AtomicFile.of(key).write(PemFiles.text("PRIVATE KEY", pair.getPrivate().getEncoded()));
        AtomicFile.singleWriter(certificate)
            .write(PemFiles.text("CERTIFICATE", sign(pair, names(listening), now)));
      } catch (GeneralSecurityException | OperatorCreationException e) {
        throw new IOException("cannot generate a certificate: " + e.getMessage(), e);
      }
    }
    return ServerCertificate.read(certificate, key);
  }

  /// The host's name and all its addresses, so that the certificate stays valid if the server later
  /// listens on another one.
  private static Set<String> names(InetSocketAddress listening) throws IOException {
    Set<String> names = new LinkedHashSet<>();
    names.add(Files.readAllLines(Path.of("/proc/sys/kernel/hostname")).getFirst());
    names.add("localhost");
    if (!listening.getAddress().isAnyLocalAddress()) {
      names.add(listening.getHostString());
    }
    NetworkInterface.networkInterfaces()
        .flatMap(NetworkInterface::inetAddresses)
        .filter(address -> !address.isLinkLocalAddress())
        .forEach(address -> names.add(address.getHostAddress().replaceFirst("%.*", "")));
    names.removeIf(name -> !name.matches("[A-Za-z0-9.:-]+"));
    return names;
  }

  private static byte[] sign(KeyPair pair, Set<String> names, Instant now)
      throws IOException, OperatorCreationException {
    BigInteger serial = new BigInteger(127, new SecureRandom());
    // Unique, because OpenSSL looks up trusted certificates by subject.
    X500Name subject = new X500Name("CN=Varve " + serial.toString(16));
    GeneralName[] alternatives =
        names.stream()
            .map(name ->
                new GeneralName(
                    IPAddress.isValid(name) ? GeneralName.iPAddress : GeneralName.dNSName, name))
            .toArray(GeneralName[]::new);
    return new JcaX509v3CertificateBuilder(
            subject,
            serial,
            Date.from(now.minus(BACKDATED)),
            Date.from(now.plus(VALIDITY)),
            subject,
            pair.getPublic())
        .addExtension(Extension.basicConstraints, true, new BasicConstraints(false))
        .addExtension(
            Extension.extendedKeyUsage, false, new ExtendedKeyUsage(KeyPurposeId.id_kp_serverAuth))
        .addExtension(Extension.subjectAlternativeName, false, new GeneralNames(alternatives))
        .build(new JcaContentSignerBuilder("SHA256withECDSA").build(pair.getPrivate()))
        .getEncoded();
  }

  static KeyPair newKeyPair() throws GeneralSecurityException {
    KeyPairGenerator generator = KeyPairGenerator.getInstance("EC");
    generator.initialize(new ECGenParameterSpec("secp256r1"));
    return generator.generateKeyPair();
  }
}
