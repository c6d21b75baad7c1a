// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.copy;

import io.varve.engine.CancelledException;
import io.varve.engine.Copies;
import io.varve.engine.DiskAddress;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.Schedules;
import io.varve.engine.VarveException;
import io.varve.engine.model.CopyOutcome;
import io.varve.engine.model.CopyView;
import io.varve.engine.replica.Destination;
import io.varve.engine.view.DirectVms;
import io.varve.engine.view.DiskPlacement;
import io.varve.engine.view.VmDirectory;
import io.varve.ops.OperationContext;
import io.varve.ops.repository.RepositoryTarget;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.time.ZoneId;
import java.time.format.DateTimeFormatter;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// The transfers of one [ReplicationRound] for VMs with direct backups. They have no snapshot to
/// send, so a repository that lacks the current backup gets a new one.
public final class DirectTransfers {

  private static final DateTimeFormatter SCHEDULED =
      DateTimeFormatter.ofPattern("'auto-'yyyy-MM-dd-HHmm");
  private static final DateTimeFormatter MANUAL =
      DateTimeFormatter.ofPattern("'copy-'yyyy-MM-dd-HHmmss");

  /// How often a VM without a schedule is backed up to a destination that upkeep follows.
  private static final Duration UNSCHEDULED = Duration.ofDays(1);

  /// A VM that fails for longer must not keep the repository from being pruned.
  private static final Duration FIRST_BACKUP = Duration.ofDays(14);

  private final OperationContext context;
  private final Copies.Snapshotting policy;
  private @Nullable Map<String, String> vmsByDisk;
  Schedules.Hooks hooks = Schedules.Hooks.NONE;
  Consumer<String> hookFailures = _ -> {};
  boolean takeOver;
  boolean followed;

  DirectTransfers(OperationContext context, Copies.Snapshotting policy) {
    this.context = context;
    this.policy = policy;
  }

  /// The VMs with direct backups, by the addresses of their disks.
  static Map<String, String> vmsByDisk(OperationContext context) {
    Map<String, String> all = new HashMap<>();
    for (VmDirectory.Listing vm : context.internals().vmDirectory().list()) {
      if (context.internals().mirrors().placement(vm.name()) == DiskPlacement.DIRECT) {
        vm.disks().forEach(disk -> all.put(disk, vm.name()));
      }
    }
    return all;
  }

  private synchronized @Nullable String vmOf(String disk) {
    if (vmsByDisk == null) {
      vmsByDisk = vmsByDisk(context);
    }
    return vmsByDisk.get(disk);
  }

  /// Handles the disks of such VMs, and returns the others.
  List<String> send(
      List<String> disks, Destination to, RepositoryTarget target, Copies.Listener listener) {
    List<String> others = new ArrayList<>();
    Map<String, List<String>> byVm = new LinkedHashMap<>();
    for (String disk : disks) {
      String vm = vmOf(disk);
      (vm == null ? others : byVm.computeIfAbsent(vm, _ -> new ArrayList<>())).add(disk);
    }
    byVm.forEach((vm, own) -> {
      try {
        send(vm, own, to, target).forEach(listener::sent);
      } catch (CancelledException e) {
        throw e;
      } catch (VarveException e) {
        own.forEach(disk -> listener.failed(disk, e));
      } catch (IOException e) {
        own.forEach(disk -> listener.failed(disk, context.internals().directVms().explain(e)));
      }
    });
    return others;
  }

  private List<CopyOutcome> send(
      String vm, List<String> disks, Destination to, RepositoryTarget target) throws IOException {
    DirectVms engine = context.internals().directVms();
    DirectVms.Backup last =
        policy == Copies.Snapshotting.IF_CHANGED
            ? null
            : engine.last(vm, to.toString()).filter(each -> isCurrent(vm, each)).orElse(null);
    if (last != null
        && target.confirm(
            context.internals().vmDirectory().id(vm).orElseThrow(),
            last.id(),
            context.hostSettings(context.varve().vms().show(vm), to.toString(), followed))) {
      engine.confirmed(vm, to.toString());
      return disks.stream()
          .map(disk ->
              new CopyOutcome(
                  disk,
                  null,
                  null,
                  List.of(),
                  0,
                  0,
                  List.of(),
                  last.name(),
                  false,
                  List.of(),
                  null,
                  List.of()))
          .toList();
    }
    if (policy == Copies.Snapshotting.NEVER) {
      throw new RefusedException(
          ProblemCode.SNAPSHOT_NOT_FOUND,
          "VM '%s' is backed up directly, so it has no snapshot to send".formatted(vm),
          "Omit --no-snapshot.");
    }
    DirectBackup.Result result = backUp(vm, disks, to, target);
    List<String> warnings = new ArrayList<>(result.notes());
    Stream.ofNullable(result.notQuiesced())
        .forEach(why -> warnings.add(DirectUpkeep.notQuiesced(result.name(), why)));
    Map<String, Long> bytes = Objects.requireNonNull(result.stored().get(to)).bytes();
    List<CopyOutcome> outcomes = new ArrayList<>();
    for (String disk : stillAttached(vm, disks)) {
      outcomes.add(
          new CopyOutcome(
              disk,
              null,
              null,
              List.of(result.name()),
              bytes.getOrDefault(DiskAddress.parseDisk(disk).disk(), 0L),
              0,
              List.of(),
              result.name(),
              true,
              outcomes.isEmpty() ? warnings : List.of(),
              null,
              List.of()));
    }
    return outcomes;
  }

  /// A backup may have found that a disk was detached.
  private List<String> stillAttached(String vm, List<String> disks) {
    List<String> attached = new ArrayList<>(disks);
    context.internals().vmDirectory().find(vm).ifPresent(now -> attached.retainAll(now.disks()));
    if (attached.isEmpty()) {
      throw new RefusedException(
          ProblemCode.DISK_NOT_FOUND,
          "VM '%s' no longer has the disk, so its new backup lacks it".formatted(vm),
          "Attach it again, or accept its removal as 'varve status' shows.");
    }
    return attached;
  }

  private boolean isCurrent(String vm, DirectVms.Backup backup) {
    return backup.current()
        && (context
                .internals()
                .vmSchedules()
                .ofVm(vm)
                .filter(schedule -> !schedule.keep().isNone())
                .isPresent()
            || Duration.between(backup.taken(), context.clock().instant())
                    .abs()
                    .compareTo(UNSCHEDULED)
                < 0);
  }

  private DirectBackup.Result backUp(
      String vm, List<String> disks, Destination to, RepositoryTarget target) {
    String name =
        (policy == Copies.Snapshotting.IF_CHANGED ? MANUAL : SCHEDULED)
            .format(context.clock().instant().atZone(ZoneId.systemDefault()));
    Schedules.Target subject = new Schedules.Target(vm, disks, name);
    boolean taken = false;
    try {
      hooks.before(subject, hookFailures);
      DirectBackup.Result result =
          DirectBackup.run(
              context,
              DirectBackup.Request.automatic(context, vm, name, takeOver, followed),
              new LinkedHashMap<>(Map.of(to, target)));
      taken = result.stored().containsKey(to);
      VarveException failure = taken ? result.incomplete() : result.failures().get(to);
      if (failure != null) {
        throw failure;
      }
      return result;
    } finally {
      hooks.after(subject, taken, hookFailures);
    }
  }

  /// True while a repository has the packs of a first direct backup that is still being tried.
  public static boolean isFirstBackupUnfinished(OperationContext context, Destination to) {
    Instant limit = context.clock().instant().minus(FIRST_BACKUP);
    // The checks report a pool that cannot be read.
    List<String> waiting =
        context.varve().copies().list((_, _) -> {}).stream()
            .filter(
                copy -> copy.to().equals(to.toString()) && copy.following() && copy.last() == null)
            .map(CopyView::disk)
            .filter(disk ->
                context
                    .internals()
                    .restores()
                    .histories()
                    .firstFailure(disk, to.toString())
                    .filter(limit::isBefore)
                    .isPresent())
            .toList();
    return !waiting.isEmpty() && !Collections.disjoint(waiting, vmsByDisk(context).keySet());
  }
}
