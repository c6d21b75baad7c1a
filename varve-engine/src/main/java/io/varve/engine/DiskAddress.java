// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import io.varve.engine.text.Names;
import org.jspecify.annotations.Nullable;

/// `disk`, `pool/disk`, `disk@snapshot` or `pool/disk@snapshot`.
///
/// @param pool null to select the only pool that has a disk of this name
/// @param disk name of the disk
/// @param snapshot name of a snapshot, or null for the disk's current state. A compute snapshot
///   created by QEMU may have any name; if that is ambiguous, use `#` followed by its ID
public record DiskAddress(@Nullable String pool, String disk, @Nullable String snapshot) {
  public DiskAddress {
    if (pool != null) {
      Names.check("pool", pool);
    }
    Names.check("disk", disk);
    if (snapshot != null && (snapshot.isEmpty() || snapshot.length() > 255)) {
      throw invalid(disk + "@" + snapshot, "the snapshot name is empty or too long");
    }
  }

  /// Parses an address of a disk or of a snapshot.
  ///
  /// @throws InvalidRequestException if it is neither
  public static DiskAddress parse(String text) {
    int at = text.indexOf('@');
    String where = at < 0 ? text : text.substring(0, at);
    String snapshot = at < 0 ? null : text.substring(at + 1);
    int slash = where.indexOf('/');
    if (where.indexOf('/', slash + 1) >= 0 && slash >= 0) {
      throw invalid(text, "it has more than one '/'");
    }
    String pool = slash < 0 ? null : where.substring(0, slash);
    return new DiskAddress(pool, where.substring(slash + 1), snapshot);
  }

  /// Parses an address that must name a disk, not a snapshot.
  public static DiskAddress parseDisk(String text) {
    DiskAddress address = parse(text);
    if (address.snapshot != null) {
      throw new InvalidRequestException(
          ProblemCode.INVALID_ADDRESS,
          "'" + Names.shown(text) + "' names a snapshot, expected a disk",
          "Write the disk without the snapshot: " + address.diskOnly());
    }
    return address;
  }

  /// Parses an address that must name a snapshot.
  public static DiskAddress parseSnapshot(String text) {
    DiskAddress address = parse(text);
    if (address.snapshot == null) {
      throw new InvalidRequestException(
          ProblemCode.INVALID_ADDRESS,
          "'" + Names.shown(text) + "' names a disk, not a snapshot",
          "Write " + address + "@NAME.");
    }
    return address;
  }

  public static DiskAddress disk(String pool, String disk) {
    return new DiskAddress(pool, disk, null);
  }

  /// The same disk at a snapshot.
  public DiskAddress at(String snapshotName) {
    return new DiskAddress(pool, disk, snapshotName);
  }

  /// The disk itself, without a snapshot.
  public DiskAddress diskOnly() {
    return snapshot == null ? this : new DiskAddress(pool, disk, null);
  }

  private static InvalidRequestException invalid(String text, String why) {
    return new InvalidRequestException(
        ProblemCode.INVALID_ADDRESS,
        "'" + Names.shown(text) + "' is not a valid disk or snapshot name: " + why,
        "Use disk, pool/disk, disk@snapshot or pool/disk@snapshot.");
  }

  @Override
  public String toString() {
    return (pool == null ? "" : pool + "/") + disk + (snapshot == null ? "" : "@" + snapshot);
  }
}
