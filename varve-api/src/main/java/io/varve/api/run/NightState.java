// SPDX-License-Identifier: Apache-2.0
package io.varve.api.run;

import io.varve.api.Doc;

@Doc("What the runs of one day have achieved for a VM.")
public enum NightState {
  /// A destination has received it.
  BACKED_UP,
  /// It has got a snapshot, and no destination has received one.
  SNAPSHOT,
  /// It needed no snapshot.
  UNCHANGED,
  /// It has succeeded with warnings, or another attempt has not succeeded.
  WARNINGS,
  FAILED,
  CANCELLED,
  INTERRUPTED,
  RUNNING
}
