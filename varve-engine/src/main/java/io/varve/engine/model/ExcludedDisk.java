// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.model;

/// A disk of a VM that an operation on the VM leaves out.
///
/// @param device how the VM names it; empty if that is unknown
/// @param source what it is, such as `network disk rbd:vms/data`
/// @param writable false if the guest can only read it
public record ExcludedDisk(String device, String source, boolean writable) {
  /// The device with its source, for a message.
  public String label() {
    return device.isEmpty() ? source : device + " (" + source + ")";
  }
}
