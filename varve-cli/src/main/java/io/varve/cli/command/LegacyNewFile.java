// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.engine.DiskAddress;
import io.varve.engine.model.DiskView;
import io.varve.engine.model.PoolKind;
import io.varve.engine.serve.DiskHost;
import java.nio.file.Path;
import java.util.List;

/// Tells of the file that a disk writes to after a verb that gave it another one. A VM that is
/// started with the old path would write into a snapshot.
final class LegacyNewFile {
  private LegacyNewFile() {}

  /// The files of disks, for an answer that has nothing else of them: to show all of a disk, each
  /// of its layers is looked at.
  static List<Path> of(Session session, List<String> disks) {
    return DiskHost.of(session.varve()).files(disks.stream().map(DiskAddress::parseDisk).toList());
  }

  /// A line for a disk on virtual storage; an image on external storage stays where it is.
  static List<String> lines(DiskView disk) {
    return disk.poolKind() == PoolKind.VIRTUAL
        ? List.of("  the file of %s is now %s".formatted(disk.address(), disk.file()))
        : List.of();
  }

  /// As [#lines(DiskView)], for a disk that the verb did not answer with.
  static List<String> lines(Session session, DiskAddress disk) {
    return session.json() ? List.of() : lines(session.varve().disks().show(disk.diskOnly()));
  }
}
