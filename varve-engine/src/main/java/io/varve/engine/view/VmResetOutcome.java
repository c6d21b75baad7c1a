// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.view;

import java.util.List;
import org.jspecify.annotations.Nullable;

/// What a reset has done, or would do.
///
/// @param version as `TEMPLATE@SNAPSHOT`; null if that snapshot has been deleted
/// @param disks the addresses of the disks that return to it
/// @param kept those of the clone's other disks
/// @param restarts the guest was running
public record VmResetOutcome(
    String vm,
    @Nullable String version,
    List<String> disks,
    List<String> kept,
    boolean restarts,
    Undo undo) {}
