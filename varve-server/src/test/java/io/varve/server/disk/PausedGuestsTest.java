// SPDX-License-Identifier: Apache-2.0
package io.varve.server.disk;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.serve.GuestHost;
import java.lang.reflect.Proxy;
import java.nio.file.Path;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.Test;

class PausedGuestsTest {
  private final Set<String> connected = new HashSet<>();
  private List<String> disks = List.of("p/a", "p/b");
  private boolean paused;
  private final PausedGuests guests =
      new PausedGuests(domain(GuestHost.class), Path.of("nbd.sock"), connected::contains);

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
      case "pausing" -> new GuestHost.Pausing(disks, paused);
      case "reach" -> domain(GuestHost.Guest.class);
      case "resume" -> {
        paused = false;
        yield true;
      }
      default -> throw new AssertionError(call);
    };
  }

  private boolean isResumedMuchLater() {
    for (int i = 0; i < 2 * PausedGuests.LAST_LOOKS; i++) {
      guests.look(_ -> {});
    }
    paused = true;
    guests.look(_ -> {});
    return !paused;
  }

  @Test
  void aGuestIsWatchedAsLongAsOneDiskIsIdle() {
    connected.add("p/a");
    assertThat(isResumedMuchLater()).isTrue();
  }

  @Test
  void aLaterErrorLeavesItPausedUntilItsConnectionsEndAgain() {
    connected.addAll(disks);
    assertThat(isResumedMuchLater()).isFalse();

    guests.connectionsEnded();
    guests.look(_ -> {});
    assertThat(paused).isFalse();
  }

  @Test
  void aDomainWithoutADiskOfThisServerStaysPaused() {
    disks = List.of();
    paused = true;
    guests.look(_ -> {});
    assertThat(paused).isTrue();
  }
}
