// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.core;

import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.VarveException;
import io.varve.engine.internal.access.job.JobCollector;
import io.varve.engine.internal.access.machine.Machine;
import io.varve.engine.internal.access.machine.VmSession;
import io.varve.engine.internal.store.journal.Steps;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.PoolLocks;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.tree.DiskChanges;
import io.varve.engine.internal.store.tree.FreeNames;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.vm.core.GroupRevertJournal.Member;
import io.varve.engine.internal.vm.core.GroupRevertJournal.Pending;
import io.varve.engine.internal.vm.core.RevertPlan.Step;
import io.varve.engine.internal.vm.core.VmRollbacksImpl.Planner;
import io.varve.engine.model.Consistency;
import io.varve.engine.model.VmStatus;
import io.varve.engine.model.VmView;
import io.varve.engine.view.Undo;
import io.varve.engine.view.VmGroups;
import io.varve.engine.vm.VmRollbacks.Effect;
import io.varve.engine.vm.VmRollbacks.Outcome;
import io.varve.engine.vm.VmRollbacks.Spec;
import io.varve.engine.vm.VmState;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// One run of a revert of several VMs, which is new or continues an interrupted one.
///
/// All guests are paused, all VMs are reverted, and only then does any guest run. A VM that needs a
/// new QEMU is powered off here and reverted offline, because its own revert, and the recovery of
/// that, would start it. A repeat reverts every member again, so no progress is recorded apart from
/// the commit point in the [GroupRevertJournal].
final class GroupRevert {
  /// @param spec with the name under which this run keeps the member's state
  private record Planned(Machine machine, RevertPlan plan, Spec spec, Member member) {
    boolean powersOff() {
      return plan.steps().contains(Step.POWER_OFF)
          || (plan.steps().contains(Step.SWITCH) && machine.defined());
    }
  }

  private final Context context;
  private final VmsImpl vms;
  private final VmRollbacksImpl rollbacks;
  private final GroupRevertJournal journal;
  private final String snapshot;
  private final Map<String, String> targets;
  private final List<String> names;
  private final Spec spec;
  private final Map<String, VmGroups.Reverted> results = new HashMap<>();
  private final Map<String, Undo> undos = new HashMap<>();

  /// See [VmGroups#revert].
  GroupRevert(VmsImpl vms, String snapshot, Map<String, String> targets, Spec spec) {
    this.context = vms.context();
    this.vms = vms;
    this.rollbacks = vms.rollbacks();
    this.journal = rollbacks.groups();
    this.snapshot = snapshot;
    this.targets = targets;
    this.names = List.copyOf(targets.keySet());
    this.spec = spec;
  }

  /// Resolves the members, which recovers them.
  interface Machines {
    List<Machine> resolve() throws IOException;
  }

  List<VmGroups.Reverted> run(Machines machines) throws IOException {
    Pending lock = unfinished(journal, names);
    List<Machine> resolved = null;
    if (lock == null) {
      resolved = machines.resolve();
      PoolDirectory poolDir = resolved.getFirst().found().getFirst().poolDir();
      poolDir.requirePresent();
      context.rows().requireWritable(poolDir);
      lock = new Pending(poolDir, context.newId(), List.of());
    }
    // The lock also keeps recovery from ending the revert that this one continues.
    try (PoolLocks.Held _ = context.locks().exclusive(lock.poolDir(), lock.family())) {
      Pending before = journal.find(lock.family()).orElse(lock.with(List.of()));
      if (hasReverted(before)) {
        startRest(before);
        return results(before);
      }
      Pending committed = revert(before, resolved == null ? machines.resolve() : resolved);
      end(committed);
      return results(committed);
    }
  }

  /// True if an interrupted run has done all that this one asks for, apart from starting guests.
  private boolean hasReverted(Pending before) {
    return before.vms().size() == names.size()
        && before.isCommitted()
        && before.snapshot().equals(snapshot)
        && before.members().stream()
            .allMatch(each ->
                (spec.keepAs() == null || spec.keepAs().equals(each.keep()))
                    && (!spec.definition() || each.definition())
                    && (spec.keepDefinition() || !each.keepDefinition()));
  }

  /// Ends a committed revert. Guests that it has started may have run for days, so their writes
  /// stay, and the caller must not take the result for a new revert.
  private void startRest(Pending committed) throws IOException {
    List<String> started = new ArrayList<>();
    boolean waiting = false;
    boolean written = false;
    for (Member member : committed.members()) {
      VmStatus status =
          vms.views().inspect(vms.connector().catalog().require(member.vm())).status();
      boolean runs = status == VmStatus.RUNNING;
      waiting |= member.running() ? !runs : member.active() && status == VmStatus.OFF;
      // The image of a running guest does not show whether it differs from a compute snapshot.
      boolean changed =
          member.layers().isEmpty()
              ? runs
              : isWritten(covered(member.vm(), DisksById.find(context, member.disks())));
      written |= changed;
      if (runs || changed) {
        started.add(member.vm());
      }
    }
    end(committed);
    String text =
        "the interrupted revert to @%s had reverted all disks, and the later writes of %s stay"
            .formatted(snapshot, String.join(", ", started));
    if (written && !waiting) {
      throw new RefusedException(
          ProblemCode.VM_REFUSED,
          text,
          "That revert is complete now. To revert the VMs again, repeat the command.");
    }
    if (!started.isEmpty()) {
      context.config().progress().warning(text);
    }
  }

  /// The revert that a request for these VMs continues or replaces; null if there is none.
  ///
  /// @throws io.varve.engine.BusyException if the request lacks one of its members
  static @Nullable Pending unfinished(GroupRevertJournal journal, List<String> names)
      throws IOException {
    List<Pending> found = journal.of(names);
    for (Pending each : found) {
      if (found.size() > 1 || !names.containsAll(each.vms())) {
        throw each.unfinished();
      }
    }
    return found.isEmpty() ? null : found.getFirst();
  }

  /// Returns the committed revert.
  private Pending revert(Pending before, List<Machine> machines) throws IOException {
    try (GroupPause pause = new GroupPause(context)) {
      List<Planned> plans = new ArrayList<>();
      String name = spec.keepsByDefault() ? undoName(machines, before) : spec.keepAs();
      for (Machine machine : machines) {
        plans.add(plan(machine, before, name, pause));
      }
      Pending revert = before.with(plans.stream().map(Planned::member).toList());
      journal.store(revert);
      for (Pending other : journal.of(names)) {
        if (!other.family().equals(revert.family())) {
          journal.store(before);
          throw other.unfinished();
        }
      }
      for (Planned each : plans) {
        attempt(
            revert,
            each,
            "pause",
            () -> {
              journal.setAutostart(each.member(), false);
              pause(each);
            });
      }
      for (Planned each : plans) {
        attempt(revert, each, "revert", () -> revertMember(each));
      }
      context.step(GroupRevertJournal.NAME, "commit");
      Pending committed = revert.with(revert.members().stream().map(Member::committed).toList());
      journal.store(committed);
      return committed;
    }
  }

  /// The name under which all members keep their state if one of them has changes, so that one
  /// revert of the list undoes this one. Null if none has.
  private @Nullable String undoName(List<Machine> machines, Pending before) throws IOException {
    for (Member earlier : before.members()) {
      if (earlier.undo() != null) {
        return earlier.undo();
      }
    }
    List<ResolvedDisk> disks = new ArrayList<>();
    for (Machine machine : machines) {
      String target = target(machine.name());
      Planner planner = rollbacks.planner(machine, target, spec);
      undos.put(machine.name(), rollbacks.undo().plan(planner, machine, target, spec));
      disks.addAll(VmUndo.affected(machine, planner.keeping(null)));
    }
    return undos.values().stream().noneMatch(Undo::isNew) ? null : rollbacks.undo().freeName(disks);
  }

  /// @param name of the snapshots that keep the replaced states, or null
  private Planned plan(Machine machine, Pending before, @Nullable String name, GroupPause pause)
      throws IOException {
    String vm = machine.name();
    boolean autostart = false;
    if (machine.defined()) {
      try (VmSession guest = vms.connector().hypervisor(vm)) {
        autostart = guest.vm().autostart() != null;
      }
    }
    boolean running = false;
    if (machine.runs()) {
      try (VmSession guest = vms.connector().hypervisor(vm)) {
        // A group snapshot would resume the guest that it has paused.
        pause.add(machine, guest.vm());
        running = guest.vm().state() == VmState.RUNNING;
      }
    }
    Member earlier = before.member(vm).orElse(null);
    boolean repeats = earlier != null && name != null && name.equals(earlier.keptAs());
    String keepAs = repeats ? keepAgain(machine, Objects.requireNonNull(name)) : name;
    String undo = spec.keepsByDefault() ? name : null;
    Planner planner = rollbacks.planner(machine, target(vm), spec);
    if (keepAs != null && spec.keepsByDefault()) {
      Undo planned = rollbacks.undo().keepAs(planner, keepAs, machine, target(vm), spec);
      Undo alone = undos.get(vm);
      // A member without changes loses nothing if its state cannot be kept.
      undos.put(vm, alone == null || alone.isNew() || planned.isNew() ? planned : alone);
      undo = planned.isNew() || !keepAs.equals(name) ? name : null;
      keepAs = planned.keepAs();
    }
    Spec own = spec.keeping(keepAs);
    RevertPlan plan = rollbacks.checked(planner, machine, target(vm), own);
    List<ResolvedDisk> disks = plan.machine().found();
    List<UUID> ids = disks.stream().map(disk -> disk.disk().id()).toList();
    boolean compute = new SnapshotKinds(context).isCompute(disks, target(vm));
    List<UUID> layers = compute ? List.of() : GroupRevertJournal.activeLayers(disks);
    if (earlier != null && !earlier.reverted()) {
      layers = earlier.layers();
    }
    return new Planned(
        machine,
        plan,
        own,
        new Member(
            vm,
            names.indexOf(vm),
            snapshot,
            spec.keepAs(),
            undo,
            spec.keepAs() == null && !spec.keepsByDefault(),
            spec.restart(),
            spec.definition(),
            spec.keepDefinition(),
            spec.trusted(),
            ids,
            layers,
            (machine.runs() && machine.defined()) || (earlier != null && earlier.active()),
            running || (earlier != null && earlier.running()),
            autostart || (earlier != null && earlier.autostart()),
            false));
  }

  private String target(String vm) {
    return Objects.requireNonNull(targets.get(vm));
  }

  /// The name under which a repeat keeps a member's state; null if the first run has kept it.
  /// Somebody may have let the guest run since, and those writes get a snapshot of their own.
  private @Nullable String keepAgain(Machine machine, String name) throws IOException {
    Set<String> taken = new HashSet<>();
    vms.snapshots()
        .of(machine.name(), machine.found(), vms.snapshots().byMember())
        .forEach(each -> taken.add(each.name()));
    List<ResolvedDisk> covered = covered(machine.name(), machine.found());
    covered.forEach(disk ->
        context.read(tx -> tx.snapshots(disk.disk().id())).forEach(row -> taken.add(row.name())));
    if (!taken.contains(name)) {
      return name;
    }
    // A running guest may write until it is paused.
    if (machine.state() != VmState.RUNNING && !isWritten(covered)) {
      return null;
    }
    String other = FreeNames.derive(name, taken);
    context
        .config()
        .progress()
        .warning(
            "VM '%s' has run since @%s was taken, so its present state is kept as @%s"
                .formatted(machine.name(), name, other));
    return other;
  }

  private List<ResolvedDisk> covered(String vm, List<ResolvedDisk> disks) throws IOException {
    return vms.snapshots().coverage(vm, disks, target(vm)).disks();
  }

  /// True if a disk has been written since its last snapshot or revert.
  private boolean isWritten(List<ResolvedDisk> disks) throws IOException {
    for (ResolvedDisk disk : disks) {
      if (vms.vmRevert().unchangedSince(disk) == null && !DiskChanges.isUnchanged(context, disk)) {
        return true;
      }
    }
    return false;
  }

  private void pause(Planned it) throws IOException {
    if (it.machine.runs()) {
      try (VmSession guest = vms.connector().hypervisor(it.machine.name())) {
        if (guest.vm().state() == VmState.RUNNING) {
          guest.vm().suspend();
        }
      }
    }
  }

  private void revertMember(Planned it) throws IOException {
    String vm = it.machine.name();
    long start = System.nanoTime();
    Set<UUID> jobs = new LinkedHashSet<>();
    Outcome outcome = JobCollector.into(jobs, () -> Problems.guard(() -> revertDisks(it)));
    Duration time = Duration.ofNanos(System.nanoTime() - start);
    results.put(vm, new VmGroups.Reverted(outcome, List.copyOf(jobs), time));
  }

  private Outcome revertDisks(Planned it) throws IOException {
    String vm = it.machine.name();
    String keepAs = it.spec.keepAs();
    if (keepAs != null && it.plan.steps().contains(Step.KEEP)) {
      VmUndo.keep(vms.snapshotter(), it.machine, it.plan, it.spec);
      VmUndo.omissions(it.plan, it.spec).forEach(context.config().progress()::warning);
      keepAs = null;
    }
    if (it.powersOff()) {
      context.step(GroupRevertJournal.NAME, "power-off");
      ColdRevert.powerOff(rollbacks.connector(), vm, it.plan.touched(it.spec), new ArrayList<>());
    }
    return rollbacks.run(
        vm,
        target(vm),
        spec.keeping(keepAs),
        it.member.active() ? Consistency.CRASH : Consistency.OFF);
  }

  /// After a failure, the guests run again only if no disk has changed.
  private void attempt(Pending revert, Planned it, String step, Steps.Work work)
      throws IOException {
    try {
      context.step(GroupRevertJournal.NAME, step);
      work.run();
    } catch (IOException | VarveException e) {
      VarveException why = Problems.of(e);
      String reason = "VM '%s': %s. ".formatted(it.machine.name(), why.reason());
      if (rollBack(revert, e)) {
        throw new RefusedException(why.code(), reason + "No VM was reverted", why.cure(), e);
      }
      throw new RefusedException(
          why.code(),
          reason + "The revert is unfinished, and the guests stay paused or off",
          "%s Then continue it: %s"
              .formatted(why.cure().isEmpty() ? "Remove the cause." : why.cure(), revert.command()),
          e);
    }
  }

  /// Rolls back a revert that has failed before it changed a disk, and returns true if it has.
  private boolean rollBack(Pending revert, Exception failure) {
    try {
      if (journal.hasChanged(revert)) {
        return false;
      }
      journal
          .end(revert)
          .forEach((vm, why) -> context.warn("VM '%s' stays off".formatted(vm), why));
      return true;
    } catch (IOException | VarveException e) {
      failure.addSuppressed(e);
      return false;
    }
  }

  private void end(Pending committed) throws IOException {
    Map<String, VarveException> failures = journal.end(committed);
    if (!failures.isEmpty()) {
      VarveException first = failures.values().iterator().next();
      throw new RefusedException(
          first.code(),
          "all VMs are reverted to @%s, but %s did not start: %s"
              .formatted(snapshot, String.join(", ", failures.keySet()), first.reason()),
          first.cure(),
          first);
    }
  }

  /// The results, with the state of the guests now.
  private List<VmGroups.Reverted> results(Pending committed) throws IOException {
    List<VmGroups.Reverted> all = new ArrayList<>();
    for (String vm : names) {
      VmView now = vms.views().inspect(vms.connector().catalog().require(vm));
      VmGroups.Reverted done =
          results.getOrDefault(
              vm,
              new VmGroups.Reverted(
                  new Outcome(now, Effect.NONE, List.of(), Undo.NONE), List.of(), Duration.ZERO));
      Outcome paused = done.outcome();
      Undo undo =
          committed
              .member(vm)
              .map(Member::keptAs)
              .map(Undo::keptAs)
              .orElse(undos.getOrDefault(vm, Undo.NONE));
      rollbacks.undo().warnIfLost(vm, undos.getOrDefault(vm, Undo.NONE));
      boolean booted =
          paused.effect() == Effect.NONE && committed.member(vm).filter(Member::active).isPresent();
      all.add(
          new VmGroups.Reverted(
              new Outcome(
                  paused.vm().withStatus(now.status()),
                  booted ? Effect.RESTART : paused.effect(),
                  paused.changes(),
                  undo),
              done.jobs().stream()
                  .filter(id ->
                      context
                          .read(tx -> tx.job(id))
                          .filter(job -> !job.state().ended())
                          .isPresent())
                  .toList(),
              done.duration()));
    }
    return all;
  }
}
