// SPDX-License-Identifier: Apache-2.0
package io.varve.api.recovery;

import io.varve.api.Doc;

@Doc("What a step of a host's restore concerns.")
public enum HostRestorePart {
  /// Reading the source.
  SOURCE,
  /// The pool to restore to.
  POOL,
  /// A libvirt network.
  NETWORK,
  /// The rule for all domains.
  RULE,
  /// The disks and the domain of a VM.
  DISKS,
  /// Whether a VM starts with its host.
  AUTOSTART,
  /// Starting a VM.
  START,
  /// The snapshots, replication and boot tests of a VM.
  PROTECTION,
  /// A libvirt storage pool.
  STORAGE_POOL
}
