// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.copy;

import io.varve.api.copy.AcceptLoss;
import io.varve.api.copy.AcceptedLoss;
import io.varve.api.copy.CopyOperations;
import io.varve.backup.Inventory;
import io.varve.backup.Repositories;
import io.varve.engine.recovery.Histories;
import io.varve.engine.replica.Destination;
import io.varve.engine.replica.Replicas;
import io.varve.ops.Addresses;
import io.varve.ops.OperationContext;
import io.varve.ops.peer.Destinations;
import io.varve.ops.peer.ReplicaLinks;
import io.varve.ops.repository.RepositoryAccess;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.ArrayList;
import java.util.List;
import java.util.TreeMap;
import java.util.stream.Collectors;

/// What destinations have lost of the replicas and backups that were sent to them.
///
/// A loss is recorded when a transfer or a check finds it, and stays even if the data is sent
/// again. [CopyOperations#ACCEPT_LOSS] with the argument `to`, or `varve replica accept-loss DEST`,
/// deletes the record and no data.
public final class DestinationLosses {
  private static final int MAX_DESCRIBED = 3;

  /// @param destination as `replica list` shows it
  /// @param disks the addresses of the affected sources; for a backup, as they were when it was
  ///   written. Empty for a key, and for the backups of other hosts
  public record Loss(String destination, List<String> disks, String description) {}

  private DestinationLosses() {}

  /// One loss for each destination. Reads stored state only, and throws if that is unreadable. A
  /// caller who is limited to pools sees only the replicas of those pools, and no repository.
  public static List<Loss> list(OperationContext context) {
    List<Loss> all = new ArrayList<>();
    for (Replicas.Loss each : context.internals().replicas().losses()) {
      all.add(new Loss(each.to(), List.of(each.disk()), each.description()));
    }
    Repositories home = RepositoryAccess.of(context);
    try {
      for (String name : context.caller().pools().isEmpty() ? home.names() : List.<String>of()) {
        for (Inventory.Loss each : home.inventory(home.get(name)).losses()) {
          all.add(
              new Loss(Destination.repository(name).toString(), each.disks(), each.description()));
        }
      }
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
    return all.stream()
        .collect(Collectors.groupingBy(Loss::destination, TreeMap::new, Collectors.toList()))
        .values()
        .stream()
        .map(DestinationLosses::merge)
        .toList();
  }

  private static Loss merge(List<Loss> losses) {
    String described =
        losses.stream()
            .map(Loss::description)
            .sorted()
            .limit(MAX_DESCRIBED)
            .collect(Collectors.joining("; "));
    int more = losses.size() - MAX_DESCRIBED;
    return new Loss(
        losses.getFirst().destination,
        losses.stream().flatMap(each -> each.disks.stream()).distinct().sorted().toList(),
        more > 0 ? "%s; and %s more".formatted(described, more) : described);
  }

  static AcceptedLoss accept(AcceptLoss request, OperationContext context) throws IOException {
    Destination to = ReplicaLinks.authorized(Destinations.parse(request.to()), context);
    List<String> accepted = acceptThinned(to, context);
    if (to.isRepository()
        && (accepted.isEmpty()
            || RepositoryAccess.of(context).names().contains(Destinations.repository(to)))) {
      Repositories home = RepositoryAccess.of(context);
      home.inventory(home.get(Destinations.repository(to)))
          .accept()
          .forEach(each -> accepted.add(each.description()));
    }
    Replicas replicas = context.internals().replicas();
    for (Replicas.Loss each : replicas.losses()) {
      if (each.to().equals(to.toString())) {
        context.concerns(Addresses.pool(each.disk()));
        replicas.accept(each);
        accepted.add(each.description());
      }
    }
    return new AcceptedLoss(to.toString(), accepted);
  }

  /// The snapshots that never reached a destination, which may have been removed since.
  private static List<String> acceptThinned(Destination to, OperationContext context) {
    Histories histories = context.internals().restores().histories();
    List<String> accepted = new ArrayList<>();
    for (Histories.Thinned each : histories.thinned()) {
      if (each.to().equals(to.toString())) {
        context.concerns(Addresses.pool(each.disk()));
        histories.accept(each);
        accepted.add("%s@%s was deleted from a full chain".formatted(each.disk(), each.name()));
      }
    }
    return accepted;
  }
}
