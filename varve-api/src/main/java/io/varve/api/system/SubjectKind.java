// SPDX-License-Identifier: Apache-2.0
package io.varve.api.system;

import io.varve.api.Doc;

@Doc("What a row or an attention item is about.")
public enum SubjectKind {
  /// A pool, by name.
  POOL,
  /// A VM, by name.
  VM,
  /// A disk, by address.
  DISK,
  /// A job, by id.
  JOB,
  /// A backup repository, by name.
  REPOSITORY,
  /// A destination of replicas or backups.
  DESTINATION,
  /// A member of the cluster, by name.
  HOST,
  /// Something that VMs depend on, such as `libvirt`, `server`, `upkeep` or `hooks`.
  SERVICE
}
