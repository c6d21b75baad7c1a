// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.sharing;

import io.varve.api.Problem;
import io.varve.api.sharing.HookResults;
import io.varve.api.sharing.RunHooks;
import io.varve.api.sharing.SharingOperations;
import io.varve.engine.Copies;
import io.varve.engine.DiskAddress;
import io.varve.engine.recovery.Verifications;
import io.varve.engine.shared.DiskOwner;
import io.varve.engine.shared.Owners;
import io.varve.engine.shared.SharedPools;
import io.varve.ops.Addresses;
import io.varve.ops.OperationContext;
import io.varve.ops.cluster.Cluster;
import io.varve.ops.cluster.Member;
import io.varve.ops.hook.SnapshotHooks;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/// What upkeep asks of the cluster. Schedules and jobs need nothing from it but a quorum, because
/// locks in the pool already let them run only once.
public final class SharedUpkeep {

  private SharedUpkeep() {}

  /// The shared pools that upkeep must leave alone, and why.
  public record Blocked(Set<String> pools, Problem reason) {}

  /// Empty if there is a quorum, or if no pool needs one.
  public static Optional<Blocked> blocked(OperationContext context) {
    Cluster cluster = context.cluster().orElse(null);
    Set<String> shared = cluster == null ? Set.of() : sharedPools(context);
    return cluster == null || shared.isEmpty()
        ? Optional.empty()
        : Optional.ofNullable(cluster.view().noQuorum()).map(why -> new Blocked(shared, why));
  }

  public static Set<String> sharedPools(OperationContext context) {
    return context.internals().sharedPools().list().stream()
        .map(SharedPools.SharedPool::name)
        .collect(Collectors.toSet());
  }

  /// True if every host could run a replication.
  static boolean isShared(Copies.Followed followed, Set<String> shared) {
    return !followed.disks().isEmpty()
        && shared.containsAll(followed.disks().stream().map(Addresses::pool).toList())
        && SettingsMirror.isCommon(followed.to(), shared);
  }

  /// The live hosts that share their settings.
  private static List<Member> liveHosts(Cluster cluster) {
    return ClusterSettings.hosts(cluster).keySet().stream().filter(Member::alive).toList();
  }

  private static Optional<Member> hostOf(List<DiskOwner> owners, List<Member> live) {
    return DiskOwner.deciding(owners)
        .flatMap(
            owner -> live.stream().filter(host -> host.id().equals(owner.host().id())).findAny());
  }

  private static List<DiskOwner> owners(OperationContext context, List<String> disks) {
    Owners owners = context.internals().owners();
    return disks.stream()
        .flatMap(disk -> Stream.ofNullable(owners.of(DiskAddress.parseDisk(disk))))
        .toList();
  }

  /// True on exactly one host: that of the disks if it is up, or else the first one that is.
  static boolean isResponsible(OperationContext context, Cluster cluster, List<String> disks) {
    return isResponsible(cluster, owners(context, disks));
  }

  private static boolean isResponsible(Cluster cluster, List<DiskOwner> owners) {
    List<Member> live = liveHosts(cluster);
    return hostOf(owners, live)
        .or(() -> live.stream().findFirst())
        .map(host -> host.id().equals(cluster.hostId()))
        .orElse(true);
  }

  /// True if this host runs a scheduled boot test.
  public static boolean testsBoot(OperationContext context, Verifications.Spec test) {
    Cluster cluster = context.cluster().orElse(null);
    if (cluster == null) {
      return true;
    }
    List<String> own = context.internals().poolsOfVm(test.vm());
    List<String> pools = test.pool() == null ? own : List.of(test.pool());
    return pools.isEmpty()
        || !sharedPools(context).containsAll(pools)
        || (cluster.view().hasQuorum()
            && isResponsible(
                cluster,
                own.containsAll(pools) ? context.internals().owners().ofVm(test.vm()) : List.of()));
  }

  /// @param unreadable receives the reason for each hook that cannot be run
  public static SnapshotHooks snapshotHooks(OperationContext context, Consumer<String> unreadable) {
    return new SnapshotHooks(context, unreadable, request -> runHooks(context, request));
  }

  /// Runs the hooks of a snapshot on the host of its disks. Empty if this host has to run them:
  /// there is no other host, or that is down or has only just joined.
  private static Optional<HookResults> runHooks(OperationContext context, RunHooks request) {
    Cluster cluster = context.cluster().orElse(null);
    List<DiskOwner> owners = cluster == null ? List.of() : owners(context, request.disks());
    if (cluster == null
        || owners.stream().allMatch(owner -> owner.host().id().equals(cluster.hostId()))) {
      return Optional.empty();
    }
    // A hook for a running VM would act on the wrong host.
    DiskOwner.deciding(owners)
        .ifPresent(owner -> OwnerHosts.reachable(cluster.view().requireQuorum(), owner));
    return hostOf(owners, liveHosts(cluster))
        .filter(host -> !host.id().equals(cluster.hostId()))
        .map(host -> {
          HookResults results =
              new PeerCalls(cluster).call(host, SharingOperations.RUN_HOOKS, request);
          return new HookResults(
              results.failures().stream().map(text -> "on " + host.name() + ", " + text).toList(),
              results.required());
        });
  }
}
