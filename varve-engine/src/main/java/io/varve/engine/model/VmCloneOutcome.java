// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.model;

import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/// A VM that was cloned.
///
/// @param name of the clone
/// @param address how it is reached; null if there is no stored definition, as with plain QEMU
/// @param disks one for each writable disk of the original that is in a pool
/// @param files copied for the clone, such as UEFI variables
/// @param left writable disks of the original that the clone does not have, by device
/// @param changes how its definition differs from the original's, apart from its name, UUID, MAC
///   addresses and `disks`
/// @param served `nbd` or `vhost`, by the address of each disk whose original comes from `varve
///   serve`. The clone is defined with files regardless, until its disks are attached
/// @param warnings steps that failed without harm to the clone, one sentence each
/// @param incomplete it lacks a disk of its snapshot, which `warnings` names
public record VmCloneOutcome(
    String name,
    @Nullable String address,
    List<CloneOutcome> disks,
    List<Path> files,
    List<String> left,
    List<VmCloneChange> changes,
    Map<String, String> served,
    List<String> warnings,
    boolean incomplete) {}
