// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.engine.DiskAddress;
import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import io.varve.engine.Varve;

/// Finds the state that TO of a diff means.
final class DiffTarget {
  private DiffTarget() {}

  /// `@SNAP` is a snapshot of the disk of `from`. So is a name alone, unless a disk has that name.
  static DiskAddress of(Varve varve, DiskAddress from, String word) {
    if (word.startsWith("@")) {
      return from.at(word.substring(1));
    }
    DiskAddress named = DiskAddress.parse(word);
    boolean alone = named.pool() == null && named.snapshot() == null;
    if (!alone || word.equals(from.disk()) || isDisk(varve, named)) {
      return named;
    }
    try {
      varve.snapshots().show(from.at(word));
      return from.at(word);
    } catch (NotFoundException e) {
      if (e.code() != ProblemCode.SNAPSHOT_NOT_FOUND) {
        throw e;
      }
      throw new NotFoundException(
          ProblemCode.DISK_NOT_FOUND,
          "'%s' is neither a disk nor a snapshot of %s".formatted(word, from.diskOnly()),
          "Write @SNAP, DISK@SNAP or DISK. List the snapshots: varve snapshot list %s."
              .formatted(from.diskOnly()));
    }
  }

  private static boolean isDisk(Varve varve, DiskAddress address) {
    try {
      varve.disks().show(address);
      return true;
    } catch (NotFoundException _) {
      return false;
    }
  }
}
