// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.model;

import java.time.Duration;
import org.jspecify.annotations.Nullable;

/// Options for deleting a VM.
///
/// @param grace the undelete period of its disks; null for each pool's setting, and at least 24
///   hours if it has a snapshot that a user has taken
/// @param undefine fail if it has no definition, and delete its UEFI variables and TPM state even
///   if a disk outside the pools stays. A definition that names a deleted disk is always deleted
/// @param force power the VM off if it is running, and drop its managed save
public record VmDeleteSpec(@Nullable Duration grace, boolean undefine, boolean force) {
  public static final VmDeleteSpec PLAIN = new VmDeleteSpec(null, false);

  public VmDeleteSpec(@Nullable Duration grace, boolean undefine) {
    this(grace, undefine, false);
  }
}
