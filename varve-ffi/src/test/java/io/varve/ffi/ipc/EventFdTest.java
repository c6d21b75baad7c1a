// SPDX-License-Identifier: Apache-2.0
package io.varve.ffi.ipc;

import static java.lang.foreign.ValueLayout.JAVA_LONG;
import static org.assertj.core.api.Assertions.assertThat;

import io.varve.ffi.kernel.Kernel;
import java.lang.foreign.Arena;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(value = 60, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
class EventFdTest {
  private static final int F_SETFL = 4;

  @Test
  void aPeerThatMakesItBlockingCannotHoldAThread() throws Exception {
    try (EventFd event = EventFd.create();
        Arena arena = Arena.ofConfined()) {
      assertThat(Kernel.fcntl(event.number(), F_SETFL, 0)).isZero();
      assertThat(event.clear()).isFalse();

      long full = arena.allocateFrom(JAVA_LONG, -2).address();
      assertThat(Kernel.write(event.number(), full, Long.BYTES)).isEqualTo(Long.BYTES);
      Thread signalling = Thread.ofPlatform().daemon().start(event::signal);
      event.unblock();
      signalling.join();

      event.unblock();
      assertThat(event.clear()).as("a pending signal is kept").isTrue();
    }
  }
}
