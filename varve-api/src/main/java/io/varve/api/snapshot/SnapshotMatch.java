// SPDX-License-Identifier: Apache-2.0
package io.varve.api.snapshot;

import io.varve.api.Doc;
import java.time.Instant;
import java.util.List;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

@Doc("A snapshot of one disk, or of all disks of a VM.")
public record SnapshotMatch(
    @Doc("Its name.") String name,
    @Doc("The VM, if it covers several disks of one.") @Nullable String vm,
    @Doc("Its disks, as POOL/NAME.") List<String> disks,
    @Doc("When it was taken.") Instant created,
    @Doc("Data that nothing else reads; null if a file cannot be read.")
        @Nullable Long exclusiveBytes,
    @Doc("Its fast clones.") List<String> clones,
    @Doc("True if it is held on any of its disks.") boolean held,
    @Doc("Its description and expiry.") Remark remark,
    @Doc("Its id on each disk.") List<UUID> snapshotIds) {
  /// `POOL/DISK@NAME`, or `VM NAME@NAME`.
  public String label() {
    return (vm == null ? disks.getFirst() : "VM " + vm) + "@" + name;
  }
}
