// SPDX-License-Identifier: Apache-2.0
package io.varve.nbd;

import io.varve.image.device.RequestGate;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.locks.ReadWriteLock;
import java.util.concurrent.locks.ReentrantReadWriteLock;

/// Lets the requests of each disk pass, or holds them all.
final class Gates {
  /// The gate of one disk: requests share it, and a caller that holds them has it alone.
  static final class Gate {
    private final RequestGate requests = new RequestGate();
    private final ReadWriteLock size = new ReentrantReadWriteLock();
    private int users;

    /// For [ResizeGuard]. A request takes it inside [#requests], never before.
    ReadWriteLock size() {
      return size;
    }

    RequestGate requests() {
      return requests;
    }
  }

  private final ConcurrentHashMap<String, Gate> gates = new ConcurrentHashMap<>();

  /// The gate of a disk. Each call wants one of [#giveBack].
  Gate take(String disk) {
    Gate gate =
        gates.compute(
            disk,
            (_, known) -> {
              Gate used = known == null ? new Gate() : known;
              used.users++;
              return used;
            });
    return gate;
  }

  void giveBack(String disk) {
    gates.computeIfPresent(disk, (_, gate) -> --gate.users == 0 ? null : gate);
  }

  /// Waits for the requests that are under way, and keeps others waiting until the hold is closed.
  NbdServer.Hold hold(String disk) {
    Gate gate = take(disk);
    gate.requests.hold();
    return () -> {
      gate.requests.release();
      giveBack(disk);
    };
  }
}
