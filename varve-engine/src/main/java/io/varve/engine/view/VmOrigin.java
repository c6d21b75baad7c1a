// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.view;

import java.time.Instant;
import org.jspecify.annotations.Nullable;

/// Where a clone comes from.
///
/// @param template the VM that was cloned; null if it is gone
/// @param snapshot the version that the clone is on; null for a full clone, or if it was deleted
/// @param linked it shares data with its template
/// @param newest no user has taken a later snapshot of the template
/// @param expires when upkeep deletes the clone; null for never
public record VmOrigin(
    @Nullable String template,
    @Nullable String snapshot,
    boolean linked,
    boolean newest,
    @Nullable Instant expires) {}
