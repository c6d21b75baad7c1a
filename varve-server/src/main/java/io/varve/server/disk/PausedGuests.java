// SPDX-License-Identifier: Apache-2.0
package io.varve.server.disk;

import io.varve.engine.VarveException;
import io.varve.engine.serve.GuestHost;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import java.util.function.Function;

/// Resumes guests that were paused because the server had ended their connections.
///
/// Under libvirt before 9.2 QEMU does not wait for the server. The next request fails, and
/// `error_policy='stop'` pauses the guest. QEMU connects again only when that request is repeated.
///
/// Such a domain is checked on every call while one of its disks has no client. Otherwise it is
/// checked rarely until it is off, because that client may be another program.
///
/// **Threads.** One at a time calls [#check].
final class PausedGuests {
  /// The calls between two routine checks, and the limit of consecutive urgent resumes.
  static final int SELDOM = 15;

  enum DiskUse {
    IDLE,
    CONNECTED,
    AWAITS_RESET
  }

  private static final class Watch {
    boolean urgent = true;
    int resumes;
  }

  private final GuestHost guests;
  private final Path socket;
  private final Function<String, DiskUse> use;
  private final Map<String, Watch> watched = new HashMap<>();
  private volatile boolean ended = true;
  private long calls;

  PausedGuests(GuestHost guests, Path socket, Function<String, DiskUse> use) {
    this.guests = guests;
    this.socket = socket;
    this.use = use;
  }

  void connectionsEnded() {
    ended = true;
  }

  void check(Consumer<String> log) {
    if (ended) {
      ended = false;
      guests.domains().forEach(domain -> watched.put(domain, new Watch()));
    }
    boolean all = ++calls % SELDOM == 0;
    if (all && !watched.isEmpty()) {
      watched.keySet().retainAll(guests.domains());
    }
    watched
        .entrySet()
        .removeIf(
            each -> (all || each.getValue().urgent) && !ask(each.getKey(), each.getValue(), log));
  }

  /// False if the domain needs no watch.
  private boolean ask(String domain, Watch watch, Consumer<String> log) {
    try {
      GuestHost.Pausing now = guests.pausing(domain, socket);
      List<DiskUse> disks = now.disks().stream().map(use).toList();
      if (disks.isEmpty()) {
        return false;
      }
      if (!now.paused()) {
        watch.resumes = 0;
      } else if (!disks.contains(DiskUse.AWAITS_RESET)) {
        guests.reach(domain).resume();
        if (watch.resumes++ == 0) {
          log.accept("a failed request had paused the guest of %s: resumed".formatted(domain));
        }
      }
      watch.urgent =
          watch.resumes < SELDOM
              && (now.paused() || disks.stream().anyMatch(each -> each != DiskUse.CONNECTED));
    } catch (VarveException _) {
      // libvirt may be restarting too.
      watch.urgent = false;
    }
    return true;
  }
}
