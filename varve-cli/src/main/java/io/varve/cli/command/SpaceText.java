// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.engine.model.SpaceView;

/// Space in words: the two parts of a layer (the data that it holds and the index that says where),
/// and what the store gets back. That may be less than nothing: a merge gives the file that stays
/// whole clusters where the one that goes had holes in them.
final class SpaceText {
  private SpaceText() {}

  static String line(Session session, SpaceView space) {
    return "%s data, %s index; %s on the host"
        .formatted(
            session.size(space.dataBytes()),
            session.size(space.indexBytes()),
            session.size(space.allocatedBytes()));
  }

  static String freed(Session session, long bytes) {
    return bytes < 0 ? session.size(-bytes) + " more used" : session.size(bytes) + " freed";
  }

  static String back(Session session, long bytes) {
    return bytes < 0
        ? session.size(-bytes) + " more used on the file system"
        : session.size(bytes) + " returned to the file system";
  }
}
