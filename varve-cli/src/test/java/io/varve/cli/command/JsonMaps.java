// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import java.util.List;
import java.util.Map;
import tools.jackson.core.type.TypeReference;
import tools.jackson.databind.DeserializationFeature;
import tools.jackson.databind.json.JsonMapper;

/// JSON as maps and lists, for assertions. Whole numbers are `Long`.
final class JsonMaps {
  private static final JsonMapper MAPPER =
      JsonMapper.builder().enable(DeserializationFeature.USE_LONG_FOR_INTS).build();

  private JsonMaps() {}

  static String of(Object value) {
    return MAPPER.writeValueAsString(value);
  }

  /// @param json text, or a value of another map
  static Map<String, Object> object(Object json) {
    return MAPPER.readValue(
        json instanceof String text ? text : of(json), new TypeReference<>() {});
  }

  static List<Map<String, Object>> objects(Map<String, Object> object, String field) {
    return ((List<?>) object.get(field)).stream().map(JsonMaps::object).toList();
  }
}
