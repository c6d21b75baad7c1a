// SPDX-License-Identifier: Apache-2.0
package io.varve.image.threads;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

class TogetherTest {
  @Test
  void eachGoesOnWhileOthersWait() throws IOException {
    CountDownLatch both = new CountDownLatch(2);
    Together.Work work =
        () -> {
          both.countDown();
          try {
            assertThat(both.await(30, TimeUnit.SECONDS)).isTrue();
          } catch (InterruptedException e) {
            throw new IOException(e);
          }
        };
    try (Together together = new Together()) {
      together.begin(work);
      together.begin(work);
      together.end();
    }
  }

  @Test
  void aFailureComesOnceAllHaveEnded() {
    CountDownLatch closing = new CountDownLatch(1);
    boolean[] ended = new boolean[1];
    assertThatThrownBy(
            () -> {
              try (Together together = new Together()) {
                together.begin(() -> {
                  throw new IOException("full");
                });
                together.begin(() -> {
                  try {
                    closing.await(30, TimeUnit.SECONDS);
                  } catch (InterruptedException e) {
                    throw new IOException(e);
                  }
                  ended[0] = true;
                });
                closing.countDown();
                together.end();
              }
            })
        .isInstanceOf(IOException.class)
        .hasMessage("full");
    assertThat(ended[0]).isTrue();
  }

  @Test
  void anInterruptWaitsForThemAndStays() throws IOException {
    boolean[] ended = new boolean[1];
    try (Together together = new Together()) {
      Thread.currentThread().interrupt();
      together.begin(() -> ended[0] = true);
      together.end();
    }
    assertThat(Thread.interrupted()).isTrue();
    assertThat(ended[0]).isTrue();
  }

  @Test
  void resultsComeInTheOrderOfThePieces() throws IOException {
    List<Integer> all = IntStream.range(0, 1000).boxed().toList();

    assertThat(Together.map(all, each -> -each)).isEqualTo(all.stream().map(i -> -i).toList());
    assertThat(Together.<Integer, Integer>map(List.of(), each -> each)).isEmpty();
  }

  @Test
  void aFailedResultComesOnceAllPiecesHaveEnded() {
    List<Integer> all = IntStream.range(0, 1000).boxed().toList();
    Set<Integer> done = ConcurrentHashMap.newKeySet();

    assertThatThrownBy(() ->
            Together.map(
                all,
                each -> {
                  if (each == 0) {
                    throw new IOException("gone");
                  }
                  return done.add(each);
                }))
        .hasMessage("gone");

    assertThat(done).hasSize(999);
  }

  @Test
  void oneFailureKeepsNoneOfManyFromItsWork() {
    List<Integer> all = IntStream.range(0, 100).boxed().toList();
    Set<Integer> done = ConcurrentHashMap.newKeySet();

    assertThatThrownBy(() ->
            Together.each(
                all,
                each -> {
                  done.add(each);
                  if (each == 3) {
                    throw new IOException("full");
                  }
                }))
        .hasMessage("full");

    assertThat(done).containsExactlyInAnyOrderElementsOf(all);
  }
}
