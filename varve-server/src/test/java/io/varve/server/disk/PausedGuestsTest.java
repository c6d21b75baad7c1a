// SPDX-License-Identifier: Apache-2.0
package io.varve.server.disk;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.BusyException;
import io.varve.engine.ProblemCode;
import io.varve.engine.serve.GuestHost;
import io.varve.server.disk.PausedGuests.DiskUse;
import java.lang.reflect.Proxy;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;

class PausedGuestsTest {
  private DiskUse use = DiskUse.IDLE;
  private boolean silent;
  private List<String> disks = List.of("p/a");
  private boolean paused;
  private final PausedGuests guests =
      new PausedGuests(domain(GuestHost.class), Path.of("nbd.sock"), _ -> use);

  private <T> T domain(Class<T> side) {
    return side.cast(
        Proxy.newProxyInstance(
            side.getClassLoader(),
            new Class<?>[] {side},
            (_, method, _) -> answer(method.getName())));
  }

  private Object answer(String call) {
    return switch (call) {
      case "domains" -> List.of("libvirt:web");
      case "pausing" -> {
        if (silent) {
          throw new BusyException(ProblemCode.BUSY, "libvirt is away", "");
        }
        yield new GuestHost.Pausing(disks, paused);
      }
      case "reach" -> domain(GuestHost.Guest.class);
      case "resume" -> {
        paused = false;
        yield true;
      }
      default -> throw new AssertionError(call);
    };
  }

  /// Returns how often a guest is resumed that pauses again at once.
  private int resumesIn(int looks) {
    int resumes = 0;
    for (int i = 0; i < looks; i++) {
      paused = true;
      guests.check(_ -> {});
      resumes += paused ? 0 : 1;
    }
    return resumes;
  }

  private void runsForLong() {
    for (int i = 0; i < 10 * PausedGuests.SELDOM; i++) {
      guests.check(_ -> {});
    }
  }

  @Test
  void aGuestWithAnIdleDiskIsResumedAtOnce() {
    runsForLong();
    assertThat(resumesIn(1)).isOne();
  }

  @Test
  void anotherClientOfItsDiskOnlyDelaysThat() {
    use = DiskUse.CONNECTED;
    runsForLong();
    assertThat(resumesIn(PausedGuests.SELDOM)).isOne();
  }

  @Test
  void soDoesALibvirtThatIsAway() {
    silent = true;
    runsForLong();
    silent = false;
    assertThat(resumesIn(PausedGuests.SELDOM)).isOne();
  }

  @Test
  void aRequestThatKeepsFailingIsRepeatedSeldom() {
    assertThat(resumesIn(10 * PausedGuests.SELDOM)).isEqualTo(PausedGuests.SELDOM + 9);
  }

  @Test
  void aGuestThatAwaitsItsResetStaysPaused() {
    use = DiskUse.AWAITS_RESET;
    assertThat(resumesIn(100)).isZero();
  }

  @Test
  void aDomainIsLeftAloneUntilItHasLostAConnection() {
    disks = List.of();
    assertThat(resumesIn(1)).isZero();
    disks = List.of("p/a");
    assertThat(resumesIn(100)).isZero();

    guests.connectionsEnded();
    assertThat(resumesIn(1)).isOne();
  }
}
