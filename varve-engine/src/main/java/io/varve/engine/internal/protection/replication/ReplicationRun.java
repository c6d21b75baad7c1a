// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.replication;

import io.varve.engine.BusyException;
import io.varve.engine.CancelledException;
import io.varve.engine.Copies;
import io.varve.engine.DiskAddress;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.Schedules;
import io.varve.engine.VarveException;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.protection.replication.source.FollowedSources;
import io.varve.engine.internal.protection.replication.source.ReplicationState;
import io.varve.engine.internal.protection.replication.source.SourceGroup;
import io.varve.engine.internal.protection.replication.source.SourceSnapshots;
import io.varve.engine.internal.protection.schedule.EngineServices;
import io.varve.engine.internal.protection.schedule.HookRunner;
import io.varve.engine.internal.store.lifecycle.MirrorRow;
import io.varve.engine.internal.store.lifecycle.TransferPin;
import io.varve.engine.internal.store.pool.EngineCall;
import io.varve.engine.internal.store.pool.Fence;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.state.VmStates;
import io.varve.engine.internal.store.tree.Beneath;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.model.CopyOutcome;
import io.varve.engine.model.Keep;
import io.varve.engine.model.Schedule;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.model.VmDiskView;
import io.varve.engine.model.VmView;
import io.varve.engine.replica.BackupTarget;
import io.varve.engine.replica.Replicas;
import io.varve.engine.view.VmSchedules;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// One `replica send`, or the replication step of one upkeep. Each VM is snapshotted at most once,
/// also if its disks go to several destinations. Once it is configured, several threads may send
/// through it, each over its own connection.
final class ReplicationRun implements Copies.Run {
  /// A transfer may wait for hours, and its VM may get another disk meanwhile.
  private static final Duration MAX_VM_AGE = Duration.ofMinutes(1);

  private final ReplicationDependencies dependencies;
  private final EngineServices services;
  private final StateIndex stateIndex;
  private final VmSchedules schedules;
  private final Set<String> selected = ConcurrentHashMap.newKeySet();
  private final Copies.Snapshotting policy;

  /// By the address of the group's first disk.
  private final Map<String, SourceSnapshots.Selection> selections = new ConcurrentHashMap<>();

  private @Nullable Boolean memory;
  private boolean takeOver;
  private @Nullable Map<String, VmView> vmsByDisk;
  private long listedNanos;
  private @Nullable Set<String> dailyDisks;
  private @Nullable List<Schedule> storedSchedules;
  private HookRunner hooks = HookRunner.NONE;
  private Replicas.Settings settings = (_, _) -> null;

  /// @param selected addresses of all disks that the run replicates
  ReplicationRun(
      ReplicationDependencies dependencies,
      EngineServices services,
      VmSchedules schedules,
      List<String> selected,
      Copies.Snapshotting policy) {
    this.dependencies = dependencies;
    this.services = services;
    this.schedules = schedules;
    this.selected.addAll(selected);
    this.stateIndex = new StateIndex(new VmStates(dependencies.context())::all);
    this.policy = policy;
  }

  @Override
  public void useHooks(Schedules.Hooks given, Consumer<String> failures) {
    hooks = new HookRunner(given, failures);
  }

  @Override
  public void includeMemory(boolean include) {
    memory = include;
  }

  void includeSettings(Replicas.Settings given) {
    settings = given;
  }

  @Override
  public void takeOver() {
    takeOver = true;
  }

  @Override
  public void send(
      Copies.Connection connection,
      List<String> disks,
      @Nullable String as,
      String to,
      Copies.Listener listener) {
    if (!(connection instanceof Sender sender)) {
      throw new IllegalArgumentException("the connection does not come from Copies.connect");
    }
    eachBatch(
        disks,
        to,
        listener,
        (batch, pin) -> new GroupTransfer(sender, batch, pin, as, to).run(listener));
  }

  /// See [io.varve.engine.replica.Replicas#backUp].
  void backUp(List<String> disks, String to, BackupTarget target, Copies.Listener listener) {
    eachBatch(
        disks,
        to,
        listener,
        (batch, pin) -> {
          try {
            Problems.guard(() -> backUp(batch.group, pin, to, target)).forEach(listener::sent);
          } catch (CancelledException e) {
            throw e;
          } catch (VarveException e) {
            batch.members.forEach(disk -> listener.failed(disk.address(), e));
          }
        });
  }

  private List<CopyOutcome> backUp(
      SourceGroup group, TransferPin pin, String to, BackupTarget target) throws IOException {
    GroupBackup backup =
        new GroupBackup(dependencies, services, stateIndex, group, to, takeOver, settings);
    backup.prepare();
    SourceSnapshots snapshots = snapshotsOf(group);
    SourceSnapshots.Selection selection =
        snapshots.pin(pin, to, () -> select(group, snapshots, to));
    List<CopyOutcome> outcomes =
        backup.store(selection, snapshots, pin, target, offloadedRule(group.vm()));
    VarveException noSnapshot = selection.failure();
    if (noSnapshot != null) {
      throw GroupTransfer.stale(noSnapshot);
    }
    Optional<RefusedException> incomplete = snapshots.incomplete(selection, policy(group));
    if (incomplete.isPresent()) {
      throw incomplete.get();
    }
    return outcomes;
  }

  private SourceSnapshots snapshotsOf(SourceGroup group) {
    boolean manual = policy != Copies.Snapshotting.UNLESS_SCHEDULED;
    return new SourceSnapshots(dependencies.context(), services, group, manual, storedSchedules());
  }

  private SourceSnapshots.Selection select(SourceGroup group, SourceSnapshots snapshots, String to)
      throws IOException {
    String key = group.disks().getFirst().address();
    SourceSnapshots.Selection selection = selections.get(key);
    if (selection == null || !snapshots.isUsable(selection, to)) {
      selection = snapshots.select(policy(group), hooks);
      selections.put(key, selection);
    }
    return selection;
  }

  /// See [Replicas#groups].
  List<Replicas.Group> groups(List<String> disks, String to, Copies.Listener listener) {
    ReplicationState state = new ReplicationState(dependencies.context());
    List<Replicas.Group> groups = new ArrayList<>();
    for (Batch batch : batches(disks, listener)) {
      List<ResolvedDisk> unsent =
          batch.members.stream().filter(disk -> state.base(disk, to) == null).toList();
      groups.add(
          new Replicas.Group(
              batch.group.vm(),
              batch.members.stream().map(ResolvedDisk::address).toList(),
              !unsent.isEmpty(),
              unsent.stream().flatMap(disk -> originals(disk).stream()).toList()));
    }
    return groups;
  }

  private List<Batch> batches(List<String> disks, Copies.Listener listener) {
    Map<String, ResolvedDisk> left = new LinkedHashMap<>();
    for (String disk : disks) {
      try {
        ResolvedDisk found = dependencies.resolver().disk(DiskAddress.parseDisk(disk));
        left.put(found.address(), found);
      } catch (VarveException e) {
        listener.failed(disk, e);
      }
    }
    selected.addAll(left.keySet());
    List<Batch> batches = new ArrayList<>();
    while (!left.isEmpty()) {
      ResolvedDisk first = left.values().iterator().next();
      try {
        SourceGroup group = SourceGroup.of(dependencies.resolver(), first, vmOf(first), selected);
        List<ResolvedDisk> members = new ArrayList<>();
        for (ResolvedDisk disk : group.disks()) {
          if (left.remove(disk.address()) != null) {
            members.add(disk);
          }
        }
        members.sort(Comparator.comparingLong(this::cloneDepth));
        batches.add(new Batch(group, members));
      } catch (VarveException e) {
        left.remove(first.address());
        listener.failed(first.address(), e);
      }
    }
    // The replica of a fast clone is cloned from that of its original.
    batches.sort(Comparator.comparingLong(batch -> cloneDepth(batch.members.getLast())));
    return batches;
  }

  private void eachBatch(
      List<String> disks,
      String to,
      Copies.Listener listener,
      BiConsumer<Batch, TransferPin> transfer) {
    List<Batch> batches = batches(disks, listener);
    for (Batch batch : batches) {
      try (TransferPin pin = new TransferPin()) {
        transfer.accept(batch, pin);
      }
    }

    List<ResolvedDisk> sent = batches.stream().flatMap(batch -> batch.members.stream()).toList();
    try {
      new FollowedSources(dependencies.context(), services, schedules).publishMissing(sent, to);
    } catch (IOException | VarveException e) {
      dependencies
          .context()
          .warn("other homes do not see that the replicas at " + to + " are followed", e);
    }
  }

  /// @throws VarveException if the disk was not replicated
  CopyOutcome sendOne(Sender sender, DiskAddress disk, String as, String to) {
    List<CopyOutcome> outcomes = new ArrayList<>();
    send(
        sender,
        List.of(disk.toString()),
        as,
        to,
        new Copies.Listener() {
          @Override
          public void sent(CopyOutcome outcome) {
            outcomes.add(outcome);
          }

          @Override
          public void failed(String disk, VarveException why) {
            throw why;
          }
        });
    return outcomes.getFirst();
  }

  private synchronized @Nullable VmView vmOf(ResolvedDisk disk) {
    if (vmsByDisk == null || System.nanoTime() - listedNanos > MAX_VM_AGE.toNanos()) {
      Map<String, VmView> index = new HashMap<>();
      for (VmView vm : services.vms().list()) {
        vm.disks().stream()
            .map(VmDiskView::disk)
            .filter(Objects::nonNull)
            .forEach(address -> index.putIfAbsent(address, vm));
      }
      vmsByDisk = index;
      listedNanos = System.nanoTime();
    }
    return vmsByDisk.get(disk.address());
  }

  /// The run's policy for one group. Received snapshots count as scheduled ones, and so may those
  /// of a schedule that has ended, so only a schedule that is in force is waited for.
  private synchronized Copies.Snapshotting policy(SourceGroup group) {
    if (policy != Copies.Snapshotting.UNLESS_SCHEDULED) {
      return policy;
    }
    if (isPulledBySchedule(group)) {
      return Copies.Snapshotting.NEVER;
    }
    if (dailyDisks == null) {
      dailyDisks = Problems.guard(() -> EngineCall.withCachedRows(() -> schedules.dailyDisks()));
    }
    return dailyDisks.containsAll(group.disks().stream().map(ResolvedDisk::address).toList())
        ? policy
        : Copies.Snapshotting.IF_CHANGED;
  }

  /// A transfer must not repeat a pull that has failed, or read a VM more often than its schedule.
  private boolean isPulledBySchedule(SourceGroup group) {
    VmView vm = group.vm();
    ResolvedDisk first = group.disks().getFirst();
    return vm != null
        && MirrorRow.of(dependencies.context(), first.disk()).isPresent()
        && Stream.of(
                ScheduleSubject.vm(vm.name()), ScheduleSubject.pool(first.poolDir().row().name()))
            .flatMap(subject ->
                storedSchedules().stream().filter(each -> each.subject().equals(subject)))
            .findFirst()
            .filter(schedule -> !schedule.keep().isNone())
            .isPresent();
  }

  private synchronized List<Schedule> storedSchedules() {
    if (storedSchedules == null) {
      storedSchedules = schedules.stored();
    }
    return storedSchedules;
  }

  /// What a VM relies on its destinations to keep; [Keep#NONE] unless it offloads.
  private synchronized Keep offloadedRule(@Nullable VmView vm) {
    if (vm == null) {
      return Keep.NONE;
    }
    return storedSchedules().stream()
        .filter(each -> each.history().offload() && each.subject().name().equals(vm.name()))
        .map(each -> Objects.requireNonNullElse(each.history().limit(), each.keep()))
        .findFirst()
        .orElse(Keep.NONE);
  }

  private long cloneDepth(ResolvedDisk disk) {
    return originals(disk).size();
  }

  /// The addresses of the other disks that a disk is backed by.
  private List<String> originals(ResolvedDisk disk) {
    return dependencies
        .context()
        .read(tx ->
            Beneath.of(tx, disk.disk()).stream()
                .map(SnapshotRow::disk)
                .distinct()
                .flatMap(id -> tx.disk(id).stream())
                .map(row -> new ResolvedDisk(disk.poolDir(), row).address())
                .toList());
  }

  /// @param members the disks of the group that go to this destination
  private record Batch(SourceGroup group, List<ResolvedDisk> members) {}

  private interface Step {
    void run(String disk, DiskTransfer transfer) throws IOException;
  }

  /// Replicates one group to one destination.
  private final class GroupTransfer {
    private final Sender sender;
    private final SourceGroup group;
    private final SourceSnapshots snapshots;
    private final Map<String, DiskTransfer> transfers = new LinkedHashMap<>();
    private final Map<String, VarveException> failures = new LinkedHashMap<>();
    private final String to;
    private final TransferPin pin;
    private final boolean renamed;
    private final FormerDisks former;
    private SourceSnapshots.@Nullable Selection pinned;
    private SourceGeneration generation = SourceGeneration.NONE;

    GroupTransfer(Sender sender, Batch batch, TransferPin pin, @Nullable String as, String to) {
      this.pin = pin;
      this.sender = sender;
      this.group = batch.group;
      this.to = to;
      this.renamed = as != null;
      this.former = new FormerDisks(dependencies, services, stateIndex, sender, group, to);
      this.snapshots = snapshotsOf(group);
      for (ResolvedDisk disk : batch.members) {
        String name = as == null ? disk.disk().name() : as;
        transfers.put(
            disk.address(), new DiskTransfer(dependencies, services, sender, disk, name, to));
      }
    }

    void run(Copies.Listener listener) {
      together(() ->
          generation =
              GenerationNegotiation.negotiate(
                  dependencies.context(), group, transfers.values(), takeOver));
      each((_, transfer) -> transfer.open(generation));
      each((disk, transfer) -> transfer.send(selection().snapshots().get(disk)));
      if (!failures.isEmpty()) {
        String cause = failures.keySet().iterator().next();
        transfers.keySet().forEach(disk -> failures.putIfAbsent(disk, heldBack(cause)));
      }
      // A restore would pass over a snapshot without its state, to one that may be much older.
      together(
          new StateTransfer(dependencies.context(), stateIndex, sender, transfers.values(), false)
              ::sendCurrent);
      VmView vm = group.vm();
      each((_, transfer) -> transfer.finish(vm == null ? "" : vm.name()));
      List<String> warnings = new ArrayList<>(group.leftOut());
      if (vm != null && !generation.isSuperseded()) {
        together(() -> sendSettings(vm));
      }
      sendRest(warnings);
      pin.close();
      SourceSnapshots.Selection selection = pinned;
      VarveException noSnapshot = selection == null ? null : selection.failure();
      if (noSnapshot != null) {
        transfers.keySet().forEach(disk -> failures.putIfAbsent(disk, stale(noSnapshot)));
      }
      List<UUID> jobs =
          failures.isEmpty() || generation.isSuperseded() ? cleanUp(warnings) : List.of();
      if (selection != null) {
        together(() ->
            snapshots
                .incomplete(selection, policy(group))
                .ifPresent(why -> transfers.keySet().forEach(disk -> failures.put(disk, why))));
      }
      former
          .failure()
          .ifPresent(why -> transfers.keySet().forEach(disk -> failures.putIfAbsent(disk, why)));
      if (generation.isSuperseded()) {
        VarveException refusal =
            generation.refusal(
                group,
                transfers.values().iterator().next().name(),
                to,
                failures.values().stream().findFirst().orElse(null));
        transfers.keySet().forEach(disk -> failures.put(disk, refusal));
      }
      if (selection != null) {
        warnings.addAll(selection.warnings());
      }
      for (Map.Entry<String, DiskTransfer> each : transfers.entrySet()) {
        VarveException failure = failures.get(each.getKey());
        if (failure != null) {
          listener.failed(each.getKey(), failure);
          continue;
        }
        // Warnings and jobs that concern the whole group are reported only once.
        each.getValue().warn(warnings);
        listener.sent(each.getValue().outcome(selection != null && selection.upToDate(), jobs));
        warnings.clear();
        jobs = List.of();
      }
    }

    private void sendSettings(VmView vm) throws IOException {
      String text = settings.of(vm, to);
      if (text != null) {
        for (DiskTransfer transfer : transfers.values()) {
          transfer.sendSettings(text);
        }
      }
    }

    /// Sends memory, the older VM states and the other branches. The current branch is complete
    /// before these begin, so that they cannot delay or prevent its backup.
    private void sendRest(List<String> warnings) {
      Boolean chosen = memory;
      if (chosen != null) {
        transfers.values().forEach(transfer -> transfer.setMemory(chosen));
      }
      List<DiskTransfer> all = new ArrayList<>(transfers.values());
      StateTransfer states =
          new StateTransfer(
              dependencies.context(),
              stateIndex,
              sender,
              all,
              transfers.values().stream().anyMatch(DiskTransfer::sendsMemory));
      Fence.Action complete =
          () -> {
            if (!renamed && !generation.isSuperseded()) {
              former.send(transfers.values(), ReplicationRun.this::vmOf, selected, takeOver);
              all.retainAll(transfers.values());
              all.addAll(former.transfers());
            }
            states.run();
          };
      together(complete);
      each((_, transfer) -> transfer.sendBranches());
      together(complete);
      warnings.addAll(former.warnings());
      together(() ->
          transfers.values().forEach(each -> each.recordDeliveries(offloadedRule(group.vm()))));
      warnings.addAll(states.warnings());
    }

    /// Runs a step that concerns all disks, unless one has failed. If it fails, they all do.
    private void together(Fence.Action step) {
      try {
        if (failures.isEmpty()) {
          sender.guard(() -> {
            step.run();
            return true;
          });
        }
      } catch (CancelledException e) {
        throw e;
      } catch (VarveException e) {
        transfers.keySet().forEach(disk -> failures.put(disk, e));
      }
    }

    /// Runs a step for each disk that has not failed yet.
    private void each(Step step) {
      transfers.forEach((disk, transfer) -> {
        try {
          if (!failures.containsKey(disk)) {
            sender.guard(() -> {
              step.run(disk, transfer);
              return true;
            });
          }
        } catch (CancelledException e) {
          throw e;
        } catch (VarveException e) {
          failures.put(disk, e);
        }
      });
    }

    private SourceSnapshots.Selection selection() throws IOException {
      if (pinned == null) {
        pinned = snapshots.pin(pin, to, () -> select(group, snapshots, to));
      }
      return pinned;
    }

    private List<UUID> cleanUp(List<String> warnings) {
      try {
        return Problems.guard(() -> snapshots.deleteUnneeded(generation.isSuperseded()));
      } catch (VarveException e) {
        warnings.add("the snapshots of earlier transfers stay until the next run: " + e.reason());
        return List.of();
      }
    }

    private static VarveException heldBack(String cause) {
      return new RefusedException(
          ProblemCode.CONFLICT,
          "the replica was not moved to the new snapshot, because %s of the same VM failed"
              .formatted(cause),
          "Fix that disk's problem and send again.");
    }

    private static VarveException stale(VarveException cause) {
      String reason =
          "only existing snapshots were sent, because no new one could be taken: " + cause.reason();
      return cause instanceof BusyException
          ? new BusyException(cause.code(), reason, cause.cure(), cause)
          : new RefusedException(cause.code(), reason, cause.cure(), cause);
    }
  }
}
