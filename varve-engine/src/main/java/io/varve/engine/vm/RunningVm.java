// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.vm;

import java.util.List;
import org.jspecify.annotations.Nullable;

/// A VM, as one verb talks to it. Nothing is remembered between verbs: what the VM has is asked
/// each time.
///
/// **Answers.** [VmException] says that the order was refused and nothing of it was done.
/// [NoAnswerException] says that it may have been carried out all the same: the caller looks at the
/// image locks of the files and never repeats the order.
///
/// **Threads.** One at a time.
public interface RunningVm extends AutoCloseable {
  /// What the VM does now.
  VmState state() throws VmException;

  /// Its disks with a file on this host, in the VM's own order; those without a medium are left
  /// out.
  List<VmDisk> disks() throws VmException;

  /// Its remaining disks. Every disk that has a medium is in exactly one of [#disks()], [#served()]
  /// and this list; a driver lists a disk here if it does not understand the source.
  default List<NonFileDisk> nonFileDisks() throws VmException {
    return List.of();
  }

  /// True if it was about to open a disk when it was asked for [#disks()], which lack that disk.
  default boolean isOpening() {
    return false;
  }

  /// How many layers a disk of it may have. QEMU nests its calls as deep as the chain, and version
  /// 10 ends with a full stack at some 900.
  default int mostLayers() {
    return 800;
  }

  /// Less than [#mostLayers] if this version of the hypervisor may fail on deeper chains. Varve
  /// warns about those and does not refuse them.
  default int safeLayers() throws VmException {
    return mostLayers();
  }

  /// The number of layers that count against [#mostLayers] regardless of merges. libvirt keeps
  /// every layer that a disk has had since the VM started. Zero if merged layers are released.
  default int countedLayers(VmDisk disk) throws VmException {
    return 0;
  }

  /// True if [#switchTo] makes the old layers durable after the switch, while the guest goes on.
  /// Else the caller flushes them before, so that the guest need not wait for that.
  default boolean flushesBehind() {
    return false;
  }

  /// Makes the VM write into new layers from now on: all at one instant, or none. Each file is an
  /// empty overlay on the file that the disk has now, complete and durable; it stays byte for byte
  /// as it is. Where memory is asked for, it is of the same instant.
  ///
  /// The guest's file systems are thawed when this returns, however it ends.
  SwitchOutcome switchTo(List<NewLayer> layers, SwitchOrder order) throws VmException;

  /// Puts other contents under the VM's disks and starts the guest anew, as its reset button does.
  /// The files are layers that nobody has written to. After a call that was cut short it is made
  /// again, with the same layers.
  ///
  /// @throws VmException also where this kind of VM can only be stopped and started
  void restartOn(List<NewLayer> layers) throws VmException;

  /// Finishes a call of [#restartOn] that was cut short, except that a VM that ran before it stays
  /// paused until [#recover].
  default void standOn(List<NewLayer> layers) throws VmException {
    restartOn(layers);
  }

  /// Makes the VM open the chain beneath a disk again, so that it lets go of files that were
  /// deleted. Returns false, having changed nothing, where only the VM's next start does that.
  ///
  /// @param base the newest layer's base as its header names it now, null if it has none
  boolean lookAgain(VmDisk disk, @Nullable String base) throws VmException;

  /// Lets go of layers that were made for [#switchTo] and are not in use, after a verb that was cut
  /// short. Thaws the guest where that verb had frozen it, and lets a VM go on that it had stopped.
  ///
  /// After a switch with memory this comes first, without layers, and then the look at the image
  /// locks: a VM whose memory was just saved has none until it goes on.
  ///
  /// @param thaw the verb was to freeze the guest
  void recover(List<NewLayer> unused, boolean thaw) throws VmException;

  /// The files that its stored definition and its managed save name. While the VM runs, they may
  /// differ from [#disks()].
  default List<DiskReference> references() throws VmException {
    return state() == VmState.OFF
        ? disks().stream().map(disk -> new DiskReference(disk, false, List.of())).toList()
        : List.of();
  }

  /// Null unless its next start restores saved memory. [#state()] is [VmState#OFF] then, and
  /// [#disks()] are those of the saved guest.
  default @Nullable ManagedSave managedSave() throws VmException {
    return null;
  }

  /// Null if the VM is identified by its address alone.
  default @Nullable VmIdentity identity() throws VmException {
    return null;
  }

  /// Points the [#references()] to these disks at the new layers, without backing files. Does
  /// nothing for a VM that has no stored definition.
  void moved(List<NewLayer> layers) throws VmException;

  /// Its disks that come from a server of ours, which [#disks] lacks.
  default List<ServedDisk> served() throws VmException {
    return List.of();
  }

  /// False if a request to one of [#served] fails at once when its connection has ended.
  default boolean waitsForServer() throws VmException {
    return true;
  }

  /// True if requests to [#served] disks alone have paused it, and not for lack of space. [#resume]
  /// repeats them.
  default boolean isPausedByServer() throws VmException {
    return false;
  }

  /// Tells a server of disks that they are in use, by a guest that may not have connected yet.
  ///
  /// @param disks by name
  default void keep(List<String> disks) throws VmException {
    throw notReached();
  }

  /// Takes the disks back to a snapshot and lets their guest begin anew, all by itself.
  ///
  /// @param vm its name in Varve's list
  /// @param keepAs the snapshot that keeps what each disk is now, or null
  /// @return false if the caller does that, by [#restartOn]
  default boolean revert(String vm, String snapshot, @Nullable String keepAs) throws VmException {
    return false;
  }

  /// Stops its processors. All that the guest has written is flushed then.
  default void pause() throws VmException {
    throw notReached();
  }

  /// Starts the guest anew, as its reset button does. A VM that is paused stays so.
  default void reset() throws VmException {
    throw notReached();
  }

  /// Lets the processors go on.
  default void resume() throws VmException {
    throw notReached();
  }

  /// Makes sure that the guest runs, that its agent answers, and that nothing is frozen yet.
  /// [Freeze#end] must follow.
  default Freeze freeze() throws VmException {
    throw notReached();
  }

  /// Thaws the guest's file systems, and waits some seconds at most.
  ///
  /// @return true if none is frozen now; false if the order is to be repeated
  default boolean thaw() throws VmException {
    throw notReached();
  }

  private static VmException notReached() {
    return new VmException("the guest of this VM cannot be reached", "Shut the VM down.");
  }

  /// Gives a disk from the server to the guest that runs. Does nothing where the guest has it from
  /// there already. It is the device that [#stored] has for it, if there is one.
  ///
  /// @return what the VM calls the device
  /// @throws VmException if the guest does not get it, with the reason
  default String plug(GivenDisk disk) throws VmException {
    throw new VmException(
        "this kind of VM gets its disks when it starts", "Start it with what varve attach prints.");
  }

  /// Asks the guest to let go of such a disk, and waits for that.
  ///
  /// @return what the VM called the device; null if the guest does not have it from the server
  /// @throws VmException if the guest keeps it
  default @Nullable String unplug(GivenDisk disk) throws VmException {
    return null;
  }

  /// The definition that its program keeps, or null if there is none.
  default @Nullable StoredVm stored() throws VmException {
    return null;
  }

  /// Its orders for snapshots inside the images of its disks.
  ///
  /// @throws VmException if this kind of VM takes no such orders
  InsideSnapshots inside() throws VmException;

  /// The program with its version, such as `QEMU 10.0.2`.
  String program() throws VmException;

  /// What has to be the same for a state with memory to go on: the command line, or the definition.
  String definition() throws VmException;

  /// Small files that belong to the VM's state beside its disks, where they lie on this host. A VM
  /// that is off has those of its stored definition.
  List<VmFile> files() throws VmException;

  /// Lets the VM go on where it was when its memory was saved. Its disks are what they were at that
  /// instant, in the files that [#disks()] gives.
  ///
  /// @throws VmException if it cannot, with the way that leads there; also if the VM differs from
  ///   what it was then, with what differs. Nothing was changed
  void goOn(SavedMemory memory) throws VmException;

  /// Ends the connection; the VM goes on. Idempotent.
  @Override
  void close();
}
