// SPDX-License-Identifier: Apache-2.0
package io.varve.nbd.tls;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.charset.StandardCharsets.UTF_16;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowable;

import io.varve.testkit.ToolRun;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

class PemTest {
  @TempDir Path folder;

  private String openssl(String arguments) throws IOException {
    return ToolRun.of(List.of(("openssl " + arguments).split(" ")), folder, "").ok().out();
  }

  /// Its key is in the file `key`.
  private String certificate() throws IOException {
    return openssl("req -x509 -newkey ed25519 -nodes -keyout key -subj /CN=a");
  }

  @ParameterizedTest
  @CsvSource({
    "RSA, genrsa -traditional",
    "RSA, genpkey -algorithm RSA -text",
    "RSASSA-PSS, genpkey -algorithm RSA-PSS",
    "EC, ecparam -name prime256v1 -genkey",
    "EC, genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-384",
    "EdDSA, genpkey -algorithm ed25519"
  })
  void readsEachFormatOfKey(String algorithm, String command) throws Exception {
    assertThat(new Pem("key", openssl(command)).key().getAlgorithm()).isEqualTo(algorithm);
  }

  @ParameterizedTest
  @ValueSource(strings = {"genrsa", "genrsa -traditional"})
  void reportsAnEncryptedKey(String command) throws IOException {
    Pem pem = new Pem("key", openssl(command + " -aes128 -passout pass:secret"));

    assertThatThrownBy(pem::key).hasMessageStartingWith("key: the key is encrypted");
  }

  @Test
  void readsConcatenatedFilesFromWindows() throws Exception {
    String certificate = "\uFEFF" + certificate().replace("\n", "\r\n");
    String key = "\uFEFF" + Files.readString(folder.resolve("key")).replace("\n", "\r\n");
    Path file = Files.writeString(folder.resolve("all"), certificate.strip() + certificate + key);

    assertThat(Pem.read(file).certificates()).hasSize(2);
    assertThat(Pem.read(file).key().getAlgorithm()).isEqualTo("EdDSA");
  }

  @ParameterizedTest
  @ValueSource(strings = {"\n    ", " ", ""})
  void readsIndentedAndJoinedLines(String separator) throws Exception {
    String text = certificate() + Files.readString(folder.resolve("key"));
    Pem pem = new Pem("all", text.replace("\n", separator));

    assertThat(pem.certificates()).hasSize(1);
    assertThat(pem.key().getAlgorithm()).isEqualTo("EdDSA");
  }

  @Test
  void ignoresTheEncodingOfComments() throws Exception {
    Path file = Files.writeString(folder.resolve("ca"), "# Büro\n" + certificate(), ISO_8859_1);

    assertThat(Pem.read(file).certificates()).hasSize(1);
  }

  @Test
  void reportsUtf16AndDer() throws IOException {
    Files.writeString(folder.resolve("wide"), certificate(), UTF_16);
    openssl("req -x509 -key key -subj /CN=a -outform der -out der");

    for (String name : List.of("wide", "der")) {
      assertThatThrownBy(Pem.read(folder.resolve(name))::certificates)
          .hasMessageContaining(name + ": the file is binary or UTF-16");
    }
  }

  @Test
  void theFixForDerWorks() throws Exception {
    certificate();
    openssl("req -x509 -key key -subj /CN=a -outform der -out OLD");
    Pem der = Pem.read(folder.resolve("OLD"));

    openssl(catchThrowable(der::certificates).getMessage().replaceFirst(".*: openssl ", ""));

    assertThat(Pem.read(folder.resolve("NEW")).certificates()).hasSize(1);
  }

  @ParameterizedTest
  @ValueSource(
      strings = {"AAAA\n", "AAAA\n-----END %s-----", "A!\n-----END %s-----", "-----END %s-----"})
  void reportsADamagedBlock(String rest) {
    for (String type : List.of("CERTIFICATE", "PRIVATE KEY", "EC PRIVATE KEY")) {
      Pem pem = new Pem("file", "-----BEGIN " + type + "-----\n" + rest.formatted(type));

      assertThatThrownBy(type.equals("CERTIFICATE") ? pem::certificates : pem::key)
          .isInstanceOf(GeneralSecurityException.class)
          .hasMessageStartingWith("file: malformed");
    }
  }
}
