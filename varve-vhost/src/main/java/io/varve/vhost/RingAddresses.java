// SPDX-License-Identifier: Apache-2.0
package io.varve.vhost;

import java.nio.ByteBuffer;

/// The location of a ring's three parts in the front end's process.
///
/// @param logged writes to the used ring belong in the dirty log
/// @param usedInLog the used ring's address for that purpose
record RingAddresses(long table, long used, long available, boolean logged, long usedInLog) {
  /// Reads the payload of a `SET_VRING_ADDR`.
  static RingAddresses parse(ByteBuffer payload) {
    return new RingAddresses(
        payload.getLong(8),
        payload.getLong(16),
        payload.getLong(24),
        (payload.getInt(4) & 1) != 0,
        payload.getLong(32));
  }
}
