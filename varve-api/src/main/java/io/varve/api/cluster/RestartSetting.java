// SPDX-License-Identifier: Apache-2.0
package io.varve.api.cluster;

import io.varve.api.Doc;

@Doc("Whether the cluster starts a VM that should run and is off.")
public enum RestartSetting {
  /// If all its shared pools have the takeover mode `restart`.
  POOL,
  /// Whatever its pools' setting.
  ON,
  /// Never; the VM is only reported.
  OFF
}
