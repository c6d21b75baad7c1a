// SPDX-License-Identifier: Apache-2.0
package io.varve.api.doctor;

import io.varve.api.Doc;

@Doc("The kind of a problem in a pool.")
public enum FindingKind {
  /// The pool's marker file is missing.
  POOL_FILE,
  /// An interrupted operation has not been recovered yet.
  JOURNAL,
  /// An incomplete file belongs to no running operation.
  UNFINISHED,
  /// A file is not a layer.
  STRAY_FILE,
  /// Another program created an image.
  FOREIGN_LAYER,
  /// A layer's file name is not its id.
  WRONG_NAME,
  /// Two files have the same identity.
  COPY,
  /// A layer's header names the wrong backing file.
  WRONG_BASE,
  /// A layer's file is missing.
  MISSING_LAYER,
  /// A layer's backing file is missing.
  MISSING_BASE,
  /// Backing files form a cycle.
  CYCLE,
  /// A file cannot be read.
  UNREADABLE,
  /// An image is corrupt.
  CORRUPT,
  /// An image has leaked clusters.
  LEAKS,
  /// An image's reference counts are marked as stale.
  DIRTY,
  /// The recorded size differs from the file's.
  WRONG_SIZE,
  /// A frozen layer is writable, or an active one is not.
  WRONG_MODE,
  /// The metadata differs from the files.
  CATALOG_BEHIND,
  /// A chain index is orphaned or incomplete.
  STALE_INDEX,
  /// Nothing reads a retired layer.
  UNREAD,
  /// A disk has more layers than the pool's limit.
  DEEP_CHAIN,
  /// Another program has written to a frozen layer.
  FROZEN_WRITTEN,
  /// The metadata log is lost or damaged.
  BOOKS,
  /// A temporary snapshot was not deleted.
  LEFT_SNAPSHOT,
  /// A disk lacks writes until `varve serve` has replayed them.
  AWAITS_SERVER,
  /// A problem of the cluster, or of a disk's owner.
  CLUSTER,
  /// A VM's definition names a frozen or missing layer, or cannot be read.
  VM_DEFINITION,
  /// A frozen layer or a file of a VM state does not match its checksums.
  CHECKSUM,
  /// Varve's libvirt hook is missing, outdated or not executable.
  LIBVIRT_HOOK,
  /// A VM with a disk in a shared pool has libvirt's autostart enabled.
  AUTOSTART,
  /// Every local user can read a file with guest data.
  EXPOSED,
  /// The name of a pool's block device may lead to another volume.
  DEVICE_NAME,
  /// The files of a disk are of different ages, as after an incomplete restore.
  MIXED_FILES
}
