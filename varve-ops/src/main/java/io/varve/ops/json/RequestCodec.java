// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.json;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.varve.api.ApiException;
import io.varve.api.Operation;
import io.varve.engine.text.PointInTime;
import java.lang.reflect.RecordComponent;
import java.net.URLEncoder;
import java.time.Instant;
import java.time.ZoneId;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import tools.jackson.core.JacksonException;
import tools.jackson.core.StreamReadConstraints;
import tools.jackson.core.StreamReadFeature;
import tools.jackson.core.TokenStreamLocation;
import tools.jackson.core.exc.StreamConstraintsException;
import tools.jackson.core.json.JsonFactory;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.JsonNodeFactory;
import tools.jackson.databind.node.ObjectNode;

/// Converts between request records and the path, query and body of HTTP requests.
public final class RequestCodec {
  private RequestCodec() {}

  /// An HTTP request below `/api/v1`.
  ///
  /// @param target the path and the query, percent-encoded
  /// @param body JSON, or null
  public record Encoded(String method, String target, @Nullable String body) {}

  /// Merges the query and the body of a request into one object of fields.
  ///
  /// @throws ApiException if the body is not a JSON object, or contradicts the query
  public static ObjectNode fields(Map<String, List<String>> query, String body) {
    ObjectNode fields = JsonNodeFactory.instance.objectNode();
    query.forEach((name, values) -> {
      if (values.size() == 1) {
        fields.put(name, values.getFirst());
      } else {
        values.forEach(fields.putArray(name)::add);
      }
    });
    if (!body.isBlank()) {
      parse(body)
          .forEachEntry((name, value) -> {
            if (!value.isNull()) {
              JsonNode inQuery = fields.replace(name, value);
              if (inQuery != null && !texts(inQuery).equals(texts(value))) {
                throw ApiException.usage(
                    "`" + name + "` has different values in the query and the body",
                    "Give it only once.");
              }
            }
          });
    }
    return fields;
  }

  private static List<String> texts(JsonNode value) {
    return (value.isArray() ? value.valueStream() : Stream.of(value))
        .map(each -> each.isString() ? each.asString() : each.toString())
        .toList();
  }

  /// In a class of its own, so that clients do not initialize it.
  private static final class Bodies {
    /// A tree of many small values takes far more memory than its text.
    private static final int MAX_TOKENS = 50_000;

    static final JsonMapper PARSER =
        new JsonMapper(
            JsonFactory.builder()
                .enable(StreamReadFeature.STRICT_DUPLICATE_DETECTION)
                .streamReadConstraints(
                    StreamReadConstraints.builder().maxTokenCount(MAX_TOKENS).build())
                .build());
  }

  private static JsonNode parse(String body) {
    try {
      if (Bodies.PARSER.readTree(body) instanceof ObjectNode object) {
        return object;
      }
    } catch (JacksonException e) {
      TokenStreamLocation at = e.getLocation();
      throw ApiException.usage(
          e instanceof StreamConstraintsException || at == null
              ? "the JSON is nested too deep, or has a value that is too large"
              : "invalid JSON: see line %d, column %d".formatted(at.getLineNr(), at.getColumnNr()),
          null);
    }
    throw ApiException.usage("the body must be a JSON object", null);
  }

  /// Chooses among the operations that share a route: the first whose flag the request sets, or
  /// else the one without a flag. The flags that are not components of its request are removed from
  /// `fields`.
  public static Operation<?, ?> choose(List<Operation<?, ?>> candidates, ObjectNode fields) {
    Operation<?, ?> chosen =
        candidates.stream()
            .filter(each -> each.flag() != null && isSet(fields, each.flag()))
            .findFirst()
            .or(() -> candidates.stream().filter(each -> each.flag() == null).findFirst())
            .orElseThrow();
    Map<String, RecordComponent> own = components(chosen);
    for (Operation<?, ?> each : candidates) {
      String flag = each.flag();
      if (flag != null && !own.containsKey(flag) && (each == chosen || !isSet(fields, flag))) {
        fields.remove(flag);
      }
    }
    return chosen;
  }

  /// A value other than true or false is refused: a mistyped `dryRun` must not delete anything.
  private static boolean isSet(ObjectNode fields, String flag) {
    JsonNode value = fields.get(flag);
    return switch (value == null ? "false" : value.isValueNode() ? value.asString() : "") {
      case "true" -> true;
      case "false" -> false;
      default -> throw ApiException.usage("`" + flag + "` must be true or false", null);
    };
  }

  /// Replaces a time such as `3d` or `yesterday 18:00` by its timestamp. All timestamps in requests
  /// are inclusive limits in the past.
  ///
  /// @throws ApiException if a time is invalid or ambiguous
  public static void resolveTimes(Operation<?, ?> operation, ObjectNode fields, Instant now) {
    components(operation)
        .forEach((name, field) -> {
          JsonNode value = fields.path(name);
          if (field.getType() == Instant.class && value.isString() && !isTimestamp(value)) {
            fields.put(name, until(name, value.asString(), now).toString());
          }
        });
  }

  private static boolean isTimestamp(JsonNode value) {
    try {
      ApiJson.mapper().treeToValue(value, Instant.class);
      return true;
    } catch (JacksonException _) {
      return false;
    }
  }

  private static Instant until(String name, String text, Instant now) {
    // The request has only the timestamp, so the dispatcher could not warn.
    if (AmbiguousUnits.ofDuration(text).isPresent()) {
      throw ApiException.usage(
          "`%s`: the m in '%s' is ambiguous".formatted(name, text),
          "Write min for minutes, or mo for months.");
    }
    try {
      return PointInTime.until(text, now, ZoneId.systemDefault());
    } catch (IllegalArgumentException e) {
      throw ApiException.usage("`%s`: %s".formatted(name, e.getMessage()), null);
    }
  }

  /// Builds the request record.
  ///
  /// @param path the values of the path's placeholders
  /// @throws ApiException if a field is unknown, missing or of the wrong type
  public static <Q extends Record> Q decode(
      Operation<Q, ?> operation, Map<String, String> path, ObjectNode given) {
    Map<String, RecordComponent> components = components(operation);
    ObjectNode fields = given.deepCopy();
    for (String name : fields.propertyNames()) {
      if (!components.containsKey(name) || operation.inPath(name)) {
        throw ApiException.usage(operation.id() + " does not accept `" + name + "`", null);
      }
    }
    path.forEach((name, value) -> {
      if (!name.equals("pool") || !value.equals(Operation.ANY_POOL)) {
        fields.put(name, value);
      }
    });
    components.forEach((name, field) -> {
      JsonNode value = fields.get(name);
      if (value == null) {
        if (!RecordFields.isOptional(field)) {
          throw ApiException.usage("`" + name + "` is missing", null);
        }
      } else if (field.getType() == boolean.class || field.getType() == Boolean.class) {
        fields.put(name, isSet(fields, name));
      } else if (field.getType() == List.class && !value.isArray()) {
        fields.putArray(name).add(value);
      } else if (value.isArray() && value.valueStream().anyMatch(JsonNode::isNull)) {
        throw ApiException.usage("`" + name + "` must not contain null", null);
      } else if (field.getType() != String.class
          && value.isString()
          && value.asString().isBlank()) {
        throw invalid(name, field);
      }
    });
    try {
      return ApiJson.mapper().treeToValue(fields, operation.requestType());
    } catch (JacksonException e) {
      if (e.getCause() instanceof ApiException refusal) {
        throw refusal;
      }
      String name = e.getPath().isEmpty() ? "" : e.getPath().getFirst().getPropertyName();
      RecordComponent field = components.get(name);
      throw field == null ? ApiException.usage(e.getOriginalMessage(), null) : invalid(name, field);
    }
  }

  private static ApiException invalid(String name, RecordComponent field) {
    Class<?> type = field.getType();
    String expected;
    if (type.isEnum()) {
      expected =
          Arrays.stream(type.getEnumConstants())
              .map(constant -> ApiJson.tree(constant).asString())
              .collect(Collectors.joining(", ", "one of ", ""));
    } else if (type == String.class) {
      expected = "a string";
    } else if (type.isPrimitive() || Number.class.isAssignableFrom(type)) {
      expected = "a number in its valid range";
    } else {
      expected = "of the type that GET /api/v1/openapi describes";
    }
    return ApiException.usage("`" + name + "` must be " + expected, null);
  }

  /// The inverse of [#decode].
  public static <Q extends Record> Encoded encode(Operation<Q, ?> operation, Q request) {
    ObjectNode fields = ((ObjectNode) ApiJson.tree(request)).removeNulls();
    String target = operation.path();
    for (String name : components(operation).keySet()) {
      if (operation.inPath(name)) {
        JsonNode value = fields.remove(name);
        String text = value == null ? Operation.ANY_POOL : value.asString();
        target = target.replace("{" + name + "}", escape(text));
      }
    }
    // An older server refuses a field that it does not know, so only those in use are sent.
    components(operation)
        .forEach((name, field) -> {
          JsonNode value = fields.path(name);
          if ((field.getType() == boolean.class && value.isBoolean() && !value.booleanValue())
              || (value.isArray()
                  && value.isEmpty()
                  && !RecordFields.isNullable(field.getAnnotatedType()))) {
            fields.remove(name);
          }
        });
    if (operation.flag() != null) {
      fields.put(operation.flag(), true);
    }
    if (operation.hasBody()) {
      return new Encoded(operation.method(), target, ApiJson.compact(fields));
    }
    List<String> query = new ArrayList<>();
    fields.forEachEntry((name, value) ->
        (value.isArray() ? value.valueStream() : Stream.of(value))
            .forEach(each -> query.add(name + "=" + escape(each.asString()))));
    return new Encoded(
        operation.method(), target + (query.isEmpty() ? "" : "?" + String.join("&", query)), null);
  }

  private static String escape(String text) {
    return URLEncoder.encode(text, UTF_8).replace("+", "%20");
  }

  private static Map<String, RecordComponent> components(Operation<?, ?> operation) {
    Map<String, RecordComponent> components = new LinkedHashMap<>();
    for (RecordComponent field : operation.requestType().getRecordComponents()) {
      components.put(RecordFields.name(field), field);
    }
    return components;
  }
}
