// SPDX-License-Identifier: Apache-2.0
package io.varve.testkit.runner;

import static java.time.Duration.ofMinutes;
import static org.assertj.core.api.Assertions.assertThat;

import io.varve.testkit.runner.Task.Stage;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class ScheduleTest {
  private static final Instant START = Instant.EPOCH;
  private static final Instant DEADLINE = START.plus(ofMinutes(75));
  private static final Map<String, Duration> TIMES =
      Map.of("short", ofMinutes(1), "medium", ofMinutes(5), "long", ofMinutes(10));

  private static Task task(String name, Stage stage) {
    return task("module", name, stage);
  }

  private static Task task(String module, String name, Stage stage) {
    return new Task.Tests(name, stage, module, name, true, 0, List.of());
  }

  private static List<String> drain(Schedule schedule, Instant now) {
    return Stream.generate(() -> schedule.next("test module", now))
        .takeWhile(Optional::isPresent)
        .map(next -> next.orElseThrow().name())
        .toList();
  }

  @Test
  void runsTheStagesInOrder() {
    List<Task> tasks =
        List.of(
            task("long", Stage.REST),
            task("changed", Stage.CHANGED),
            task("table", Stage.ESSENTIAL),
            task("rules", Stage.STRUCTURE),
            task("short", Stage.BASIC),
            task("medium", Stage.BASIC),
            new Task.Command("format", Stage.CHECK, "true"));

    assertThat(drain(new Schedule(tasks, TIMES, DEADLINE, 1), START))
        .containsExactly("rules", "format", "medium", "short", "table", "changed", "long");
  }

  @Test
  void theSeedDecidesTheOrderOfTheRest() {
    List<Task> tasks = IntStream.range(0, 20).mapToObj(i -> task("t" + i, Stage.REST)).toList();
    List<String> order = drain(new Schedule(tasks, TIMES, DEADLINE, 1), START);

    assertThat(drain(new Schedule(tasks.reversed(), TIMES, DEADLINE, 1), START)).isEqualTo(order);
    assertThat(drain(new Schedule(tasks, TIMES, DEADLINE, 2), START))
        .isNotEqualTo(order)
        .containsExactlyInAnyOrderElementsOf(order);
  }

  @Test
  void leavesWhatWouldEndAfterTheDeadlineButNeverACheck() {
    Task late = task("long", Stage.REST);
    List<Task> tasks =
        List.of(late, task("short", Stage.REST), new Task.Command("medium", Stage.CHECK, "true"));
    Schedule schedule = new Schedule(tasks, TIMES, DEADLINE, 1);

    assertThat(drain(schedule, DEADLINE.minus(ofMinutes(2)))).containsExactly("medium", "short");
    assertThat(schedule.left()).containsExactly(late);
  }

  @Test
  void expectsLongerTimesOnASlowMachine() {
    Task late = task("long", Stage.REST);
    Schedule schedule =
        new Schedule(List.of(task("medium", Stage.BASIC), late), TIMES, DEADLINE, 1);

    schedule.finished(schedule.next("", START).orElseThrow(), ofMinutes(15));

    assertThat(drain(schedule, DEADLINE.minus(ofMinutes(12)))).isEmpty();
    assertThat(schedule.left()).containsExactly(late);
  }

  @Test
  void expectsShorterTimesOnAFastMachine() {
    Schedule schedule =
        new Schedule(
            List.of(task("long", Stage.BASIC), task("medium", Stage.REST)), TIMES, DEADLINE, 1);

    schedule.finished(schedule.next("", START).orElseThrow(), ofMinutes(4));

    assertThat(drain(schedule, DEADLINE.minus(ofMinutes(4)))).containsExactly("medium");
  }

  @Test
  void theDeadlineNeverLeavesTheBasicTierOrAnEssentialTask() {
    List<Task> tasks = List.of(task("long", Stage.ESSENTIAL), task("medium", Stage.BASIC));

    assertThat(drain(new Schedule(tasks, TIMES, DEADLINE, 1), DEADLINE))
        .containsExactly("medium", "long");
  }

  @Test
  void aHungTaskEndsTenMinutesAfterTheDeadlineAtTheLatest() {
    Task task = task("long", Stage.REST);
    Schedule schedule = new Schedule(List.of(task), TIMES, DEADLINE, 1);

    assertThat(schedule.limit(task, 1, START)).isEqualTo(ofMinutes(35));
    assertThat(schedule.limit(task, 1, DEADLINE.minus(ofMinutes(11)))).isEqualTo(ofMinutes(21));
  }

  @Test
  void workersKeepToTheirModuleAndSpreadOverTheOthers() {
    List<Task> tasks =
        List.of(
            task("a", "long", Stage.BASIC),
            task("a", "medium", Stage.BASIC),
            task("b", "short", Stage.BASIC),
            task("b", "new", Stage.BASIC));
    Schedule schedule = new Schedule(tasks, TIMES, null, 1);

    assertThat(
            Stream.of("", "test a", "test b", "test b")
                .map(group -> schedule.next(group, START).orElseThrow()))
        .extracting(Task::name)
        .containsExactly("long", "short", "new", "medium");
  }
}
