// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.engine.DiskAddress;
import io.varve.engine.model.DiskView;
import io.varve.engine.serve.Attachments;

/// Warns of disks with many layers whose VM's QEMU opens each of them. Varve itself, and so its
/// server, reads a disk of any depth as one layer.
final class LegacyVmDepth {
  /// Where the pool names no soft depth of its own.
  private static final int SOFT = 64;

  private LegacyVmDepth() {}

  /// Tells on standard error that a disk got deeper than is good for its VM.
  static void note(Session session, DiskView disk) {
    if (isDeep(session, disk)
        && !Attachments.of(session.varve()).isAttached(DiskAddress.parse(disk.address()))) {
      tell(session, disk);
    }
  }

  private static boolean isDeep(Session session, DiskView disk) {
    if (session.json()) {
      return false;
    }
    int soft = session.varve().pools().compaction(disk.pool()).softDepth();
    return disk.depth() > (soft == 0 ? SOFT : soft);
  }

  private static void tell(Session session, DiskView disk) {
    session
        .terminal()
        .err()
        .println(
            ("note: %s has %d layers, and its VM opens each: QEMU is slow from 100 on, and ends"
                    + " from 900 on. Delete snapshots that are not needed; their layers merge"
                    + " while the VM runs. Or give it a disk without a past: varve clone full"
                    + " %s NEW")
                .formatted(disk.address(), disk.depth(), disk.address()));
  }

  /// As above, if the snapshot was taken beside a running VM; else what holds for disks at rest.
  static void noteAfter(Session session, DiskAddress snapshot, DiskView disk) {
    // A look for the VM of a snapshot reads what is kept of each state in all pools.
    if (!isDeep(session, disk)
        || Attachments.of(session.varve()).isAttached(DiskAddress.parse(disk.address()))) {
      return;
    }
    if (session.varve().vms().stateOf(snapshot).isPresent()) {
      tell(session, disk);
    } else {
      PoolCompaction.note(session, disk);
    }
  }
}
