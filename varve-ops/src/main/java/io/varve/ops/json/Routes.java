// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.json;

import io.varve.api.Operation;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/// Finds the operations of a path. A literal segment takes precedence over a placeholder.
public final class Routes {
  /// The operations of one path template, by HTTP method, and the values of its placeholders.
  public record Match(Map<String, List<Operation<?, ?>>> byMethod, Map<String, String> values) {}

  /// A placeholder's `{` sorts after every letter.
  private final Map<String, Map<String, List<Operation<?, ?>>>> templates = new TreeMap<>();

  public Routes(List<Operation<?, ?>> operations) {
    for (Operation<?, ?> operation : operations) {
      templates
          .computeIfAbsent(operation.path(), _ -> new TreeMap<>())
          .computeIfAbsent(operation.method(), _ -> new ArrayList<>())
          .add(operation);
    }
  }

  /// The templates that match, best first.
  ///
  /// @param segments of the path below `/api/v1`, decoded
  public List<Match> find(List<String> segments) {
    List<Match> matches = new ArrayList<>();
    templates.forEach((template, byMethod) -> {
      Map<String, String> values = values(template.substring(1).split("/", -1), segments);
      if (values != null) {
        matches.add(new Match(byMethod, values));
      }
    });
    return matches;
  }

  private static @Nullable Map<String, String> values(String[] template, List<String> segments) {
    if (template.length != segments.size()) {
      return null;
    }
    Map<String, String> values = new HashMap<>();
    for (int i = 0; i < template.length; i++) {
      if (template[i].startsWith("{") && !segments.get(i).isEmpty()) {
        values.put(template[i].substring(1, template[i].length() - 1), segments.get(i));
      } else if (!template[i].equals(segments.get(i))) {
        return null;
      }
    }
    return values;
  }
}
