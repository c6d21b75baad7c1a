// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.model;

/// A disk of a VM that an operation on the VM leaves out.
///
/// @param device how the VM names it; empty if that is unknown
/// @param source what it is, such as `network disk rbd:vms/data`
/// @param writable false if the guest can only read it
/// @param attached false if only the stored definition of a running VM has it
public record ExcludedDisk(String device, String source, boolean writable, boolean attached) {
  /// A disk that the guest has now.
  public ExcludedDisk(String device, String source, boolean writable) {
    this(device, source, writable, true);
  }

  /// True if the guest's memory may depend on changes to it.
  public boolean affectsMemory() {
    return writable && attached;
  }

  /// The device with its source, for a message.
  public String label() {
    return device.isEmpty() ? source : device + " (" + source + ")";
  }
}
