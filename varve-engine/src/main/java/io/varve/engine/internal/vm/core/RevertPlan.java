// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.core;

import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.VarveException;
import io.varve.engine.internal.access.machine.Machine;
import io.varve.engine.internal.access.machine.MachineDisk;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.model.ExcludedDisk;
import io.varve.engine.vm.VmRollbacks.Effect;
import io.varve.engine.vm.VmRollbacks.Spec;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// What a revert of a VM does, or why it is refused. It is a pure function of the VM, the snapshot
/// and the request, and the preview and the execution both use it.
///
/// | VM | request | steps |
/// |---|---|---|
/// | any | resume or definition | `KEEP`, `POWER_OFF`, `REVERT`, `DEFINE`, `RESUME` or `START`, as needed |
/// | off | other | `REVERT` |
/// | running, to a compute snapshot | no restart | `LOAD` |
/// | running and defined; with firmware state, served with a generation ID, or keeping a compute snapshot | restart | `POWER_OFF`, `REVERT`, `START` |
/// | running on files | restart | `SWITCH` |
/// | running on served disks that all have the snapshot | restart | `SERVER_RESET` |
/// | running, any other | restart | `KEEP` if requested, `POWER_OFF`, `REVERT`, `START` |
///
/// @param machine restricted to the disks that have the snapshot
/// @param steps empty if it is refused
record RevertPlan(Machine machine, List<Step> steps, @Nullable VarveException refusal) {
  enum Step {
    /// Pauses the guest, and takes a snapshot of the current state.
    KEEP,
    POWER_OFF,
    /// Reverts disks that no program has open.
    REVERT,
    /// Restores the stored definition.
    DEFINE,
    /// Boots the guest.
    START,
    /// Starts the guest from the saved memory.
    RESUME,
    /// The hypervisor reopens the reverted disks, and resets the guest.
    SWITCH,
    /// The server reverts the disks, and resets the guest.
    SERVER_RESET,
    /// The hypervisor loads a compute snapshot with its memory.
    LOAD
  }

  /// The facts about the snapshot that a plan depends on.
  ///
  /// @param disks the VM's disks that have it
  /// @param others the VM's other disks
  /// @param othersInDefinition those of them that its definition names
  /// @param detached disks that have it, and that the VM no longer has
  /// @param hasFirmware it or the VM has UEFI variables or TPM state
  /// @param hasGenerationId the running guest has one
  /// @param isCompute it is a compute snapshot
  record Target(
      String name,
      List<ResolvedDisk> disks,
      List<ResolvedDisk> others,
      List<ResolvedDisk> othersInDefinition,
      List<String> detached,
      boolean hasMemory,
      boolean hasDefinition,
      boolean hasFirmware,
      boolean hasGenerationId,
      boolean isCompute) {}

  static RevertPlan of(Machine machine, Target target, Spec request) {
    List<ExcludedDisk> omitted = new ArrayList<>();
    for (ResolvedDisk disk : target.others) {
      omitted.add(
          new ExcludedDisk("", disk.address() + ", which is not part of the snapshot", true));
    }
    for (String disk : target.detached) {
      omitted.add(new ExcludedDisk("", disk + ", which the VM no longer has", true));
    }
    Machine covered = machine.restrictedTo(target.disks, omitted);
    try {
      machine.requireNotSaved();
      boolean loads = target.isCompute && machine.runs() && target.hasMemory;
      List<Step> steps =
          request.definition() || (request.resume() && !loads)
              ? restore(machine, target, request)
              : revert(covered, target, request);
      return new RevertPlan(covered, steps, null);
    } catch (RefusedException | NotFoundException e) {
      return new RevertPlan(covered, List.of(), e);
    }
  }

  /// Throws the refusal, if there is one.
  void requireAllowed() {
    if (refusal != null) {
      throw refusal;
    }
  }

  Effect effect() {
    if (refusal != null) {
      return Effect.REFUSED;
    }
    return switch (steps.getLast()) {
      case RESUME, LOAD -> Effect.RESUME;
      case START, SWITCH, SERVER_RESET -> Effect.RESTART;
      case KEEP, POWER_OFF, REVERT, DEFINE -> Effect.NONE;
    };
  }

  private static List<Step> revert(Machine vm, Target target, Spec request) {
    if (!vm.runs()) {
      return List.of(Step.REVERT);
    }
    if (target.hasGenerationId && !vm.defined()) {
      throw Machine.generationIdRefusal(vm.name(), target.name);
    }
    if (!request.restart() && target.isCompute) {
      if (!target.hasMemory) {
        throw noMemoryToLoad(vm.name(), target.name);
      }
      vm.requireForMemory("Reboot the guest from the snapshot with --restart.");
      return List.of(Step.LOAD);
    }
    if (!request.restart()) {
      throw new RefusedException(
          ProblemCode.VM_RUNS,
          "VM '" + vm.name() + "' is running, and a revert requires a shutdown or a restart",
          ("Shut it down, or reboot it from the snapshot (--restart). To inspect the snapshot"
                  + " instead: varve clone fast %s@%s NEW.")
              .formatted(target.disks.getFirst().address(), target.name));
    }
    // The server resets a guest only if it reverts all its disks, and no other writer reverts any.
    boolean oneWriter =
        vm.isServed()
            ? target.others.isEmpty()
            : vm.writtenBy(MachineDisk.Writer.SERVER, target.disks).isEmpty();
    if (oneWriter || target.isCompute) {
      // Only a new QEMU reads the firmware state and the generation ID. libvirt would save the
      // memory with a compute snapshot of the running VM.
      boolean needsPowerOff =
          target.hasFirmware
              || (target.hasGenerationId && vm.isServed())
              || (target.isCompute && request.keepAs() != null);
      if (needsPowerOff && vm.defined()) {
        // As in a switch, the revert itself keeps the old state.
        return List.of(Step.POWER_OFF, Step.REVERT, Step.START);
      }
      return List.of(vm.isServed() ? Step.SERVER_RESET : Step.SWITCH);
    }
    if (!vm.defined()) {
      throw new RefusedException(
          ProblemCode.VM_RUNS,
          ("VM '%s' is not defined in libvirt, so it can be restarted only if all its disks are"
                  + " part of the snapshot, and are all served or all files")
              .formatted(vm.name()),
          "Shut the VM down, then run: varve vm revert " + vm.name() + "@" + target.name);
    }
    return whileOff(vm, request);
  }

  /// A revert that restores the definition, or memory from a file.
  private static List<Step> restore(Machine vm, Target target, Spec request) {
    if (target.isCompute) {
      throw refusal(
          "%s@%s is a compute snapshot: only the running VM can load its memory, and its definition cannot be restored"
              .formatted(vm.name(), target.name),
          "Omit --resume and --restore-definition. A running guest resumes from the snapshot's"
              + " memory, if it has any.");
    }
    if (!vm.defined()) {
      throw refusal(
          "VM '" + vm.name() + "' is not defined in libvirt, so Varve cannot start it",
          "Shut it down, revert it without options, then see: varve vm resume --help");
    }
    if (vm.runs() && !request.resume() && !request.restart()) {
      throw new RefusedException(
          ProblemCode.VM_RUNS,
          "VM '"
              + vm.name()
              + "' is running, and its definition can be restored only while it is off",
          "Shut it down, or add --restart or --resume.");
    }
    if (request.resume() && !target.hasMemory) {
      throw refusal(
          "no memory was saved with %s@%s".formatted(vm.name(), target.name),
          "Revert only the disks, and reboot the guest if it is running: varve vm revert %s@%s --restart"
              .formatted(vm.name(), target.name));
    }
    if (!target.hasDefinition) {
      throw noDefinition(vm.name(), target.name);
    }
    requireSameDisks(vm.name(), target, request);
    if (request.resume()) {
      vm.requireForMemory("Boot the guest instead, with --restart.");
    }
    return whileOff(vm, request);
  }

  private static List<Step> whileOff(Machine vm, Spec request) {
    List<Step> steps = new ArrayList<>();
    if (vm.runs() && request.keepAs() != null) {
      steps.add(Step.KEEP);
    }
    if (vm.runs()) {
      steps.add(Step.POWER_OFF);
    }
    steps.add(Step.REVERT);
    if (request.definition()) {
      steps.add(Step.DEFINE);
    }
    if (request.resume() || vm.runs()) {
      steps.add(request.resume() ? Step.RESUME : Step.START);
    }
    return List.copyOf(steps);
  }

  /// A restored definition drops disks that were added later. It must not refer to a layer of a
  /// disk that is not reverted, because that layer is frozen by now.
  private static void requireSameDisks(String vm, Target target, Spec request) {
    if (!target.detached.isEmpty()) {
      throw refusal(
          "VM '%s' no longer has %s, which is part of @%s"
              .formatted(vm, String.join(", ", target.detached), target.name),
          "Attach it again, or revert without --resume and --restore-definition.");
    }
    for (ResolvedDisk disk : target.others) {
      boolean hadIt = target.othersInDefinition.contains(disk);
      if (hadIt || !request.definition()) {
        throw refusal(
            "%s is not part of %s@%s".formatted(disk.address(), vm, target.name),
            hadIt
                ? "Revert without --resume and --restore-definition."
                : "Remove it from the VM, which --restore-definition does.");
      }
    }
  }

  static RefusedException noMemoryToLoad(String vm, String snapshot) {
    return new RefusedException(
        ProblemCode.VM_RUNS,
        "VM '%s' is running, and @%s has no memory to resume the guest from"
            .formatted(vm, snapshot),
        "Shut it down first, or reboot it from the snapshot with --restart.");
  }

  static NotFoundException noDefinition(String vm, String snapshot) {
    return new NotFoundException(
        ProblemCode.FILE_NOT_FOUND,
        "no definition was stored with %s@%s, or this user may not read it".formatted(vm, snapshot),
        "Only snapshots of the whole VM store one.");
  }

  private static RefusedException refusal(String reason, String cure) {
    return new RefusedException(ProblemCode.VM_REFUSED, reason, cure);
  }
}
