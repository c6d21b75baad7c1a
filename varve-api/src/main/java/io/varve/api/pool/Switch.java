// SPDX-License-Identifier: Apache-2.0
package io.varve.api.pool;

import io.varve.api.Doc;

@Doc("The value of a setting that is on or off.")
public enum Switch {
  /// Enabled.
  ON,
  /// Disabled.
  OFF
}
