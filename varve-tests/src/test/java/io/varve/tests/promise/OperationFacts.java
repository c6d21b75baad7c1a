// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.promise;

import io.varve.api.Operation;
import io.varve.ops.json.RecordFields;
import io.varve.ops.openapi.OperationSchemas;
import io.varve.tests.Checkout;
import java.lang.reflect.Field;
import java.lang.reflect.RecordComponent;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.stream.Stream;
import tools.jackson.databind.JsonNode;

/// Every field of every request and result record, including those that no tour produces. Internal
/// operations count too, because hosts of different versions send them to each other.
final class OperationFacts {
  private final OperationSchemas schemas = new OperationSchemas();
  private final List<String> lines = new ArrayList<>();
  private final Set<String> enclosing = new HashSet<>();
  private final Operation<?, ?> operation;

  private OperationFacts(Operation<?, ?> operation) {
    this.operation = operation;
  }

  static Stream<String> all() throws ReflectiveOperationException {
    List<String> lines = new ArrayList<>();
    Path sources = Checkout.root().resolve("varve-api/src/main/java");
    for (Path file : Checkout.javaFiles()) {
      if (file.startsWith(sources) && file.toString().endsWith("Operations.java")) {
        String name = sources.relativize(file).toString().replace(".java", "").replace('/', '.');
        for (Field field : Class.forName(name).getFields()) {
          if (field.get(null) instanceof Operation<?, ?> operation) {
            lines.addAll(new OperationFacts(operation).facts());
          }
        }
      }
    }
    return lines.stream();
  }

  private List<String> facts() {
    add("is " + operation.method() + " " + operation.path().replaceAll("\\{\\w+}", "*"));
    add("succeeds with " + operation.status());
    // With this line, Listing also notices the first requirement that an operation gains.
    lines.add(Listing.need(operation.id(), "its path"));
    for (RecordComponent field : operation.requestType().getRecordComponents()) {
      String name = RecordFields.name(field);
      describe("takes ." + name, schemas.field(field));
      if (!RecordFields.isOptional(field)) {
        lines.add(Listing.need(operation.id(), "." + name));
      }
    }
    if (!operation.isStream()) {
      describe("returns ", schemas.result(operation));
    }
    return lines;
  }

  private void describe(String place, JsonNode schema) {
    if (schema.has("$ref")) {
      String reference = schema.get("$ref").asString();
      if (enclosing.add(reference)) {
        describe(place, schemas.resolve(reference));
        enclosing.remove(reference);
      } else {
        add(place + " recursively");
      }
    } else if (schema.has("anyOf")) {
      schema.get("anyOf").forEach(choice -> describe(place, choice));
    } else if (schema.has("properties")) {
      schema.get("properties").forEachEntry((name, field) -> describe(place + "." + name, field));
      schema
          .path("patternProperties")
          .forEachEntry(
              (name, field) -> describe(place + "." + name.replaceAll("[$^]", ""), field));
    } else if (schema.has("items")) {
      describe(place + "[]", schema.get("items"));
    } else if (schema.has("additionalProperties")) {
      describe(place + ".*", schema.get("additionalProperties"));
    } else if (schema.has("enum")) {
      schema.get("enum").forEach(value -> add(place + " = " + value.asString()));
    } else {
      JsonNode type = schema.path("type");
      String name = (type.isArray() ? type.get(0) : type).asString("any value");
      if (!name.equals("null")) {
        add(place + " as " + (name.equals("string") ? schema.path("format").asString(name) : name));
      }
    }
  }

  private void add(String fact) {
    lines.add(operation.id() + ": " + fact);
  }
}
