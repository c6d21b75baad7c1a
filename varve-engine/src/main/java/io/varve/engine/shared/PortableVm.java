// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.shared;

import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/// The information that another host needs to define a VM. The definition can run any program
/// there, so it must never come from a pool.
///
/// @param address of its domain, which is the same on every host
/// @param files the IDs of the disks whose files QEMU opens, by device
/// @param exports the disks and snapshots that it gets from the server
/// @param disks the IDs of all disks that it writes to
/// @param firmware it has UEFI variables
/// @param tpm it has the state of a TPM. False in the description of an earlier release
/// @param obstacle why no other host can run it; null if one can
public record PortableVm(
    String name,
    String address,
    String definition,
    Map<String, UUID> files,
    List<String> exports,
    List<UUID> disks,
    boolean firmware,
    boolean tpm,
    @Nullable String obstacle) {

  /// libvirt always prints this element in KiB.
  private static final Pattern MEMORY =
      Pattern.compile("<memory [^>]*unit=['\"]KiB['\"][^>]*>(\\d{1,15})</memory>");

  /// The guest's memory; 0 if the definition does not state it.
  public long memoryBytes() {
    Matcher match = MEMORY.matcher(definition);
    return match.find() ? Long.parseLong(match.group(1)) << 10 : 0;
  }

  public PortableVm withAddress(String other) {
    return new PortableVm(name, other, definition, files, exports, disks, firmware, tpm, obstacle);
  }

  public PortableVm withObstacle(@Nullable String other) {
    return new PortableVm(name, address, definition, files, exports, disks, firmware, tpm, other);
  }
}
