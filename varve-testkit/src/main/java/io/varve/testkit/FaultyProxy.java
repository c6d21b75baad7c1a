// SPDX-License-Identifier: Apache-2.0
package io.varve.testkit;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.io.InputStream;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.util.Base64;
import java.util.function.Function;
import java.util.function.UnaryOperator;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/// An HTTP proxy in front of an S3 server on the loopback interface, which answers some requests
/// with an error instead. As a forward proxy, it connects to that server whatever host is named.
public final class FaultyProxy implements AutoCloseable {
  private static final Pattern LENGTH = Pattern.compile("(?i)\r\ncontent-length: (\\d+)");

  private final ServerSocket socket = new ServerSocket(0, 50, InetAddress.getLoopbackAddress());
  private final int target;

  /// From a request line to an [#error], or to null to pass the request on.
  public volatile Function<String, @Nullable String> fault = _ -> null;

  /// Changes the body of each listing.
  public volatile UnaryOperator<String> listings = UnaryOperator.identity();

  /// The `USER:PASSWORD` that it demands; null for none.
  public volatile @Nullable String login;

  public FaultyProxy(int target) throws IOException {
    this.target = target;
    Thread.ofPlatform().daemon().start(this::accept);
  }

  public int port() {
    return socket.getLocalPort();
  }

  public String location(String bucket) {
    return "s3:http://127.0.0.1:" + socket.getLocalPort() + "/" + bucket;
  }

  public static String error(int status, String code, String message) {
    String body = "<Error><Code>%s</Code><Message>%s</Message></Error>".formatted(code, message);
    return "HTTP/1.1 %d Error\r\nConnection: close\r\nContent-Length: %d\r\n\r\n%s"
        .formatted(status, body.length(), body);
  }

  private void accept() {
    try {
      while (true) {
        Socket client = socket.accept();
        Thread.ofPlatform().daemon().start(() -> serve(client));
      }
    } catch (IOException _) {
      // The proxy was closed.
    }
  }

  private static void tunnel(Socket client, Socket server) throws IOException {
    client.getOutputStream().write("HTTP/1.1 200 OK\r\n\r\n".getBytes(UTF_8));
    Thread.ofPlatform()
        .daemon()
        .start(() -> {
          try (server) {
            client.getInputStream().transferTo(server.getOutputStream());
          } catch (IOException _) {
            // One side has closed the tunnel.
          }
        });
    server.getInputStream().transferTo(client.getOutputStream());
  }

  private void serve(Socket client) {
    try (client) {
      InputStream in = client.getInputStream();
      StringBuilder head = new StringBuilder();
      while (head.indexOf("\r\n\r\n", head.length() - 4) < 0) {
        int next = in.read();
        if (next < 0) {
          return;
        }
        head.append((char) next);
      }
      if (head.indexOf("100-continue") >= 0) {
        client.getOutputStream().write("HTTP/1.1 100 Continue\r\n\r\n".getBytes(UTF_8));
      }
      Matcher length = LENGTH.matcher(head);
      byte[] body = in.readNBytes(length.find() ? Integer.parseInt(length.group(1)) : 0);
      String line = head.substring(0, head.indexOf("\r\n"));
      String demanded = login;
      String error =
          demanded == null
                  || head.indexOf(Base64.getEncoder().encodeToString(demanded.getBytes(UTF_8))) >= 0
              ? fault.apply(line)
              : error(407, "", "")
                  .replaceFirst("\r\n", "\r\nProxy-Authenticate: Basic realm=\"test\"\r\n");
      if (error != null) {
        client.getOutputStream().write(error.getBytes(UTF_8));
        return;
      }
      try (Socket server = new Socket(InetAddress.getLoopbackAddress(), target)) {
        if (line.startsWith("CONNECT")) {
          tunnel(client, server);
          return;
        }
        String closing =
            head.toString()
                .replaceAll("(?i)\r\n(connection|expect): [^\r]*", "")
                .replace("\r\n\r\n", "\r\nConnection: close\r\n\r\n");
        if (line.contains("prefix=")) {
          // An answer in HTTP/1.0 has no chunks.
          server
              .getOutputStream()
              .write(closing.replaceFirst("HTTP/1.1", "HTTP/1.0").getBytes(UTF_8));
          String answer = new String(server.getInputStream().readAllBytes(), UTF_8);
          client
              .getOutputStream()
              .write(listings.apply(LENGTH.matcher(answer).replaceFirst("")).getBytes(UTF_8));
          return;
        }
        server.getOutputStream().write(closing.getBytes(UTF_8));
        server.getOutputStream().write(body);
        server.getInputStream().transferTo(client.getOutputStream());
      }
    } catch (IOException _) {
      // The client has abandoned its request.
    }
  }

  @Override
  public void close() throws IOException {
    socket.close();
  }
}
