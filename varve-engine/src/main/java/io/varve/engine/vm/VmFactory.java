// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.vm;

import io.varve.engine.model.VmCloneChange;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/// Creates one VM from a stored definition. Each call uses its own connection to the hypervisor.
public interface VmFactory {
  /// The facts about a stored definition that a restore depends on.
  ///
  /// @param name the hypervisor's name for the VM; null if it is not a safe one
  /// @param disks the devices of its writable disks
  /// @param available those that need no restore if the definition is trusted: network disks, and
  ///   paths that exist on this host
  /// @param firmware the state that the VM has once it has started
  /// @param unnamedVariables the definition has no path for its UEFI variables
  record Summary(
      @Nullable String name,
      boolean autostart,
      List<String> disks,
      List<String> available,
      List<FirmwareStore.Kind> firmware,
      boolean unnamedVariables) {
    public Summary(
        @Nullable String name, boolean autostart, List<String> disks, List<String> available) {
      this(name, autostart, disks, available, List.of(), false);
    }
  }

  /// Reads an untrusted definition, without a connection to the hypervisor.
  Summary summarize(String definition) throws VmException;

  /// What a restore of the VM's present definition would withhold on any host.
  default List<VmCloneChange> previewWithheld() throws VmException {
    return List.of();
  }

  /// Adds the items of [VmDescription#withheld] to the stored definition, or discards them. Other
  /// edits stay. It enables an autostart that has waited for this.
  ///
  /// @param networks for the interfaces that are added, as in [NewVm#networks]
  /// @return what was changed; an item that cannot be added stays withheld
  default List<VmCloneChange> decideWithheld(boolean trust, Map<String, String> networks)
      throws VmException {
    return List.of();
  }

  /// Makes the VM start when its host boots. While a protection is withheld, that waits for
  /// [#decideWithheld].
  void enableAutostart() throws VmException;

  default void disableAutostart() throws VmException {
    throw new VmException("Varve cannot change the autostart of this kind of VM", "");
  }

  /// What [#define] would change or drop. Changes nothing, and does not need the disks' files.
  ///
  /// @throws VmException if [#define] would refuse
  List<VmCloneChange> preview(NewVm vm) throws VmException;

  /// The networks and bridges that would keep the VM from starting.
  ///
  /// @param vm what [#define] will store; null for the definition that is stored now
  default List<VmNetwork.Fault> networkFaults(@Nullable NewVm vm) throws VmException {
    return List.of();
  }

  /// Records that the VM's disks were restored, so that no earlier save of a VM with its identity
  /// counts for [StoredVm#isSavedToFile]. Idempotent.
  default void supersedeSave() throws VmException {}

  /// The drives with a local file in an untrusted definition. Empty unless this driver can give a
  /// VM that definition.
  default Optional<List<VmDisk>> drives(String definition) throws VmException {
    return Optional.empty();
  }

  /// What [#revert] would change. Changes nothing, and the VM may be running.
  ///
  /// @throws VmException if [#revert] would refuse
  default VmReversion.Preview previewRevert(VmReversion next) throws VmException {
    throw new VmException("Varve cannot restore the definition of this kind of VM", "");
  }

  /// Gives a VM that is off the definition of a snapshot, and the firmware state that goes with it.
  /// Idempotent.
  ///
  /// @return see [VmReversion.Preview#changes]
  default List<VmCloneChange> revert(VmReversion next) throws VmException {
    throw new VmException("Varve cannot restore the definition of this kind of VM", "");
  }

  /// Checks that the host has the media, networks and devices for the VM's next start. Changes
  /// nothing, and the VM may be running.
  ///
  /// @param next what [#revert] stores before that start; null if the definition stays
  /// @throws VmException if it lacks one
  default void checkStart(@Nullable VmReversion next) throws VmException {}

  /// Like [#checkStart], for what a start from saved memory needs in addition.
  ///
  /// @return a warning for each check that this host cannot run
  /// @throws VmException with the difference if [RunningVm#loadMemory] would refuse
  default List<String> checkResume(SavedMemory memory, @Nullable VmReversion next)
      throws VmException {
    return List.of();
  }

  default MemoryClone memoryClone() throws VmException {
    throw new VmException("Varve cannot resume a clone of this kind of VM", "");
  }

  /// Like [StoredVm#copy], for an original that no longer exists. It needs [VmCopy#snapshot], with
  /// a definition that [#drives] accepts.
  ///
  /// @param dryRun like [StoredVm#previewCopy]
  default List<VmCloneChange> copy(VmCopy copy, boolean dryRun) throws VmException {
    throw new VmException("Varve cannot clone this kind of VM without its original", "");
  }

  /// Copies the VM's files into place and stores its definition. If it is interrupted before the
  /// definition is stored, it can be repeated.
  ///
  /// @return what was changed or dropped
  /// @throws VmException if the name is taken, or if files would be replaced under a running VM
  List<VmCloneChange> define(NewVm vm) throws VmException;

  /// Like [#define], for disks whose backing file may be unavailable for a while. A request that
  /// fails pauses the guest, which does not see the error.
  void definePausing(NewVm vm) throws VmException;

  /// Adds the error policy of [#definePausing] to these disks of the stored definition.
  default void pauseOnDiskErrors(List<String> devices) throws VmException {
    throw new VmException("Varve cannot change the error policy of this kind of VM", "");
  }

  /// Undoes what [#definePausing] has added to the stored definition.
  void resetErrorPolicy(NewVm vm) throws VmException;

  /// Retries the failed requests of a guest that a disk error has paused. Does nothing otherwise.
  void resumeAfterDiskError() throws VmException;

  /// Lets the VM's process, and no other unprivileged user, connect to a socket.
  void grantAccess(Path socket) throws VmException;

  default VmImages images() throws VmException {
    throw new VmException("Varve cannot write to the images of this kind of VM", "");
  }

  /// Sets those links down in the stored definition that share a network with one of some other
  /// VMs, if that is running.
  ///
  /// @param others the [VmIdentity#id] of each
  /// @return the command that connects all links that are down now; null if there are none
  default @Nullable String disconnectFrom(List<String> others) throws VmException {
    return null;
  }

  /// Deletes the memory that the VM's next start would restore.
  default void discardManagedSave() throws VmException {}

  /// What is known of a running guest.
  ///
  /// @param answers its agent has answered
  /// @param connected it has a network interface whose link is up
  record Presence(List<String> addresses, boolean answers, boolean connected) {}

  /// @throws VmException if the VM is off, or nothing could ever show that its guest has started
  default Presence presence() throws VmException {
    throw new VmException("Varve cannot watch this kind of VM start", "");
  }

  /// Starts the VM unless it is running or paused.
  ///
  /// @throws VmException if a protection is withheld
  void start() throws VmException;

  /// The memory that the guest of an untrusted definition starts with.
  default long memoryBytes(String definition) throws VmException {
    return 0;
  }

  /// Starts a network with the name in this factory's address. It connects its VMs to nothing but
  /// each other, and is not stored.
  default void startIsolatedNetwork() throws VmException {
    throw new VmException("Varve cannot create a network for this kind of VM", "");
  }

  /// Removes the network of [#startIsolatedNetwork], if it exists.
  default void stopIsolatedNetwork() throws VmException {}

  /// Runs the VM without access to the host's networks until its guest has booted, and removes it.
  /// Nothing is defined, and the VM ends with this process at the latest.
  BootTest.Result boot(NewVm vm, BootTest test) throws IOException;
}
