// SPDX-License-Identifier: Apache-2.0
package io.varve.server.http;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.api.ApiException;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.function.Function;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.eclipse.jetty.server.Handler;
import org.eclipse.jetty.server.LocalConnector;
import org.eclipse.jetty.server.Request;
import org.eclipse.jetty.server.Response;
import org.eclipse.jetty.server.Server;
import org.eclipse.jetty.util.Callback;
import org.junit.jupiter.api.extension.AfterAllCallback;
import org.junit.jupiter.api.extension.BeforeAllCallback;
import org.junit.jupiter.api.extension.ExtensionContext;

/// Turns the text of a request into an [HttpExchange], without a socket. One request at a time.
public final class LocalRequests implements BeforeAllCallback, AfterAllCallback {
  private LocalConnector connector;
  private volatile HttpExchange exchange;
  private volatile FutureTask<?> task;
  private String response;

  @Override
  public void beforeAll(ExtensionContext context) throws Exception {
    Server server = new Server();
    connector = new LocalConnector(server);
    server.addConnector(connector);
    server.setHandler(
        new Handler.Abstract() {
          @Override
          public boolean handle(Request request, Response answer, Callback callback) {
            exchange = new HttpExchange(request, answer, null);
            task.run();
            callback.succeeded();
            return true;
          }
        });
    server.start();
  }

  @Override
  public void afterAll(ExtensionContext context) throws Exception {
    connector.getServer().stop();
  }

  /// Passes a request to `handler`, and returns its result or throws its [ApiException].
  public <T> T send(String method, Function<HttpExchange, T> handler, String... headers)
      throws Exception {
    return send(method, "/", handler, headers);
  }

  /// @param target the path and the query
  public <T> T send(
      String method, String target, Function<HttpExchange, T> handler, String... headers)
      throws Exception {
    FutureTask<T> call = new FutureTask<>(() -> handler.apply(exchange));
    task = call;
    response =
        connector.getResponse(
            method + " " + target + " HTTP/1.0\r\n" + String.join("\r\n", headers) + "\r\n\r\n");
    assertThat(call.isDone()).as(response).isTrue();
    try {
      return call.get();
    } catch (ExecutionException e) {
      throw e.getCause() instanceof ApiException refusal ? refusal : e;
    }
  }

  /// The status line and the headers of the last response.
  public String response() {
    return response;
  }

  public static void assertRefused(String code, ThrowingCallable call) {
    assertThatThrownBy(call)
        .isInstanceOfSatisfying(
            ApiException.class, e -> assertThat(e.problem().code()).isEqualTo(code));
  }
}
