// SPDX-License-Identifier: Apache-2.0
package io.varve.server.disk;

import io.varve.engine.VarveException;
import io.varve.engine.serve.GuestHost;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import java.util.function.Predicate;

/// Resumes guests that were paused because the server had ended their connections.
///
/// Under libvirt before 9.2 QEMU does not wait for the server. The next request fails, and
/// `error_policy='stop'` pauses the guest. QEMU connects again only when that request is repeated.
/// So such a domain is watched until all its disks are connected. Later errors have other causes,
/// and leave it paused.
///
/// **Threads.** One at a time.
final class PausedGuests {
  /// Looks at a domain that has connected, or gives no answer.
  static final int LAST_LOOKS = 5;

  private final GuestHost guests;
  private final Path socket;
  private final Predicate<String> connected;

  /// Looks that are left, by address.
  private final Map<String, Integer> watched = new HashMap<>();

  private boolean ended = true;

  /// @param connected true for a disk that a client has open
  PausedGuests(GuestHost guests, Path socket, Predicate<String> connected) {
    this.guests = guests;
    this.socket = socket;
    this.connected = connected;
  }

  void connectionsEnded() {
    ended = true;
  }

  void look(Consumer<String> log) {
    if (ended) {
      guests.domains().forEach(domain -> watched.put(domain, LAST_LOOKS));
      ended = false;
    }
    watched.replaceAll((domain, left) -> look(domain, left, log));
    watched.values().removeIf(left -> left == 0);
  }

  /// Returns the looks that are left.
  private int look(String domain, int left, Consumer<String> log) {
    try {
      GuestHost.Pausing now = guests.pausing(domain, socket);
      List<String> disks = now.disks();
      if (disks.isEmpty()) {
        return 0;
      }
      boolean back = disks.stream().allMatch(connected);
      if (now.paused()) {
        guests.reach(domain).resume();
        if (back) {
          log.accept("the guest of %s has its disks again, and is resumed".formatted(domain));
        }
      }
      return back ? left - 1 : LAST_LOOKS;
    } catch (VarveException _) {
      return left - 1;
    }
  }
}
