// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.json;

import io.varve.api.Operation;
import io.varve.engine.model.EventSubject;
import java.nio.file.Path;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import tools.jackson.core.JsonParser;
import tools.jackson.databind.DeserializationContext;
import tools.jackson.databind.DeserializationFeature;
import tools.jackson.databind.EnumNamingStrategies;
import tools.jackson.databind.JavaType;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.MapperFeature;
import tools.jackson.databind.ValueDeserializer;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.module.SimpleModule;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;
import tools.jackson.databind.ser.std.ToStringSerializer;

/// The JSON form of the API's records: fields in declaration order, enums in lower case with
/// dashes, times in ISO 8601. Unknown fields are ignored, so that a client accepts a newer server.
public final class ApiJson {
  /// The field in which an object result carries the response's warnings.
  public static final String WARNINGS = "warnings";

  private static final JsonMapper MAPPER =
      JsonMapper.builder()
          .addModule(
              new SimpleModule()
                  .addSerializer(Path.class, ToStringSerializer.instance)
                  .addSerializer(EventSubject.class, ToStringSerializer.instance)
                  .addDeserializer(EventSubject.class, new SubjectReader()))
          .enumNamingStrategy(EnumNamingStrategies.KEBAB_CASE)
          .enable(MapperFeature.ACCEPT_CASE_INSENSITIVE_ENUMS)
          .enable(MapperFeature.INFER_RECORD_GETTERS_FROM_COMPONENTS_ONLY)
          .disable(MapperFeature.SORT_PROPERTIES_ALPHABETICALLY)
          .disable(DeserializationFeature.FAIL_ON_NULL_FOR_PRIMITIVES)
          .disable(DeserializationFeature.ACCEPT_FLOAT_AS_INT)
          .annotationIntrospector(new ListNulls())
          .build();

  private ApiJson() {}

  private static final class SubjectReader extends ValueDeserializer<EventSubject> {
    @Override
    public EventSubject deserialize(JsonParser parser, DeserializationContext context) {
      return EventSubject.parse(context.readValue(parser, String.class));
    }
  }

  public static JsonMapper mapper() {
    return MAPPER;
  }

  public static JsonNode tree(Object value) {
    return MAPPER.valueToTree(value);
  }

  /// One line.
  public static String compact(Object value) {
    return MAPPER.writeValueAsString(value);
  }

  public static String indented(Object value) {
    return MAPPER.writerWithDefaultPrettyPrinter().writeValueAsString(value);
  }

  /// What to serialize for a result: an object gets the warnings added. A list has no place for
  /// them, so the caller must report them in another way.
  public static Object withWarnings(Object result, List<String> warnings) {
    if (warnings.isEmpty() || !(tree(result) instanceof ObjectNode object)) {
      return result;
    }
    ArrayNode all = object.withArrayProperty(WARNINGS);
    Set<JsonNode> present = new HashSet<>(all.values());
    warnings.stream().map(all::stringNode).filter(present::add).forEach(all::add);
    return object;
  }

  /// @throws JacksonException if the text is not JSON of that type
  public static <T> T read(String json, Class<T> type) {
    return MAPPER.readValue(json, type);
  }

  /// Reads the result of an operation.
  public static <R> R result(Operation<?, R> operation, JsonNode json) {
    JavaType type = MAPPER.constructType(operation.resultType());
    return MAPPER.treeToValue(
        json,
        operation.list()
            ? MAPPER.getTypeFactory().constructCollectionType(List.class, type)
            : type);
  }
}
