// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.disk.ChainStatus;
import io.varve.api.disk.Disk;
import io.varve.api.disk.DiskOperations;
import io.varve.api.disk.ShowChain;
import io.varve.api.pool.PoolKind;
import io.varve.api.vm.RevertedVm;
import io.varve.engine.DiskAddress;
import java.util.List;

/// Reports the new active layer of a disk. A VM that is started with the old path would write into
/// a snapshot.
final class NewFile {
  private NewFile() {}

  /// One line on virtual storage. An image on external storage keeps its path.
  static List<String> lines(String disk, PoolKind kind, String file) {
    return kind == PoolKind.VIRTUAL
        ? List.of("  the file of %s is now %s".formatted(disk, file))
        : List.of();
  }

  static List<String> lines(Disk disk) {
    return lines(disk.address(), disk.poolKind(), disk.file());
  }

  static List<String> lines(RevertedVm reverted) {
    return reverted.activeFiles().entrySet().stream()
        .filter(each -> !reverted.unchangedDisks().contains(each.getKey()))
        .flatMap(each -> lines(each.getKey(), PoolKind.VIRTUAL, each.getValue()).stream())
        .toList();
  }

  /// For a disk that is not in the command's result.
  static List<String> lines(Session session, DiskAddress disk) {
    if (session.json()) {
      return List.of();
    }
    ChainStatus chain =
        session.call(
            DiskOperations.SHOW_CHAIN, new ShowChain(disk.pool(), disk.disk(), null, false));
    return lines(chain.disk(), chain.poolKind(), chain.file());
  }
}
