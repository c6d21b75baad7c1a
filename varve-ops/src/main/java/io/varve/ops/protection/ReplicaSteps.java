// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.protection;

import io.varve.api.ApiException;
import io.varve.api.Problem;
import io.varve.api.copy.FailedTransfer;
import io.varve.api.copy.SendDisks;
import io.varve.api.copy.Transfer;
import io.varve.api.copy.Transfers;
import io.varve.api.protection.ProtectionPart;
import io.varve.engine.CancelledException;
import io.varve.engine.Copies;
import io.varve.engine.DiskAddress;
import io.varve.engine.ProblemCode;
import io.varve.engine.StoreException;
import io.varve.engine.VarveException;
import io.varve.engine.model.AwayLimits;
import io.varve.engine.replica.Destination;
import io.varve.engine.text.TimeSpan;
import io.varve.ops.CopyKind;
import io.varve.ops.OperationContext;
import io.varve.ops.Problems;
import io.varve.ops.StorageDriver;
import io.varve.ops.copy.Absences;
import io.varve.ops.copy.CopyHandlers;
import io.varve.ops.copy.LocalDrive;
import io.varve.ops.peer.Destinations;
import io.varve.ops.peer.PeerLink;
import io.varve.ops.peer.ReplicaLinks;
import io.varve.ops.policy.ProtectionRecords;
import io.varve.ops.pool.RecordsPool;
import io.varve.ops.repository.RepositoryAccess;
import io.varve.ops.repository.RepositoryTarget;
import java.io.IOException;
import java.time.temporal.ChronoUnit;
import java.util.HashSet;
import java.util.List;
import java.util.Objects;
import java.util.Set;

/// Checks the destinations of a VM's replicas, and plans their transfers.
///
/// @param pools those of the VM's disks
record ReplicaSteps(
    OperationContext context, ProtectionPlan plan, List<String> pools, int disks, AwayLimits away) {
  /// Is called after the step of a transfer that may be the first was added.
  interface Forecast {
    void predict(Destination to) throws IOException;
  }

  void add(List<String> wanted, List<String> current) throws IOException {
    add(wanted, current, _ -> {});
  }

  void add(List<String> wanted, List<String> current, Forecast forecast) throws IOException {
    Set<String> sent = new HashSet<>();
    Set<String> absent = new HashSet<>();
    for (String to : wanted) {
      if (!current.contains(to)) {
        check(Destinations.parse(to));
      }
      plan.replica(
          to,
          false,
          (isAway(Destinations.parse(to))
                      ? "%s to %s in every upkeep once it is back"
                      : "%s to %s now, and in every upkeep")
                  .formatted(CopyKind.at(to).verb(), to)
              + away.of(to)
                  .map(limit -> "; it may be away for " + TimeSpan.display(limit))
                  .orElse(""),
          () -> {
            try {
              String result = send(to);
              sent.add(to);
              return result;
            } catch (StoreException e) {
              Absences.Entry entry =
                  e.code() == ProblemCode.DESTINATION_AWAY
                      ? Absences.read(context).at(Destinations.parse(to)).orElse(null)
                      : null;
              // The rule may not have given the other VMs their limit yet.
              if (entry == null
                  || !(entry.isExcused()
                      || (isAway(Destinations.parse(to))
                          && entry.due().isAfter(context.clock().instant())))) {
                throw e;
              }
              absent.add(to);
              return "%s is away, and is due back by %s; upkeep updates it then"
                  .formatted(to, entry.due().truncatedTo(ChronoUnit.SECONDS));
            }
          });
      // The first transfer to a current pool may have failed.
      if (!current.contains(to) || Destinations.parse(to).isLocalPool()) {
        forecast.predict(Destinations.parse(to));
      }
    }
    for (String to : current) {
      if (!wanted.contains(to)) {
        plan.replica(
            to,
            false,
            ProtectionEnd.stopText(to),
            () -> {
              // Of drives that take turns, only one can be updated now.
              if (sent.size() + (sent.isEmpty() ? 0 : absent.size()) < wanted.size()) {
                throw ProtectionPlan.failure(
                    "%s to %s continues until the other destinations are up to date"
                        .formatted(CopyKind.at(to).process(), to),
                    "");
              }
              return ProtectionEnd.forget(plan.vm(), to, context);
            });
      }
    }
  }

  /// Adds destinations, and leaves their first transfers to upkeep.
  void follow(List<String> destinations) {
    for (String to : destinations) {
      String text = CopyKind.at(to).verb() + " to " + to;
      plan.replica(
          to,
          false,
          text,
          () -> {
            String what = ProtectionRecords.subject(plan.vm());
            Copies copies = context.varve().copies();
            // The steps of upkeep before the first transfer must know that it may be away.
            if (copies.follow(what, to, true) && isAway(Destinations.parse(to))) {
              for (String disk : copies.disks(what)) {
                copies.failed(
                    DiskAddress.parseDisk(disk), to, to + " is away", ProblemCode.DESTINATION_AWAY);
              }
            }
            return text;
          });
    }
  }

  /// True for a drive of this host that may be away, and is.
  private boolean isAway(Destination to) {
    return away.of(to.toString()).isPresent()
        && LocalDrive.absent(context, to).isPresent()
        && !Absences.hasVmDisks(context, to);
  }

  /// Connects as upkeep will, without a terminal for a password.
  private void check(Destination to) throws IOException {
    if (ReplicaLinks.authorized(to, context).isRepository()) {
      if (isAway(to)) {
        RepositoryAccess.writable(context, Destinations.repository(to));
      } else {
        RepositoryAccess.requireWritable(context, Destinations.repository(to));
      }
      return;
    }
    if ((to.disk() != null && disks > 1) || (to.isLocalPool() && pools.contains(to.name()))) {
      throw ApiException.usage(
          "`to` must name a pool other than the VM's own, and not '%s'".formatted(to),
          "write POOL, HOST:POOL, USER@HOST:POOL or repo::NAME");
    }
    if (to.isLocalPool()) {
      RecordsPool.requireOther(to.name(), context);
    }
    if (isAway(to)) {
      return;
    }
    List<String> keys = to.isLocalPool() ? List.of() : AuthorizedKeys.lines(context, to);
    try {
      PeerLink.Connected connected =
          PeerLink.toReceiver(context, context.varve().copies(), to, true);
      try (PeerLink _ = connected.link();
          Copies.Connection _ = connected.client()) {
        if (!keys.isEmpty() && !isFollowed(to)) {
          plan.authorizedKeys.addAll(keys);
        }
      }
    } catch (VarveException e) {
      if (!(to instanceof Destination.RemotePool remote) || e instanceof CancelledException) {
        throw e;
      }
      throw new ApiException(
          Problem.of(
              422,
              Problems.of(e).code(),
              "cannot %s to %s: %s".formatted(CopyKind.at(to.toString()).verb(), to, e.reason()),
              ("Connect once with ssh to accept the host key, check that the pool exists there, and"
                      + " add these lines to ~/.ssh/authorized_keys of %s:%n%s")
                  .formatted(remote.host(), String.join("\n", keys))),
          e);
    }
  }

  /// Asks no VM, unlike [Copies#followed].
  private boolean isFollowed(Destination to) {
    return context.varve().copies().list((_, why) -> context.warn(why.reason())).stream()
        .anyMatch(each -> each.following() && each.to().equals(to.toString()));
  }

  private String send(String to) throws IOException {
    String what = ProtectionRecords.subject(plan.vm());
    // First, so that status reports an interrupted transfer, and upkeep completes it.
    Copies copies = context.varve().copies();
    boolean added = copies.follow(what, to, true);
    StorageDriver storage = context.storage(plan.vm());
    storage.requireSendable(
        to, plan.hasFailed(ProtectionPart.SNAPSHOT) && !isAway(Destinations.parse(to)));
    if (added) {
      for (String disk : copies.disks(what)) {
        copies.failed(DiskAddress.parseDisk(disk), to, "the first transfer has not finished");
      }
    }
    Transfers result =
        CopyHandlers.send(
            new SendDisks(what, to, true, true, null, false, false),
            RepositoryTarget.Options.MANUAL,
            storage.firstTransfer(),
            context);
    result.copies().forEach(each -> plan.notes.addAll(each.warnings()));
    if (!result.failed().isEmpty()) {
      FailedTransfer failure = result.failed().getFirst();
      throw ProtectionPlan.failure(
          "%s to %s: %s".formatted(RecordsPool.display(failure.disk()), to, failure.reason()),
          failure.cure());
    }
    for (Transfer transfer : result.copies()) {
      if (transfer.problem() != null || transfer.snapshot() == null) {
        String reason =
            Objects.requireNonNullElse(transfer.problem(), "it has no snapshot to send");
        throw ProtectionPlan.failure(
            "%s to %s: %s".formatted(RecordsPool.display(transfer.disk()), to, reason), "");
      }
    }
    long bytes = result.copies().stream().mapToLong(Transfer::sentBytes).sum();
    return "%s has @%s".formatted(to, result.copies().getFirst().snapshot())
        + storage.describeSent(bytes);
  }
}
