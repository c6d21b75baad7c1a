// SPDX-License-Identifier: Apache-2.0
package io.varve.server.api;

import io.varve.engine.InvalidRequestException;
import io.varve.engine.ProblemCode;
import io.varve.server.client.JsonText;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/// The description of the API, which is also what finds the command behind a request:
///
/// - `x-command` of an operation has its words; `{name}` in them is a part of the path or a field
///   of the body
/// - `x-option` of a field or a parameter is the option that it becomes, once for each value of a
///   list; `x-option-off` is the option for `false`, where that differs from none
final class Contract {
  private static final String FILE = "openapi.json";
  private static final Pattern PLACE = Pattern.compile("\\{(\\w+)}");
  private static final Set<String> METHODS = Set.of("get", "post", "put", "delete");

  private final String text;
  private final List<Route> routes;

  /// An operation of the contract.
  ///
  /// @param command its words, or null where the server itself answers
  /// @param options option by the name of the field or parameter
  /// @param fields names that a request may have in its body or its query
  /// @param status of success
  record Route(
      String id,
      String method,
      Pattern path,
      List<String> names,
      @Nullable List<String> command,
      Map<String, Option> options,
      Set<String> fields,
      int status) {}

  /// @param flag the option takes no value: a request turns it on or off
  /// @param off the words that turn it off
  /// @param many a request may have a list of values
  record Option(String name, boolean flag, List<String> off, boolean many) {
    List<String> words(String value) {
      if (flag && value.equals("false")) {
        return off;
      }
      return List.of(flag && value.equals("true") ? name : name + "=" + value);
    }
  }

  /// A route with the values of a request.
  record Found(Route route, Map<String, String> values) {}

  private Contract(String text, List<Route> routes) {
    this.text = text;
    this.routes = routes;
  }

  static Contract read() throws IOException {
    try (InputStream file = Objects.requireNonNull(Contract.class.getResourceAsStream(FILE))) {
      String text = new String(file.readAllBytes(), StandardCharsets.UTF_8);
      List<Route> routes = new ArrayList<>();
      Map<String, @Nullable Object> paths = map(JsonText.object(text).get("paths"));
      for (Map.Entry<String, @Nullable Object> path : paths.entrySet()) {
        for (Map.Entry<String, @Nullable Object> operation : map(path.getValue()).entrySet()) {
          if (METHODS.contains(operation.getKey())) {
            routes.add(route(path.getKey(), operation.getKey(), map(operation.getValue())));
          }
        }
      }
      return new Contract(text, List.copyOf(routes));
    }
  }

  private static Route route(String path, String method, Map<String, @Nullable Object> operation)
      throws IOException {
    StringBuilder regex = new StringBuilder();
    List<String> names = new ArrayList<>();
    Matcher place = PLACE.matcher(path);
    int from = 0;
    while (place.find()) {
      regex.append(Pattern.quote(path.substring(from, place.start()))).append("([^/]+)");
      names.add(place.group(1));
      from = place.end();
    }
    regex.append(Pattern.quote(path.substring(from)));
    Map<String, Option> options = new LinkedHashMap<>();
    Map<String, @Nullable Object> fields = fields(operation);
    for (Map.Entry<String, @Nullable Object> field : fields.entrySet()) {
      addOption(options, field.getKey(), map(field.getValue()));
    }
    Set<String> known = new HashSet<>(fields.keySet());
    for (Object parameter : list(operation.get("parameters"))) {
      Map<String, @Nullable Object> described = map(parameter);
      addOption(options, String.valueOf(described.get("name")), described);
      if ("query".equals(described.get("in"))) {
        known.add(String.valueOf(described.get("name")));
      }
    }
    List<String> command =
        operation.containsKey("x-command")
            ? list(operation.get("x-command")).stream().map(String::valueOf).toList()
            : null;
    return new Route(
        JsonText.text(operation, "operationId"),
        method.toUpperCase(Locale.ROOT),
        Pattern.compile(regex.toString()),
        names,
        command,
        options,
        Set.copyOf(known),
        map(operation.get("responses")).containsKey("201") ? 201 : 200);
  }

  private static void addOption(
      Map<String, Option> options, String name, Map<String, @Nullable Object> of)
      throws IOException {
    if (of.get("x-option") instanceof String option) {
      Object type = map(of.getOrDefault("schema", of)).get("type");
      List<String> off = of.get("x-option-off") instanceof String word ? List.of(word) : List.of();
      options.put(name, new Option(option, "boolean".equals(type), off, "array".equals(type)));
    }
  }

  /// The fields of the body.
  private static Map<String, @Nullable Object> fields(Map<String, @Nullable Object> operation)
      throws IOException {
    Map<String, @Nullable Object> at = operation;
    for (String step : List.of("requestBody", "content", "application/json", "schema")) {
      at = map(at.get(step));
    }
    return map(at.get("properties"));
  }

  private static Map<String, @Nullable Object> map(@Nullable Object value) throws IOException {
    return value == null ? Map.of() : JsonText.object(value);
  }

  private static List<?> list(@Nullable Object value) {
    return value instanceof List<?> list ? list : List.of();
  }

  String text() {
    return text;
  }

  List<Route> routes() {
    return routes;
  }

  /// The operation that a request asks for, or null if there is none.
  ///
  /// @param path behind `/api/v1`
  @Nullable Found find(String method, String path) {
    for (Route route : routes) {
      Matcher match = route.path.matcher(path);
      if (route.method.equals(method) && match.matches()) {
        Map<String, String> values = new HashMap<>();
        for (int i = 0; i < route.names.size(); i++) {
          values.put(route.names.get(i), match.group(i + 1));
        }
        return new Found(route, values);
      }
    }
    return null;
  }

  /// @param path behind `/api/v1`
  List<String> methods(String path) {
    return routes.stream()
        .filter(route -> route.path.matcher(path).matches())
        .map(Route::method)
        .distinct()
        .toList();
  }

  /// What would be typed.
  ///
  /// @throws IllegalArgumentException if a value is missing, unknown, or would be read as an option
  /// @throws InvalidRequestException if the name of a new disk has a pool before it
  static List<String> words(Found found, Map<String, String> query, String body)
      throws IOException {
    Route route = found.route;
    Map<String, String> given = new LinkedHashMap<>(query);
    List<String> repeated = new ArrayList<>();
    if (!body.isBlank()) {
      JsonText.object(body)
          .forEach((name, value) -> {
            Option option = route.options.get(name);
            if (option != null && option.many && value instanceof List<?> list) {
              list.forEach(each -> repeated.addAll(option.words(item(name, each))));
            } else {
              give(given, name, value);
            }
          });
    }
    Map<String, String> values = new HashMap<>(given);
    values.putAll(found.values);
    List<String> words = new ArrayList<>();
    for (String word : Objects.requireNonNull(route.command)) {
      words.add(filled(word, values));
    }
    given.forEach((name, value) -> {
      Option option = route.options.get(name);
      if (option == null && !route.fields.contains(name)) {
        throw new IllegalArgumentException(route.id + " does not accept '" + name + "'");
      }
      requireFullPath(name, value);
      if (option != null) {
        words.addAll(option.words(value));
      }
    });
    words.addAll(repeated);
    return words;
  }

  private static String item(String name, @Nullable Object value) {
    if (!(value instanceof String text)) {
      throw new IllegalArgumentException("'" + name + "' must be a list of strings");
    }
    requireFullPath(name, text);
    return text;
  }

  /// The working folder of the server means nothing to a client.
  private static void requireFullPath(String name, String value) {
    boolean relative =
        switch (name) {
          case "file", "folder" -> !value.startsWith("/");
          case "also" -> value.matches("(?s)[^=]*=[^/].*");
          case "address" -> value.matches("(qmp|serve):[^/].*");
          default -> false;
        };
    if (relative) {
      throw new IllegalArgumentException(
          "'%s' must be an absolute path, not '%s'".formatted(name, value));
    }
  }

  /// A field that is null is none.
  private static void give(Map<String, String> given, String name, @Nullable Object value) {
    if (value instanceof Map || value instanceof List) {
      throw new IllegalArgumentException("'" + name + "' must be a string, a number or a boolean");
    }
    if (value != null) {
      given.put(name, value.toString());
    }
  }

  /// The command would refuse `pool/pool/disk`, and ask for the `pool/disk` that the request has.
  private static void requireNameAlone(@Nullable String name) {
    if (name != null && name.contains("/")) {
      throw new InvalidRequestException(
          ProblemCode.INVALID_NAME,
          "'name' contains a '/', but the path already names the pool",
          "Give only the name of the disk.");
    }
  }

  private static String filled(String word, Map<String, String> values) {
    if (word.equals("{pool}/{name}")) {
      requireNameAlone(values.get("name"));
    }
    String filled =
        PLACE
            .matcher(word)
            .replaceAll(place -> {
              String value = values.get(place.group(1));
              if (value == null) {
                throw new IllegalArgumentException("'" + place.group(1) + "' is missing");
              }
              return Matcher.quoteReplacement(value);
            });
    if (!filled.equals(word) && filled.startsWith("-")) {
      throw new IllegalArgumentException("'" + filled + "' begins with a dash");
    }
    return filled;
  }
}
