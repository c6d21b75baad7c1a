// SPDX-License-Identifier: Apache-2.0
package io.varve.nbd;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.image.LayerFormat;
import io.varve.nbd.protocol.Option;
import io.varve.nbd.protocol.OptionReply;
import io.varve.testkit.QemuTools;
import io.varve.testkit.Stamp;
import io.varve.testkit.ToolRun;
import io.varve.testkit.Tools;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/// A server with a certificate, which asks its clients for theirs.
@Timeout(60)
class TlsTest {
  private static final int SIZE = 8 << 20;

  @TempDir static Path certificates;
  @TempDir Path folder;
  private ServedDisk served;

  @BeforeAll
  static void makesCertificates() throws IOException {
    Certificates.make(certificates);
  }

  @BeforeEach
  void serves() throws IOException {
    Path image = folder.resolve("disk.raw");
    try (RandomAccessFile file = new RandomAccessFile(image.toFile(), "rw")) {
      file.setLength(SIZE);
    }
    NbdTls tls = NbdTls.server(certificates, true);
    served = ServedDisk.of(image, LayerFormat.RAW, options -> options.withTls(tls));
  }

  @AfterEach
  void ends() throws IOException {
    if (served != null) {
      served.close();
    }
  }

  private NbdClient client(Path credentials, String host) throws IOException {
    return NbdClient.open(
        served.address(),
        ClientOptions.readWrite().withTls(NbdTls.client(credentials, true), host));
  }

  @Test
  void carriesWhatIsWrittenAndRead() throws IOException {
    try (NbdClient client = client(certificates, "localhost")) {
      client.write(1000, Stamp.data(1000, 5 << 20, 1));
      client.flush();
      ByteBuffer back = ByteBuffer.allocate(5 << 20);
      client.read(1000, back);
      assertThat(back.flip()).isEqualTo(Stamp.data(1000, 5 << 20, 1));
      assertThat(served.server.connections().getFirst().peer().certificate())
          .isEqualTo("CN=a client");
    }
  }

  @Test
  void refusesTheCertificateOfAnotherName() {
    assertThatThrownBy(() -> client(certificates, "elsewhere")).isInstanceOf(IOException.class);
  }

  @Test
  @Tag("slow")
  void refusesAClientOfAnotherAuthority() throws IOException {
    Path others = Certificates.make(folder.resolve("others"));
    Files.copy(
        certificates.resolve("ca-cert.pem"),
        others.resolve("ca-cert.pem"),
        java.nio.file.StandardCopyOption.REPLACE_EXISTING);
    assertThatThrownBy(() -> client(others, "localhost").close()).isInstanceOf(IOException.class);
    assertThat(served.server.connections()).isEmpty();
  }

  @Test
  void tellsNothingWithoutTls() throws IOException {
    try (RawPeer peer = RawPeer.greeted(served.socket)) {
      peer.option(Option.LIST, new byte[0]);
      assertThat(peer.reply()).isEqualTo(OptionReply.TLS_REQUIRED);
      peer.option(Option.EXPORT_NAME, new byte[] {'d', 'i', 's', 'k'});
      assertThat(peer.ended()).isTrue();
    }
  }

  @Test
  void nbdinfoFindsTheDisk() throws IOException {
    Tools.require("nbdinfo");
    String uri =
        "nbds+unix://localhost/disk?socket=%s&tls-certificates=%s&tls-hostname=localhost"
            .formatted(served.socket, certificates);
    assertThat(ToolRun.of(List.of("nbdinfo", "--size", uri)).ok().out().strip())
        .isEqualTo(Integer.toString(SIZE));
  }

  @Test
  void speaksWithQemu() throws IOException {
    QemuTools.require();
    String credentials = "tls-creds-x509,id=tls0,endpoint=client,dir=" + certificates;
    String disk =
        "driver=nbd,export=disk,server.type=unix,server.path=%s,tls-creds=tls0,tls-hostname=localhost"
            .formatted(served.socket);
    ToolRun run =
        ToolRun.of(
            List.of(
                "qemu-io",
                "--object",
                credentials,
                "-c",
                "write -P 5 1M 3M",
                "-c",
                "read -P 5 1M 3M",
                "--image-opts",
                disk));
    assertThat(served.notices).isEmpty();
    assertThat(run.ok().out()).contains("wrote 3145728", "read 3145728").doesNotContain("failed");
  }
}
