// SPDX-License-Identifier: Apache-2.0
package io.varve.api.recovery;

import io.varve.api.Doc;

@Doc("How far a VM got in a drill.")
public enum DrillOutcome {
  /// It was restored, and its guest has booted.
  BOOTED,
  /// Its disks were restored, and the source has no libvirt domain for them.
  DISKS_ONLY,
  /// Its disks were restored, but it could not start or did not boot in time.
  NOT_BOOTED,
  /// Its disks could not be restored.
  NOT_RESTORED,
  /// It was restored and started. Its definition has no guest agent, and the drill had no pattern.
  NOT_TESTED
}
