// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.copy;

import io.varve.api.copy.ReplicaComparison;
import io.varve.api.copy.ReplicaComparisons;
import io.varve.api.copy.VerifyReplicas;
import io.varve.engine.CancelledException;
import io.varve.engine.Copies;
import io.varve.engine.DiskAddress;
import io.varve.engine.VarveException;
import io.varve.engine.model.CopyView;
import io.varve.engine.model.DiskView;
import io.varve.engine.replica.DamagedReads;
import io.varve.engine.replica.Destination;
import io.varve.engine.replica.ReplicaDisk;
import io.varve.engine.replica.ReplicaInventory;
import io.varve.engine.replica.ReplicaReader;
import io.varve.engine.replica.ReplicaSnapshot;
import io.varve.engine.replica.ReplicaState;
import io.varve.engine.replica.SnapshotContent;
import io.varve.ops.Addresses;
import io.varve.ops.OperationContext;
import io.varve.ops.peer.Destinations;
import io.varve.ops.peer.ReplicaLinks;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// Compares disks with their replicas. Only digests cross the connection.
final class ReplicaVerification {
  private final VerifyReplicas request;
  private final OperationContext context;
  private final List<ReplicaComparison> results = new ArrayList<>();
  private final String host;

  /// The destination and id of each VM state that was compared.
  private final Set<List<Object>> compared = new HashSet<>();

  ReplicaVerification(VerifyReplicas request, OperationContext context) throws IOException {
    this.host = Files.readString(Path.of("/proc/sys/kernel/hostname")).strip();
    this.request = request;
    this.context = context;
  }

  ReplicaComparisons run() throws IOException {
    Copies copies = context.varve().copies();
    String given = request.to();
    List<CopyView> known =
        given == null ? copies.list((_, why) -> context.warn(why.reason())) : List.of();
    Map<String, List<String>> byDestination = new LinkedHashMap<>();
    for (String disk : copies.disks(request.what())) {
      context.concerns(Addresses.pool(disk));
      List<String> places =
          given != null
              ? List.of(given)
              : known.stream().filter(copy -> copy.disk().equals(disk)).map(CopyView::to).toList();
      places.forEach(to -> byDestination.computeIfAbsent(to, _ -> new ArrayList<>()).add(disk));
      if (places.isEmpty()) {
        failed(disk, null, null, "it has no replica or backup", null);
      }
    }
    for (Map.Entry<String, List<String>> each : byDestination.entrySet()) {
      verify(Destinations.parse(each.getKey()), each.getValue());
    }
    return new ReplicaComparisons(results, results.stream().allMatch(ReplicaComparison::equal));
  }

  private void verify(Destination to, List<String> disks) throws IOException {
    List<DiskAddress> addresses = disks.stream().map(DiskAddress::parseDisk).toList();
    try (ReplicaReader here = context.internals().replicas().openDisks(addresses);
        ReplicaReader there = ReplicaLinks.read(context, to, true)) {
      ReplicaInventory inventory = there.list();
      List<ReplicaDisk> replicas =
          inventory.disks().stream()
              .filter(each -> to.disk() == null || each.name().equals(to.disk()))
              .toList();
      ReplicaInventory sources;
      try {
        sources = here.list();
      } catch (VarveException e) {
        if (!DamagedReads.isDamage(e)) {
          throw e;
        }
        disks.forEach(disk -> failed(disk, to, null, e.reason(), advice(disk, to).forSource()));
        return;
      }
      for (ReplicaDisk disk : sources.disks()) {
        String repair = advice(disk.name(), to).forReplica();
        List<Pair> pairs = pairs(disk, replicas, to);
        if (pairs.isEmpty()) {
          failed(
              disk.name(),
              to,
              null,
              "the destination has none of its snapshots",
              replicasOf(disk, replicas).anyMatch(inventory::isCurrentUnreadable) ? repair : null);
        }
        if (pairs.stream().map(Pair::replica).distinct().anyMatch(inventory::isCurrentUnreadable)) {
          failed(disk.name(), to, null, "its current snapshot cannot be read there", repair);
        }
        if (request.all()) {
          pairs.stream()
              .map(Pair::replica)
              .distinct()
              .flatMap(replica -> replica.unreadable().stream())
              .forEach(name -> failed(disk.name(), to, name, "it cannot be read there", repair));
        }
        for (Pair pair : request.all() || pairs.isEmpty() ? pairs : List.of(pairs.getLast())) {
          compare(here, disk.name(), there, to, pair);
          sources
              .stateOf(pair.own.id())
              .filter(state -> compared.add(List.of(to, state.id())))
              .ifPresent(own ->
                  inventory
                      .stateOf(pair.copy)
                      .ifPresent(
                          copy -> compareFiles(here, own, there, copy, to, pair.own.name())));
        }
      }
    } catch (CancelledException e) {
      throw e;
    } catch (VarveException e) {
      disks.forEach(disk -> failed(disk, to, null, e.getMessage(), null));
    }
  }

  /// The replicas that have the id or the name of a disk.
  private Stream<ReplicaDisk> replicasOf(ReplicaDisk disk, List<ReplicaDisk> replicas) {
    DiskView own = context.varve().disks().show(DiskAddress.parseDisk(disk.name()));
    return replicas.stream()
        .filter(each -> own.id().equals(each.source()) || own.name().equals(each.name()));
  }

  private record Pair(ReplicaSnapshot own, ReplicaDisk replica, UUID copy) {}

  /// Oldest first.
  private static List<Pair> pairs(ReplicaDisk disk, List<ReplicaDisk> replicas, Destination to) {
    Map<UUID, ReplicaSnapshot> own = new HashMap<>();
    for (ReplicaSnapshot snapshot : disk.snapshots()) {
      own.put(snapshot.origin(), snapshot);
      own.put(snapshot.id(), snapshot);
    }
    List<Pair> pairs = new ArrayList<>();
    for (ReplicaDisk replica : replicas) {
      if (to.isLocalPool() && disk.name().equals(to.name() + "/" + replica.name())) {
        continue;
      }
      for (ReplicaSnapshot copy : replica.snapshots()) {
        ReplicaSnapshot match = own.getOrDefault(copy.origin(), own.get(copy.id()));
        if (match != null) {
          pairs.add(new Pair(match, replica, copy.id()));
        }
      }
    }
    pairs.sort(Comparator.comparing(pair -> pair.own.created()));
    return pairs;
  }

  private void compare(
      ReplicaReader here, String disk, ReplicaReader there, Destination to, Pair pair) {
    Supplier<String> cure =
        () ->
            advice(disk, to)
                .ofSnapshot(
                    pair.own,
                    disk,
                    () -> verifyContent(here, disk, pair.own.id()),
                    () -> verifyContent(there, pair.replica.name(), pair.copy));
    try (SnapshotContent own = here.open(disk, pair.own.id());
        SnapshotContent copy = there.open(pair.replica.name(), pair.copy)) {
      // A remote host reads at the same time.
      CompletableFuture<String> remote =
          to.isLocalPool()
              ? CompletableFuture.completedFuture(copy.digest())
              : CompletableFuture.supplyAsync(
                  copy::digest, task -> Thread.ofPlatform().daemon().start(task));
      String digest = own.digest();
      String other = join(remote);
      results.add(
          new ReplicaComparison(
              disk,
              to.toString(),
              pair.own.name(),
              digest,
              other,
              digest.equals(other),
              null,
              digest.equals(other) ? null : cure.get()));
    } catch (CancelledException e) {
      throw e;
    } catch (VarveException e) {
      failed(
          disk, to, pair.own.name(), e.getMessage(), DamagedReads.isDamage(e) ? cure.get() : null);
    }
  }

  private static void verifyContent(ReplicaReader side, String disk, UUID snapshot) {
    try (SnapshotContent content = side.open(disk, snapshot)) {
      content.verify();
    }
  }

  /// Adds a result only for a file that differs.
  private void compareFiles(
      ReplicaReader here,
      ReplicaState own,
      ReplicaReader there,
      ReplicaState copy,
      Destination to,
      String snapshot) {
    String disk = own.disks().getFirst().disk();
    for (String file : own.files().keySet()) {
      String problem;
      try {
        if (!copy.files().containsKey(file)
            || here.checksum(own.id(), file) == there.checksum(copy.id(), file)) {
          continue;
        }
        problem = "the VM state's " + file + " differs";
      } catch (VarveException e) {
        if (!DamagedReads.isDamage(e)) {
          throw e;
        }
        problem = e.reason();
      }
      failed(
          disk,
          to,
          snapshot,
          problem,
          advice(disk, to)
              .of(() -> here.checksum(own.id(), file), () -> there.checksum(copy.id(), file)));
    }
  }

  private RepairAdvice advice(String disk, Destination to) {
    return new RepairAdvice(context.internals().integrity(), Addresses.pool(disk), to, host);
  }

  private static String join(CompletableFuture<String> digest) {
    try {
      return digest.join();
    } catch (CompletionException e) {
      throw e.getCause() instanceof RuntimeException cause ? cause : e;
    }
  }

  private void failed(
      String disk,
      @Nullable Destination to,
      @Nullable String snapshot,
      @Nullable String problem,
      @Nullable String cure) {
    results.add(
        new ReplicaComparison(
            disk, Objects.toString(to, null), snapshot, null, null, false, problem, cure));
  }
}
