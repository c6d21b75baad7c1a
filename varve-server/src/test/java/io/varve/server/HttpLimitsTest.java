// SPDX-License-Identifier: Apache-2.0
package io.varve.server;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.server.http.HttpExchange;
import io.varve.server.http.HttpHandler;
import io.varve.server.http.HttpLimits;
import io.varve.server.http.HttpListener;
import io.varve.server.http.ListeningSocket;
import io.varve.server.tls.SelfSignedCertificate;
import java.io.Closeable;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.UnixDomainSocketAddress;
import java.nio.ByteBuffer;
import java.nio.channels.ClosedByInterruptException;
import java.nio.channels.SocketChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;
import java.util.concurrent.Semaphore;
import javax.net.ssl.SSLContext;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

@Timeout(60)
class HttpLimitsTest {
  private static final Duration NEVER = Duration.ofHours(1);
  private static final Duration BRIEF = Duration.ofMillis(400);

  @TempDir Path folder;
  private final Deque<Closeable> open = new ArrayDeque<>();
  private final Semaphore entered = new Semaphore(0);
  private final Semaphore proceed = new Semaphore(0);

  /// Reads the body and answers 200. For `/slow` it waits for [#proceed] first.
  private final HttpHandler handler =
      new HttpHandler() {
        @Override
        public void handle(HttpExchange exchange) throws IOException {
          exchange.body();
          if (exchange.path().equals("/slow")) {
            entered.release();
            proceed.acquireUninterruptibly();
          }
          exchange.send(200, "text/plain", new byte[0]);
        }

        @Override
        public byte[] problem(int status, String detail) {
          return ("problem " + status).getBytes(StandardCharsets.UTF_8);
        }
      };

  private void start(HttpLimits limits) throws IOException {
    open.push(HttpListener.start(ListeningSocket.unix(folder.resolve("s")), null, limits, handler));
  }

  @AfterEach
  void end() throws IOException {
    proceed.release(100);
    for (Closeable each : open) {
      each.close();
    }
  }

  private SocketChannel send(String text) throws IOException {
    SocketChannel client = SocketChannel.open(UnixDomainSocketAddress.of(folder.resolve("s")));
    open.push(client);
    client.write(StandardCharsets.UTF_8.encode(text));
    return client;
  }

  private SocketChannel get(String path, String headers) throws IOException {
    return send("GET " + path + " HTTP/1.1\r\nHost: varve\r\n" + headers + "\r\n");
  }

  /// The next bytes from the server; empty if it has closed the connection.
  private static String read(SocketChannel client) throws IOException {
    ByteBuffer answer = ByteBuffer.allocate(4096);
    client.read(answer);
    return StandardCharsets.UTF_8.decode(answer.flip()).toString();
  }

  /// Sends one byte at a time, more often than the idle limit, until the server disconnects.
  private static void trickle(SocketChannel client, char each) {
    assertThatThrownBy(
            () -> {
              while (true) {
                client.write(ByteBuffer.wrap(new byte[] {(byte) each}));
                Thread.sleep(BRIEF.dividedBy(8));
              }
            })
        .isInstanceOf(IOException.class)
        .isNotInstanceOf(ClosedByInterruptException.class);
  }

  @Test
  void idleConnectionsMakeWayForNewOnes() throws IOException {
    start(new HttpLimits(NEVER, BRIEF, HttpLimits.DEFAULT.crowded(), 500));
    SocketChannel first = get("/", "");
    assertThat(read(first)).startsWith("HTTP/1.1 200");
    for (int i = 0; i < 200; i++) {
      assertThat(read(get("/", ""))).startsWith("HTTP/1.1 200");
    }
    assertThat(read(first)).isEmpty();
  }

  @Test
  void tooManyOrTooLongHeadersAreRefused() throws IOException {
    start(HttpLimits.DEFAULT);
    assertThat(read(get("/", "X: y\r\n".repeat(90)))).startsWith("HTTP/1.1 200");
    for (String headers : List.of("X: y\r\n".repeat(101), "X: " + "y".repeat(17 << 10) + "\r\n")) {
      assertThat(read(get("/", headers))).startsWith("HTTP/1.1 431").endsWith("problem 431");
    }
  }

  @Test
  void aSlowSenderIsDisconnected() throws IOException {
    start(new HttpLimits(BRIEF, BRIEF, 10, 10));
    trickle(send("GET / HTTP/1.1\r\nHost: varve\r\nX: "), 'y');
    trickle(send("POST / HTTP/1.1\r\nHost: varve\r\nContent-Length: 100000\r\n\r\n"), ' ');
  }

  @Test
  void aStalledHandshakeIsDisconnected() throws IOException {
    InetSocketAddress any = new InetSocketAddress(InetAddress.getLoopbackAddress(), 0);
    SSLContext tls = SelfSignedCertificate.in(folder, any, Instant.now()).context();
    ListeningSocket socket = ListeningSocket.tcp(any);
    open.push(HttpListener.start(socket, tls, new HttpLimits(BRIEF, BRIEF, 10, 10), handler));
    try (SocketChannel client =
        SocketChannel.open(new InetSocketAddress(any.getAddress(), socket.port()))) {
      // The header of a handshake record of 16,000 bytes.
      client.write(ByteBuffer.wrap(new byte[] {22, 3, 1, 0x3e, (byte) 0x80}));
      trickle(client, '\1');
    }
  }

  @Test
  void aLongOperationOutlastsTheIdleLimit() throws Exception {
    start(new HttpLimits(BRIEF.multipliedBy(3), BRIEF, 10, 10));
    SocketChannel working = get("/slow", "");
    entered.acquire();
    assertThat(read(send(""))).as("a later, silent connection has timed out").isEmpty();
    proceed.release();
    assertThat(read(working)).startsWith("HTTP/1.1 200");
  }

  @Test
  void atTheLimitAWaitingConnectionIsReplacedAndAWorkingOneIsNot() throws Exception {
    start(new HttpLimits(NEVER, NEVER, 2, 2));
    SocketChannel silent = send("");
    SocketChannel first = get("/slow", "");
    entered.acquire();
    SocketChannel second = get("/slow", "");
    entered.acquire();
    assertThat(read(silent)).isEmpty();
    assertThat(read(send(""))).as("refused").isEmpty();
    proceed.release(2);
    assertThat(List.of(read(first), read(second))).allMatch(each -> each.contains(" 200 "));
  }
}
