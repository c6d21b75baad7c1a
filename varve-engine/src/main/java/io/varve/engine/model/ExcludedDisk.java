// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.model;

/// A disk of a VM that an operation on the VM leaves out.
///
/// @param device how the VM names it; empty if that is unknown
/// @param source what it is, such as `network disk rbd:vms/data`
/// @param writable false if the guest can only read it
/// @param attached false if only the stored definition of a running VM has it
public record ExcludedDisk(
    String device, String source, boolean writable, boolean attached, Kind kind) {
  /// Whether a snapshot may lack it.
  public enum Kind {
    /// A drive that nobody has decided to leave out.
    DRIVE,
    /// The VM's stored exclusions have it.
    EXCLUDED,
    /// The VM's definition marks it with `snapshot='no'`.
    MARKED,
    /// A shared folder, a passthrough device or persistent memory.
    NO_DRIVE
  }

  /// A drive that nobody has decided to leave out.
  public ExcludedDisk(String device, String source, boolean writable, boolean attached) {
    this(device, source, writable, attached, Kind.DRIVE);
  }

  /// A disk that the guest has now.
  public ExcludedDisk(String device, String source, boolean writable) {
    this(device, source, writable, true);
  }

  /// True if the guest's memory may depend on changes to it.
  public boolean affectsMemory() {
    return writable && attached;
  }

  /// True if a snapshot without it is incomplete.
  public boolean isUncovered() {
    return affectsMemory() && kind == Kind.DRIVE;
  }

  public ExcludedDisk withKind(Kind other) {
    return new ExcludedDisk(device, source, writable, attached, other);
  }

  /// The device with its source, for a message.
  public String label() {
    return device.isEmpty() ? source : device + " (" + source + ")";
  }
}
