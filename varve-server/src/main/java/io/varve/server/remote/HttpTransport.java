// SPDX-License-Identifier: Apache-2.0
package io.varve.server.remote;

import io.varve.server.tls.ServerTrust;
import java.io.Closeable;
import java.io.EOFException;
import java.io.IOException;
import java.io.InputStream;
import java.io.InterruptedIOException;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.net.URI;
import java.net.UnixDomainSocketAddress;
import java.net.UnknownHostException;
import java.nio.channels.SocketChannel;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import javax.net.ssl.SSLException;
import javax.net.ssl.SSLSocket;
import org.apache.hc.core5.http.ClassicHttpRequest;
import org.apache.hc.core5.http.ClassicHttpResponse;
import org.apache.hc.core5.http.Header;
import org.apache.hc.core5.http.HttpEntity;
import org.apache.hc.core5.http.HttpException;
import org.apache.hc.core5.http.config.Http1Config;
import org.apache.hc.core5.http.impl.io.DefaultBHttpClientConnection;
import org.apache.hc.core5.http.message.BasicClassicHttpRequest;
import org.jspecify.annotations.Nullable;

/// Sends HTTP requests to one server, each on its own connection. Thread-safe.
///
/// It uses HttpCore's blocking connection, which starts no threads and loads quickly: every command
/// on a served disk pays for it. Redirects are not followed.
public final class HttpTransport {
  private static final int CONNECT_MILLIS = 10_000;
  private static final Http1Config LIMITS =
      Http1Config.custom().setMaxHeaderCount(100).setMaxLineLength(16 << 10).build();

  /// Opens the connection for one request, with its timeout set.
  public interface Connector {
    Socket connect() throws IOException;
  }

  private final String address;
  private final Connector connector;
  private final Map<String, String> commonHeaders;

  private HttpTransport(String address, Connector connector, Map<String, String> commonHeaders) {
    this.address = address;
    this.connector = connector;
    this.commonHeaders = commonHeaders;
  }

  /// @param timeout the longest silence of the server
  public static HttpTransport unix(Path socket, Duration timeout) {
    return new HttpTransport(
        socket.toString(), () -> connect(socket, timeout), Map.of("Host", "varve"));
  }

  /// @param token sent only after the server has been verified; null for none
  /// @param timeout the longest silence of the server
  public static HttpTransport https(
      URI server, ServerTrust trust, @Nullable String token, Duration timeout) {
    Map<String, String> headers = new HashMap<>(Map.of("Host", server.getRawAuthority()));
    if (token != null) {
      headers.put("Authorization", "Bearer " + token);
    }
    return new HttpTransport(server.toString(), () -> connect(server, trust, timeout), headers);
  }

  /// @param address names the server in messages
  public static HttpTransport over(
      String address, Connector connector, Map<String, String> headers) {
    Map<String, String> all = new HashMap<>(headers);
    all.put("Host", "varve");
    return new HttpTransport(address, connector, all);
  }

  private static Socket connect(Path socket, Duration timeout) throws IOException {
    SocketChannel channel;
    try {
      channel = SocketChannel.open(UnixDomainSocketAddress.of(socket));
    } catch (IOException e) {
      throw new NotConnectedException("no server is listening at " + socket, e);
    }
    try {
      return new UnixSocket(channel, timeout);
    } catch (IOException e) {
      channel.close();
      throw e;
    }
  }

  private static Socket connect(URI server, ServerTrust trust, Duration timeout)
      throws IOException {
    String host = server.getHost().replaceAll("[\\[\\]]", "");
    int port = server.getPort() < 0 ? 443 : server.getPort();
    Socket socket = new Socket();
    try {
      socket.connect(new InetSocketAddress(host, port), CONNECT_MILLIS);
      socket.setTcpNoDelay(true);
      socket.setSoTimeout((int) timeout.toMillis());
      return trust.secure(socket, host);
    } catch (IOException e) {
      socket.close();
      String reason =
          e instanceof UnknownHostException ? "unknown host" : rootCause(e).getMessage();
      String verb = e instanceof SSLException ? "verify" : "connect to";
      throw new NotConnectedException("cannot " + verb + " " + server + ": " + reason, e);
    }
  }

  private static Throwable rootCause(Throwable e) {
    return e.getCause() == null ? e : rootCause(e.getCause());
  }

  /// Sends a request, and returns when the head of the response has arrived.
  ///
  /// @param target the encoded path and query
  /// @param json the body, or null for none
  /// @throws NotConnectedException if nothing was sent
  /// @throws IOException if no response came; the server may have carried out the request
  public Response send(
      String method, String target, Map<String, String> headers, byte @Nullable [] json)
      throws IOException {
    ClassicHttpRequest request = new BasicClassicHttpRequest(method, null, null, target);
    commonHeaders.forEach(request::setHeader);
    headers.forEach(request::setHeader);
    request.setHeader("Connection", "close");
    if (json != null) {
      request.setHeader("Content-Type", "application/json");
      request.setHeader("Content-Length", json.length);
    }
    Socket socket = connector.connect();
    try {
      return new Response(socket, exchange(socket, request, json));
    } catch (HttpException e) {
      socket.close();
      throw new IOException("invalid response from " + address + ": " + e.getMessage(), e);
    } catch (IOException | RuntimeException e) {
      socket.close();
      throw e;
    }
  }

  private static ClassicHttpResponse exchange(
      Socket socket, ClassicHttpRequest request, byte @Nullable [] body)
      throws IOException, HttpException {
    DefaultBHttpClientConnection connection = new DefaultBHttpClientConnection(LIMITS);
    connection.bind(socket);
    try {
      connection.sendRequestHeader(request);
      connection.flush();
      if (body != null) {
        // HttpCore would close the connection if this fails, and lose the response.
        socket.getOutputStream().write(body);
      }
    } catch (InterruptedIOException e) {
      throw e;
    } catch (IOException _) {
      // The server may have refused the request without reading all of it. If it has sent no
      // response, the read below fails.
    }
    ClassicHttpResponse response = connection.receiveResponseHeader();
    if (response == null) {
      throw new EOFException("the server closed the connection without a response");
    }
    connection.receiveResponseEntity(response);
    return response;
  }

  /// The socket path or URL.
  @Override
  public String toString() {
    return address;
  }

  /// A response whose body is still to be read. Closing it disconnects.
  public static final class Response implements Closeable {
    private final Socket socket;
    private final ClassicHttpResponse response;

    private Response(Socket socket, ClassicHttpResponse response) {
      this.socket = socket;
      this.response = response;
    }

    public int status() {
      return response.getCode();
    }

    /// The value of a header; empty if it is absent.
    public String header(String name) {
      Header header = response.getFirstHeader(name);
      return header == null ? "" : header.getValue();
    }

    /// Reading throws if the body is truncated. Close the response, not this stream, which would
    /// read to the end first.
    public InputStream body() throws IOException {
      HttpEntity entity = response.getEntity();
      return entity == null ? InputStream.nullInputStream() : entity.getContent();
    }

    @Override
    public void close() throws IOException {
      try (socket) {
        // Closing a TLS 1.3 socket waits for the server's next byte, up to the read timeout.
        if (socket instanceof SSLSocket && !socket.isClosed()) {
          socket.setSoTimeout(1);
        }
      }
    }
  }
}
