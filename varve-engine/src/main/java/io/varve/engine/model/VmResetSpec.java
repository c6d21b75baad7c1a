// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.model;

import java.util.Set;
import org.jspecify.annotations.Nullable;

/// Options for resetting a clone. By default its present state is kept as in a [VmRevertSpec].
///
/// @param to the version that it moves to, as `TEMPLATE@SNAPSHOT`; null for its present one
/// @param exclude the devices whose disks stay as they are, also in later resets. Empty keeps the
///   earlier choice, and [#NONE] alone ends it
/// @param keepAs keep the replaced state permanently, as a snapshot with this name
/// @param discard do not keep the replaced state
/// @param resume start the guest from the snapshot's memory, as [io.varve.engine.Vms#resume] does
public record VmResetSpec(
    @Nullable String to,
    Set<String> exclude,
    @Nullable String keepAs,
    boolean discard,
    boolean resume) {
  public static final String NONE = "none";

  public static final VmResetSpec PLAIN = new VmResetSpec(null, Set.of(), null, false, false);

  /// @throws IllegalArgumentException if the state is to be both kept and discarded
  public VmResetSpec {
    if (keepAs != null && discard) {
      throw new IllegalArgumentException("keepAs and discard exclude each other");
    }
    exclude = Set.copyOf(exclude);
  }
}
