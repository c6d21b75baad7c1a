// SPDX-License-Identifier: Apache-2.0
package io.varve.image.qcow2;

import java.util.ArrayList;
import java.util.List;

/// Guest clusters for which writes are under way that will change the index. Each cluster has one
/// such write at a time.
///
/// **Threads.** Any. A thread that enters holds no place yet.
final class PlacesUnderWay {
  private record Place(long first, long last) {}

  private final int clusterSize;
  private final List<Place> places = new ArrayList<>();
  private int waiting;

  PlacesUnderWay(int clusterSize) {
    this.clusterSize = clusterSize;
  }

  /// Waits until nobody writes to the clusters of this range; returns what to [#leave].
  synchronized Object enter(long at, long length) {
    Place place = new Place(at / clusterSize, (at + length - 1) / clusterSize);
    boolean interrupted = false;
    while (isTaken(place)) {
      waiting++;
      try {
        wait();
      } catch (InterruptedException _) {
        interrupted = true;
      } finally {
        waiting--;
      }
    }
    if (interrupted) {
      Thread.currentThread().interrupt();
    }
    places.add(place);
    return place;
  }

  private boolean isTaken(Place wanted) {
    for (Place place : places) {
      if (place.first() <= wanted.last() && wanted.first() <= place.last()) {
        return true;
      }
    }
    return false;
  }

  synchronized void leave(Object place) {
    places.remove(place);
    if (waiting > 0) {
      notifyAll();
    }
  }
}
