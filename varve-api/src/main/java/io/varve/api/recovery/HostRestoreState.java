// SPDX-License-Identifier: Apache-2.0
package io.varve.api.recovery;

import io.varve.api.Doc;

@Doc("The state of one VM in a host's restore.")
public enum HostRestoreState {
  /// It would be restored.
  PLANNED,
  /// This request has restored it.
  RESTORED,
  /// This host has its disks, its domain and its registration as they were asked for.
  PRESENT,
  /// It cannot be restored, or its restore is unfinished.
  FAILED
}
