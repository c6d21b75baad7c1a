// SPDX-License-Identifier: Apache-2.0
package io.varve.api.system;

import io.varve.api.Doc;

@Doc("The state of a destination that may be away.")
public enum DriveState {
  /// It is connected and up to date, and nothing writes to it. It can be unmounted.
  READY,
  /// It is connected, and is being written or has yet to be updated.
  BEHIND,
  /// It is not connected, and is not due back yet.
  AWAY,
  /// It is not connected, and has been away for too long.
  OVERDUE
}
