// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.openapi;

import com.fasterxml.jackson.annotation.JsonIgnore;
import com.fasterxml.jackson.annotation.JsonInclude;
import com.fasterxml.jackson.annotation.JsonUnwrapped;
import io.varve.api.Doc;
import io.varve.api.Operation;
import io.varve.ops.json.ApiJson;
import io.varve.ops.json.RecordFields;
import java.lang.reflect.AnnotatedParameterizedType;
import java.lang.reflect.AnnotatedType;
import java.lang.reflect.ParameterizedType;
import java.lang.reflect.RecordComponent;
import java.util.Arrays;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.JsonNodeFactory;
import tools.jackson.databind.node.ObjectNode;

/// JSON schemas of Java types. Records, sealed interfaces and enums become named components.
final class Schemas {
  private static final JsonNodeFactory JSON = JsonNodeFactory.instance;

  private final Map<String, ObjectNode> components = new TreeMap<>();
  private final Map<String, Class<?>> owners = new HashMap<>();

  Map<String, ObjectNode> components() {
    return components;
  }

  /// The schema of a result. A record gets the optional field for warnings.
  ObjectNode ofResult(Operation<?, ?> operation) {
    ObjectNode schema = of(operation.resultType());
    if (operation.list()) {
      return type("array").set("items", schema);
    }
    allowWarnings(operation.resultType());
    return schema;
  }

  private void allowWarnings(Class<?> type) {
    if (type.isSealed()) {
      Arrays.stream(type.getPermittedSubclasses()).forEach(this::allowWarnings);
    } else if (type.isRecord()) {
      ObjectNode warnings = type("array").set("items", type("string"));
      Objects.requireNonNull(components.get(name(type)))
          .withObjectProperty("properties")
          .putIfAbsent(
              ApiJson.WARNINGS,
              warnings.put("description", "What the operation left out or could not do."));
    }
  }

  /// The schema of a field, without null.
  ObjectNode of(RecordComponent field) {
    return describe(of(field.getAnnotatedType()), field.getAnnotation(Doc.class));
  }

  private ObjectNode of(AnnotatedType annotated) {
    if (annotated instanceof AnnotatedParameterizedType generic) {
      AnnotatedType[] arguments = generic.getAnnotatedActualTypeArguments();
      AnnotatedType last = arguments[arguments.length - 1];
      ObjectNode element = RecordFields.isNullable(last) ? orNull(of(last)) : of(last);
      Class<?> raw = (Class<?>) ((ParameterizedType) generic.getType()).getRawType();
      if (Collection.class.isAssignableFrom(raw)) {
        return type("array").set("items", element);
      }
      if (raw == Map.class) {
        return type("object").set("additionalProperties", element);
      }
    }
    if (annotated.getType() instanceof Class<?> type) {
      return of(type);
    }
    throw new IllegalArgumentException("no schema for " + annotated);
  }

  ObjectNode of(Class<?> type) {
    if (type.isRecord() || type.isEnum() || type.isSealed()) {
      define(type);
      return JSON.objectNode().put("$ref", "#/components/schemas/" + name(type));
    }
    return switch (type.getName()) {
      case "java.lang.String" -> type("string");
      case "java.time.Instant" -> type("string").put("format", "date-time");
      case "java.time.Duration" -> type("string").put("format", "duration");
      case "java.util.UUID" -> type("string").put("format", "uuid");
      case "boolean", "java.lang.Boolean" -> type("boolean");
      case "int", "java.lang.Integer" -> type("integer").put("format", "int32");
      case "long", "java.lang.Long" -> type("integer").put("format", "int64");
      case "double", "java.lang.Double" -> type("number").put("format", "double");
      case "tools.jackson.databind.JsonNode", "java.lang.Object" -> JSON.objectNode();
      default -> throw new IllegalArgumentException("no schema for " + type);
    };
  }

  private void define(Class<?> type) {
    Class<?> owner = owners.putIfAbsent(name(type), type);
    if (owner != null) {
      if (owner != type) {
        throw new IllegalArgumentException(type + " and " + owner + " have the same schema name");
      }
      return;
    }
    ObjectNode schema;
    if (type.isEnum()) {
      schema = type("string").set("enum", ApiJson.tree(type.getEnumConstants()));
    } else if (type.isRecord()) {
      schema = type("object");
      addFields(schema, type);
    } else {
      schema = anyOf(Arrays.stream(type.getPermittedSubclasses()).map(this::of).toList());
    }
    components.put(name(type), describe(schema, type.getAnnotation(Doc.class)));
  }

  private void addFields(ObjectNode schema, Class<?> type) {
    ObjectNode properties = schema.withObjectProperty("properties");
    for (RecordComponent field : type.getRecordComponents()) {
      boolean nullable = RecordFields.isNullable(field.getAnnotatedType());
      if (field.getAccessor().isAnnotationPresent(JsonUnwrapped.class)) {
        ObjectNode inner = JSON.objectNode();
        addFields(inner, field.getType());
        properties.setAll(inner.withObjectProperty("properties"));
        if (!nullable) {
          schema.withArrayProperty("required").addAll(inner.withArrayProperty("required"));
        }
      } else if (field.getName().equals("java")) {
        // As a property, it would hide the package of that name in a generated Java client.
        schema.withObjectProperty("patternProperties").set("^java$", of(field));
        schema.put("additionalProperties", true);
      } else if (!field.getAccessor().isAnnotationPresent(JsonIgnore.class)) {
        boolean omitted = mayBeOmitted(field, nullable);
        properties.set(
            RecordFields.name(field), nullable && !omitted ? orNull(of(field)) : of(field));
        if (!omitted) {
          schema.withArrayProperty("required").add(RecordFields.name(field));
        }
      }
    }
  }

  private static boolean mayBeOmitted(RecordComponent field, boolean nullable) {
    JsonInclude own = field.getAccessor().getAnnotation(JsonInclude.class);
    JsonInclude rule =
        own != null ? own : field.getDeclaringRecord().getAnnotation(JsonInclude.class);
    return rule != null
        && rule.value() != JsonInclude.Include.ALWAYS
        && (nullable || rule.value() != JsonInclude.Include.NON_NULL);
  }

  private static ObjectNode orNull(ObjectNode schema) {
    if (schema.has("type")) {
      return schema.set("type", JSON.arrayNode().add(schema.get("type")).add("null"));
    }
    JsonNode description = schema.remove("description");
    ObjectNode either = anyOf(List.of(schema, type("null")));
    return description == null ? either : either.set("description", description);
  }

  /// A schema that accepts any of these.
  static ObjectNode anyOf(List<ObjectNode> choices) {
    List<ObjectNode> distinct = choices.stream().distinct().toList();
    return distinct.size() == 1
        ? distinct.getFirst()
        : JSON.objectNode().set("anyOf", JSON.arrayNode().addAll(distinct));
  }

  static ObjectNode type(String name) {
    return JSON.objectNode().put("type", name);
  }

  private static ObjectNode describe(ObjectNode schema, @Nullable Doc doc) {
    return doc == null ? schema : schema.put("description", doc.value());
  }

  /// A nested type is prefixed with the name of its outer type.
  private static String name(Class<?> type) {
    Class<?> outer = type.getEnclosingClass();
    return (outer == null ? "" : name(outer)) + type.getSimpleName();
  }
}
