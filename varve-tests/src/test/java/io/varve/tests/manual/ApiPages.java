// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.manual;

import io.varve.api.AdminOnly;
import io.varve.api.HostPath;
import io.varve.api.Operation;
import io.varve.ops.Enums;
import io.varve.ops.json.RecordFields;
import io.varve.ops.openapi.OpenApiDocument;
import io.varve.ops.openapi.OperationSchemas;
import io.varve.tests.Checkout;
import java.io.IOException;
import java.io.InputStream;
import java.lang.classfile.ClassFile;
import java.lang.classfile.constantpool.FieldRefEntry;
import java.lang.classfile.constantpool.PoolEntry;
import java.lang.reflect.Field;
import java.lang.reflect.RecordComponent;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import tools.jackson.databind.JsonNode;

/// The OpenAPI document, with a page for each feature and one for the types.
final class ApiPages {
  private final JsonNode document;
  private final List<Operation<?, ?>> operations = new ArrayList<>();

  ApiPages() throws ReflectiveOperationException {
    for (Path file : Checkout.javaFiles()) {
      Matcher name =
          Pattern.compile("/main/java/(io/varve/api/.*Operations)\\.java").matcher(file.toString());
      if (name.find()) {
        for (Field field : Class.forName(name.group(1).replace('/', '.')).getFields()) {
          if (field.get(null) instanceof Operation<?, ?> operation && !operation.internal()) {
            operations.add(operation);
          }
        }
      }
    }
    operations.sort(Comparator.comparing(Operation::id));
    document = OpenApiDocument.of(operations);
  }

  /// Links to the public operations that a class or its superclasses refer to.
  static List<String> linksFor(Class<?> command, String folder) throws IOException {
    Set<String> links = new TreeSet<>();
    for (Class<?> type = command; type != Object.class; type = type.getSuperclass()) {
      try (InputStream in =
          type.getResourceAsStream("/" + type.getName().replace('.', '/') + ".class")) {
        for (PoolEntry entry : ClassFile.of().parse(in.readAllBytes()).constantPool()) {
          if (entry instanceof FieldRefEntry field
              && field.owner().asInternalName().endsWith("Operations")
              && value(field) instanceof Operation<?, ?> operation
              && !operation.internal()) {
            links.add(Markdown.link(operation.id(), folder + operation.feature() + ".md"));
          }
        }
      }
    }
    return List.copyOf(links);
  }

  private static Object value(FieldRefEntry field) {
    try {
      return Class.forName(field.owner().asInternalName().replace('/', '.'))
          .getField(field.name().stringValue())
          .get(null);
    } catch (ReflectiveOperationException e) {
      throw new LinkageError("cannot read " + field, e);
    }
  }

  Map<String, Markdown> all() {
    Map<String, Markdown> pages = new TreeMap<>();
    Map<String, String> routes = new TreeMap<>();
    for (Operation<?, ?> operation : operations) {
      describe(
          pages.computeIfAbsent(operation.feature(), name -> new Markdown("API: " + name)),
          operation);
      routes.put(
          operation.path() + " " + operation.id(),
          Markdown.row(
              route(operation), Markdown.link(operation.id(), operation.feature() + ".md")));
    }
    pages.put(
        "README",
        new Markdown("API operations")
            .block(
                "Paths are below `/api/v1`. [HTTP API](../../http-api.md) has the rules for all"
                    + " requests.")
            .block(Markdown.table(List.copyOf(routes.values()), "Route", "Operation")));
    pages.put("types", types());
    return pages;
  }

  private static String route(Operation<?, ?> operation) {
    return Markdown.code(operation.method() + " " + operation.path())
        + (operation.flag() == null ? "" : " with " + Markdown.code(operation.flag()));
  }

  private static void describe(Markdown page, Operation<?, ?> operation) {
    OperationSchemas schemas = new OperationSchemas();
    List<String> rows = new ArrayList<>();
    for (RecordComponent field : operation.requestType().getRecordComponents()) {
      String name = RecordFields.name(field);
      boolean admin =
          field.isAnnotationPresent(HostPath.class) || field.isAnnotationPresent(AdminOnly.class);
      boolean required = operation.inPath(name) || !RecordFields.isOptional(field);
      rows.add(
          field(
              name,
              schemas.field(field),
              (required ? ", required" : "") + (admin ? ", admin only" : "")));
    }
    String result = operation.isStream() ? "a stream" : type(schemas.result(operation));
    page.block("## " + operation.id())
        .block(route(operation))
        .block(Markdown.escape(operation.summary()))
        .block(
            "Role: `%s`. Result (%d): %s."
                .formatted(Enums.word(operation.permission().role()), operation.status(), result))
        .block(Markdown.table(rows, "Field", "Type", "Meaning"));
  }

  private Markdown types() {
    Markdown page = new Markdown("JSON types");
    for (Map.Entry<String, JsonNode> named : document.at("/components/schemas").properties()) {
      JsonNode schema = named.getValue();
      List<String> required =
          schema.path("required").valueStream().map(JsonNode::asString).toList();
      List<String> rows = new ArrayList<>();
      schema
          .path("properties")
          .forEachEntry((name, value) ->
              rows.add(field(name, value, required.contains(name) ? "" : ", optional")));
      page.block("## " + named.getKey())
          .block(description(schema))
          .block(rows.isEmpty() ? type(schema) : Markdown.table(rows, "Field", "Type", "Meaning"));
    }
    return page;
  }

  private static String field(String name, JsonNode schema, String notes) {
    return Markdown.row(Markdown.code(name), type(schema) + notes, description(schema));
  }

  private static String description(JsonNode schema) {
    return Markdown.escape(schema.path("description").asString(""));
  }

  private static String type(JsonNode schema) {
    if (schema.has("$ref")) {
      return Markdown.link(schema.get("$ref").asString().replaceFirst(".*/", ""), "types.md");
    }
    if (schema.has("anyOf")) {
      return schema
          .get("anyOf")
          .valueStream()
          .map(ApiPages::type)
          .collect(Collectors.joining(" or "));
    }
    if (schema.has("enum")) {
      return "One of "
          + Markdown.codes(schema.get("enum").valueStream().map(JsonNode::asString).toList());
    }
    JsonNode type = schema.path("type");
    String name =
        schema.path("format").asString((type.isArray() ? type.get(0) : type).asString("any"));
    if (schema.has("items")) {
      name = "list of " + type(schema.get("items"));
    } else if (schema.path("additionalProperties").isObject()) {
      name = "map of " + type(schema.get("additionalProperties"));
    }
    return type.isArray() ? name + " or null" : name;
  }
}
