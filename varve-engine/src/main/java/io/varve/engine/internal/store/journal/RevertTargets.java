// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.journal;

import io.varve.engine.BusyException;
import io.varve.engine.ProblemCode;
import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.DiskRow;
import java.util.Set;
import java.util.stream.Collectors;

/// The snapshots that an unfinished group revert needs in order to continue. They are read from its
/// journal entries, because commands on a disk do not recover the operations of its VM.
public final class RevertTargets {
  /// The journaled name of a group revert.
  public static final String OPERATION = "vm-group-revert";

  private RevertTargets() {}

  /// The names of those snapshots on one disk. The entries may be in the pool of another member.
  public static Set<String> of(CatalogTx tx, DiskRow disk) {
    return tx.pools().stream()
        .flatMap(pool -> tx.intents(pool.id()).stream())
        .filter(row -> row.verb().equals(OPERATION))
        .map(row -> Args.decode(row.args()))
        .filter(member -> !member.flag("reverted") && member.ids("disks").contains(disk.id()))
        .map(member -> member.text("snapshot"))
        .collect(Collectors.toSet());
  }

  /// Refuses to delete or rename one of them.
  public static void requireUnneeded(Set<String> targets, String disk, String snapshot) {
    if (targets.contains(snapshot)) {
      throw new BusyException(
          ProblemCode.BUSY,
          "snapshot '%s@%s' is needed by an unfinished revert of several VMs"
              .formatted(disk, snapshot),
          "Complete that revert first; 'varve status' prints the command.");
    }
  }
}
