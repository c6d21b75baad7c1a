// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.schedule;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.ops.schedule.WorkQueue.Kind;
import io.varve.ops.schedule.WorkQueue.Task;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

class WorkQueueTest {
  private final List<String> done = new CopyOnWriteArrayList<>();
  private final List<Throwable> failures = new CopyOnWriteArrayList<>();
  private final CompletableFuture<Void> gate = new CompletableFuture<>();
  private final WorkQueue queue = new WorkQueue(() -> done.add("close"), failures::add);

  private Task task(String lane, Kind kind, String subject, String... after) {
    return new Task(
        lane,
        kind,
        List.of(subject),
        List.of(after),
        WorkQueue.SLOW,
        () -> {
          gate.join();
          done.add(subject);
        });
  }

  private void submit(String lane, Kind kind, String... subjects) {
    queue.submit(Stream.of(subjects).map(subject -> task(lane, kind, subject)).toList());
  }

  private List<String> runningAfter(int ticks) {
    IntStream.range(0, ticks).forEach(_ -> queue.tick());
    return queue.running().stream().map(task -> task.subjects().getFirst()).sorted().toList();
  }

  @AfterEach
  void finish() throws InterruptedException {
    gate.complete(null);
    assertThat(queue.await(Duration.ofMinutes(2))).isTrue();
  }

  @Test
  void quickTasksRunInOrderAndShareAConnection() throws InterruptedException {
    submit("nas", Kind.TRANSFER, "a", "b");
    submit("usb", Kind.TRANSFER, "c");
    assertThat(runningAfter(1)).containsExactly("a");
    finish();
    assertThat(done).containsExactly("a", "b", "close", "c", "close");
  }

  @Test
  void initialTransfersLeaveAWorkerToTheOthers() {
    submit("nas", Kind.INITIAL_TRANSFER, "a", "b", "c");
    submit("nas", Kind.TRANSFER, "d", "e");
    assertThat(runningAfter(20)).containsExactly("a", "b", "d");
  }

  @Test
  void slowDestinationsLeaveWorkersToOthersWithinTheBound() {
    Stream.of("a", "b", "c").forEach(to -> submit(to, Kind.TRANSFER, to + 1, to + 2, to + 3));
    assertThat(runningAfter(20)).hasSize(6);
    Stream.of("d", "e", "f").forEach(to -> submit(to, Kind.TRANSFER, to));
    submit("jobs", Kind.MAINTENANCE, "merge");
    assertThat(runningAfter(20)).hasSize(9).contains("d", "e", "merge");
  }

  @Test
  void aCloneWaitsForItsOriginal() {
    submit("nas", Kind.INITIAL_TRANSFER, "gold");
    queue.submit(List.of(task("nas", Kind.INITIAL_TRANSFER, "clone", "gold")));
    assertThat(runningAfter(20)).containsExactly("gold");
  }

  @Test
  void workIsNotQueuedTwice() throws InterruptedException {
    submit("nas", Kind.TRANSFER, "a", "b", "c");
    submit("nas", Kind.TRANSFER, "a", "b");
    finish();
    assertThat(done).containsExactly("a", "b", "c", "close");
  }

  @Test
  void aFailureIsReportedAndStopsNoOtherTask() throws InterruptedException {
    IOException failure = new IOException("broken");
    queue.submit(
        List.of(
            new Task(
                "nas",
                Kind.TRANSFER,
                List.of("a"),
                List.of(),
                0,
                () -> {
                  throw failure;
                })));
    submit("nas", Kind.TRANSFER, "b");
    finish();
    assertThat(failures).containsExactly(failure);
    assertThat(done).contains("b");
  }
}
