// SPDX-License-Identifier: Apache-2.0
package io.varve.server.etcd;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.varve.ops.json.ApiJson;
import io.varve.server.tls.ServerTrust;
import java.io.Closeable;
import java.io.EOFException;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.net.URI;
import java.time.Duration;
import org.apache.hc.core5.http.ClassicHttpRequest;
import org.apache.hc.core5.http.ClassicHttpResponse;
import org.apache.hc.core5.http.HttpEntity;
import org.apache.hc.core5.http.HttpException;
import org.apache.hc.core5.http.config.Http1Config;
import org.apache.hc.core5.http.impl.io.DefaultBHttpClientConnection;
import org.apache.hc.core5.http.io.entity.ByteArrayEntity;
import org.apache.hc.core5.http.message.BasicClassicHttpRequest;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.JsonNode;

/// One persistent connection to one etcd member. Not thread-safe. Unusable after an exception.
final class EtcdConnection implements Closeable {
  private final URI endpoint;
  private final ServerTrust trust;
  private final Socket socket = new Socket();
  private final DefaultBHttpClientConnection http =
      new DefaultBHttpClientConnection(Http1Config.DEFAULT);

  /// Connects on first use, so that another thread can abort that too by closing it.
  EtcdConnection(URI endpoint, ServerTrust trust) {
    this.endpoint = endpoint;
    this.trust = trust;
  }

  private void connect(int timeoutMillis) throws IOException {
    String host = endpoint.getHost().replaceAll("[\\[\\]]", "");
    socket.connect(new InetSocketAddress(host, endpoint.getPort()), timeoutMillis);
    socket.setTcpNoDelay(true);
    socket.setSoTimeout(timeoutMillis);
    http.bind(trust.secure(socket, host));
  }

  URI endpoint() {
    return endpoint;
  }

  /// @param path below `/v3/`
  /// @throws IOException also if etcd answers with an error
  JsonNode post(String path, JsonNode body, Duration timeout) throws IOException {
    byte[] json = ApiJson.compact(body).getBytes(UTF_8);
    ClassicHttpRequest request = new BasicClassicHttpRequest("POST", null, null, "/v3/" + path);
    request.setHeader("Host", endpoint.getRawAuthority());
    request.setHeader("Content-Length", json.length);
    // A member without a leader then fails at once, instead of after its own timeout.
    request.setHeader("Grpc-Metadata-Hasleader", "true");
    request.setEntity(new ByteArrayEntity(json, null));
    if (!socket.isConnected()) {
      connect((int) timeout.toMillis());
    }
    socket.setSoTimeout((int) timeout.toMillis());
    try {
      http.sendRequestHeader(request);
      http.sendRequestEntity(request);
      http.flush();
      ClassicHttpResponse response = http.receiveResponseHeader();
      if (response == null) {
        throw new EOFException("the connection was closed");
      }
      http.receiveResponseEntity(response);
      HttpEntity entity = response.getEntity();
      JsonNode answer =
          ApiJson.mapper()
              .readTree(entity == null ? new byte[0] : entity.getContent().readAllBytes());
      if (response.getCode() != 200 || answer.has("error")) {
        // A streaming call nests its error.
        JsonNode error = answer.path("error").isObject() ? answer.path("error") : answer;
        throw new IOException(error.path("message").asString("status " + response.getCode()));
      }
      return answer;
    } catch (HttpException | JacksonException e) {
      throw new IOException("the response is not from etcd's JSON gateway", e);
    }
  }

  @Override
  public void close() {
    try {
      socket.close();
    } catch (IOException _) {
      // No data is pending: every request has been answered or given up.
    }
  }
}
