// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.qmp;

import io.varve.engine.vm.VmException;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import tools.jackson.core.JacksonException;
import tools.jackson.core.JsonParser;
import tools.jackson.core.JsonToken;
import tools.jackson.core.ObjectReadContext;
import tools.jackson.core.StreamReadConstraints;
import tools.jackson.core.json.JsonFactory;

/// A JSON object that QEMU or a guest agent sent. What is asked of it must be there, with its type:
/// the other side may be another program, or broken.
final class Answer {
  /// An answer on a chain nests an object for each layer, and there may be a thousand: those are
  /// skipped, but for the names of nodes.
  private static final int DEEPEST = 10_000;

  private static final int DEEPEST_KEPT = 50;
  private static final int MOST_TOKENS = 5_000_000;

  private static final Set<String> CHAINS = Set.of("backing-image", "backing");
  private static final String NODE = "node-name";

  private static final JsonFactory FACTORY =
      JsonFactory.builder()
          .streamReadConstraints(
              StreamReadConstraints.builder()
                  .maxNestingDepth(DEEPEST)
                  .maxTokenCount(MOST_TOKENS)
                  .build())
          .build();

  private final Map<String, @Nullable Object> fields;

  private Answer(Map<String, @Nullable Object> fields) {
    this.fields = fields;
  }

  /// Reads one object.
  ///
  /// @throws VmException if the text is not one JSON object, or nests too deep
  static Answer parse(byte[] text, int from, int length) throws VmException {
    try (JsonParser json = FACTORY.createParser(ObjectReadContext.empty(), text, from, length)) {
      if (json.nextToken() != JsonToken.START_OBJECT) {
        throw unreadable("no object", null);
      }
      Answer answer = new Answer(object(json, 1));
      if (json.nextToken() != null) {
        throw unreadable("data after the object", null);
      }
      return answer;
    } catch (JacksonException e) {
      throw unreadable(e.getOriginalMessage(), e);
    }
  }

  private static VmException unreadable(String why, @Nullable Throwable cause) {
    return new VmException("received invalid JSON: " + why, "", cause);
  }

  private static Map<String, @Nullable Object> object(JsonParser json, int depth)
      throws VmException {
    Map<String, @Nullable Object> fields = new LinkedHashMap<>();
    while (json.nextToken() == JsonToken.PROPERTY_NAME) {
      String name = json.currentName();
      json.nextToken();
      if (CHAINS.contains(name)) {
        fields.put(name, nodesOf(json));
      } else {
        fields.put(name, value(json, depth));
      }
    }
    return fields;
  }

  /// The names of the nodes in what comes next, in its order.
  private static List<String> nodesOf(JsonParser json) {
    List<String> nodes = new ArrayList<>();
    int depth = 0;
    do {
      switch (json.currentToken()) {
        case START_OBJECT, START_ARRAY -> depth++;
        case END_OBJECT, END_ARRAY -> depth--;
        case VALUE_STRING -> {
          if (NODE.equals(json.currentName())) {
            nodes.add(json.getString());
          }
        }
        case null -> depth = 0;
        default -> {}
      }
    } while (depth > 0 && json.nextToken() != null);
    return nodes;
  }

  private static @Nullable Object value(JsonParser json, int depth) throws VmException {
    if (depth == DEEPEST_KEPT) {
      throw unreadable("more than " + DEEPEST_KEPT + " nested objects", null);
    }
    return switch (json.currentToken()) {
      case START_OBJECT -> new Answer(object(json, depth + 1));
      case START_ARRAY -> {
        List<@Nullable Object> list = new ArrayList<>();
        while (json.nextToken() != JsonToken.END_ARRAY) {
          list.add(value(json, depth + 1));
        }
        yield list;
      }
      case VALUE_STRING -> json.getString();
      case VALUE_TRUE -> true;
      case VALUE_FALSE -> false;
      case VALUE_NUMBER_INT, VALUE_NUMBER_FLOAT -> json.getNumberValue();
      case null, default -> null;
    };
  }

  boolean has(String name) {
    return fields.get(name) != null;
  }

  String text(String name) throws VmException {
    return get(name, String.class);
  }

  /// A text, or an empty one where there is none.
  String textOrNone(String name) {
    return fields.get(name) instanceof String text ? text : "";
  }

  boolean flag(String name) throws VmException {
    return get(name, Boolean.class);
  }

  long number(String name) throws VmException {
    return get(name, Number.class).longValue();
  }

  /// A number, or 0 where there is none.
  long numberOrNone(String name) {
    return fields.get(name) instanceof Number number ? number.longValue() : 0;
  }

  Answer part(String name) throws VmException {
    return get(name, Answer.class);
  }

  /// The objects of a list.
  List<Answer> parts(String name) throws VmException {
    List<Answer> parts = new ArrayList<>();
    for (Object each : get(name, List.class)) {
      if (!(each instanceof Answer part)) {
        throw lacks(name);
      }
      parts.add(part);
    }
    return parts;
  }

  /// The names of all nodes beneath this one, the newest first; of a chain's field, such as
  /// `backing`.
  List<String> nodesIn(String chain) {
    return fields.get(chain) instanceof List<?> names
        ? names.stream().map(String::valueOf).toList()
        : List.of();
  }

  /// All texts, numbers and flags as text. Those of nested objects have dotted names.
  Map<String, String> flat() {
    Map<String, String> flat = new LinkedHashMap<>();
    fields.forEach((name, value) -> {
      if (value instanceof Answer part) {
        part.flat().forEach((inner, text) -> flat.put(name + "." + inner, text));
      } else if (value != null) {
        flat.put(name, value.toString());
      }
    });
    return flat;
  }

  /// The texts of a list, as one.
  String words(String name) throws VmException {
    List<?> list = get(name, List.class);
    return String.join("; ", list.stream().map(String::valueOf).toList());
  }

  private <T> T get(String name, Class<T> type) throws VmException {
    Object value = fields.get(name);
    if (!type.isInstance(value)) {
      throw lacks(name);
    }
    return type.cast(value);
  }

  private VmException lacks(String name) {
    return new VmException(
        "a reply has no valid '" + name + "'; its fields are " + fields.keySet(), "");
  }
}
