// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.pool;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIOException;

import java.io.Closeable;
import java.io.IOException;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;

class ServedTest {
  private final AtomicInteger closed = new AtomicInteger();

  private final Closeable failing =
      () -> {
        closed.incrementAndGet();
        throw new IOException("close");
      };

  @Test
  void whatWasDoneIsDoneAlthoughTheCloseFails() throws IOException {
    assertThat(CloseQuietly.<Closeable, String>by(failing, _ -> "done")).isEqualTo("done");
    assertThat(closed).hasValue(1);
  }

  @Test
  void theFailureOfTheWorkIsTold() {
    assertThatIOException()
        .isThrownBy(() ->
            CloseQuietly.<Closeable, String>by(
                failing,
                _ -> {
                  throw new IOException("work");
                }))
        .withMessage("work");
    assertThat(closed).hasValue(1);
  }
}
