// SPDX-License-Identifier: Apache-2.0
package io.varve.image.qcow2;

import io.varve.image.qcow2.io.ImageParts;
import io.varve.image.qcow2.io.Room;
import java.io.IOException;

/// Gives guest clusters new places in the steps of [Room], for a guest or a merge. Reads go on
/// meanwhile, and so do writes to other clusters.
final class Placement {
  private final Qcow2Layer layer;
  private final LayerLock lock;
  private final ImageParts parts;
  private final PlacesUnderWay places;

  /// Writes the data of a room.
  interface Content {
    void into(Room room) throws IOException;
  }

  Placement(Qcow2Layer layer) {
    this.layer = layer;
    this.lock = layer.lock();
    this.parts = layer.parts();
    this.places = new PlacesUnderWay(layer.clusterSize());
  }

  /// Runs a step while no other thread changes the index of this range. The step changes the layer
  /// by [#place] alone.
  <T> T claim(long at, long length, LayerLock.Step<T> step) throws IOException {
    if (!parts.takesEpochsBeside()) {
      return lock.alone(() -> {
        parts.prepare();
        return step.run();
      });
    }
    T result =
        lock.beside(() -> {
          Object place = places.enter(at, length);
          try {
            return step.run();
          } finally {
            places.leave(place);
          }
        });
    layer.flushes().boundLog();
    return result;
  }

  /// Places the beginning of a claimed range, and returns its length. A failure frees the room.
  long place(long at, long length, Content content) throws IOException {
    Room room =
        lock.settle(() -> {
          parts.flushOrder().requireIntact();
          return layer.tree().writer().reserve(at, length, false);
        });
    try {
      content.into(room);
      lock.publish(() -> {
        room.publish();
        return room;
      });
    } catch (IOException | RuntimeException e) {
      lock.settle(() -> room.giveBack(e));
      throw e;
    }
    if (lock.isMine()) {
      parts.bound();
    }
    return room.length();
  }
}
