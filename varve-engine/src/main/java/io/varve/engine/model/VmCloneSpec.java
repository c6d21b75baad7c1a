// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.model;

import java.time.Instant;
import org.jspecify.annotations.Nullable;

/// Options for cloning a VM.
///
/// @param full copy all data, instead of sharing it with the original
/// @param expires when upkeep stops and deletes the clones; null for never
/// @param network the libvirt network of all their interfaces, or [#NO_NETWORK]; null for those of
///   the original
public record VmCloneSpec(boolean full, @Nullable Instant expires, @Nullable String network) {
  /// Removes the network interfaces.
  public static final String NO_NETWORK = "none";

  public static final VmCloneSpec FAST = new VmCloneSpec(false, null, null);
}
