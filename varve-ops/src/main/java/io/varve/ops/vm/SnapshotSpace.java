// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.vm;

import io.varve.api.disk.Account;
import io.varve.api.vm.VmSnapshotSpace;
import io.varve.engine.DiskAddress;
import io.varve.engine.model.SnapshotKind;
import io.varve.engine.model.VmSnapshotView;
import io.varve.engine.model.VmView;
import io.varve.ops.OperationContext;
import io.varve.ops.disk.Accounts;
import io.varve.ops.machine.VmResults;
import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;

/// Sums the space of a VM's snapshots over their disks.
final class SnapshotSpace {
  private final Accounts accounts;
  private final Set<String> read = new LinkedHashSet<>();

  private SnapshotSpace(OperationContext context) {
    accounts = new Accounts(context);
  }

  /// Leaves out a snapshot unless all its parts can be measured.
  static List<VmSnapshotSpace> of(VmView vm, OperationContext context) {
    SnapshotSpace space = new SnapshotSpace(context);
    List<String> attached = VmResults.disksInPools(vm);
    List<VmSnapshotSpace> all = new ArrayList<>();
    for (VmSnapshotView snapshot : vm.snapshots()) {
      Set<String> disks = new LinkedHashSet<>(attached);
      snapshot.excluded().forEach(disks::remove);
      disks.addAll(snapshot.detached());
      space.sum(snapshot, disks).ifPresent(all::add);
    }
    return all;
  }

  private Optional<VmSnapshotSpace> sum(VmSnapshotView snapshot, Set<String> disks) {
    // The memory of a compute snapshot is inside its image.
    long allocated = snapshot.kind() == SnapshotKind.COMPUTE ? 0 : snapshot.memoryBytes();
    Long freed = allocated;
    int parts = 0;
    for (String disk : disks) {
      if (read.add(disk)) {
        accounts.addFamily(DiskAddress.parseDisk(disk));
      }
      Account part = accounts.get(disk + "@" + snapshot.name());
      if (part != null) {
        parts++;
        allocated += part.allocatedBytes();
        Long own = part.freedIfDeletedBytes();
        freed = freed == null || own == null ? null : Long.valueOf(freed + own);
      } else if (snapshot.problem() == null || accounts.get(disk) == null) {
        // Only an incomplete snapshot may be missing from a readable disk.
        return Optional.empty();
      }
    }
    return parts == 0
        ? Optional.empty()
        : Optional.of(new VmSnapshotSpace(snapshot.name(), allocated, freed));
  }
}
