// SPDX-License-Identifier: Apache-2.0
package io.varve.api;

/// What an operation requires of its caller.
public enum Permission {
  /// Reads metadata. Changes nothing, and returns no guest data.
  VIEW(Role.VIEWER),
  /// Reads guest data, which includes file names and digests.
  READ_DATA(Role.OPERATOR),
  /// Changes disks, snapshots or VMs, or their jobs and schedules.
  OPERATE(Role.OPERATOR),
  /// Everything else: pools, host paths, sockets, ssh targets and tokens.
  ADMINISTER(Role.ADMIN);

  private final Role role;

  Permission(Role role) {
    this.role = role;
  }

  /// The least role that has this permission.
  public Role role() {
    return role;
  }
}
