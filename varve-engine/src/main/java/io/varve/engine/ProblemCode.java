// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

/// Stable, machine-readable error codes, one for each case that a caller may handle differently.
public enum ProblemCode {
  /// A name is empty, too long, or has a character that is not allowed.
  INVALID_NAME,
  /// An address is not `disk`, `pool/disk`, or one of them with `@snapshot`.
  INVALID_ADDRESS,
  /// A size, an offset or a combination of options is invalid.
  INVALID_REQUEST,
  /// There is no such pool.
  POOL_NOT_FOUND,
  /// There is no such disk.
  DISK_NOT_FOUND,
  /// There is no such snapshot.
  SNAPSHOT_NOT_FOUND,
  /// There is no such job.
  JOB_NOT_FOUND,
  /// The requested file or directory does not exist.
  FILE_NOT_FOUND,
  /// A disk of that name is in more than one pool: use `pool/disk`.
  AMBIGUOUS_DISK,
  /// A pool of that name already exists.
  POOL_EXISTS,
  /// A disk of that name already exists.
  DISK_EXISTS,
  /// A snapshot of that name already exists.
  SNAPSHOT_EXISTS,
  /// The file already exists, and replacing it was not requested.
  FILE_EXISTS,
  /// The pool's kind, hosts or file system do not allow the operation.
  NOT_ALLOWED_HERE,
  /// The disk still has snapshots.
  HAS_SNAPSHOTS,
  /// A user holds the snapshot: it must not be deleted.
  HELD,
  /// The active layer holds compute snapshots, which the operation would lose.
  HAS_COMPUTE_SNAPSHOTS,
  /// The pool still has disks.
  POOL_NOT_EMPTY,
  /// The request would modify a snapshot. Frozen layers are read-only.
  FROZEN,
  /// The new size is smaller, and shrinking was not allowed.
  WOULD_SHRINK,
  /// The image cannot be imported, for example because it has a backing file.
  IMPORT_REFUSED,
  /// The target of a diff stream does not contain the stream's base.
  NOT_THE_BASE,
  /// The input is damaged, truncated, or not a diff stream.
  DAMAGED_STREAM,
  /// Another Varve process or QEMU has locked the disk.
  BUSY,
  /// Another process changed the same object concurrently. Read it again and retry.
  CONFLICT,
  /// The file system is full.
  NO_SPACE,
  /// The directory or file is not writable.
  READ_ONLY,
  /// The pool's directory is missing, or belongs to another pool.
  POOL_GONE,
  /// A layer that the metadata lists is missing from the pool's directory.
  LAYER_MISSING,
  /// A file in the pool is not the one expected at its path.
  FOREIGN_FILE,
  /// The files of a disk are of different ages, as after an incomplete restore.
  MIXED_FILES,
  /// An image is damaged.
  CORRUPT_IMAGE,
  /// A file is not of the declared format.
  WRONG_FORMAT,
  /// An image requires an unsupported feature, which the message names.
  UNSUPPORTED_IMAGE,
  /// The catalog cannot be opened, read or written.
  CATALOG,
  /// The caller cancelled the operation.
  CANCELLED,
  /// Any other storage failure.
  IO_ERROR,
  /// There is no such VM.
  VM_NOT_FOUND,
  /// A VM of that name already exists.
  VM_EXISTS,
  /// A VM is unreachable, or refused a request.
  VM_REFUSED,
  /// The VM is running, and the operation requires it to be off or restarted.
  VM_RUNS,
  /// A snapshot would lack a writable disk of the VM, which is in no pool and is not excluded.
  DISK_UNCOVERED,
  /// No `varve serve` runs with this home.
  NO_SERVER,
  /// A shared file system revoked this process's lock. The operation stopped without cleanup, and
  /// the lock's next holder completes it or rolls it back.
  LOCK_LOST,
  /// The home has no such backup repository, or its location has none.
  REPOSITORY_NOT_FOUND,
  /// A repository of that name already exists.
  REPOSITORY_EXISTS,
  /// The password opens no key of a repository.
  WRONG_PASSWORD,
  /// A repository's storage rejects the credentials, or denies the request.
  ACCESS_DENIED,
  /// The clocks of this host and of an object store differ.
  WRONG_CLOCK,
  /// Object Lock does not protect everything that a backup needs.
  NOT_LOCKED,
  /// An object of a repository is in an archive storage class.
  ARCHIVED,
  /// A destination that may be away is not connected, or cannot be reached.
  DESTINATION_AWAY,
  /// The file system of a pool or a repository hangs.
  NOT_RESPONDING,
  /// The heap limit or the host's available memory is too small.
  OUT_OF_MEMORY,
  /// Another host runs a version of Varve that is too old, or that lacks the operation.
  HOST_OUTDATED
}
