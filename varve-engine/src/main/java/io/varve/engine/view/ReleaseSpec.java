// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.view;

import java.nio.file.Path;
import org.jspecify.annotations.Nullable;

/// A release of a VM; see [io.varve.engine.Relocations#release].
///
/// @param directory for the files, outside all pools
/// @param deleteDisks delete the disks with their snapshots. A disk of a VM that is off and that
///   shares no layer is moved instead of copied, once the caller has deleted its snapshots
/// @param freeNames number a file whose name is taken, instead of refusing
/// @param direct the settings of the direct backups that continue its protection; null to end that
public record ReleaseSpec(
    String vm,
    Path directory,
    boolean deleteDisks,
    boolean freeNames,
    Mirrors.@Nullable Settings direct) {}
