// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.host;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.ProgressListener;
import io.varve.ops.host.ParallelRestores.Restore;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Phaser;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(value = 60, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
class ParallelRestoresTest {
  @Test
  void unrelatedRestoresOverlapUpToTheBound() {
    Phaser together = new Phaser(ParallelRestores.MAX_RUNNING);
    Set<Thread> threads = ConcurrentHashMap.newKeySet();
    List<Restore> restores =
        IntStream.range(0, 3 * ParallelRestores.MAX_RUNNING)
            .mapToObj(i ->
                new Restore(
                    Set.of(i),
                    0,
                    _ -> {
                      threads.add(Thread.currentThread());
                      together.arriveAndAwaitAdvance();
                    }))
            .toList();

    new ParallelRestores(restores, ProgressListener.NONE).run();

    assertThat(together.getPhase()).isEqualTo(3);
    assertThat(threads).hasSize(ParallelRestores.MAX_RUNNING);
  }

  @Test
  void restoresThatALaterOneRelatesRunInOrder() {
    List<Set<Object>> keys = List.of(Set.of("a"), Set.of("b"), Set.of("a", "b"));
    List<Set<Object>> order = new CopyOnWriteArrayList<>();
    Set<Thread> threads = ConcurrentHashMap.newKeySet();
    List<Restore> restores =
        keys.stream()
            .map(each ->
                new Restore(
                    each,
                    0,
                    _ -> {
                      threads.add(Thread.currentThread());
                      order.add(each);
                    }))
            .toList();

    new ParallelRestores(restores, ProgressListener.NONE).run();

    assertThat(order).isEqualTo(keys);
    assertThat(threads).hasSize(1);
  }

  @Test
  void theProgressAddsUpAllSnapshotsAndCorrectsTheEstimates() {
    Restore failing =
        new Restore(Set.of("a"), 100, progress -> progress.progress("receive", 40, 100));
    Restore larger =
        new Restore(
            Set.of("a"),
            20,
            progress -> {
              progress.progress("receive", 10, 10);
              progress.progress("checksums", 5, 10);
              progress.progress("receive", 30, 30);
            });
    List<String> reports = new ArrayList<>();

    new ParallelRestores(
            List.of(failing, larger), (_, done, total) -> reports.add(done + "/" + total))
        .run();

    assertThat(reports).containsExactly("40/120", "50/60", "50/60", "80/80");
  }

  @Test
  void anExceptionCancelsTheOthersAndWaitsForThem() {
    Phaser started = new Phaser(2);
    AtomicBoolean ended = new AtomicBoolean();
    Restore endless =
        new Restore(
            Set.of("a"),
            0,
            progress -> {
              started.arrive();
              try {
                while (true) {
                  progress.progress("receive", 0, 1);
                }
              } finally {
                ended.set(true);
              }
            });
    Restore failing =
        new Restore(
            Set.of("b"),
            0,
            _ -> {
              started.arriveAndAwaitAdvance();
              throw new IllegalStateException("failed");
            });

    assertThatThrownBy(new ParallelRestores(List.of(endless, failing), ProgressListener.NONE)::run)
        .hasMessage("failed");
    assertThat(ended).isTrue();
  }
}
