// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.core;

import io.varve.engine.BusyException;
import io.varve.engine.DiskAddress;
import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import io.varve.engine.internal.access.job.OperationRunner;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.access.machine.VmSession;
import io.varve.engine.internal.store.journal.Journal;
import io.varve.engine.internal.store.journal.StepListOperation;
import io.varve.engine.internal.store.journal.Steps;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmGoneException;
import io.varve.engine.vm.VmState;
import java.io.IOException;
import java.util.List;
import java.util.UUID;

/// Recovers the entry that a group revert of Varve 0.3 wrote while it changed the disks of a paused
/// guest: the disks are recovered, and then the guest is resumed.
final class PausedChange extends StepListOperation<PausedChange.Paused> {
  record Paused(String vm, List<UUID> disks) {}

  private final OperationRunner operations;
  private final VmConnector connector;

  PausedChange(
      Context context, Journal journal, OperationRunner operations, VmConnector connector) {
    super("vm-group-change", Paused.class, context, journal);
    this.operations = operations;
    this.connector = connector;
  }

  @Override
  public boolean reachesOut() {
    return true;
  }

  @Override
  public boolean locksOtherFamilies() {
    return true;
  }

  @Override
  protected void list(Steps steps, Paused it) {
    if (steps.recovering()) {
      steps.step(null, () -> resume(it));
    }
    steps.commit(_ -> {});
  }

  private void resume(Paused it) throws IOException {
    List<DiskAddress> disks =
        DisksById.find(context, it.disks).stream()
            .map(disk -> DiskAddress.parse(disk.address()))
            .toList();
    if (disks.size() < it.disks.size() && context.rows().isRestricted()) {
      throw new BusyException(
          ProblemCode.BUSY,
          "the caller has no access to a pool of VM '%s'".formatted(it.vm),
          "Use a token that includes all pools of the VM.");
    }
    // Locking the disks recovers them.
    operations.onDisks(disks, _ -> true);
    try (VmSession guest = connector.hypervisor(it.vm)) {
      if (guest.vm().state() == VmState.PAUSED) {
        guest.vm().resume();
      }
    } catch (VmGoneException | NotFoundException _) {
      // There is no guest to resume.
    } catch (VmException e) {
      throw new BusyException(
          ProblemCode.BUSY,
          "the guest of VM '%s' may still be paused for a revert: %s"
              .formatted(it.vm, e.getMessage()),
          e.cure(),
          e);
    }
  }
}
