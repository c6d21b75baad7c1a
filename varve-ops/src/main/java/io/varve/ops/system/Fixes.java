// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.system;

import io.varve.api.Operation;
import io.varve.api.system.Fix;
import java.util.Map;

/// Creates the fixes of attention items.
final class Fixes {
  private Fixes() {}

  static Fix request(String description, Operation<?, ?> operation, Map<String, String> arguments) {
    return new Fix(description, operation.id(), arguments);
  }

  static Fix manual(String description) {
    return new Fix(description, null, Map.of());
  }
}
