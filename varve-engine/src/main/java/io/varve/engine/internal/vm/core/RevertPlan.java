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
import io.varve.engine.vm.VmReversion;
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
/// | any | resume, or the definition is replaced | `KEEP`, `POWER_OFF`, `REVERT`, `DEFINE`, `RESUME` or `START`, as needed |
/// | off | other | `REVERT` |
/// | running, to a compute snapshot | no restart | `LOAD` |
/// | running and defined; with firmware state, served with a generation ID, or keeping a compute snapshot or further disks | restart | `POWER_OFF`, `REVERT`, `START` |
/// | running on files | restart | `SWITCH` |
/// | running on served disks that all have the snapshot | restart | `SERVER_RESET` |
/// | running, any other | restart | `KEEP` if requested, `POWER_OFF`, `REVERT`, `START` |
///
/// @param machine restricted to the disks that have the snapshot
/// @param steps empty if it is refused
/// @param definition see [Target#definition]
record RevertPlan(
    Machine machine,
    List<Step> steps,
    @Nullable VarveException refusal,
    DefinitionRevert.@Nullable Planned definition,
    KeptDisks kept) {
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
  /// @param disks those that are reverted, including those that the VM gets back
  /// @param others the VM's other disks
  /// @param detached disks that have it, and that the VM no longer has
  /// @param hasFirmware it or the VM has UEFI variables or TPM state
  /// @param hasGenerationId the running guest has one
  /// @param isCompute it is a compute snapshot
  /// @param definition what the VM gets; null if it keeps its own
  record Target(
      String name,
      List<ResolvedDisk> disks,
      List<ResolvedDisk> others,
      List<String> detached,
      boolean hasMemory,
      boolean hasDefinition,
      boolean hasFirmware,
      boolean hasGenerationId,
      boolean isCompute,
      DefinitionRevert.@Nullable Planned definition,
      KeptDisks kept) {
    boolean differs() {
      return definition != null && definition.preview().differs();
    }

    boolean hasReturningDisks() {
      return definition != null && !definition.returning().isEmpty();
    }
  }

  static RevertPlan of(Machine machine, Target target, Spec request) {
    List<ExcludedDisk> omitted = new ArrayList<>();
    for (ResolvedDisk disk : target.others) {
      String why =
          DefinitionRevert.isLeftOut(machine, disk)
              ? ", which is left out of reverts"
              : ", which is not part of the snapshot";
      omitted.add(new ExcludedDisk("", disk.address() + why, true));
    }
    for (String disk : target.detached) {
      omitted.add(new ExcludedDisk("", disk + ", which the VM no longer has", true));
    }
    Machine covered = machine.restrictedTo(target.disks, omitted);
    try {
      machine.requireNotSaved();
      if (target.disks.isEmpty()) {
        throw refusal(
            "VM '%s' has no disk that a revert to @%s would change"
                .formatted(machine.name(), target.name),
            "Attach a disk of the snapshot, without snapshot='no'.");
      }
      boolean loads = target.isCompute && machine.runs() && target.hasMemory;
      boolean defines = request.definition() || target.differs();
      List<Step> steps =
          defines || (request.resume() && !loads)
              ? restore(machine, target, request, defines)
              : revert(covered, target, request);
      return new RevertPlan(covered, steps, null, target.definition, target.kept);
    } catch (RefusedException | NotFoundException e) {
      return new RevertPlan(covered, List.of(), e, null, KeptDisks.NONE);
    }
  }

  /// What [Step#DEFINE] stores; null if the plan lacks that step.
  @Nullable VmReversion next() {
    return definition != null && steps.contains(Step.DEFINE) ? definition.reversion() : null;
  }

  /// The disks that the revert changes or takes a snapshot of.
  List<ResolvedDisk> touched(Spec spec) {
    List<ResolvedDisk> all = new ArrayList<>(machine.found());
    if (spec.keepAs() != null) {
      all.addAll(kept.disks());
    }
    return all;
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
      throw needsRestart(vm, target);
    }
    // The server resets a guest only if it reverts all its disks, and no other writer reverts any.
    boolean oneWriter =
        vm.isServed()
            ? target.others.isEmpty()
            : vm.writtenBy(MachineDisk.Writer.SERVER, target.disks).isEmpty();
    if (oneWriter || target.isCompute) {
      // Only a new QEMU reads the firmware state and the generation ID. libvirt would save the
      // memory with a compute snapshot of the running VM. A switch keeps only the disks it reverts.
      boolean needsPowerOff =
          target.hasFirmware
              || (target.hasGenerationId && vm.isServed())
              || (request.keepAs() != null && (target.isCompute || !target.kept.disks().isEmpty()));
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
    return whileOff(vm, target, request, false);
  }

  private static RefusedException needsRestart(Machine vm, Target target) {
    return new RefusedException(
        ProblemCode.VM_RUNS,
        "VM '" + vm.name() + "' is running, and a revert requires a shutdown or a restart",
        ("Shut it down, or reboot it from the snapshot (--restart). To inspect the snapshot"
                + " instead: varve clone fast %s@%s NEW.")
            .formatted(target.disks.getFirst().address(), target.name));
  }

  /// A revert that restores the definition, or memory from a file.
  private static List<Step> restore(Machine vm, Target target, Spec request, boolean defines) {
    if (target.isCompute && defines && vm.runs() && !request.restart() && target.hasMemory) {
      throw refusal(
          "%s@%s is a compute snapshot, whose memory cannot be loaded while its definition is restored"
              .formatted(vm.name(), target.name),
          "Boot the guest with --restart, or load the memory with --keep-definition.");
    }
    if (target.isCompute && request.resume()) {
      throw refusal(
          "%s@%s is a compute snapshot: only the running VM can load its memory"
              .formatted(vm.name(), target.name),
          "Omit --resume. A running guest resumes from the snapshot's memory, if it has any.");
    }
    if (!vm.defined()) {
      throw refusal(
          "VM '" + vm.name() + "' is not defined in libvirt, so Varve cannot start it",
          "Shut it down, revert it without options, then see: varve vm resume --help");
    }
    if (vm.runs() && !request.resume() && !request.restart()) {
      throw needsRestart(vm, target);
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
    if (request.resume()) {
      requireSameDisks(vm, target, defines);
    }
    return whileOff(vm, target, request, defines);
  }

  private static List<Step> whileOff(Machine vm, Target target, Spec request, boolean defines) {
    List<Step> steps = new ArrayList<>();
    // Otherwise the revert itself keeps the old state, also that of the disks that return.
    if (vm.runs() && request.keepAs() != null && !target.isCompute && !target.hasReturningDisks()) {
      steps.add(Step.KEEP);
    }
    if (vm.runs()) {
      steps.add(Step.POWER_OFF);
    }
    steps.add(Step.REVERT);
    if (defines) {
      steps.add(Step.DEFINE);
    }
    if (request.resume() || vm.runs()) {
      steps.add(request.resume() ? Step.RESUME : Step.START);
    }
    return List.copyOf(steps);
  }

  /// A guest resumes only with the disks that it had, and only if all of them are reverted.
  private static void requireSameDisks(Machine vm, Target target, boolean defines) {
    String boot = "Boot the guest instead, with --restart.";
    if (defines && target.definition != null) {
      List<String> unreverted = target.definition.preview().unreverted();
      if (!unreverted.isEmpty()) {
        throw refusal(
            "VM '%s' writes to disks that cannot be reverted with its memory: %s"
                .formatted(vm.name(), String.join(", ", unreverted)),
            boot);
      }
      return;
    }
    if (!target.detached.isEmpty()) {
      throw refusal(
          "VM '%s' no longer has %s, which is part of @%s"
              .formatted(vm.name(), String.join(", ", target.detached), target.name),
          "Attach it again, or omit --keep-definition.");
    }
    if (!target.others.isEmpty()) {
      throw refusal(
          "%s is not reverted with %s@%s"
              .formatted(target.others.getFirst().address(), vm.name(), target.name),
          "Remove it from the VM. " + boot);
    }
    vm.requireForMemory(boot);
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
