// SPDX-License-Identifier: Apache-2.0
package io.varve.tests;

import static org.assertj.core.api.Assertions.assertThat;

import com.tngtech.archunit.core.domain.JavaClass;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.HashSet;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// Dependency cycles between the source files of the engine. [LayeringTest] orders its internal
/// packages; this test also covers the API and the files within a package.
@Tag("structure")
class EngineCyclesTest {
  private static final String ENGINE = "io.varve.engine";

  /// A few classes may share one job. Beyond this they cannot be understood one at a time.
  private static final int LARGEST_CYCLE = 5;

  @Test
  void cyclesAreSmallAndStayWithinOnePackage() {
    Map<String, Set<String>> uses = dependencies();
    assertThat(uses).containsKeys(ENGINE + ".Varve", ENGINE + ".internal.Engine");
    Map<String, Set<String>> reached = new TreeMap<>();
    uses.keySet().forEach(file -> reached.put(file, reachable(uses, file)));

    Set<Set<String>> offending = new HashSet<>();
    reached.forEach((file, others) -> {
      Set<String> cycle = new TreeSet<>(others);
      cycle.removeIf(other -> !reached.getOrDefault(other, Set.of()).contains(file));
      long packages =
          cycle.stream().map(name -> name.substring(0, name.lastIndexOf('.'))).distinct().count();
      if (packages > 1 || cycle.size() > LARGEST_CYCLE) {
        offending.add(cycle);
      }
    });

    assertThat(offending).isEmpty();
  }

  /// By top-level class.
  private static Map<String, Set<String>> dependencies() {
    Map<String, Set<String>> uses = new TreeMap<>();
    for (JavaClass type : ProductClasses.in(ENGINE + "..")) {
      Set<String> targets = uses.computeIfAbsent(file(type), _ -> new HashSet<>());
      type.getDirectDependenciesFromSelf().stream()
          .map(dependency -> file(dependency.getTargetClass().getBaseComponentType()))
          .filter(name -> name.startsWith(ENGINE))
          .forEach(targets::add);
    }
    return uses;
  }

  private static String file(JavaClass type) {
    return type.getName().replaceFirst("\\$.*", "");
  }

  private static Set<String> reachable(Map<String, Set<String>> uses, String start) {
    Set<String> seen = new HashSet<>();
    Deque<String> open = new ArrayDeque<>(Set.of(start));
    while (!open.isEmpty()) {
      uses.getOrDefault(open.pop(), Set.of()).stream().filter(seen::add).forEach(open::push);
    }
    return seen;
  }
}
