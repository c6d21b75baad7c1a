// SPDX-License-Identifier: Apache-2.0
package io.varve.server.http;

import java.io.Closeable;
import java.io.IOException;
import java.nio.ByteBuffer;
import javax.net.ssl.SSLContext;
import org.eclipse.jetty.http.HttpHeader;
import org.eclipse.jetty.http.HttpStatus;
import org.eclipse.jetty.http.UriCompliance;
import org.eclipse.jetty.http.UriCompliance.Violation;
import org.eclipse.jetty.io.EofException;
import org.eclipse.jetty.server.ConnectionFactory;
import org.eclipse.jetty.server.Handler;
import org.eclipse.jetty.server.HttpConfiguration;
import org.eclipse.jetty.server.HttpConnectionFactory;
import org.eclipse.jetty.server.Request;
import org.eclipse.jetty.server.Response;
import org.eclipse.jetty.server.SecureRequestCustomizer;
import org.eclipse.jetty.server.Server;
import org.eclipse.jetty.server.SslConnectionFactory;
import org.eclipse.jetty.server.handler.ErrorHandler;
import org.eclipse.jetty.util.Callback;
import org.eclipse.jetty.util.ssl.SslContextFactory;
import org.eclipse.jetty.util.thread.QueuedThreadPool;
import org.eclipse.jetty.util.thread.ScheduledExecutorScheduler;
import org.jspecify.annotations.Nullable;

/// Serves HTTP/1.1 on one socket. Each listener has its own threads and limits, so network clients
/// cannot starve the Unix socket.
public final class HttpListener implements Closeable {
  /// For the acceptor, the selector and TLS handshakes, on top of one for each connection.
  private static final int SPARE_THREADS = 16;

  /// Routes match the encoded path, and no path names a file, so these are not ambiguous. A
  /// snapshot that QEMU made may have any name.
  private static final UriCompliance ENCODED_SEGMENTS =
      UriCompliance.DEFAULT.with(
          "varve",
          Violation.AMBIGUOUS_PATH_SEGMENT,
          Violation.AMBIGUOUS_PATH_SEPARATOR,
          Violation.AMBIGUOUS_PATH_ENCODING,
          Violation.SUSPICIOUS_PATH_CHARACTERS);

  private final ListeningSocket socket;
  private final HttpHandler handler;
  private final HttpLimits limits;
  private final OpenConnections connections;
  private final Server server;

  private HttpListener(ListeningSocket socket, HttpHandler handler, HttpLimits limits) {
    this.socket = socket;
    this.handler = handler;
    this.limits = limits;
    this.connections = new OpenConnections(limits);
    QueuedThreadPool threads = new QueuedThreadPool(limits.connections() + SPARE_THREADS, 4);
    threads.setName("http");
    threads.setDaemon(true);
    // Do not interrupt operations on close: an interrupt closes the channels that they use.
    threads.setStopTimeout(0);
    this.server = new Server(threads, new ScheduledExecutorScheduler("http-timer", true), null);
  }

  /// Starts to serve the socket. Closing the listener closes the socket.
  ///
  /// @param tls null for plain HTTP
  public static HttpListener start(
      ListeningSocket socket, @Nullable SSLContext tls, HttpLimits limits, HttpHandler handler)
      throws IOException {
    return start(new HttpListener(socket, handler, limits), protocols(tls, false));
  }

  /// Like `start`, and asks clients for a certificate. The handler decides what a client without
  /// one may do.
  public static HttpListener mutual(ListeningSocket socket, SSLContext tls, HttpHandler handler)
      throws IOException {
    return start(new HttpListener(socket, handler, HttpLimits.DEFAULT), protocols(tls, true));
  }

  private static HttpListener start(HttpListener listener, ConnectionFactory[] protocols)
      throws IOException {
    try {
      listener.start(protocols);
      return listener;
    } catch (Exception e) {
      listener.close();
      throw new IOException("cannot start the HTTP server: " + e.getMessage(), e);
    }
  }

  private void start(ConnectionFactory[] protocols) throws Exception {
    SocketConnector connector = new SocketConnector(server, socket, connections, protocols);
    connector.setIdleTimeout(limits.idle().toMillis());
    server.addConnector(connector);
    server.setErrorHandler(this::refuse);
    server.setHandler(
        new Handler.Abstract() {
          @Override
          public boolean handle(Request request, Response response, Callback done) {
            serve(request, response, done);
            return true;
          }
        });
    server.start();
    sweep();
  }

  private static ConnectionFactory[] protocols(@Nullable SSLContext tls, boolean mutual) {
    HttpConfiguration config = new HttpConfiguration();
    config.setSendServerVersion(false);
    config.setRequestHeaderSize(HttpLimits.HEADER_BYTES);
    config.setUriCompliance(ENCODED_SEGMENTS);
    // The per-connection cache costs more to build than short connections regain.
    config.setHeaderCacheSize(0);
    HttpConnectionFactory http = new HttpConnectionFactory(config);
    if (tls == null) {
      return new ConnectionFactory[] {http};
    }
    // A client that pins the fingerprint may use any host name.
    config.addCustomizer(new SecureRequestCustomizer(false));
    SslContextFactory.Server context = new SslContextFactory.Server();
    context.setSslContext(tls);
    context.setIncludeProtocols("TLSv1.3", "TLSv1.2");
    context.setRenegotiationAllowed(false);
    context.setWantClientAuth(mutual);
    return new ConnectionFactory[] {new SslConnectionFactory(context, http.getProtocol()), http};
  }

  private void sweep() {
    connections.closeExpired();
    if (socket.isOpen()) {
      server.getScheduler().schedule(this::sweep, limits.idleWhenCrowded().dividedBy(2));
    }
  }

  private void serve(Request request, Response response, Callback done) {
    if (request.getHeaders().size() > HttpLimits.HEADERS) {
      String detail = "a request has at most " + HttpLimits.HEADERS + " headers";
      Response.writeError(
          request, response, done, HttpStatus.REQUEST_HEADER_FIELDS_TOO_LARGE_431, detail);
      return;
    }
    // An operation may be silent for longer than the idle timeout.
    request.addIdleTimeoutListener(_ -> false);
    HttpExchange exchange = new HttpExchange(request, response, connections);
    try {
      try {
        connections.working(exchange.connection());
        handler.handle(exchange);
      } finally {
        connections.waiting(exchange.connection());
      }
      done.succeeded();
    } catch (IOException e) {
      // Usually the client has disconnected, which is not worth a log line.
      done.failed(new EofException(e));
    }
  }

  /// Answers what Jetty itself rejects, in the error format of the API.
  private boolean refuse(Request request, Response response, Callback done) {
    int status = response.getStatus();
    String detail =
        request.getAttribute(ErrorHandler.ERROR_MESSAGE) instanceof String message
            ? message
            : HttpStatus.getMessage(status);
    response.getHeaders().put(HttpHeader.CONTENT_TYPE, "application/problem+json; charset=UTF-8");
    response.write(true, ByteBuffer.wrap(handler.problem(status, detail)), done);
    return true;
  }

  @Override
  public void close() throws IOException {
    socket.close();
    try {
      server.stop();
    } catch (Exception e) {
      throw new IOException("cannot stop the HTTP server: " + e.getMessage(), e);
    }
  }
}
