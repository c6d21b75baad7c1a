// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.replication.source;

import io.varve.engine.CancelledException;
import io.varve.engine.Copies;
import io.varve.engine.DiskAddress;
import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.Schedules;
import io.varve.engine.VarveException;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.PoolRow;
import io.varve.engine.internal.access.machine.RecordedDisk;
import io.varve.engine.internal.access.machine.RemovedVms;
import io.varve.engine.internal.access.machine.VmCatalog;
import io.varve.engine.internal.protection.schedule.EngineServices;
import io.varve.engine.internal.store.lifecycle.CreatorRights;
import io.varve.engine.internal.store.lifecycle.FollowerRow;
import io.varve.engine.internal.store.lifecycle.TemporaryDisks;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.model.VmDiskView;
import io.varve.engine.model.VmView;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.function.BiPredicate;
import java.util.function.Consumer;
import java.util.function.Predicate;

/// The pools, disks and VMs that this home's upkeep replicates. The destinations are stored in
/// [FollowFiles]; a pool records only that a replica is followed.
public final class FollowedSources {
  private final Context context;
  private final EngineServices services;
  private final Schedules schedules;
  private final FollowFiles files;
  private final VmCatalog vms;

  public FollowedSources(Context context, EngineServices services, Schedules schedules) {
    this.context = context;
    this.services = services;
    this.schedules = schedules;
    this.vms = new VmCatalog(context);
    this.files = new FollowFiles(context.config().home());
  }

  /// The subject by its current name. If a followed disk was deleted, its name is followed.
  private String subject(FollowFiles.Follow follow, Map<UUID, String> connected) {
    if (follow.vm() != null) {
      return vmName(follow.vm(), connected)
          .map(vm -> ScheduleSubject.vm(vm).argument())
          .orElse(follow.subject());
    }
    UUID id = follow.disk();
    DiskRow disk = id == null ? null : context.read(tx -> tx.disk(id)).orElse(null);
    PoolRow pool = disk == null ? null : context.read(tx -> tx.pool(disk.pool())).orElse(null);
    return disk == null || pool == null
        ? follow.subject()
        : ScheduleSubject.disk(pool.name() + "/" + disk.name()).argument();
  }

  /// @param connected see [VmCatalog#connected]; read once for all follows
  private Optional<String> vmName(UUID id, Map<UUID, String> connected) {
    return Optional.ofNullable(connected.get(id))
        .or(() -> Problems.guard(() -> vms.listedName(id)));
  }

  /// @return false if it was followed already
  public boolean add(String what, String to) throws IOException {
    ScheduleSubject subject = schedules.subject(what);
    UUID disk =
        subject.kind() == ScheduleSubject.Kind.DISK ? resolve(subject.name()).disk().id() : null;
    UUID vm =
        subject.kind() == ScheduleSubject.Kind.VM ? vms.id(subject.name()).orElse(null) : null;
    FollowFiles.Follow wanted =
        new FollowFiles.Follow(subject.argument(), to, disk, vm, CreatorRights.of(context));
    List<FollowFiles.Follow> same = matching(to, subject.argument()::equals);
    if (same.equals(List.of(wanted))) {
      return false;
    }

    files.put(wanted);
    for (FollowFiles.Follow older : same) {
      if (!Objects.equals(older.disk(), disk) || !Objects.equals(older.vm(), vm)) {
        files.delete(older);
      }
    }
    publish(knownDisks(subject.argument()).stream().map(this::resolve).toList(), to, false);
    return same.isEmpty();
  }

  /// @param what may no longer exist
  /// @return false if it was not followed
  public boolean remove(String what, String to) throws IOException {
    try {
      return remove(to, schedules.subject(what).argument()::equals);
    } catch (NotFoundException e) {
      // In a restricted view, the source may exist in a hidden pool.
      if (!context.rows().isRestricted()
          && remove(to, name -> name.equals(what) || name.endsWith(":" + what))) {
        return true;
      }
      throw e;
    }
  }

  private boolean remove(String to, Predicate<String> subject) throws IOException {
    List<FollowFiles.Follow> same = matching(to, subject);
    for (FollowFiles.Follow follow : same) {
      files.delete(follow);
      publish(
          knownDisks(subject(follow, vms.connected())).stream().map(this::resolve).toList(),
          to,
          true);
    }
    return !same.isEmpty();
  }

  /// Records in the pool which of these disks this home follows to a destination.
  ///
  /// @param clear also record which it does not follow
  private void publish(List<ResolvedDisk> disks, String to, boolean clear) throws IOException {
    files.bindVms(vms);
    BiPredicate<ResolvedDisk, String> followed = followed();
    for (ResolvedDisk disk : disks) {
      boolean on = followed.test(disk, to);
      if (clear || on) {
        new ReplicationState(context).setFollowed(disk, to, on);
        FollowerRow.record(context, disk.disk(), to, on);
      }
    }
  }

  /// Records in the pool which of these disks this home follows, unless it is recorded already.
  public void publishMissing(List<ResolvedDisk> disks, String to) throws IOException {
    ReplicationState state = new ReplicationState(context);
    if (!disks.stream()
        .allMatch(disk ->
            state.isFollowed(disk, to) && FollowerRow.isThisHome(context, disk.disk(), to))) {
      publish(disks, to, false);
    }
  }

  /// See [io.varve.engine.replica.Replicas#bindFollowed].
  public void bind() throws IOException {
    files.bindVms(vms);
    // Damaged files and missing disks are reported by all().
    for (FollowFiles.Follow old : files.all(_ -> {})) {
      if (ScheduleSubject.nameOf(ScheduleSubject.Kind.DISK, old.subject()).isEmpty()) {
        continue;
      }
      String subject = subject(old, Map.of());
      for (String disk : knownDisks(subject)) {
        UUID id = resolve(disk).disk().id();
        FollowFiles.Follow bound =
            new FollowFiles.Follow(subject, old.destination(), id, null, old.rights());
        if (old.rights().covers(disk) && !bound.equals(old)) {
          files.put(bound);
          if (!id.equals(old.disk())) {
            files.delete(old);
          }
        }
      }
    }
  }

  private ResolvedDisk resolve(String address) {
    return new Resolver(context).disk(DiskAddress.parseDisk(address));
  }

  /// See [io.varve.engine.replica.Replicas#isFollowed].
  public boolean contains(String what, String to) throws IOException {
    String vm = ScheduleSubject.nameOf(ScheduleSubject.Kind.VM, what).orElse(null);
    UUID id = vm == null ? null : vms.id(vm).orElse(null);
    UUID disk =
        ScheduleSubject.nameOf(ScheduleSubject.Kind.DISK, what)
            .flatMap(new Resolver(context)::idOf)
            .orElse(null);
    return files.exists(new FollowFiles.Follow(what, to, disk, id, CreatorRights.UNLIMITED))
        || !matching(to, what::equals).isEmpty();
  }

  private List<FollowFiles.Follow> matching(String to, Predicate<String> subject)
      throws IOException {
    Map<UUID, String> connected = vms.connected();
    // Damaged files are reported by all().
    return files.all(_ -> {}).stream()
        .filter(
            follow -> follow.destination().equals(to) && subject.test(subject(follow, connected)))
        .toList();
  }

  public List<Copies.Followed> all() throws IOException {
    List<Copies.Followed> all = new ArrayList<>();
    Consumer<Path> damaged =
        file ->
            all.add(
                new Copies.Followed(
                    file.toString(),
                    "an unknown destination",
                    List.of(),
                    "this file is damaged; delete it, and run: varve replica send SOURCE DEST"
                        + " --follow"));
    Map<UUID, String> connected = vms.connected();
    List<FollowFiles.Follow> follows = files.all(damaged);
    Map<String, VmView> listed =
        follows.stream().anyMatch(each -> each.vm() != null) ? listVms() : Map.of();
    follows.forEach(follow -> all.add(view(follow, connected, listed)));
    if (context.rows().isRestricted()) {
      // These may be sources in hidden pools.
      all.removeIf(each -> each.problem() != null && each.disks().isEmpty());
    }
    return all;
  }

  /// By subject. One listing costs less than a view of each VM.
  private Map<String, VmView> listVms() {
    Map<String, VmView> listed = new HashMap<>();
    try {
      services.vms().list().forEach(vm -> listed.put(ScheduleSubject.vm(vm.name()).argument(), vm));
    } catch (CancelledException e) {
      throw e;
    } catch (VarveException e) {
      // Each VM is then viewed by itself, so that only the affected ones fail.
      context.warn("the VMs cannot be listed", e);
    }
    return listed;
  }

  /// Tests whether a disk is followed to a destination. It uses the recorded disks of a VM, so that
  /// a listing does not connect to every VM.
  public BiPredicate<ResolvedDisk, String> followed() throws IOException {
    Map<UUID, List<RecordedDisk>> recorded = vms.recordedDisks();
    Map<UUID, String> connected = vms.connected();
    Set<List<Object>> pairs = new HashSet<>();
    // Damaged files are reported by all().
    for (FollowFiles.Follow follow : files.all(_ -> {})) {
      List<RecordedDisk> disks = recorded.getOrDefault(follow.vm(), List.of());
      if (disks.isEmpty() || follow.rights().pools() != null) {
        view(follow, connected, Map.of())
            .disks()
            .forEach(disk -> pairs.add(List.of(disk, follow.destination())));
      } else {
        for (RecordedDisk disk : disks) {
          Object key = Objects.requireNonNullElse(disk.id(), disk.address());
          pairs.add(List.of(key, follow.destination()));
        }
      }
    }
    return (disk, to) ->
        pairs.contains(List.of(disk.disk().id(), to))
            || pairs.contains(List.of(disk.address(), to));
  }

  /// True for a disk of one of the [RemovedVms].
  public boolean isSuspended(DiskRow disk) {
    return Problems.guard(() -> new RemovedVms(context).all()).stream()
        .flatMap(vm -> vm.disks().stream())
        .anyMatch(each -> disk.id().equals(each.id()));
  }

  /// Leaves out the disks that its creator could not read.
  private Copies.Followed view(
      FollowFiles.Follow follow, Map<UUID, String> connected, Map<String, VmView> listed) {
    UUID vm = follow.vm();
    if (vm != null
        && !connected.containsKey(vm)
        && Problems.guard(() -> new RemovedVms(context).find(vm)).isPresent()) {
      // Suspended: there is nothing to send, and no problem.
      return new Copies.Followed(subject(follow, connected), follow.destination(), List.of());
    }
    if (vm != null && vmName(vm, connected).isEmpty()) {
      return new Copies.Followed(
          follow.subject(),
          follow.destination(),
          List.of(),
          "the VM was removed; one that is added under its name needs its own --follow");
    }
    Copies.Followed all = view(subject(follow, connected), follow.destination(), listed);
    List<String> disks = all.disks().stream().filter(follow.rights()::covers).toList();
    String problem =
        disks.equals(all.disks())
            ? all.problem()
            : "a disk is outside the pools of the token that set this up";
    return new Copies.Followed(
        all.what(),
        all.to(),
        disks,
        problem,
        Objects.requireNonNullElse(follow.rights().pools(), Set.of()));
  }

  private Copies.Followed view(String what, String to, Map<String, VmView> listed) {
    VmView vm = listed.get(what);
    try {
      return new Copies.Followed(what, to, vm == null ? disks(what) : disks(vm));
    } catch (VarveException e) {
      return new Copies.Followed(what, to, List.of(), e.reason());
    }
  }

  /// Empty for a subject whose problem [#all] reports.
  private List<String> knownDisks(String what) {
    return view(what, "", Map.of()).disks();
  }

  /// The addresses of a subject's disks, without the [TemporaryDisks] of a pool.
  ///
  /// @throws RefusedException for a VM without a known disk in a pool
  public List<String> disks(String what) {
    ScheduleSubject subject = schedules.subject(what);
    return switch (subject.kind()) {
      case DISK -> List.of(subject.name());
      case POOL -> {
        PoolDirectory poolDir = new Resolver(context).pool(subject.name());
        Problems.guard(() -> {
          context.requireCurrent(poolDir);
          return true;
        });
        List<DiskRow> disks = context.read(tx -> tx.disksOfPool(poolDir.row().id()));
        List<String> temporary = Problems.guard(() -> TemporaryDisks.in(context, subject.name()));
        yield disks.stream()
            .filter(disk -> !temporary.contains(disk.name()))
            .map(disk -> subject.name() + "/" + disk.name())
            .toList();
      }
      case VM -> disks(services.vms().show(subject.name()));
    };
  }

  private static List<String> disks(VmView vm) {
    // SourceGroup names the disks that are not in the VM's snapshots.
    List<String> disks =
        vm.disks().stream().map(VmDiskView::disk).filter(Objects::nonNull).distinct().toList();
    if (disks.isEmpty()) {
      throw new RefusedException(
          ProblemCode.VM_REFUSED,
          "VM '%s' has no known disk in a pool%s"
              .formatted(vm.name(), vm.problem() == null ? "" : ": " + vm.problem()),
          "See its disks: varve vm show " + vm.name() + ".");
    }
    return disks;
  }
}
