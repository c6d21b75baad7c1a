// SPDX-License-Identifier: Apache-2.0
package io.varve.api.system;

import io.varve.api.Doc;

@Doc("Whether Varve can do its work.")
public enum HealthStatus {
  /// Every pool is usable.
  OK,
  /// At least one pool is not.
  DEGRADED
}
