// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.sharing;

import io.varve.api.ApiException;
import io.varve.api.Problem;
import io.varve.api.disk.Owner;
import io.varve.engine.Varve;
import io.varve.engine.model.VmDiskView;
import io.varve.engine.model.VmStatus;
import io.varve.engine.model.VmView;
import io.varve.engine.shared.DiskOwner;
import io.varve.engine.shared.SharedPools;
import io.varve.engine.view.Internals;
import io.varve.ops.Enums;
import io.varve.ops.OperationContext;
import io.varve.ops.cluster.ClusterView;
import io.varve.ops.cluster.Member;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.UUID;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// The owners of the disks in shared pools, with the state of their hosts.
public final class OwnerHosts {

  public static final OwnerHosts NONE =
      new OwnerHosts(Set.of(), Map.of(), new ClusterView(List.of(), null), null);

  private final Set<String> shared;

  /// By the address of the disk.
  private final Map<String, DiskOwner> owners;

  private final ClusterView view;
  private final @Nullable UUID self;

  private OwnerHosts(
      Set<String> shared, Map<String, DiskOwner> owners, ClusterView view, @Nullable UUID self) {
    this.shared = shared;
    this.owners = owners;
    this.view = view;
    this.self = self;
  }

  /// Reads them once, for a listing. Outside a cluster there are none.
  public static OwnerHosts of(OperationContext context) {
    return context.cluster().map(cluster -> of(context.varve(), cluster.recentView())).orElse(NONE);
  }

  private static OwnerHosts of(Varve varve, ClusterView view) {
    Set<String> shared =
        Internals.of(varve).sharedPools().list().stream()
            .map(SharedPools.SharedPool::name)
            .collect(Collectors.toSet());
    Map<String, DiskOwner> owners = new TreeMap<>();
    Internals.of(varve).owners().list().stream()
        .filter(owner -> shared.contains(owner.address().pool()))
        .forEach(owner -> owners.put(owner.address().toString(), owner));
    return new OwnerHosts(shared, owners, view, Internals.of(varve).owners().self().id());
  }

  public boolean isShared(String pool) {
    return shared.contains(pool);
  }

  /// The disks that are in use, by address.
  public List<DiskOwner> inUse() {
    return owners.values().stream().filter(DiskOwner::isExclusive).toList();
  }

  /// The owner of a disk that is in use; null for any other.
  public @Nullable Owner ofDisk(String address) {
    DiskOwner owner = owners.get(address);
    if (owner == null || !owner.isExclusive()) {
      return null;
    }
    return new Owner(
        owner.host().name(),
        isAlive(owner),
        Enums.convert(owner.state(), Owner.State.class),
        owner.epoch(),
        owner.target() == null ? null : owner.target().name(),
        owner.vm());
  }

  /// The host that uses these disks, or else the one where their VM is registered; null if none.
  public @Nullable String hostOf(List<String> disks) {
    return deciding(disks).map(owner -> owner.host().name()).orElse(null);
  }

  /// True if [#hostOf] is another host.
  public boolean isElsewhere(List<String> disks) {
    return deciding(disks).filter(owner -> !owner.host().id().equals(self)).isPresent();
  }

  private Optional<DiskOwner> deciding(List<String> disks) {
    return DiskOwner.deciding(disks.stream().map(owners::get).filter(Objects::nonNull).toList());
  }

  /// A VM with the state that the pool records, if it is on another host.
  public VmView located(VmView vm) {
    List<String> disks =
        vm.disks().stream().map(VmDiskView::disk).filter(Objects::nonNull).toList();
    DiskOwner owner = deciding(disks).orElse(null);
    if (owner == null || owner.host().id().equals(self)) {
      return vm;
    }
    if (!owner.isExclusive() || isAlive(owner)) {
      return owner.seenFromElsewhere(vm);
    }
    Problem problem = Objects.requireNonNullElseGet(view.noQuorum(), () -> down(view, owner));
    return new VmView(
        vm.name(),
        vm.address(),
        VmStatus.UNREACHABLE,
        null,
        vm.disks(),
        vm.snapshots(),
        problem.detail(),
        problem.cure());
  }

  public boolean isAlive(DiskOwner owner) {
    return view.find(owner.host().id()).filter(Member::alive).isPresent();
  }

  /// What is wrong in the cluster of a pool: a lost quorum, or else the members and owners that are
  /// down. Empty if the pool is not shared.
  public List<Problem> problems(String pool) {
    Problem noQuorum = view.noQuorum();
    if (!shared.contains(pool)) {
      return List.of();
    }
    if (noQuorum != null) {
      return List.of(noQuorum);
    }
    Stream<Problem> members =
        view.members().stream()
            .filter(each -> !each.alive() && !each.maintenance())
            .map(each ->
                Problem.of(
                    503,
                    "host-unreachable",
                    "member '" + each.name() + "' of the cluster is down",
                    "Start its server. If it has failed for good: varve cluster remove "
                        + each.name()));
    Stream<Problem> disks =
        inUse().stream()
            .filter(owner -> pool.equals(owner.address().pool()) && !isAlive(owner))
            .map(owner -> down(view, owner));
    return Stream.concat(disks, members).toList();
  }

  /// The host to send a disk's requests to. Empty if it is down and does not exclude other hosts.
  ///
  /// @throws ApiException `owner-unreachable` if it is down and does
  static Optional<Member> reachable(ClusterView view, DiskOwner owner) {
    Optional<Member> host = view.find(owner.host().id()).filter(Member::alive);
    if (host.isEmpty() && owner.isExclusive()) {
      throw new ApiException(down(view, owner));
    }
    return host;
  }

  static Problem down(ClusterView view, DiskOwner owner) {
    return view.find(owner.host().id()).isPresent()
        ? problem(owner, "is down", takeover(owner))
        : problem(
            owner,
            "is not a member of the cluster",
            "Stop its VM there. Then take the disk from it: varve detach %s --force"
                .formatted(owner.address()));
  }

  /// For an owner that holds its lease, but cannot be reached from this host.
  static ApiException unreachable(DiskOwner owner, ApiException cause) {
    String state = "does not answer (" + cause.problem().detail() + ")";
    return new ApiException(problem(owner, state, takeover(owner)), cause);
  }

  private static String takeover(DiskOwner owner) {
    return "Check its server and the network. If it has failed for good: varve host takeover "
        + owner.host().name()
        + " --restart";
  }

  private static Problem problem(DiskOwner owner, String state, String cure) {
    return Problem.of(
        503,
        "owner-unreachable",
        "disk '%s' is owned by host '%s', which %s"
            .formatted(owner.address(), owner.host().name(), state),
        cure);
  }
}
