// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.engine.DiskAddress;
import io.varve.engine.model.DeletedView;
import io.varve.engine.model.DiskView;
import io.varve.engine.model.TimeSpan;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;

/// What disks were before a revert that keeps it under no name: lost, or able to come back for the
/// time that the pool keeps what was deleted.
record LeftBehind(Session session, List<DiskView> disks, Set<String> before) {
  static LeftBehind of(Session session, List<DiskView> disks) {
    LeftBehind left = new LeftBehind(session, disks, new HashSet<>());
    left.deleted().forEach(view -> left.before.add(address(view)));
    return left;
  }

  private static String address(DeletedView view) {
    return view.disk() + "@" + view.name();
  }

  private List<DeletedView> deleted() {
    List<DeletedView> deleted = new ArrayList<>();
    for (DiskView disk : disks) {
      deleted.addAll(session.varve().snapshots().deleted(DiskAddress.parseDisk(disk.address())));
    }
    return deleted;
  }

  /// For the question before the revert.
  String fate() {
    Duration least =
        disks.stream()
            .map(disk -> session.varve().pools().show(disk.pool()).undeleteFor())
            .min(Duration::compareTo)
            .orElse(Duration.ZERO);
    return least.isZero()
        ? "is lost (--keep-as NAME keeps it)"
        : "is recoverable for " + TimeSpan.text(least) + " (--keep-as NAME keeps it permanently)";
  }

  /// How it comes back, after the revert.
  List<String> lines() {
    return deleted().stream()
        .filter(view -> !before.contains(address(view)))
        .map(view ->
            "  the previous state is recoverable until %s: varve snapshot undelete %s"
                .formatted(session.time(view.until()), address(view)))
        .toList();
  }
}
