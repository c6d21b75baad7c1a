// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.access.machine;

import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// A disk that a VM had when it was last reached.
///
/// @param id null if unknown. The address alone may refer to a different disk by now
public record RecordedDisk(String address, @Nullable UUID id) {
  /// Null for an address without a pool.
  @Nullable String pool() {
    int slash = address.indexOf('/');
    return slash < 0 ? null : address.substring(0, slash);
  }
}
