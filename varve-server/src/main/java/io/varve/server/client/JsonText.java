// SPDX-License-Identifier: Apache-2.0
package io.varve.server.client;

import java.io.IOException;
import java.io.StringWriter;
import java.util.ArrayList;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import tools.jackson.core.JacksonException;
import tools.jackson.core.JsonGenerator;
import tools.jackson.core.JsonParser;
import tools.jackson.core.JsonToken;
import tools.jackson.core.ObjectReadContext;
import tools.jackson.core.ObjectWriteContext;
import tools.jackson.core.TokenStreamLocation;
import tools.jackson.core.exc.InputCoercionException;
import tools.jackson.core.exc.StreamConstraintsException;
import tools.jackson.core.json.JsonFactory;

/// JSON as maps, lists, texts, numbers, booleans and null. Jackson bounds length and depth.
public final class JsonText {
  private static final JsonFactory FACTORY = new JsonFactory();

  private JsonText() {}

  /// The text is no JSON, or lacks what was asked for.
  public static final class WrongJsonException extends IOException {
    private static final long serialVersionUID = 1L;

    WrongJsonException(String message) {
      super(message);
    }

    WrongJsonException(String message, Throwable cause) {
      super(message, cause);
    }
  }

  /// @throws WrongJsonException if the text is no JSON, or goes on behind one value
  public static @Nullable Object parse(String text) throws IOException {
    try (JsonParser json = FACTORY.createParser(ObjectReadContext.empty(), text)) {
      if (json.nextToken() == null) {
        throw new WrongJsonException("the body is empty, expected JSON");
      }
      Object value = value(json);
      if (json.nextToken() != null) {
        throw new WrongJsonException("unexpected data after the JSON value");
      }
      return value;
    } catch (StreamConstraintsException | InputCoercionException e) {
      throw new WrongJsonException("the JSON is too deep, or has a value that is too large", e);
    } catch (JacksonException e) {
      TokenStreamLocation at = e.getLocation();
      String where =
          at == null ? "" : ": see line " + at.getLineNr() + ", column " + at.getColumnNr();
      throw new WrongJsonException("invalid JSON" + where, e);
    }
  }

  /// Parses an object.
  public static Map<String, @Nullable Object> object(String text) throws IOException {
    return object(parse(text));
  }

  /// A value that has to be an object.
  public static Map<String, @Nullable Object> object(@Nullable Object value) throws IOException {
    if (!(value instanceof Map<?, ?> map)) {
      throw new WrongJsonException("expected a JSON object");
    }
    Map<String, @Nullable Object> fields = new LinkedHashMap<>();
    map.forEach((name, inner) -> fields.put(String.valueOf(name), inner));
    return fields;
  }

  /// The objects of a list that a field has to have.
  public static List<Map<String, @Nullable Object>> objects(Map<String, ?> from, String field)
      throws IOException {
    if (!(from.get(field) instanceof List<?> list)) {
      throw new WrongJsonException("expected a list '" + field + "'");
    }
    List<Map<String, @Nullable Object>> objects = new ArrayList<>();
    for (Object each : list) {
      objects.add(object(each));
    }
    return objects;
  }

  /// The text that a field has to have.
  public static String text(Map<String, ?> from, String field) throws IOException {
    if (!(from.get(field) instanceof String text)) {
      throw new WrongJsonException("expected a string '" + field + "'");
    }
    return text;
  }

  private static @Nullable Object value(JsonParser json) {
    return switch (json.currentToken()) {
      case START_OBJECT -> {
        Map<String, @Nullable Object> fields = new LinkedHashMap<>();
        while (json.nextToken() == JsonToken.PROPERTY_NAME) {
          String name = json.currentName();
          json.nextToken();
          fields.put(name, value(json));
        }
        yield fields;
      }
      case START_ARRAY -> {
        List<@Nullable Object> list = new ArrayList<>();
        while (json.nextToken() != JsonToken.END_ARRAY) {
          list.add(value(json));
        }
        yield list;
      }
      case VALUE_NUMBER_INT -> json.getLongValue();
      case VALUE_NUMBER_FLOAT -> json.getDoubleValue();
      case VALUE_TRUE -> true;
      case VALUE_FALSE -> false;
      case VALUE_NULL -> null;
      default -> json.getString();
    };
  }

  public static String of(@Nullable Object value) {
    StringWriter text = new StringWriter();
    try (JsonGenerator json = FACTORY.createGenerator(ObjectWriteContext.empty(), text)) {
      write(json, value);
    }
    return text.toString();
  }

  /// For a generator that formats in its own way.
  public static void write(JsonGenerator json, @Nullable Object value) {
    switch (value) {
      case null -> json.writeNull();
      case Boolean truth -> json.writeBoolean(truth);
      case Integer number -> json.writeNumber(number);
      case Long number -> json.writeNumber(number);
      case Double number -> json.writeNumber(number);
      case Map<?, ?> object -> {
        json.writeStartObject();
        object.forEach((name, inner) -> {
          json.writeName(String.valueOf(name));
          write(json, inner);
        });
        json.writeEndObject();
      }
      case Collection<?> list -> {
        json.writeStartArray();
        list.forEach(inner -> write(json, inner));
        json.writeEndArray();
      }
      default -> json.writeString(value.toString());
    }
  }
}
