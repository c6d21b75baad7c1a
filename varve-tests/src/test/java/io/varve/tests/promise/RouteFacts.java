// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.promise;

import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Set;
import java.util.stream.Stream;
import tools.jackson.databind.JsonNode;

/// The routes of an OpenAPI document, with their operation ids, query parameters and body fields.
final class RouteFacts {
  static final String IS_A_ROUTE = ": is a route";

  private static final Set<String> METHODS = Set.of("get", "post", "put", "delete", "patch");

  private final JsonNode document;
  private final List<String> lines = new ArrayList<>();

  private RouteFacts(JsonNode document) {
    this.document = document;
  }

  static Stream<String> of(JsonNode document) {
    RouteFacts facts = new RouteFacts(document);
    for (var path : document.path("paths").properties()) {
      for (var operation : path.getValue().properties()) {
        if (METHODS.contains(operation.getKey())) {
          // The names of path parameters mean nothing to a client.
          String pattern = path.getKey().replaceAll("\\{\\w+}", "*");
          facts.add(
              operation.getKey().toUpperCase(Locale.ROOT) + " " + pattern, operation.getValue());
        }
      }
    }
    return facts.lines.stream();
  }

  private void add(String route, JsonNode operation) {
    lines.add(route + IS_A_ROUTE);
    lines.add(route + ": is called " + operation.path("operationId").asString());
    // With this line, Listing also notices the first requirement that a route gains.
    lines.add(Listing.need(route, "its path"));
    for (JsonNode reference : operation.path("parameters")) {
      JsonNode parameter = resolve(reference);
      if (parameter.path("in").asString().equals("query")) {
        String name = "parameter " + parameter.path("name").asString();
        accepts(route, name, parameter.path("schema"));
        if (parameter.path("required").asBoolean(false)) {
          lines.add(Listing.need(route, name));
        }
      }
    }
    JsonNode body =
        resolve(resolve(operation.path("requestBody")).at("/content/application~1json/schema"));
    for (var field : body.path("properties").properties()) {
      accepts(route, "field " + field.getKey(), field.getValue());
    }
    body.path("required")
        .forEach(name -> lines.add(Listing.need(route, "field " + name.asString())));
  }

  private void accepts(String route, String name, JsonNode reference) {
    JsonNode schema = resolve(reference);
    JsonNode type = schema.path("type");
    for (JsonNode each : type.isArray() ? type : List.of(type)) {
      lines.add("%s: takes %s as %s".formatted(route, name, each.asString("any value")));
    }
    schema
        .path("enum")
        .forEach(value -> lines.add("%s: takes %s = %s".formatted(route, name, value.asString())));
  }

  private JsonNode resolve(JsonNode node) {
    return node.has("$ref") ? document.at(node.get("$ref").asString().substring(1)) : node;
  }
}
