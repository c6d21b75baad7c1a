// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.restore;

import io.varve.engine.internal.access.machine.RegisteredVm;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.replica.ReplicaDisk;
import io.varve.engine.replica.ReplicaInventory;
import io.varve.engine.replica.ReplicaState;
import io.varve.engine.vm.VmImages;
import java.io.IOException;
import java.util.Optional;
import java.util.UUID;

/// Finds a registered VM in the source of a restore over it.
final class BackedUpDomain {
  private BackedUpDomain() {}

  /// A backup also belongs to the VM whose domain it records, under whichever id it is stored.
  static ReplicaVm find(RestoreTarget.Attempt attempt, RegisteredVm vm, UUID id)
      throws IOException {
    ReplicaInventory inventory = attempt.inventory();
    UUID stored = id;
    if (attempt.archive() != null && vm.hasDefinition() && vm.id() != null) {
      for (ReplicaDisk disk : inventory.disks().stream().limit(1).toList()) {
        UUID other = disk.vmId();
        if (other != null && !other.equals(id) && isOfDomain(attempt, vm)) {
          stored = other;
        }
      }
    }
    return ReplicaVm.withId(inventory, attempt.spec(), stored);
  }

  private static boolean isOfDomain(RestoreTarget.Attempt attempt, RegisteredVm vm)
      throws IOException {
    VmImages images = VmConnector.factory(vm.guestAddress()).images();
    for (ReplicaState state : attempt.inventory().states()) {
      String definition = StoredMachine.definition(attempt.reader(), state);
      if (definition == null || !images.uuidOf(definition).equals(Optional.ofNullable(vm.id()))) {
        return false;
      }
    }
    return !attempt.inventory().states().isEmpty();
  }
}
