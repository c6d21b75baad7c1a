// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.vm;

import io.varve.engine.model.ExcludedDisk;

/// A disk of a VM that has no path on this host and is not served by Varve, such as a network, NVMe
/// or vhost-user disk. Varve cannot snapshot it. A block device has a path and may hold a disk of
/// an external pool, so it is a [VmDisk].
///
/// @param device how the VM names it, as in [VmDisk#device()]
/// @param source a description for the user, such as `network disk rbd:vms/data`. It contains no
///   credentials
/// @param writable false if the guest can only read it
/// @param drive false for a shared folder, a passthrough device or persistent memory
public record NonFileDisk(String device, String source, boolean writable, boolean drive) {
  /// A drive.
  public NonFileDisk(String device, String source, boolean writable) {
    this(device, source, writable, true);
  }

  /// How an operation reports that it has left this out.
  public ExcludedDisk excluded() {
    return new ExcludedDisk(
        device,
        source,
        writable,
        true,
        drive ? ExcludedDisk.Kind.DRIVE : ExcludedDisk.Kind.NO_DRIVE);
  }
}
