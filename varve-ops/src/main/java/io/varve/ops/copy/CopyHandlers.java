// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.copy;

import io.varve.api.ApiException;
import io.varve.api.copy.CopyOperations;
import io.varve.api.copy.FailedTransfer;
import io.varve.api.copy.ForgetReplicas;
import io.varve.api.copy.ForgottenReplicas;
import io.varve.api.copy.ListReplicas;
import io.varve.api.copy.Replica;
import io.varve.api.copy.ReplicaList;
import io.varve.api.copy.SendDisks;
import io.varve.api.copy.Transfer;
import io.varve.api.copy.Transfers;
import io.varve.api.copy.UnreadablePool;
import io.varve.engine.Copies;
import io.varve.engine.DiskAddress;
import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.Varve;
import io.varve.engine.VarveException;
import io.varve.engine.model.CopyOutcome;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.model.VmView;
import io.varve.engine.replica.Destination;
import io.varve.engine.view.Internals;
import io.varve.image.words.ShellWord;
import io.varve.ops.Addresses;
import io.varve.ops.CopyKind;
import io.varve.ops.Handlers;
import io.varve.ops.NameFilter;
import io.varve.ops.OperationContext;
import io.varve.ops.Page;
import io.varve.ops.machine.LibvirtWarnings;
import io.varve.ops.machine.UncoveredDisks;
import io.varve.ops.peer.Destinations;
import io.varve.ops.peer.ReplicaLinks;
import io.varve.ops.repository.RepositoryTarget;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;

/// The handlers of [CopyOperations].
public final class CopyHandlers {
  private CopyHandlers() {}

  public static void register(Handlers handlers) {
    handlers.add(CopyOperations.LIST, CopyHandlers::list);
    handlers.add(
        CopyOperations.SEND,
        (request, context) -> withUncovered(send(request, context), request.what(), context));
    handlers.add(CopyOperations.VERIFY, (q, context) -> new ReplicaVerification(q, context).run());
    handlers.add(CopyOperations.FORGET, CopyHandlers::forget);
    handlers.add(CopyOperations.ACCEPT_LOSS, DestinationLosses::accept);
  }

  private static ReplicaList list(ListReplicas request, OperationContext context) {
    NameFilter filter = new NameFilter(request.match());
    List<UnreadablePool> unreadable = new ArrayList<>();
    Absences absences = Absences.read(context);
    List<Replica> replicas =
        context
            .varve()
            .copies()
            .list((pool, why) -> {
              if (!absences.isAbsentPool(pool)) {
                unreadable.add(
                    new UnreadablePool(pool, why.code().name(), why.reason(), why.cure()));
              }
            })
            .stream()
            .filter(copy -> filter.matchesDisk(copy.disk()))
            .map(copy ->
                new Replica(
                    copy.disk(),
                    copy.to(),
                    copy.base(),
                    copy.last(),
                    copy.behind(),
                    absences.isExcused(copy) ? null : copy.problem(),
                    copy.following(),
                    copy.omitted(),
                    copy.followedElsewhere(),
                    copy.baseCreated(),
                    absences.isExcused(copy)))
            .toList();
    Page<Replica> page = Page.of(replicas, request.limit(), request.offset());
    return new ReplicaList(page.items(), unreadable, page.total());
  }

  public static Transfers send(SendDisks request, OperationContext context) throws IOException {
    return send(request, RepositoryTarget.Options.MANUAL, context);
  }

  /// @param backups apply if the destination is a repository
  public static Transfers send(
      SendDisks request, RepositoryTarget.Options backups, OperationContext context)
      throws IOException {
    return send(
        request,
        backups,
        request.noSnapshot() ? Copies.Snapshotting.NEVER : Copies.Snapshotting.IF_CHANGED,
        context);
  }

  /// @param policy takes precedence over the request's
  public static Transfers send(
      SendDisks request,
      RepositoryTarget.Options backups,
      Copies.Snapshotting policy,
      OperationContext context)
      throws IOException {
    Destination to = destination(request.to(), context);
    if (to.isRepository() && Boolean.TRUE.equals(request.memory())) {
      throw ApiException.usage("a backup has no guest memory", "omit `memory`");
    }
    Varve varve = context.varve();
    varve.vms().recover();
    List<String> disks = sources(request.what(), to, context);
    Results results = new Results(to, new ArrayList<>(), new LinkedHashMap<>());

    ReplicationRound round =
        new ReplicationRound(
            context, context.internals().replicas(), disks, policy, !request.interactive());
    round.useHooks(context::warn);
    round.includeSettings(request.follow());
    Boolean memory = request.memory();
    if (memory != null) {
      round.includeMemory(memory);
    }
    if (request.takeOver()) {
      round.takeOver();
    }
    try (ReplicationRound.Session session = round.connect(to, backups)) {
      String vm =
          ScheduleSubject.nameOf(ScheduleSubject.Kind.VM, request.what()).orElse(request.what());
      if (to.isLocalPool() && context.internals().vmDirectory().find(vm).isPresent()) {
        ReplicaSchedules schedules = new ReplicaSchedules(context, vm, to);
        if (request.takeOver()) {
          schedules.cancelNaming();
        }
        schedules.around(() -> session.send(disks, results), disks, schedules.stored());
      } else {
        session.send(disks, results);
      }
    }

    Collection<VarveException> failures = results.failures().values();
    // If all disks have failed for the same reason, the request has.
    if (results.sent().isEmpty()
        && failures.stream().map(VarveException::reason).distinct().count() == 1) {
      if (request.follow()
          && !Internals.of(varve)
              .replicas()
              .isFollowed(new Copies.Followed(request.what(), to.toString(), List.of()))) {
        context.warn(
            "the automatic %s was not set up; repeat the request when it can succeed"
                .formatted(CopyKind.at(to.toString()).process()));
      }
      throw failures.iterator().next();
    }
    Internals.of(varve)
        .ownJobs()
        .runIncidental(results.sent().stream().flatMap(each -> each.jobs().stream()).toList());

    List<FailedTransfer> failed = new ArrayList<>();
    results
        .failures()
        .forEach((disk, why) ->
            failed.add(new FailedTransfer(disk, why.code().name(), why.reason(), why.cure())));

    // Last, so that a request that fails stores nothing.
    List<String> warnings = List.of();
    if (request.follow()) {
      warnings = LibvirtWarnings.ofFollowed(varve, disks);
      varve.copies().follow(request.what(), to.toString(), true);
    }
    return new Transfers(results.sent(), failed, warnings);
  }

  private record Results(Destination to, List<Transfer> sent, Map<String, VarveException> failures)
      implements Copies.Listener {
    @Override
    public void sent(CopyOutcome outcome) {
      sent.add(TransferResults.of(outcome, to));
    }

    @Override
    public void failed(String disk, VarveException why) {
      failures.put(disk, why);
    }
  }

  private static List<String> sources(String what, Destination to, OperationContext context) {
    List<String> disks = context.varve().copies().disks(what);
    if (disks.isEmpty()) {
      throw ApiException.usage(
          "pool " + what + " has no disks", "name another pool, or create a disk first");
    }
    if (disks.size() > 1 && to.disk() != null) {
      throw ApiException.usage(
          "%s disks cannot all be named '%s'".formatted(disks.size(), to.disk()),
          "give only the pool as the destination");
    }
    disks.forEach(disk -> context.concerns(Addresses.pool(disk)));
    return disks;
  }

  /// Parses a destination and checks that the caller may use it.
  private static Destination destination(String text, OperationContext context) {
    return ReplicaLinks.authorized(Destinations.parse(text), context);
  }

  public static ForgottenReplicas forget(ForgetReplicas request, OperationContext context) {
    String to = destination(request.to(), context).toString();
    Copies copies = context.varve().copies();
    List<String> suspended =
        context.internals().vmDirectory().suspended().stream()
            .filter(vm -> request.what().equals(ScheduleSubject.vm(vm.name()).argument()))
            .flatMap(vm -> vm.disks().stream())
            .toList();
    boolean followed = copies.follow(request.what(), to, false);
    // A VM does not report a disk whose files are gone.
    Set<String> disks = new LinkedHashSet<>();
    try {
      ScheduleSubject subject = context.varve().schedules().subject(request.what());
      context.internals().vmDirectory().list().stream()
          .filter(vm -> subject.equals(ScheduleSubject.vm(vm.name())))
          .forEach(vm -> disks.addAll(vm.disks()));
      disks.addAll(copies.disks(request.what()));
    } catch (RefusedException e) {
      if (disks.isEmpty()) {
        throw e;
      }
    } catch (NotFoundException e) {
      if (!followed) {
        throw e;
      }
      // A source that was followed and then deleted has no snapshots to release; a removed VM has.
      disks.addAll(suspended);
    }
    for (String disk : disks) {
      context.concerns(Addresses.pool(disk));
      copies.forget(DiskAddress.parseDisk(disk), to);
    }
    return new ForgottenReplicas(request.what(), to);
  }

  /// Adds a failure for each disk of a VM that is in no pool, and was not excluded.
  public static Transfers withUncovered(
      Transfers transfers, String what, OperationContext context) {
    String vm = ScheduleSubject.nameOf(ScheduleSubject.Kind.VM, what).orElse(null);
    if (vm == null) {
      return transfers;
    }
    VmView view = context.internals().rollbacks().inspect(vm);
    List<FailedTransfer> failed = new ArrayList<>(transfers.failed());
    for (String device : UncoveredDisks.notExcluded(view)) {
      failed.add(
          new FailedTransfer(
              what,
              ProblemCode.DISK_UNCOVERED.name(),
              UncoveredDisks.problem(device),
              UncoveredDisks.cure("varve vm protect " + ShellWord.of(vm), view, List.of(device))));
    }
    return new Transfers(transfers.copies(), failed, transfers.warnings());
  }
}
