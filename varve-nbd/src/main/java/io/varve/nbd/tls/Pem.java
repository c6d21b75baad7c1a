// SPDX-License-Identifier: Apache-2.0
package io.varve.nbd.tls;

import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.StringReader;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.KeyStore;
import java.security.PrivateKey;
import java.security.cert.Certificate;
import java.security.cert.CertificateException;
import java.security.cert.CertificateFactory;
import java.security.cert.X509Certificate;
import java.util.ArrayList;
import java.util.List;
import javax.net.ssl.KeyManager;
import javax.net.ssl.KeyManagerFactory;
import org.bouncycastle.asn1.pkcs.PrivateKeyInfo;
import org.bouncycastle.asn1.x9.X9ObjectIdentifiers;
import org.bouncycastle.openssl.PEMEncryptedKeyPair;
import org.bouncycastle.openssl.PEMKeyPair;
import org.bouncycastle.openssl.PEMParser;
import org.bouncycastle.openssl.jcajce.JcaPEMKeyConverter;
import org.bouncycastle.pkcs.PKCS8EncryptedPrivateKeyInfo;
import org.bouncycastle.util.io.pem.PemObject;
import org.bouncycastle.util.io.pem.PemReader;

/// The content of a PEM file. Text between its blocks is ignored.
///
/// @param name starts the message of each exception
public record Pem(String name, String text) {
  public static Pem read(Path file) throws IOException {
    // The blocks are ASCII, and the comments between them may have any encoding.
    return new Pem(file.toString(), Files.readString(file, StandardCharsets.ISO_8859_1));
  }

  /// The certificates, in order. Other blocks, such as a key, are ignored.
  ///
  /// @throws GeneralSecurityException if it has none, or a malformed one
  public List<X509Certificate> certificates() throws GeneralSecurityException {
    List<X509Certificate> all = new ArrayList<>();
    CertificateFactory factory = CertificateFactory.getInstance("X.509");
    // Not PEMParser, whose classes would slow the start of every client.
    try (PemReader blocks = new PemReader(reader())) {
      for (PemObject block; (block = blocks.readPemObject()) != null; ) {
        if (block.getType().matches("(X509 )?CERTIFICATE")) {
          all.add(
              (X509Certificate)
                  factory.generateCertificate(new ByteArrayInputStream(block.getContent())));
        }
      }
    } catch (IOException | IllegalStateException | CertificateException e) {
      throw new GeneralSecurityException(name + ": malformed certificate: " + e.getMessage(), e);
    }
    if (all.isEmpty()) {
      throw missing("certificate", "x509");
    }
    return all;
  }

  /// The first private key, in PKCS #8, PKCS #1 or SEC 1 format.
  ///
  /// @throws GeneralSecurityException if it has none, or an encrypted or malformed one
  public PrivateKey key() throws GeneralSecurityException {
    JcaPEMKeyConverter converter =
        new JcaPEMKeyConverter().setAlgorithmMapping(X9ObjectIdentifiers.id_ecPublicKey, "EC");
    try (PEMParser blocks = new PEMParser(reader())) {
      for (Object block; (block = blocks.readObject()) != null; ) {
        if (block instanceof PrivateKeyInfo key) {
          return converter.getPrivateKey(key);
        }
        if (block instanceof PEMKeyPair pair) {
          return converter.getPrivateKey(pair.getPrivateKeyInfo());
        }
        if (block instanceof PEMEncryptedKeyPair || block instanceof PKCS8EncryptedPrivateKeyInfo) {
          throw new GeneralSecurityException(
              name + ": the key is encrypted; decrypt it with: openssl pkey -in OLD -out NEW");
        }
      }
    } catch (IOException | IllegalArgumentException | IllegalStateException e) {
      throw new GeneralSecurityException(name + ": malformed key: " + e.getMessage(), e);
    }
    throw missing("private key", "pkey");
  }

  /// A store with these trust anchors.
  public static KeyStore trustStore(List<X509Certificate> anchors)
      throws GeneralSecurityException, IOException {
    KeyStore store = emptyStore();
    for (X509Certificate certificate : anchors) {
      store.setCertificateEntry(Integer.toString(store.size()), certificate);
    }
    return store;
  }

  /// Key managers that present a certificate chain.
  public static KeyManager[] keyManagers(List<X509Certificate> chain, PrivateKey key)
      throws GeneralSecurityException, IOException {
    char[] password = {};
    KeyStore store = emptyStore();
    store.setKeyEntry("key", key, password, chain.toArray(Certificate[]::new));
    KeyManagerFactory keys = KeyManagerFactory.getInstance("SunX509");
    keys.init(store, password);
    return keys.getKeyManagers();
  }

  /// JKS, because PKCS #12 runs a slow key derivation. The store never leaves memory.
  private static KeyStore emptyStore() throws GeneralSecurityException, IOException {
    KeyStore store = KeyStore.getInstance("JKS");
    store.load(null, null);
    return store;
  }

  /// The library needs each delimiter on its own line, without indentation or a byte order mark.
  private StringReader reader() {
    return new StringReader(text.replaceAll("-----(BEGIN|END) [A-Z0-9 ]++-----", "\n$0\n"));
  }

  private GeneralSecurityException missing(String what, String command) {
    return new GeneralSecurityException(
        text.indexOf(0) >= 0
            ? "%s: the file is binary or UTF-16; save it in UTF-8, or convert DER with: openssl %s -inform der -in OLD -out NEW"
                .formatted(name, command)
            : name + ": no " + what + " found");
  }

  /// Does not show the text, which may contain a key.
  @Override
  public String toString() {
    return name;
  }
}
