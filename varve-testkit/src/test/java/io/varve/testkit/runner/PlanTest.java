// SPDX-License-Identifier: Apache-2.0
package io.varve.testkit.runner;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIllegalArgumentException;
import static org.assertj.core.api.Assertions.tuple;

import io.varve.testkit.Shards;
import io.varve.testkit.runner.Task.Stage;
import java.io.IOException;
import java.nio.file.FileSystems;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Set;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// The nested classes are its input; a run does not discover them, because they are static.
class PlanTest {
  private static final Path ROOT = Path.of(System.getProperty("varve.root"));

  static class Mixed {
    @Test
    void quick() {}

    @Test
    @Tag("slow")
    void slow() {}
  }

  @Tag("libvirt")
  @Tag("essential")
  @Shards(2)
  static class Table {
    @Test
    void rows() {}
  }

  private static List<Task> plan(String... arguments) {
    Plan plan = new Plan(Options.parse(List.of(arguments)), Set.of());
    plan.addClasses("m", List.of(Mixed.class.getName(), Table.class.getName()));
    return plan.tasks();
  }

  @Test
  void eachTierAndShardOfAClassIsATask() {
    assertThat(plan()).extracting(Task::simpleName).containsExactly("PlanTest$Mixed");
    assertThat(plan("--all"))
        .extracting(Task::simpleName, Task::stage)
        .containsExactlyInAnyOrder(
            tuple("PlanTest$Mixed", Stage.BASIC),
            tuple("PlanTest$Mixed-full", Stage.REST),
            tuple("PlanTest$Table-1of2", Stage.ESSENTIAL),
            tuple("PlanTest$Table-2of2", Stage.ESSENTIAL));
  }

  @Test
  void aNameSelectsAClassATaskOrAMethod() {
    assertThat(plan("PlanTest$Table")).hasSize(2);
    assertThat(plan("PlanTest$Table-2of2")).hasSize(1);
    assertThat(plan("PlanTest$Mixed#slow"))
        .singleElement()
        .isInstanceOfSatisfying(
            Task.Tests.class, task -> assertThat(task.methods()).containsExactly("slow"));
    assertThatIllegalArgumentException()
        .isThrownBy(() -> plan("PlanTest$Table", "PlanTest$Mixed#typo"))
        .withMessageContaining("#typo");
  }

  @Test
  void eachModuleIsInOnePartOfTheLinter() throws IOException {
    List<String> patterns =
        Commands.checks(true).stream()
            .filter(task -> task.name().startsWith("lint-main"))
            .map(task -> ((Task.Command) task).words().getLast())
            .toList();
    try (Stream<Path> all = Files.list(ROOT)) {
      assertThat(all.map(ROOT::relativize).filter(name -> name.toString().startsWith("varve-")))
          .isNotEmpty()
          .allSatisfy(module ->
              assertThat(patterns)
                  .filteredOn(pattern ->
                      FileSystems.getDefault()
                          .getPathMatcher("glob:" + pattern)
                          .matches(module.resolve("src/main/x")))
                  .hasSize(1));
    }
  }
}
