// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.view;

import io.varve.engine.DiskAddress;
import io.varve.engine.model.DeleteOutcome;
import io.varve.engine.model.DeletePreview;
import io.varve.engine.model.VmDeleteSpec;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Deletes whole VMs, and recovers them during the grace period of their disks. Thread-safe.
public interface VmTrash {
  /// The grace period of a VM with a snapshot that a user has taken, unless one is given.
  Duration DEFAULT_GRACE = Duration.ofHours(24);

  /// What a delete does besides deleting the VM's disks.
  ///
  /// @param recoverableFor zero if the VM cannot be recovered
  /// @param obstacle why it does not get the [#DEFAULT_GRACE], as a clause; otherwise null
  /// @param undefines its definition is deleted
  /// @param domainStays it has a definition that is not deleted
  /// @param files its UEFI variables and TPM state, if they stay where they are
  /// @param formerDisks the addresses of the disks that stay because they have left the VM
  /// @param clones the addresses of the disks that are backed by its snapshots
  /// @param lostDevices its devices whose disks are already deleted
  record Plan(
      Duration recoverableFor,
      @Nullable String obstacle,
      boolean undefines,
      boolean domainStays,
      List<Path> files,
      List<String> formerDisks,
      List<String> clones,
      List<String> lostDevices) {}

  record Result(Plan plan, Map<DiskAddress, DeleteOutcome> disks) {}

  /// A deleted VM whose disks all still exist.
  ///
  /// @param disks their addresses before the delete, by id
  /// @param expendable it has the default grace period, which ends early if space is short
  record Deleted(
      UUID id, String name, Instant until, Map<UUID, String> disks, boolean expendable) {}

  Plan plan(String vm, VmDeleteSpec spec);

  /// Like [io.varve.engine.Vms#previewDelete(String)].
  Map<DiskAddress, DeletePreview> preview(String vm, VmDeleteSpec spec);

  /// See [io.varve.engine.Vms#delete(String, VmDeleteSpec)].
  Result delete(String vm, VmDeleteSpec spec);

  /// Those whose grace period ends first come first.
  List<Deleted> list();

  /// The deleted VM that [#recover] would select: the last one of that name, if no VM has it.
  ///
  /// @throws io.varve.engine.RefusedException if the delete of the VM of that name was interrupted
  Optional<Deleted> find(String name);

  /// Undeletes the disks of a VM and registers it, without defining its domain. An interrupted call
  /// can be repeated.
  ///
  /// @return the addresses of its disks
  List<String> recover(Deleted vm);

  /// Ends the grace period of a VM's disks.
  void discard(Deleted vm);
}
