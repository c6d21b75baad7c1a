// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.vm.NoAnswerException;
import io.varve.engine.vm.VmException;
import io.varve.ffi.libvirt.LibvirtException;
import java.time.Duration;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/// Without a daemon: calls that come back late, or never.
@Timeout(60)
class DaemonTest {
  private static final Daemon.Patience SHORT =
      new Daemon.Patience(Duration.ofMillis(100), Duration.ofMillis(300));

  /// Enough to start a thread on a busy host.
  private static final Duration SIGN = Duration.ofSeconds(1);

  private final CountDownLatch end = new CountDownLatch(1);

  @AfterEach
  void letGo() {
    end.countDown();
  }

  private boolean hang() {
    try {
      return end.await(1, TimeUnit.MINUTES);
    } catch (InterruptedException e) {
      throw new IllegalStateException(e);
    }
  }

  @Test
  void aDaemonThatHangsIsGivenUpWithACure() {
    Daemon daemon = new Daemon("qemu:///system", SHORT, this::hang);

    assertThatThrownBy(() -> daemon.answer(this::hang))
        .isInstanceOfSatisfying(
            NoAnswerException.class, e -> assertThat(e.cure()).contains("restart libvirtd"));
    assertThat(daemon.isLost()).isTrue();
    assertThatThrownBy(() -> daemon.answer(() -> "not asked")).isInstanceOf(VmException.class);
  }

  @Test
  void aDaemonThatIsBusyIsWaitedFor() throws Exception {
    Daemon.Call<Boolean> sign =
        () -> {
          end.countDown();
          return true;
        };
    Daemon daemon =
        new Daemon("qemu:///system", new Daemon.Patience(SIGN, Duration.ofMinutes(1)), sign);

    assertThat(daemon.answer(this::hang)).isTrue();
  }

  @Test
  void anOrderThatNeverEndsIsGivenUpAlthoughTheDaemonAnswers() {
    Daemon daemon =
        new Daemon("qemu:///system", new Daemon.Patience(SIGN, Duration.ZERO), () -> true);

    assertThatThrownBy(() -> daemon.answer(this::hang))
        .isInstanceOf(NoAnswerException.class)
        .hasMessageContaining("has not finished");
  }

  @Test
  void aRefusalComesBackAsItIs() {
    Daemon daemon = new Daemon("qemu:///system", Daemon.Patience.USUAL, () -> true);

    assertThatThrownBy(() ->
            daemon.answer(() -> {
              throw new LibvirtException(LibvirtException.NO_DOMAIN, "no such domain");
            }))
        .isInstanceOf(LibvirtException.class);
    assertThat(daemon.isLost()).isFalse();
  }
}
