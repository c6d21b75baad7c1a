// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.file;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.StoreException;
import java.io.IOException;
import java.nio.file.Path;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicBoolean;
import org.assertj.core.api.Assertions;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

@Timeout(60)
class HangGuardTest {
  @TempDir Path folder;
  private final Semaphore wake = new Semaphore(0);
  private final CompletableFuture<Throwable> outcome = new CompletableFuture<>();

  @BeforeEach
  void shortenTheDeadline() {
    System.setProperty(HangGuard.TEST_DEADLINE, "600");
  }

  @AfterEach
  void restoreTheDeadline() {
    System.clearProperty(HangGuard.TEST_DEADLINE);
    wake.release(100);
  }

  /// Blocks like a system call, and then runs an action.
  private HangGuard.Body<Boolean> blocked(HangGuard.Body<?> afterwards) {
    return () -> {
      wake.acquireUninterruptibly();
      outcome.complete(Assertions.catchThrowable(afterwards::run));
      return true;
    };
  }

  private boolean publish() throws IOException {
    AtomicFile.of(folder.resolve("file")).write("new");
    return true;
  }

  @Test
  void anAbandonedWorkerPublishesNothingAndNoOtherStartsMeanwhile() throws IOException {
    HangGuard guard = HangGuard.of(folder);
    assertThatThrownBy(() -> guard.call(HangGuard.Deadline.TRANSFER, blocked(this::publish)))
        .hasMessageContaining("does not respond");
    assertThatThrownBy(() -> guard.call(HangGuard.Deadline.TRANSFER, this::publish))
        .hasMessageContaining("does not respond");
    assertThat(guard.isHung()).isTrue();

    wake.release();

    assertThat(outcome.join()).isInstanceOf(StoreException.class);
    assertThat(folder).isEmptyDirectory();
  }

  @Test
  void supervisedWorkIsAbandonedIfItsProbeHangsAndDeletesNothing() throws IOException {
    publish();
    AtomicBoolean closed = new AtomicBoolean();
    CompletableFuture<Boolean> registered = new CompletableFuture<>();
    HangGuard.Body<Boolean> work =
        () -> {
          HangGuard.closeIfAbandoned(() -> closed.set(true));
          registered.complete(true);
          return blocked(AtomicFile.of(folder.resolve("file"))::delete).run();
        };
    HangGuard.Body<Boolean> probe =
        () -> {
          wake.acquireUninterruptibly();
          return true;
        };

    assertThatThrownBy(() -> HangGuard.supervise(Map.of(HangGuard.of(folder), probe), work))
        .hasMessageContaining("does not respond");

    assertThat(registered).isDone();
    assertThat(closed).isTrue();
    wake.release(2);
    assertThat(outcome.join()).isInstanceOf(StoreException.class);
    assertThat(folder.resolve("file")).exists();
  }
}
