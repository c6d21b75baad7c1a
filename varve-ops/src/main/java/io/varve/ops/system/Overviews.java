// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.system;

import io.varve.api.Permission;
import io.varve.api.pool.PoolKind;
import io.varve.api.protection.Domain;
import io.varve.api.protection.Status;
import io.varve.api.system.AttentionItem;
import io.varve.api.system.FindingCode;
import io.varve.api.system.NewestReplica;
import io.varve.api.system.NewestSnapshot;
import io.varve.api.system.Overview;
import io.varve.api.system.OverviewRow;
import io.varve.api.system.PoolSummary;
import io.varve.api.system.ShowOverview;
import io.varve.api.system.SubjectKind;
import io.varve.api.system.Verdict;
import io.varve.api.vm.Consistency;
import io.varve.api.vm.VmSnapshot;
import io.varve.api.vm.VmStatus;
import io.varve.engine.model.CopyView;
import io.varve.engine.model.DiskView;
import io.varve.engine.model.PoolView;
import io.varve.engine.model.SnapshotView;
import io.varve.engine.model.VmSnapshotView;
import io.varve.engine.model.VmView;
import io.varve.ops.Addresses;
import io.varve.ops.Enums;
import io.varve.ops.NameFilter;
import io.varve.ops.OperationContext;
import io.varve.ops.Page;
import io.varve.ops.health.AwayChecks;
import io.varve.ops.health.Checks;
import io.varve.ops.health.Gaps;
import io.varve.ops.health.Inventory;
import io.varve.ops.health.ProtectionIndex;
import io.varve.ops.health.SnapshotHistory;
import io.varve.ops.machine.LibvirtDomains;
import io.varve.ops.machine.VmResults;
import io.varve.ops.pool.CopyPlacement;
import io.varve.ops.pool.RecordsPool;
import io.varve.ops.recovery.VerificationHandlers;
import io.varve.ops.repository.RepositoryLocks;
import io.varve.ops.repository.RepositoryVerifications;
import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// Collects the overview of pools, VMs and disks.
public final class Overviews {
  private final OperationContext context;
  private final Inventory inventory;
  private final SnapshotHistory history;
  private final ProtectionIndex protection;
  private final CopyPlacement placement;
  private final boolean withSpace;

  /// By the disk's address; a disk is missing if its figure is unknown.
  private final Map<String, Long> heldBySnapshots = new HashMap<>();

  /// The figures that could not be read. Unlike the gaps of the checks, they are only warnings.
  private final Gaps figures = new Gaps();

  private Overviews(OperationContext context, boolean withSpace) {
    this.context = context;
    this.inventory = Inventory.read(context, context.varve().pools().list());
    this.history = new SnapshotHistory(context, figures, inventory);
    this.protection = new ProtectionIndex(inventory);
    this.placement = new CopyPlacement(context, inventory.pools());
    this.withSpace = withSpace;
    for (PoolView pool : inventory.pools()) {
      if (withSpace && pool.problem() == null) {
        heldBySnapshots.putAll(
            figures.attempt(
                "space",
                pool.name(),
                () -> context.varve().space().heldBySnapshots(pool.name()),
                Map.of()));
      }
    }
  }

  public static Overview collect(ShowOverview request, OperationContext context) {
    Overviews overview = new Overviews(context, !request.noSpace());
    Page<Supplier<OverviewRow>> page =
        Page.of(overview.rows(new NameFilter(request.match())), request.limit(), request.offset());
    List<PoolSummary> pools = overview.pools();
    List<OverviewRow> rows = page.items().stream().map(Supplier::get).toList();
    List<AttentionItem> attention =
        Checks.run(context, overview.inventory, overview.withSpace ? overview.history : null)
            .items();
    boolean whole = request.match() == null && page.total() == null;
    Overview result =
        new Overview(
            overview.inventory.time(),
            pools,
            rows,
            attention,
            page.total(),
            hostName(context),
            AwayChecks.drives(context, overview.inventory),
            whole ? overview.verdict(rows, overview.domains(new Gaps()), attention) : null);
    overview
        .figures
        .all()
        .forEach(gap ->
            context.warn(
                "cannot read the %s of pool %s: %s"
                    .formatted(gap.part(), gap.pool(), gap.reason())));
    return result;
  }

  /// The VMs of the overview, without the figures that read the indexes of layers.
  public static Status status(OperationContext context) {
    Overviews overview = new Overviews(context, false);
    Inventory inventory = overview.inventory;
    List<PoolSummary> pools = overview.pools();
    List<AttentionItem> attention = Checks.run(context, inventory, null).items();
    List<Domain> unregistered = overview.domains(overview.figures);
    List<OverviewRow> rows =
        inventory.vms().stream().map(vm -> overview.row(vm, overview.disks(vm))).toList();
    if (attention.stream().noneMatch(item -> item.code() == FindingCode.HYPERVISOR_UNREACHABLE)) {
      overview
          .figures
          .all()
          .forEach(gap -> context.warn("cannot list libvirt's domains: " + gap.reason()));
    }
    return new Status(
        attention.stream().noneMatch(AttentionItem::urgent),
        inventory.time(),
        rows,
        pools,
        attention,
        Objects.requireNonNullElse(unregistered, List.of()),
        RepositoryLocks.states(context),
        AwayChecks.drives(context, inventory),
        VerificationHandlers.lastDrill(context),
        RepositoryVerifications.list(context),
        overview.verdict(rows, unregistered, attention));
  }

  private Verdict verdict(
      List<OverviewRow> rows, @Nullable List<Domain> domains, List<AttentionItem> attention) {
    return new Verdicts(context, placement)
        .of(rows.stream().filter(row -> row.kind() == SubjectKind.VM).toList(), domains, attention);
  }

  /// Null if they cannot be listed, which `gaps` records.
  private @Nullable List<Domain> domains(Gaps gaps) {
    int known = gaps.all().size();
    List<Domain> all =
        gaps.list(
            "domains",
            () ->
                context.caller().has(Permission.ADMINISTER)
                    ? new LibvirtDomains(context).list()
                    : List.of());
    return gaps.all().size() == known ? all : null;
  }

  private static @Nullable String hostName(OperationContext context) {
    try {
      return Files.readString(Path.of("/proc/sys/kernel/hostname")).strip();
    } catch (IOException e) {
      context.warn("cannot read the host name: " + e.getMessage());
      return null;
    }
  }

  private List<PoolSummary> pools() {
    Map<String, Long> backlog = context.internals().diskHost().backlog();
    Map<String, List<String>> disks =
        inventory.disks().keySet().stream().collect(Collectors.groupingBy(Addresses::pool));
    List<PoolSummary> summaries = new ArrayList<>();
    for (PoolView pool : inventory.pools()) {
      if (RecordsPool.isHidden(pool.name(), context)) {
        continue;
      }
      File folder = pool.path().toFile();
      // A block device has no file system of its own to ask.
      boolean measured = pool.problem() == null && folder.isDirectory();
      List<String> own = disks.getOrDefault(pool.name(), List.of());
      summaries.add(
          new PoolSummary(
              pool.name(),
              Enums.convert(pool.kind(), PoolKind.class),
              pool.disks(),
              pool.snapshots(),
              pool.allocatedBytes(),
              measured ? folder.getUsableSpace() : null,
              measured ? folder.getTotalSpace() : null,
              own.size() == pool.disks() ? held(own) : null,
              withSpace ? writtenPerDay(own) : null,
              backlog.getOrDefault(pool.name(), 0L),
              pool.problem()));
    }
    return summaries;
  }

  private @Nullable Long writtenPerDay(List<String> disks) {
    return disks.stream()
        .map(disk -> history.bytesPerDay(Objects.requireNonNull(inventory.disks().get(disk))))
        .filter(Objects::nonNull)
        .reduce(Long::sum)
        .orElse(null);
  }

  private @Nullable Long held(List<String> disks) {
    return withSpace && heldBySnapshots.keySet().containsAll(disks)
        ? disks.stream().mapToLong(disk -> heldBySnapshots.getOrDefault(disk, 0L)).sum()
        : null;
  }

  /// Lazy, because the row of a disk lists its snapshots.
  private List<Supplier<OverviewRow>> rows(NameFilter filter) {
    List<Supplier<OverviewRow>> rows = new ArrayList<>();
    Map<String, DiskView> withoutVm = new TreeMap<>(inventory.disks());
    for (VmView vm : inventory.vms()) {
      List<String> disks = disks(vm);
      disks.forEach(withoutVm::remove);
      if (filter.matches(vm.name()) || disks.stream().anyMatch(filter::matchesDisk)) {
        rows.add(() -> row(vm, disks));
      }
    }
    for (DiskView disk : withoutVm.values()) {
      if (filter.matchesDisk(disk.address())) {
        rows.add(() -> row(disk));
      }
    }
    return rows;
  }

  private OverviewRow row(VmView vm, List<String> addresses) {
    List<DiskView> disks =
        addresses.stream().map(inventory.disks()::get).filter(Objects::nonNull).toList();
    List<VmSnapshotView> usable =
        vm.snapshots().stream().filter(each -> each.problem() == null).toList();
    VmSnapshot newest = usable.isEmpty() ? null : VmResults.of(usable.getLast());
    NewestReplica replica = replica(addresses);
    return new OverviewRow(
        SubjectKind.VM,
        vm.name(),
        Enums.convert(vm.status(), VmStatus.class),
        addresses,
        usable.size(),
        disks.stream().mapToInt(DiskView::depth).max().orElse(0),
        context
            .storage(vm.name())
            .newest(newest, replica == null ? null : replica.to())
            .map(state -> snapshot(state.name(), state.created(), state.consistency()))
            .orElse(null),
        replica,
        held(addresses),
        Stream.concat(Stream.of(vm.problem()), disks.stream().map(DiskView::problem))
            .filter(Objects::nonNull)
            .findFirst()
            .orElse(null),
        inventory.owners().hostOf(addresses),
        protection.of(vm.name(), addresses),
        protection.bootTest(vm.name(), addresses),
        placement.of(
            addresses,
            disk ->
                inventory.replicas().getOrDefault(disk, List.of()).stream()
                    .map(CopyView::to)
                    .toList()),
        context.internals().vmDirectory().id(vm.name()).orElse(null));
  }

  private OverviewRow row(DiskView disk) {
    List<String> addresses = List.of(disk.address());
    List<SnapshotView> snapshots = history.of(disk);
    return new OverviewRow(
        SubjectKind.DISK,
        disk.address(),
        null,
        addresses,
        disk.snapshots(),
        disk.depth(),
        snapshots.isEmpty()
            ? null
            : snapshot(snapshots.getLast().name(), snapshots.getLast().created(), null),
        replica(addresses),
        held(addresses),
        disk.problem(),
        inventory.owners().hostOf(addresses),
        protection.of(null, addresses),
        null,
        null,
        disk.id());
  }

  private NewestSnapshot snapshot(String name, Instant created, @Nullable Consistency consistency) {
    return new NewestSnapshot(name, created, inventory.ageSeconds(created), consistency);
  }

  /// A VM is only as well replicated as its worst disk.
  private @Nullable NewestReplica replica(List<String> disks) {
    NewestReplica worst = null;
    for (String disk : disks) {
      NewestReplica newest = newestReplica(disk);
      if (newest == null) {
        return null;
      }
      if (worst == null || newest.ageSeconds() > worst.ageSeconds()) {
        worst = newest;
      }
    }
    return worst;
  }

  private @Nullable NewestReplica newestReplica(String disk) {
    NewestReplica newest = null;
    for (CopyView copy : inventory.replicas().getOrDefault(disk, List.of())) {
      Instant last = copy.last();
      if (last != null) {
        long age =
            inventory.ageSeconds(Objects.requireNonNullElse(Inventory.stateTime(copy), last));
        if (newest == null || age < newest.ageSeconds()) {
          newest = new NewestReplica(copy.to(), last, age, copy.behind(), copy.baseCreated());
        }
      }
    }
    return newest;
  }

  /// Includes the disks that it cannot open, because a file is missing or its definition is wrong.
  private List<String> disks(VmView vm) {
    Stream<String> recorded =
        vm.disks().stream().anyMatch(disk -> disk.disk() == null)
            ? inventory.disksOf(vm.name()).stream()
            : Stream.empty();
    return Stream.concat(VmResults.disksInPools(vm).stream(), recorded).distinct().toList();
  }
}
