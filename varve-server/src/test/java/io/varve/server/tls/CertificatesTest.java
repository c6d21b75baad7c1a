// SPDX-License-Identifier: Apache-2.0
package io.varve.server.tls;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.server.http.HttpLimits;
import io.varve.server.http.HttpListener;
import io.varve.server.http.ListeningSocket;
import io.varve.testkit.ToolRun;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.nio.file.Path;
import java.time.Instant;
import java.util.List;
import javax.net.ssl.SSLException;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class CertificatesTest {
  private static final InetSocketAddress LOOPBACK =
      new InetSocketAddress(InetAddress.ofLiteral("127.0.0.1"), 0);

  @TempDir Path folder;

  private String shell(String script) throws IOException {
    return ToolRun.of(List.of("sh", "-ec", script), folder, "").ok().out();
  }

  /// Shakes hands with a listener, as a client that knows it by this name.
  private static void connect(ServerCertificate certificate, String name) throws IOException {
    ListeningSocket socket = ListeningSocket.tcp(LOOPBACK);
    try (HttpListener _ =
            HttpListener.start(socket, certificate.context(), HttpLimits.DEFAULT, null);
        Socket client = new Socket(LOOPBACK.getAddress(), socket.port())) {
      ServerTrust.authorities(certificate.file()).secure(client, name).close();
    }
  }

  @Test
  void aGeneratedCertificateIsKeptAndNamesOnlyThisHost() throws IOException {
    ServerCertificate first = SelfSignedCertificate.in(folder, LOOPBACK, Instant.now());

    assertThat(SelfSignedCertificate.in(folder, LOOPBACK, Instant.now()).fingerprint())
        .isEqualTo(first.fingerprint());
    assertThat(
            shell("openssl x509 -in server.crt -noout -fingerprint -sha256; stat -c %a server.key"))
        .endsWith("=" + first.fingerprint() + "\n600\n");
    connect(first, "localhost");
    connect(first, "127.0.0.1");
    assertThatThrownBy(() -> connect(first, "other.example")).isInstanceOf(SSLException.class);
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "genrsa -traditional 2048",
        "ecparam -genkey -name P-384",
        "genpkey -algorithm ed25519"
      })
  void aGivenKeyIsReadInEachFormat(String generate) throws IOException {
    shell(
        "openssl %s >key; openssl %s >other; openssl req -x509 -key key -subj /CN=localhost >crt"
            .formatted(generate, generate));
    Path certificate = folder.resolve("crt");

    connect(ServerCertificate.read(certificate, folder.resolve("key")), "localhost");
    assertThatThrownBy(() -> ServerCertificate.read(certificate, folder.resolve("other")))
        .hasMessageContaining("is not the key of");
    assertThatThrownBy(() -> ServerCertificate.read(certificate, certificate))
        .hasMessageContaining("no private key found");
  }
}
