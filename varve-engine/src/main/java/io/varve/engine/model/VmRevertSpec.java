// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.model;

import org.jspecify.annotations.Nullable;

/// Options for reverting a VM.
///
/// By default a replaced state that has changes is kept as the snapshot `before-revert-HHMM`, which
/// expires after 24 hours. If that is not possible, as on a full file system, the state is lost,
/// and the [io.varve.engine.ProgressListener] gets a warning.
///
/// @param keepAs keep the replaced state permanently, as a snapshot with this name
/// @param restart restart a running VM from the snapshot; if false, a running VM is refused
/// @param discard do not keep the replaced state
/// @param keepDefinition the VM keeps its present hardware and disks, instead of the snapshot's
public record VmRevertSpec(
    @Nullable String keepAs, boolean restart, boolean discard, boolean keepDefinition) {
  public static final VmRevertSpec PLAIN = new VmRevertSpec(null, false);

  /// For a VM that is off, and whose present state is not needed.
  public static final VmRevertSpec DISCARD = new VmRevertSpec(null, false, true);

  /// @throws IllegalArgumentException if the state is to be both kept and discarded
  public VmRevertSpec {
    if (keepAs != null && discard) {
      throw new IllegalArgumentException("keepAs and discard exclude each other");
    }
  }

  public VmRevertSpec(@Nullable String keepAs, boolean restart) {
    this(keepAs, restart, false);
  }

  public VmRevertSpec(@Nullable String keepAs, boolean restart, boolean discard) {
    this(keepAs, restart, discard, false);
  }

  /// Returns a copy with [#keepDefinition].
  public VmRevertSpec keepingDefinition() {
    return new VmRevertSpec(keepAs, restart, discard, true);
  }
}
