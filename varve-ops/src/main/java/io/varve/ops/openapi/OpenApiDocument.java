// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.openapi;

import io.varve.api.AdminOnly;
import io.varve.api.Download;
import io.varve.api.HostPath;
import io.varve.api.Operation;
import io.varve.api.Problem;
import io.varve.api.Role;
import io.varve.api.audit.AuditRecord;
import io.varve.api.audit.EventFeed;
import io.varve.ops.Enums;
import io.varve.ops.json.RecordFields;
import java.lang.reflect.RecordComponent;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.JsonNodeFactory;
import tools.jackson.databind.node.ObjectNode;

/// Generates the OpenAPI 3.1 document of a set of operations. Internal ones are left out.
public final class OpenApiDocument {
  private static final JsonNodeFactory JSON = JsonNodeFactory.instance;
  private static final String ROLE = "x-role";

  private final Schemas schemas = new Schemas();

  private OpenApiDocument() {}

  public static ObjectNode of(List<Operation<?, ?>> operations) {
    return new OpenApiDocument()
        .generate(operations.stream().filter(operation -> !operation.internal()).toList());
  }

  private ObjectNode generate(List<Operation<?, ?>> operations) {
    ObjectNode document = JSON.objectNode().put("openapi", "3.1.0");
    document
        .putObject("info")
        .put("title", "Varve")
        .put("version", "1")
        .put("summary", "Snapshots and clones of VM disks")
        .put(
            "description",
            "Over HTTPS each request needs a bearer token, and `x-role` is the least role that an"
                + " operation requires. The Unix socket needs no token. With the header"
                + " `Prefer: respond-async`, an operation responds at once with status 202 and an"
                + " `OperationStatus`.")
        .putObject("license")
        .put("name", "Apache-2.0")
        .put("identifier", "Apache-2.0");
    document.putArray("servers").addObject().put("url", "/api/v1");
    document.putArray("security").addObject().putArray("token");
    ArrayNode tags = document.putArray("tags");
    operations.stream()
        .map(Operation::feature)
        .distinct()
        .sorted()
        .forEach(tag -> tags.addObject().put("name", tag));

    Map<String, List<Operation<?, ?>>> routes = new TreeMap<>();
    for (Operation<?, ?> operation : operations) {
      routes
          .computeIfAbsent(operation.path() + " " + operation.method(), _ -> new ArrayList<>())
          .add(operation);
    }
    ObjectNode paths = document.putObject("paths");
    for (List<Operation<?, ?>> variants : routes.values()) {
      variants.sort(Comparator.comparing(variant -> variant.flag() != null));
      Operation<?, ?> main = variants.getFirst();
      paths
          .withObjectProperty(main.path())
          .set(main.method().toLowerCase(Locale.ROOT), route(main, variants));
    }
    addComponents(document.putObject("components"));
    return document;
  }

  private void addComponents(ObjectNode components) {
    components
        .putObject("securitySchemes")
        .putObject("token")
        .put("type", "http")
        .put("scheme", "bearer")
        .put("description", "A token from `POST /tokens` or the command line.");
    components
        .putObject("responses")
        .set(
            "problem",
            response("Refused or failed", "application/problem+json", schemas.of(Problem.class)));
    components.putObject("schemas").setAll(schemas.components());
  }

  private ObjectNode route(Operation<?, ?> main, List<Operation<?, ?>> variants) {
    ObjectNode route =
        JSON.objectNode().put("operationId", main.id()).put("summary", main.summary());
    route.putArray("tags").add(main.feature());
    route.put(ROLE, Enums.word(main.permission().role()));
    addRequest(route, main, variants);

    Map<Integer, List<ObjectNode>> results = new TreeMap<>();
    ObjectNode responses = route.putObject("responses");
    for (Operation<?, ?> variant : variants) {
      if (variant.resultType() == Download.class) {
        ObjectNode bytes = Schemas.type("string").put("format", "binary");
        responses.set("200", response("The content", "application/octet-stream", bytes));
      } else if (variant.resultType() == EventFeed.class) {
        String text = "Server-sent events. The data of each unnamed event is an audit record.";
        responses.set("200", response(text, "text/event-stream", schemas.of(AuditRecord.class)));
      } else {
        results
            .computeIfAbsent(variant.status(), _ -> new ArrayList<>())
            .add(schemas.ofResult(variant));
      }
    }
    results.forEach((status, choices) ->
        responses.set(
            status.toString(), response("Success", "application/json", Schemas.anyOf(choices))));
    addHeaders(route, main);
    responses.putObject("default").put("$ref", "#/components/responses/problem");
    return route;
  }

  /// `Prefer: respond-async` and its 202 response are described once, in `info`. On each operation
  /// they would make every result type of a generated client a union.
  private static void addHeaders(ObjectNode route, Operation<?, ?> operation) {
    if (operation.acceptsKey()) {
      addHeader(route, "Idempotency-Key", "A retry with the same key gets the first outcome.");
    }
    if (operation.resultType() == EventFeed.class) {
      addHeader(route, "Last-Event-ID", "Resumes the stream after this event.");
    }
  }

  private static void addHeader(ObjectNode route, String name, String description) {
    route
        .withArrayProperty("parameters")
        .addObject()
        .put("name", name)
        .put("in", "header")
        .put("description", description)
        .set("schema", Schemas.type("string"));
  }

  private void addRequest(ObjectNode route, Operation<?, ?> main, List<Operation<?, ?>> variants) {
    Map<String, ObjectNode> fields = new LinkedHashMap<>();
    Set<String> required = new LinkedHashSet<>();
    for (Operation<?, ?> variant : variants) {
      for (RecordComponent field : variant.requestType().getRecordComponents()) {
        String name = RecordFields.name(field);
        fields.putIfAbsent(name, field(main, field));
        if (main.inPath(name) || (variant == main && !RecordFields.isOptional(field))) {
          required.add(name);
        }
      }
      if (variant.flag() != null) {
        fields.put(variant.flag(), Schemas.type("boolean").put("description", variant.summary()));
      }
    }
    ObjectNode body = Schemas.type("object").put("additionalProperties", false);
    fields.forEach((name, schema) -> {
      if (main.hasBody() && !main.inPath(name)) {
        body.withObjectProperty("properties").set(name, schema);
        if (required.contains(name)) {
          body.withArrayProperty("required").add(name);
        }
      } else {
        ObjectNode parameter = route.withArrayProperty("parameters").addObject();
        parameter.put("name", name).put("in", main.inPath(name) ? "path" : "query");
        if (schema.has("description")) {
          parameter.set("description", schema.remove("description"));
        }
        parameter.put("required", required.contains(name)).set("schema", schema);
      }
    });
    if (body.has("properties")) {
      route
          .putObject("requestBody")
          .put("required", body.has("required"))
          .putObject("content")
          .putObject("application/json")
          .set("schema", body);
    }
  }

  private ObjectNode field(Operation<?, ?> operation, RecordComponent field) {
    ObjectNode schema = schemas.of(field);
    if (field.isAnnotationPresent(HostPath.class) || field.isAnnotationPresent(AdminOnly.class)) {
      schema.put(ROLE, Enums.word(Role.ADMIN));
    }
    if (field.getName().equals("pool")
        && operation.inPath("pool")
        && RecordFields.isOptional(field)) {
      schema.put("description", "The name of a pool, or `-` to find the disk in any pool.");
    }
    return schema;
  }

  private static ObjectNode response(String description, String mediaType, ObjectNode schema) {
    ObjectNode response = JSON.objectNode().put("description", description);
    response.putObject("content").putObject(mediaType).set("schema", schema);
    return response;
  }
}
