// SPDX-License-Identifier: Apache-2.0
package io.varve.server.http;

import java.io.IOException;
import java.io.OutputStream;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import javax.net.ssl.SSLPeerUnverifiedException;
import javax.net.ssl.SSLSession;
import org.eclipse.jetty.http.HttpCookie;
import org.eclipse.jetty.http.HttpHeader;
import org.eclipse.jetty.io.Content;
import org.eclipse.jetty.io.EndPoint;
import org.eclipse.jetty.server.Request;
import org.eclipse.jetty.server.Response;
import org.eclipse.jetty.util.UrlEncoded;
import org.jspecify.annotations.Nullable;

/// One request and its response, with blocking I/O. Not thread-safe.
public final class HttpExchange {
  private final Request request;
  private final Response response;
  private final OpenConnections connections;
  private @Nullable String query;

  HttpExchange(Request request, Response response, OpenConnections connections) {
    this.request = request;
    this.response = response;
    this.connections = connections;
    this.query = request.getHttpURI().getQuery();
  }

  /// The socket, beneath TLS.
  EndPoint connection() {
    EndPoint endPoint = request.getConnectionMetaData().getConnection().getEndPoint();
    return endPoint instanceof EndPoint.Wrapper tls ? tls.unwrap() : endPoint;
  }

  public String method() {
    return request.getMethod();
  }

  /// The path as it was sent, with its percent-encoding.
  public String path() {
    return Objects.requireNonNullElse(request.getHttpURI().getPath(), "");
  }

  /// The path and the query, with their percent-encoding.
  public String target() {
    return query == null ? path() : path() + "?" + query;
  }

  /// Removes the last parameter from the query and returns its value as it was sent. Null if it has
  /// another name.
  public @Nullable String takeLastParameter(String name) {
    String all = Objects.requireNonNullElse(query, "");
    int start = all.lastIndexOf('&') + 1;
    if (!all.startsWith(name + "=", start)) {
      return null;
    }
    query = start == 0 ? null : all.substring(0, start - 1);
    return all.substring(start + name.length() + 1);
  }

  /// The decoded query parameters, in order.
  ///
  /// @throws IllegalArgumentException if the query is malformed
  public Map<String, List<String>> query() {
    Map<String, List<String>> parameters = new LinkedHashMap<>();
    if (query != null) {
      UrlEncoded.decodeTo(
          query,
          (name, value) -> parameters.computeIfAbsent(name, _ -> new ArrayList<>()).add(value),
          StandardCharsets.UTF_8);
    }
    return parameters;
  }

  public @Nullable String header(String name) {
    return request.getHeaders().get(name);
  }

  public @Nullable String cookie(String name) {
    return Request.getCookies(request).stream()
        .filter(cookie -> cookie.getName().equals(name))
        .map(HttpCookie::getValue)
        .findFirst()
        .orElse(null);
  }

  /// True if a header with a list of values contains this one. Parameters such as `;q=1` are
  /// ignored.
  public boolean hasHeaderValue(String name, String value) {
    return request.getHeaders().getCSV(name, false).stream()
        .anyMatch(each -> each.split(";", 2)[0].strip().equalsIgnoreCase(value));
  }

  /// @throws SSLPeerUnverifiedException without TLS
  public SSLSession tlsSession() throws SSLPeerUnverifiedException {
    EndPoint.SslSessionData tls =
        request.getConnectionMetaData().getConnection().getEndPoint().getSslSessionData();
    if (tls == null) {
      throw new SSLPeerUnverifiedException("the connection does not use TLS");
    }
    return tls.sslSession();
  }

  /// The client's IP address. Only for TCP.
  public String remoteAddress() {
    return Request.getRemoteAddr(request);
  }

  public boolean mayHaveLargeBody() {
    return request.getLength() > HttpLimits.SMALL_BODY_BYTES
        || request.getHeaders().contains(HttpHeader.TRANSFER_ENCODING);
  }

  /// Reads the whole body.
  ///
  /// @throws IllegalArgumentException if it exceeds the limit
  public byte[] body() throws IOException {
    if (request.getLength() <= HttpLimits.BODY_BYTES) {
      connections.waiting(connection());
      byte[] body = Request.asInputStream(request).readNBytes(HttpLimits.BODY_BYTES + 1);
      connections.working(connection());
      if (body.length <= HttpLimits.BODY_BYTES) {
        return body;
      }
    }
    throw new IllegalArgumentException("a request has at most " + HttpLimits.BODY_BYTES + " bytes");
  }

  public HttpExchange setHeader(String name, String value) {
    response.getHeaders().put(name, value);
    return this;
  }

  public void setHeaderIfAbsent(String name, String value) {
    if (!response.getHeaders().contains(name)) {
      setHeader(name, value);
    }
  }

  /// Sends the whole response.
  public void send(int status, String contentType, byte[] body) throws IOException {
    // A refusal may come before the body was read. The connection cannot be reused then.
    if (!request.consumeAvailable()) {
      setHeader("Connection", "close");
    }
    begin(status, contentType);
    response.getHeaders().put(HttpHeader.CONTENT_LENGTH, body.length);
    Content.Sink.write(response, true, ByteBuffer.wrap(body));
  }

  /// Begins a response of unknown length. Each write is sent at once. Close the stream only if the
  /// response is complete: otherwise throw, so that the client sees the truncation.
  public OutputStream stream(int status, String contentType) {
    begin(status, contentType);
    return Content.Sink.asOutputStream(response);
  }

  /// True once the status has been sent.
  public boolean hasBegun() {
    return response.isCommitted();
  }

  private void begin(int status, String contentType) {
    response.setStatus(status);
    response.getHeaders().put(HttpHeader.CONTENT_TYPE, contentType);
    if (!response.getHeaders().contains(HttpHeader.CACHE_CONTROL)) {
      response.getHeaders().put(HttpHeader.CACHE_CONTROL, "no-store");
    }
    response.getHeaders().put("X-Content-Type-Options", "nosniff");
  }
}
