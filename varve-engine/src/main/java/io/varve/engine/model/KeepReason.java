// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.model;

/// Why retention keeps a snapshot or a backup.
public enum KeepReason {
  /// A user has named it, and it has not expired.
  NAMED,
  /// A user has placed a hold on it.
  HELD,
  /// It is one of the last N.
  LAST,
  HOURLY,
  DAILY,
  WEEKLY,
  MONTHLY,
  YEARLY,
  /// It is one of the manual backups of a day, which expire together.
  MANUAL,
  /// The rule keeps it if identical states count as one.
  DISTINCT,
  /// It is the newest one.
  NEWEST,
  /// The later ones are damaged, lack a disk, or have not passed a boot test.
  LAST_GOOD,
  /// The later ones lack one of its disks.
  LAST_OF_DISK,
  /// It is the last one before a restore.
  BEFORE_RESTORE,
  /// The clock was wrong, or may be.
  CLOCK
}
