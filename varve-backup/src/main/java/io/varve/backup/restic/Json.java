// SPDX-License-Identifier: Apache-2.0
package io.varve.backup.restic;

import java.time.Instant;
import java.time.OffsetDateTime;
import java.time.format.DateTimeParseException;
import org.jspecify.annotations.Nullable;
import tools.jackson.core.JsonParser;
import tools.jackson.core.JsonToken;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ObjectNode;

/// Strict access to the repository's JSON documents. Methods throw [IllegalArgumentException] or a
/// [JacksonException] for a missing field or a wrong type.
public final class Json {
  public static final JsonMapper MAPPER = new JsonMapper();

  private Json() {}

  public static ObjectNode object() {
    return MAPPER.createObjectNode();
  }

  public static byte[] bytes(JsonNode node) {
    return MAPPER.writeValueAsBytes(node);
  }

  public static String text(JsonNode node, String field) {
    if (!node.path(field).isString()) {
      throw new IllegalArgumentException("the text '" + field + "' is missing");
    }
    return node.path(field).stringValue();
  }

  public static @Nullable String optionalText(JsonNode node, String field) {
    return node.hasNonNull(field) ? text(node, field) : null;
  }

  /// A number from zero to `limit`.
  public static long number(JsonNode node, String field, long limit) {
    JsonNode value = node.path(field);
    if (!value.isIntegralNumber()
        || !value.canConvertToLong()
        || value.longValue() < 0
        || value.longValue() > limit) {
      throw new IllegalArgumentException("the number '" + field + "' is missing or out of range");
    }
    return value.longValue();
  }

  public static Instant time(JsonNode node, String field) {
    try {
      return OffsetDateTime.parse(text(node, field)).toInstant();
    } catch (DateTimeParseException e) {
      throw new IllegalArgumentException("the time '" + field + "' is not valid", e);
    }
  }

  /// Advances to the value of the current object's next field, and returns its name; null at the
  /// end of the object.
  static @Nullable String nextField(JsonParser parser) {
    String name = parser.nextName();
    if (name != null) {
      parser.nextToken();
    }
    return name;
  }

  /// Calls `element` with the parser at each element of the current array, which may be null.
  ///
  /// @param kind the first token of each element
  static void forEach(JsonParser parser, JsonToken kind, Runnable element) {
    if (parser.currentToken() == JsonToken.VALUE_NULL) {
      return;
    }
    if (parser.currentToken() != JsonToken.START_ARRAY) {
      throw new IllegalArgumentException("an array is missing");
    }
    while (parser.nextToken() != JsonToken.END_ARRAY) {
      if (parser.currentToken() != kind) {
        throw new IllegalArgumentException("an array has an element of another type");
      }
      element.run();
    }
  }
}
