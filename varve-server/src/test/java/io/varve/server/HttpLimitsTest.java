// SPDX-License-Identifier: Apache-2.0
package io.varve.server;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.server.http.HttpListener;
import java.io.IOException;
import java.net.UnixDomainSocketAddress;
import java.nio.ByteBuffer;
import java.nio.channels.SocketChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.apache.hc.core5.http.message.BasicClassicHttpResponse;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

@Timeout(40)
class HttpLimitsTest {
  @TempDir Path folder;
  private final List<SocketChannel> clients = new ArrayList<>();
  private HttpListener listener;

  @BeforeEach
  void start() throws IOException {
    listener =
        HttpListener.start(
            folder.resolve("s"),
            (_, reply, _) -> reply.submitResponse(new BasicClassicHttpResponse(204)));
  }

  @AfterEach
  void end() throws IOException {
    for (SocketChannel client : clients) {
      client.close();
    }
    listener.close();
  }

  /// Leaves the connection open.
  private String ask(String headers) throws IOException {
    SocketChannel client = SocketChannel.open(UnixDomainSocketAddress.of(folder.resolve("s")));
    clients.add(client);
    client.write(
        StandardCharsets.UTF_8.encode("GET / HTTP/1.1\r\nHost: varve\r\n" + headers + "\r\n"));
    ByteBuffer answer = ByteBuffer.allocate(4096);
    client.read(answer);
    return StandardCharsets.UTF_8.decode(answer.flip()).toString();
  }

  @Test
  void idleConnectionsMakeWayForNewOnes() throws IOException {
    for (int i = 0; i < 201; i++) {
      assertThat(ask("")).startsWith("HTTP/1.1 204");
    }
    assertThat(clients.getFirst().read(ByteBuffer.allocate(1))).isEqualTo(-1);
  }

  @Test
  void tooManyOrTooLongHeadersAreRefused() throws IOException {
    assertThat(ask("X: y\r\n".repeat(90))).startsWith("HTTP/1.1 204");
    assertThat(ask("X: y\r\n".repeat(101))).startsWith("HTTP/1.1 431");
    assertThat(ask("X: " + "y".repeat(17 << 10) + "\r\n")).startsWith("HTTP/1.1 431");
  }
}
