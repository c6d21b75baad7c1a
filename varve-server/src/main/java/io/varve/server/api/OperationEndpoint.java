// SPDX-License-Identifier: Apache-2.0
package io.varve.server.api;

import io.varve.api.ApiException;
import io.varve.api.Download;
import io.varve.api.Observer;
import io.varve.api.Operation;
import io.varve.api.Response;
import io.varve.api.Secret;
import io.varve.api.audit.EventFeed;
import io.varve.api.export.AttachedDisk;
import io.varve.api.operation.OperationStatus;
import io.varve.ops.auth.Authorization;
import io.varve.ops.auth.Caller;
import io.varve.ops.dispatch.Dispatcher;
import io.varve.ops.json.RequestCodec;
import io.varve.server.auth.Login;
import io.varve.server.http.HttpExchange;
import io.varve.server.remote.ApiProtocol;
import io.varve.server.request.TrackedRequest;
import io.varve.server.request.TrackedRequests;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import tools.jackson.databind.node.ObjectNode;

/// Decodes a request, dispatches it in the way that its headers ask for, and encodes the response.
final class OperationEndpoint {
  private static final int MAX_KEY_LENGTH = 255;

  private final Dispatcher dispatcher;
  private final TrackedRequests tracked;

  OperationEndpoint(Dispatcher dispatcher, TrackedRequests tracked) {
    this.dispatcher = dispatcher;
    this.tracked = tracked;
  }

  /// @param variants the operations that share the route
  /// @param path the values of the route's variables
  void serve(
      HttpExchange exchange, Login login, List<Operation<?, ?>> variants, Map<String, String> path)
      throws IOException {
    ObjectNode fields;
    try {
      String body = new String(exchange.body(), StandardCharsets.UTF_8);
      fields = RequestCodec.fields(exchange.query(), body);
    } catch (IllegalArgumentException e) {
      throw ApiException.usage(String.valueOf(e.getMessage()), null);
    }
    Operation<?, ?> operation = RequestCodec.choose(variants, fields);
    String resumeAfter = exchange.header("Last-Event-ID");
    if (operation.resultType() == EventFeed.class && resumeAfter != null) {
      fields.put("after", resumeAfter);
    }
    serve(exchange, login, operation, path, fields);
  }

  private <Q extends Record> void serve(
      HttpExchange exchange,
      Login login,
      Operation<Q, ?> operation,
      Map<String, String> path,
      ObjectNode fields)
      throws IOException {
    Caller caller = login.caller();
    Q request;
    try {
      RequestCodec.resolveTimes(operation, fields, dispatcher.clock().instant());
      request = RequestCodec.decode(operation, path, fields);
    } catch (ApiException e) {
      // A caller without the permission learns that, and nothing about the fields.
      Authorization.check(caller, operation);
      throw e;
    }
    // Outcomes that contain other outcomes would grow without bound.
    boolean trackable = operation.resultType() != OperationStatus.class;
    String key = trackable ? idempotencyKey(exchange, operation) : null;
    boolean async =
        trackable && operation.isStorable() && exchange.hasHeaderValue("Prefer", "respond-async");
    boolean watched =
        !operation.isStream() && exchange.hasHeaderValue("Accept", ApiProtocol.EVENT_STREAM);
    if (key == null && !async && !watched) {
      send(
          exchange,
          login,
          operation,
          dispatcher.client(caller).call(operation, request, Observer.NONE));
      return;
    }
    dispatcher.authorize(operation, request, caller);
    TrackedRequests.Submission submission = tracked.submit(operation, request, caller, key, async);
    TrackedRequest running = submission.request();
    if (submission.repeated()) {
      exchange.setHeader("Idempotent-Replayed", "true");
    }
    if (async) {
      exchange
          .setHeader("Location", ApiProtocol.BASE_PATH + "/operations/" + running.id())
          .setHeader("Preference-Applied", "respond-async");
      Replies.json(exchange, 202, running.status());
    } else if (!watched) {
      send(exchange, login, operation, running.response());
    } else if (key != null) {
      EventStreams.watch(exchange, running, login);
    } else {
      watchAndOwn(exchange, running, login);
    }
  }

  /// The request stops when its client disconnects, as a local command does when it is killed.
  private void watchAndOwn(HttpExchange exchange, TrackedRequest running, Login login)
      throws IOException {
    try {
      EventStreams.watch(exchange, running, login);
    } finally {
      running.cancel();
      // Until then it counts against the limits of its token and its listener.
      running.awaitEnd();
      tracked.forget(running);
    }
  }

  /// Null if there is none, or if the operation is harmless to repeat.
  private static @Nullable String idempotencyKey(HttpExchange exchange, Operation<?, ?> operation) {
    String key = exchange.header("Idempotency-Key");
    if (key != null && operation.resultType().isAnnotationPresent(Secret.class)) {
      throw ApiException.usage(
          operation.id() + " does not accept an Idempotency-Key: its result is never stored",
          "Send the request without that header.");
    }
    if (key == null || !operation.acceptsKey()) {
      return null;
    }
    if (key.isEmpty() || key.length() > MAX_KEY_LENGTH) {
      throw ApiException.usage(
          "an Idempotency-Key has 1 to " + MAX_KEY_LENGTH + " characters", "Use a random UUID.");
    }
    return key;
  }

  private void send(
      HttpExchange exchange, Login login, Operation<?, ?> operation, Response<?> response)
      throws IOException {
    switch (response.result()) {
      case AttachedDisk export -> {
        exchange.setHeader("Location", ApiProtocol.BASE_PATH + "/exports/" + export.disk());
        Replies.result(exchange, operation.status(), response);
      }
      case EventFeed feed -> EventStreams.follow(exchange, feed, login, dispatcher.limits());
      case Download download -> {
        Replies.warn(exchange, response.warnings());
        Replies.download(exchange, download, login);
      }
      default -> Replies.result(exchange, operation.status(), response);
    }
  }
}
