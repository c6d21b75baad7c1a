// SPDX-License-Identifier: Apache-2.0
package io.varve.server.api;

import io.varve.api.ApiException;
import io.varve.api.Client;
import io.varve.api.Observer;
import io.varve.api.Operation;
import io.varve.api.Response;
import io.varve.ops.Caller;
import io.varve.ops.dispatch.Dispatcher;
import io.varve.ops.json.ApiJson;
import io.varve.ops.json.RequestCodec;
import io.varve.ops.json.Routes;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import tools.jackson.databind.node.ObjectNode;

/// Answers the requests that have a typed operation.
final class TypedRoutes {
  private final Client client;
  private final Routes routes;

  TypedRoutes(Dispatcher dispatcher) {
    this.client =
        dispatcher.client(Caller.trusted(System.getProperty("user.name"), Caller.Channel.SOCKET));
    this.routes = new Routes(dispatcher.operations());
  }

  /// Null if no typed operation has this route.
  @Nullable Reply answer(Request request, String path) {
    for (Routes.Match match : routes.find(List.of(path.replaceFirst("^/", "").split("/", -1)))) {
      List<Operation<?, ?>> candidates = match.byMethod().get(request.method());
      if (candidates != null) {
        Map<String, List<String>> query = new HashMap<>();
        request.query().forEach((name, value) -> query.put(name, List.of(value)));
        try {
          ObjectNode fields = RequestCodec.fields(query, request.body());
          return call(RequestCodec.choose(candidates, fields), match.values(), fields);
        } catch (ApiException e) {
          String body = ApiJson.compact(e.problem());
          return new Reply(e.problem().status(), "application/problem+json", body, Map.of());
        }
      }
    }
    return null;
  }

  private <Q extends Record, R> Reply call(
      Operation<Q, R> operation, Map<String, String> path, ObjectNode fields) {
    Response<R> response =
        client.call(operation, RequestCodec.decode(operation, path, fields), Observer.NONE);
    String body = ApiJson.indented(ApiJson.withWarnings(response.result(), response.warnings()));
    return new Reply(operation.status(), "application/json", body, Map.of());
  }
}
