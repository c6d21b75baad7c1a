// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.relocate;

import io.varve.engine.BusyException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.access.machine.VmSession;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.Fence;
import io.varve.engine.internal.store.pool.FreeSpaceGuard;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.Waits;
import io.varve.engine.internal.vm.relocate.PivotRecord.Phase;
import io.varve.engine.vm.NewLayer;
import io.varve.engine.vm.NoAnswerException;
import io.varve.engine.vm.VmDisk;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmGoneException;
import io.varve.engine.vm.VmState;
import io.varve.engine.vm.VmStorage;
import io.varve.ffi.Fd;
import io.varve.image.ImageException;
import io.varve.image.LayerFormat;
import io.varve.image.chain.Chain;
import io.varve.image.chain.ChainOptions;
import io.varve.image.chain.OpenGate;
import io.varve.image.op.Progress;
import io.varve.image.op.internal.CompareOp;
import io.varve.image.storage.ImageUse;
import io.varve.image.storage.LockMode;
import io.varve.image.storage.internal.Directories;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Switches one device of a VM to another file with the same content (ADR 47).
///
/// libvirt can lose track of a pivot if its daemon crashes. The guest is therefore paused from
/// before the pivot until the journal has its result, and recovery asks QEMU's write locks:
///
/// | Locked | Result |
/// |---|---|
/// | the old file | not switched |
/// | the new file | switched |
/// | both, and libvirt has completed the pivot | switched and resumed; the old file is kept |
/// | neither | QEMU has exited; the journal decides, or else the stored definition |
/// | otherwise both, or the file that libvirt does not name | refused; nothing is deleted or resumed |
public final class Handover {
  private static final String STEPS = "handover";
  private static final Duration POLL = Duration.ofMillis(100);
  private static final int POLLS_UNTIL_ENDED = 600;

  /// The state that recovery finds.
  public enum Outcome {
    SWITCHED,
    NOT_SWITCHED,
    /// The VM has the old file, but the new one may have writes of its own and must be kept.
    DIVERGED,
    /// The VM no longer exists.
    UNKNOWN;

    public boolean mayHaveWrittenTarget() {
      return this != NOT_SWITCHED;
    }
  }

  /// @param vm its name in the catalog
  /// @param from the file that the device has before
  /// @param to a qcow2 file
  public record Device(String vm, String name, Path from, Path to) {}

  private final Context context;
  private final PivotRecord journal;
  private final String vm;
  private final String device;
  private final Path from;
  private final Path to;
  private final @Nullable Fence sourceFence;

  /// @param family has the operation's intent in this pool, and is locked by the caller. A live
  ///   restore has no intent, so it records its pause itself and does not call [#settle]
  public Handover(Context context, PoolDirectory poolDir, UUID family, Device device) {
    this(context, poolDir, family, device, null);
  }

  /// @param sourceFence allows devices that no stored definition has; see [#redirect]
  Handover(
      Context context,
      PoolDirectory poolDir,
      UUID family,
      Device device,
      @Nullable Fence sourceFence) {
    this.sourceFence = sourceFence;
    this.context = context;
    this.vm = device.vm;
    this.device = device.name;
    this.from = device.from;
    this.to = device.to;
    this.journal = new PivotRecord(context, poolDir, family, "pivot." + to.getFileName());
  }

  String vm() {
    return vm;
  }

  /// False while the guest cannot have used the new file.
  boolean hasBegunPivot() {
    return journal.phase() != Phase.COPYING;
  }

  /// @throws RefusedException unless the VM has a persistent libvirt definition
  public static VmStorage storageOf(VmSession session) throws VmException {
    VmStorage storage = session.vm().storage();
    if (storage == null || session.vm().stored() == null) {
      throw new RefusedException(
          ProblemCode.VM_REFUSED,
          "VM '%s' has no persistent libvirt definition".formatted(session.name()),
          "Make a transient domain persistent with virsh define. For plain QEMU, shut the VM down"
              + " and use varve disk adopt, varve disk export or varve disk move.");
    }
    return storage;
  }

  private static VmStorage blockJobsOf(VmSession session) throws VmException {
    VmStorage storage = session.vm().storage();
    return storage == null ? storageOf(session) : storage;
  }

  /// @throws RefusedException if a block copy cannot switch this device of the running VM
  public static void requireCopyable(VmSession session, String device) throws VmException {
    VmStorage storage = blockJobsOf(session);
    String obstacle = storage.copyObstacle(device);
    for (VmStorage.Drive drive : storage.drives()) {
      if (drive.disk().device().equals(device)
          && !drive.format().equals("qcow2")
          && PoolDirectory.layerOf(drive.disk().file()).isPresent()) {
        obstacle = "is opened as '%s', and not as a qcow2 image".formatted(drive.format());
      }
    }
    if (obstacle != null) {
      throw new RefusedException(
          ProblemCode.VM_REFUSED,
          "%s of VM '%s' %s".formatted(device, session.name(), obstacle),
          "Shut the VM down, then repeat the command.");
    }
  }

  public NewLayer asLayer(UUID id) {
    return new NewLayer(new VmDisk(device, from, true), to, id);
  }

  /// Has the hypervisor copy the device into [#to], and waits until the copy is in sync. It stays
  /// in sync until [#complete] or [#settle].
  ///
  /// @param shallow see [VmStorage#startCopy]
  public void copy(VmSession session, boolean shallow) throws IOException {
    Path folder = LayerFiles.folderOf(to);
    copy(
        session,
        shallow,
        FreeSpaceGuard.watched(context, folder, context.progress("copy " + device)));
  }

  /// Like [#copy(VmSession, boolean)], and may use the file system's reserve.
  void copy(VmSession session, boolean shallow, Progress progress) throws IOException {
    VmStorage storage = sourceFence == null ? storageOf(session) : blockJobsOf(session);
    if (VmConnector.disk(session, from).filter(disk -> disk.device().equals(device)).isEmpty()) {
      throw new VmException(
          "%s is in use, but not as %s of VM '%s'".formatted(from, device, vm),
          "Stop the program that writes to it, then repeat the command.");
    }
    if (!isWritten(from)) {
      throw new VmException(
          "VM '%s' holds no image lock on %s, so a switch could not be verified"
              .formatted(vm, from),
          "Enable QEMU's image locking, or shut the VM down first.");
    }
    requireCopyable(session, device);
    start(session, storage, shallow);
    for (int polls = 1; ; polls++) {
      VmStorage.Copy copy = ownCopy(storage);
      if (copy == null) {
        throw copyEnded();
      }
      progress.advance(copy.doneBytes(), copy.totalBytes());
      if (copy.ready()) {
        return;
      }
      Waits.pause(context.config(), polls < 10 ? POLL.dividedBy(10) : POLL);
    }
  }

  /// Some versions of QEMU lose writes that arrive while a mirror job starts. The guest is paused
  /// until the job reports its size, which it does after its initial scan.
  private void start(VmSession session, VmStorage storage, boolean shallow) throws IOException {
    boolean running = session.vm().state() == VmState.RUNNING;
    if (running) {
      flush(from);
      journal.store(Phase.COPYING, true);
      session.vm().pause();
    }
    context.step(STEPS, "start");
    try {
      storage.startCopy(device, to, shallow);
      VmStorage.Copy copy = ownCopy(storage);
      while (copy != null && !copy.ready() && copy.totalBytes() <= 1) {
        // libvirt reports a size of 1 for a job that has none yet.
        Waits.pause(context.config(), POLL.dividedBy(10));
        copy = ownCopy(storage);
      }
    } catch (IOException | RuntimeException e) {
      if (running) {
        resume(session);
      }
      throw e;
    }
    context.step(STEPS, "started");
    if (running) {
      resume(session);
    }
  }

  private VmException copyEnded() {
    return new VmException(
        "the block copy of %s of VM '%s' ended early".formatted(device, vm),
        "Check that the VM is still running and that %s has free space, then repeat the command."
            .formatted(LayerFiles.folderOf(to)));
  }

  private VmStorage.@Nullable Copy ownCopy(VmStorage storage) throws VmException {
    VmStorage.Copy copy = storage.copyOf(device);
    return copy != null && copy.target().equals(to) ? copy : null;
  }

  /// Switches the device.
  ///
  /// @param copied [#copy] was called. Otherwise the VM is off, and the caller has kept it from
  ///   opening [#from] since it filled [#to]
  public void complete(VmSession session, boolean copied) throws IOException {
    if (copied) {
      pivot(session);
    } else {
      updateDefinition(session);
      if (!isDefined(session)) {
        throw notSwitched();
      }
    }
  }

  /// After a failure the guest stays paused, and [#settle] decides.
  private void pivot(VmSession session) throws IOException {
    VmStorage storage = blockJobsOf(session);
    // QEMU would otherwise flush both files during the pause.
    flush(from);
    flush(to);
    if (ownCopy(storage) == null) {
      throw copyEnded();
    }
    boolean running = session.vm().state() == VmState.RUNNING;
    journal.store(Phase.PIVOTING, running);
    if (running) {
      session.vm().pause();
    }
    context.step(STEPS, "pivot");
    storage.endCopy(device, true);
    context.step(STEPS, "verify");
    if (!hasPivoted(session)) {
      throw notSwitched();
    }
    redirect(session);
    context.step(STEPS, "record");
    journal.store(Phase.SWITCHED, running);
    context.step(STEPS, "resume");
    if (running) {
      resume(session);
    }
    requireReleased(session);
  }

  /// A running domain names the new file only after QEMU has confirmed the pivot, so its guest uses
  /// that file even if something else still has the old one.
  private boolean hasPivoted(VmSession session) throws IOException {
    return session.vm().state() != VmState.OFF && isLive(session) && isWritten(to);
  }

  /// Keeps the operation from completing while the old file has a writer.
  private void requireReleased(VmSession session) throws IOException {
    if (isWritten(from) && !Fence.isSameFile(from, to) && hasPivoted(session)) {
      throw new BusyException(
          ProblemCode.BUSY,
          "VM '%s' continues on %s, but the previous file of %s, %s, is still open for writing"
              .formatted(vm, to, device, from),
          "End the program that has it open, or shut the VM down if that is its QEMU. Then run: "
              + doctor(),
          // As in disagreement().
          new VmException("its previous file is locked", ""));
    }
  }

  /// Keeps the VM's next start from using the old file, before the guest can write to the new one.
  /// Varve cannot edit the XML of a transient domain or of a hot-plugged disk, so it deletes the
  /// file.
  private void redirect(VmSession session) throws IOException {
    updateDefinition(session);
    if (sourceFence != null && !isStored(session)) {
      sourceFence.delete(from);
      Directories.flush(LayerFiles.folderOf(from));
    }
  }

  private static void flush(Path file) throws IOException {
    try (Fd fd = Fd.open(file, 0)) {
      fd.fdatasync();
    }
  }

  /// Clears the record afterwards, so that recovery does not end the pause of another device.
  private void resume(VmSession session) throws VmException {
    if (session.vm().state() == VmState.PAUSED) {
      session.vm().resume();
    }
    journal.store(journal.phase(), false);
  }

  private VmException notSwitched() {
    return new VmException(
        "VM '%s' did not switch %s to %s".formatted(vm, device, to), "Repeat the command.");
  }

  /// Makes the stored definition and the managed save name [#to], without backing files.
  public void updateDefinition(VmSession session) throws VmException {
    session.vm().moved(List.of(asLayer(PoolDirectory.layerOf(to).orElse(new UUID(0, 0)))));
  }

  /// Like [#updateDefinition(VmSession)], unless the VM no longer exists.
  public void updateDefinition(VmConnector connector) throws IOException {
    try (VmSession session = connector.hypervisor(vm)) {
      updateDefinition(session);
    } catch (VmGoneException _) {
      // It has no definition.
    }
  }

  private static boolean isWritten(Path file) throws IOException {
    return Files.exists(file) && ImageUse.of(file).written();
  }

  private boolean isLive(VmSession session) throws VmException {
    return session.vm().disks().stream().anyMatch(disk -> disk.file().equals(to));
  }

  private boolean isDefined(VmSession session) throws VmException {
    return isLive(session) || isStored(session);
  }

  private boolean isStored(VmSession session) throws VmException {
    return session.vm().references().stream().anyMatch(each -> each.disk().file().equals(to));
  }

  /// Waits for requests that an interrupted process has left with the hypervisor, cancels its block
  /// copy, finds out which file the VM has, and resumes a guest that the handover has paused.
  ///
  /// @throws BusyException if libvirt and QEMU disagree
  public Outcome settle(VmConnector connector) throws IOException {
    if (connector.catalog().find(vm).isEmpty()) {
      if (isWritten(to) || (hasBegunPivot() && isWritten(from))) {
        throw new BusyException(
            ProblemCode.BUSY,
            "a block copy to %s was interrupted, and its VM is not registered here".formatted(to),
            "On the VM's host, as the user who registered it, run: " + doctor());
      }
      return withoutVm();
    }
    try (VmSession session = connector.hypervisor(vm)) {
      Outcome outcome = inspect(session);
      if (outcome == Outcome.SWITCHED && journal.phase() != Phase.SWITCHED) {
        redirect(session);
      }
      if (hasBegunPivot()) {
        Phase phase =
            switch (outcome) {
              case SWITCHED -> Phase.SWITCHED;
              case NOT_SWITCHED -> Phase.COPYING;
              case DIVERGED, UNKNOWN -> Phase.PIVOTING;
            };
        journal.store(phase, journal.owesResume());
      }
      if (journal.owesResume()) {
        resume(session);
      }
      requireReleased(session);
      return outcome;
    } catch (VmGoneException e) {
      if (isWritten(to)) {
        throw disagreement(doctor(), e);
      }
      return withoutVm();
    }
  }

  private Outcome withoutVm() {
    return isCommitted() ? Outcome.SWITCHED : Outcome.UNKNOWN;
  }

  private boolean isCommitted() {
    return journal.phase() == Phase.SWITCHED
        || (sourceFence != null && hasBegunPivot() && Files.notExists(from));
  }

  private Outcome inspect(VmSession session) throws IOException {
    if (isCommitted()) {
      return Outcome.SWITCHED;
    }
    VmState state = session.vm().state();
    boolean mirrored = false;
    if (state != VmState.OFF) {
      session.vm().recover(List.of(), false);
      mirrored = ownCopy(blockJobsOf(session)) != null;
    }
    requireAgreement(session, doctor());
    if (isDefined(session)) {
      return Outcome.SWITCHED;
    }
    if (!hasBegunPivot() || mirrored || Files.notExists(to) || haveSameContent()) {
      return Outcome.NOT_SWITCHED;
    }
    context
        .config()
        .progress()
        .warning(
            ("VM '%s' keeps %s as %s. Its interrupted copy %s differs and is not deleted, because"
                    + " it has newer writes if the guest was resumed by hand during the switch")
                .formatted(vm, from, device, to.getFileName()));
    return Outcome.DIVERGED;
  }

  /// False also if that cannot be proven, as for a raw image.
  private boolean haveSameContent() throws IOException {
    try (Chain one = open(from);
        Chain other = open(to)) {
      return CompareOp.firstDifference(one, other, context.progress("compare " + device)).isEmpty();
    } catch (ImageException e) {
      context.warn("cannot compare %s with %s".formatted(from, to), e);
      return false;
    }
  }

  private static Chain open(Path file) throws IOException {
    OpenGate gate = OpenGate.confinedTo(List.of(LayerFiles.folderOf(file)));
    return Chain.open(
        file, LayerFormat.QCOW2, ChainOptions.readOnly(gate).withBaseLock(LockMode.FORCE_SHARE));
  }

  /// libvirt may report such a domain as shut off, and `virsh destroy` then has no effect.
  private BusyException disagreement(String retry, @Nullable VmException cause) throws IOException {
    String stop =
        ImageUse.holders(isWritten(to) ? to : from).stream()
            .filter(process -> process != ProcessHandle.current().pid())
            .findFirst()
            .map(process -> "kill " + process)
            .orElse("virsh destroy, or kill its process");
    return new BusyException(
        ProblemCode.BUSY,
        "libvirt and QEMU disagree whether %s of VM '%s' is %s or %s, and both files are kept"
            .formatted(device, vm, from, to),
        "Do not resume the guest. Stop QEMU (%s), run '%s', and start the VM again."
            .formatted(stop, retry),
        // A rescan keeps the intents whose recovery failed because of their VM.
        cause == null ? new VmException("its image locks contradict its definition", "") : cause);
  }

  private String doctor() {
    return "varve doctor %s --fix".formatted(journal.poolDir().row().name());
  }

  /// Cancels a remaining block copy, and checks that a paused guest may be resumed.
  ///
  /// @param retry the command that completes the operation
  /// @throws BusyException if libvirt and QEMU disagree
  public void requireAgreement(VmSession session, String retry) throws IOException {
    if (session.vm().state() != VmState.OFF) {
      try {
        cancelCopy(blockJobsOf(session));
      } catch (VmException e) {
        if (hasBegunPivot() && isWritten(to) && !(e instanceof NoAnswerException)) {
          throw disagreement(retry, e);
        }
        throw e;
      }
    }
    // A move within one file system gives a single file both names.
    if (!Fence.isSameFile(from, to)
        && isWritten(isDefined(session) ? from : to)
        && !hasPivoted(session)) {
      throw disagreement(retry, null);
    }
  }

  private void cancelCopy(VmStorage storage) throws VmException {
    for (int i = 0; i < POLLS_UNTIL_ENDED; i++) {
      VmStorage.Copy copy = ownCopy(storage);
      if (copy == null) {
        return;
      }
      if (copy.ending()) {
        Waits.pause(context.config(), POLL);
      } else {
        storage.endCopy(device, false);
      }
    }
    throw new VmException(
        "the block copy of %s of VM '%s' does not end".formatted(device, vm),
        "Check it with virsh blockjob, then repeat the command.");
  }
}
