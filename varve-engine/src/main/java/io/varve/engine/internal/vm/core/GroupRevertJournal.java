// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.core;

import io.varve.engine.BusyException;
import io.varve.engine.DiskAddress;
import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import io.varve.engine.VarveException;
import io.varve.engine.internal.access.job.OperationRunner;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.access.machine.VmSession;
import io.varve.engine.internal.store.journal.Intent;
import io.varve.engine.internal.store.journal.Journal;
import io.varve.engine.internal.store.journal.JournaledOperation;
import io.varve.engine.internal.store.journal.RevertTargets;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.PoolLocks;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmFactory;
import io.varve.engine.vm.VmGoneException;
import io.varve.engine.vm.VmState;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// The journal entries of a [GroupRevert], one for each VM, in a family without disks.
///
/// Recovery never discards data, and never lets guests run in mixed states:
///
/// | disks | recovery |
/// |---|---|
/// | none has changed | starts or resumes the guests, and deletes the entries |
/// | all are reverted | the same |
/// | other | fails, until the revert is repeated |
public record GroupRevertJournal(
    Context context, Journal journal, OperationRunner operations, VmConnector connector)
    implements JournaledOperation {
  static final String NAME = RevertTargets.OPERATION;

  /// @param position in the request
  /// @param keep the name that the user gave to the replaced state
  /// @param undo the name of that state otherwise; null if it is not kept
  /// @param layers the active layers of `disks` before the revert. Empty for a revert to a compute
  ///   snapshot, which does not replace them
  /// @param active the VM was running or paused, so it is started if it is off in the end
  /// @param running the guest is resumed if it is paused in the end
  /// @param autostart libvirt's autostart is suspended until the end
  /// @param reverted all members are reverted: the commit point
  record Member(
      String vm,
      long position,
      String snapshot,
      @Nullable String keep,
      @Nullable String undo,
      boolean discard,
      boolean restart,
      boolean definition,
      boolean keepDefinition,
      boolean trusted,
      List<UUID> disks,
      List<UUID> layers,
      boolean active,
      boolean running,
      boolean autostart,
      boolean reverted) {
    /// The snapshot that has the replaced state, or null.
    @Nullable String keptAs() {
      return keep == null ? undo : keep;
    }

    Member committed() {
      return new Member(
          vm,
          position,
          snapshot,
          keep,
          undo,
          discard,
          restart,
          definition,
          keepDefinition,
          trusted,
          disks,
          layers,
          active,
          running,
          autostart,
          true);
    }
  }

  /// A revert that is running or was interrupted.
  record Pending(PoolDirectory poolDir, UUID family, List<Member> members) {
    Pending with(List<Member> others) {
      return new Pending(poolDir, family, others);
    }

    List<String> vms() {
      return members.stream().map(Member::vm).toList();
    }

    Optional<Member> member(String vm) {
      return members.stream().filter(each -> each.vm.equals(vm)).findFirst();
    }

    boolean isCommitted() {
      return members.stream().allMatch(Member::reverted);
    }

    String snapshot() {
      return members.getFirst().snapshot;
    }

    String command() {
      Member it = members.getFirst();
      return "varve vm revert %s@%s".formatted(String.join(",", vms()), it.snapshot)
          + (it.restart ? " --restart" : "")
          + (it.keep == null ? "" : " --keep-as " + it.keep)
          + (it.discard ? " --discard" : "")
          + (it.definition ? " --restore-definition" : "")
          + (it.keepDefinition ? " --keep-definition" : "")
          + (it.trusted ? " --trust-definition" : "");
    }

    BusyException unfinished() {
      return new BusyException(
          ProblemCode.BUSY,
          "the revert of %s to @%s is unfinished".formatted(String.join(",", vms()), snapshot()),
          "Leave the guests paused or off, and continue it: " + command());
    }
  }

  @Override
  public String name() {
    return NAME;
  }

  @Override
  public boolean reachesOut() {
    return true;
  }

  @Override
  public boolean locksOtherFamilies() {
    return true;
  }

  /// Leaves out the VMs that have been deleted since.
  private List<Pending> all() throws IOException {
    List<Pending> all = new ArrayList<>();
    for (Journal.Stored<Member> stored : journal.stored(this, Member.class)) {
      List<Member> members = new ArrayList<>();
      for (Member member : stored.intents()) {
        if (context.rows().isRestricted() || connector.catalog().find(member.vm).isPresent()) {
          members.add(member);
        }
      }
      members.sort(Comparator.comparingLong(Member::position));
      all.add(new Pending(stored.poolDir(), stored.family(), members));
    }
    return all;
  }

  /// The reverts that include one of these VMs.
  List<Pending> of(List<String> vms) throws IOException {
    return all().stream().filter(each -> !Collections.disjoint(each.vms(), vms)).toList();
  }

  Optional<Pending> find(UUID family) throws IOException {
    return all().stream().filter(each -> each.family.equals(family)).findFirst();
  }

  /// The caller holds the lock of its family.
  void store(Pending revert) throws IOException {
    journal.replace(this, new Journal.Stored<>(revert.poolDir, revert.family, revert.members));
  }

  @Override
  public @Nullable VarveException interrupted(UUID family) throws IOException {
    return find(family)
        .filter(each -> !each.members.isEmpty())
        .map(Pending::unfinished)
        .orElse(null);
  }

  @Override
  public void recover(PoolDirectory poolDir, Intent intent, boolean crashed) throws IOException {
    Pending revert = find(intent.family()).orElseThrow();
    if (!revert.isCommitted() && hasChanged(revert)) {
      throw revert.unfinished();
    }
    end(revert)
        .forEach((vm, why) -> context.warn("VM '%s' stays off after a revert".formatted(vm), why));
  }

  /// False only if every member provably has the disks that it had before.
  boolean hasChanged(Pending revert) {
    for (Member member : revert.members) {
      List<DiskAddress> disks = disks(member);
      // Locking the disks recovers their own revert.
      if (disks.size() < member.disks.size()
          || member.layers.isEmpty()
          || !operations.onDisks(disks, found -> member.layers.containsAll(activeLayers(found)))) {
        return true;
      }
    }
    return false;
  }

  static List<UUID> activeLayers(List<ResolvedDisk> disks) {
    return disks.stream().map(disk -> disk.disk().activeLayer()).toList();
  }

  private List<DiskAddress> disks(Member member) {
    List<ResolvedDisk> disks = DisksById.find(context, member.disks);
    if (disks.size() < member.disks.size() && context.rows().isRestricted()) {
      throw new BusyException(
          ProblemCode.BUSY,
          "the caller has no access to a pool of a VM that is being reverted",
          "Use a token that includes all pools of the VMs.");
    }
    return disks.stream().map(disk -> DiskAddress.parse(disk.address())).toList();
  }

  /// Starts or resumes the guests, and deletes the entries. Those stay if a VM does not answer.
  ///
  /// @return the VMs that failed to start. A retry would fail again, and block every command on
  ///   them
  Map<String, VarveException> end(Pending revert) throws IOException {
    Map<String, VarveException> failures = new LinkedHashMap<>();
    revert.members.forEach(this::disks);
    for (Member member : revert.members) {
      context.step(NAME, "start");
      setAutostart(member, true);
      if (resume(member, revert) == VmState.OFF && member.active) {
        try {
          VmConnector.factory(connector.catalog().require(member.vm).guestAddress()).start();
        } catch (VmException e) {
          failures.put(member.vm, Problems.of(e));
        }
      }
      connector.view().invalidate(member.vm);
    }
    context.step(NAME, "end");
    store(revert.with(List.of()));
    return failures;
  }

  /// A host that reboots must not start some members at the old state and some at the new one.
  void setAutostart(Member member, boolean on) throws IOException {
    try {
      if (member.autostart) {
        VmFactory factory =
            VmConnector.factory(connector.catalog().require(member.vm).guestAddress());
        if (on) {
          factory.enableAutostart();
        } else {
          factory.disableAutostart();
        }
      }
    } catch (VmGoneException | NotFoundException e) {
      context.warn("VM '%s' is gone, and with it its autostart".formatted(member.vm), e);
    }
  }

  /// Returns the state before; null if there is no guest to resume or to boot.
  private @Nullable VmState resume(Member member, Pending revert) throws IOException {
    try (VmSession guest = connector.hypervisor(member.vm)) {
      VmState state = guest.vm().state();
      if (state == VmState.PAUSED && member.running) {
        guest.vm().resume();
      }
      return state == VmState.OFF && guest.vm().managedSave() != null ? null : state;
    } catch (VmGoneException | NotFoundException _) {
      return null;
    } catch (VmException e) {
      throw new BusyException(
          ProblemCode.BUSY,
          "%s, because VM '%s' does not answer: %s"
              .formatted(revert.unfinished().reason(), member.vm, e.getMessage()),
          "Remove the cause, then run: " + revert.command(),
          e);
    }
  }

  /// Refuses to revert one member to the group's snapshot, which would leave the others behind.
  void requireNotPartOf(String vm, String snapshot) throws IOException {
    for (Pending revert : of(List.of(vm))) {
      if (revert.members.size() > 1 && revert.snapshot().equals(snapshot)) {
        throw revert.unfinished();
      }
    }
  }

  /// Refuses to treat several members as one state while only some of them may be reverted.
  void requireNotMixed(List<String> vms) throws IOException {
    for (Pending revert : of(vms)) {
      if (!revert.isCommitted() && revert.vms().stream().filter(vms::contains).count() > 1) {
        throw revert.unfinished();
      }
    }
  }

  /// Takes a VM out of an interrupted revert, so that the others can do without it.
  void leave(String vm) throws IOException {
    for (Pending found : of(List.of(vm))) {
      try (PoolLocks.Held _ = context.locks().exclusive(found.poolDir, found.family)) {
        Pending revert = find(found.family).orElse(null);
        if (revert != null && revert.member(vm).isPresent()) {
          setAutostart(revert.member(vm).orElseThrow(), true);
          store(revert.with(revert.members.stream().filter(each -> !each.vm.equals(vm)).toList()));
          context
              .config()
              .progress()
              .warning(
                  "VM '%s' has left the unfinished revert to @%s, which will not start or resume it"
                      .formatted(vm, revert.snapshot()));
        }
      }
    }
  }
}
