// SPDX-License-Identifier: Apache-2.0
package io.varve.server.http;

import java.net.URLDecoder;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.eclipse.jetty.http.pathmap.UriTemplatePathSpec;
import org.jspecify.annotations.Nullable;

/// Maps a method and a URI template such as `/pools/{pool}` to a target. If several templates
/// match, the one with the fewest variables wins. Thread-safe once it is filled.
public final class Routes<T> {
  private record Route<T>(String method, UriTemplatePathSpec template, T target) {}

  /// @param variables decoded
  public record Match<T>(T target, Map<String, String> variables) {}

  private final List<Route<T>> routes = new ArrayList<>();

  public void add(String method, String template, T target) {
    routes.add(new Route<>(method, new UriTemplatePathSpec(template), target));
    routes.sort(Comparator.comparingInt(route -> route.template.getVariableCount()));
  }

  /// @param path percent-encoded, so that a variable may contain a slash
  /// @throws IllegalArgumentException if the encoding is malformed
  public @Nullable Match<T> find(String method, String path) {
    for (Route<T> route : routes) {
      if (route.method.equals(method) && route.template.matches(path)) {
        Map<String, String> variables = new HashMap<>(route.template.getPathParams(path));
        variables.replaceAll(
            (_, value) -> URLDecoder.decode(value.replace("+", "%2B"), StandardCharsets.UTF_8));
        return new Match<>(route.target, variables);
      }
    }
    return null;
  }

  /// The methods that the path accepts, in alphabetical order.
  public List<String> methods(String path) {
    return routes.stream()
        .filter(route -> route.template.matches(path))
        .map(Route::method)
        .distinct()
        .sorted()
        .toList();
  }
}
