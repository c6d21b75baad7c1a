// SPDX-License-Identifier: Apache-2.0
package io.varve.api.migration;

/// Who moves the guest.
public enum MigrationMode {
  /// Varve, through libvirt.
  MANAGED,
  /// A user or a platform, between `prepareMigration` and `finishMigration`.
  PREPARED,
  /// Another program that did not announce it, such as `virsh migrate`.
  OBSERVED
}
