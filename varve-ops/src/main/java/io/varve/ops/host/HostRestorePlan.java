// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.host;

import io.varve.api.ApiException;
import io.varve.api.Problem;
import io.varve.api.recovery.RestoreHost;
import io.varve.engine.DiskAddress;
import io.varve.engine.NotFoundException;
import io.varve.engine.StoreException;
import io.varve.engine.recovery.Restores;
import io.varve.engine.replica.Destination;
import io.varve.engine.replica.ReplicaReader;
import io.varve.engine.view.VmDirectory;
import io.varve.image.words.ShellWord;
import io.varve.ops.Addresses;
import io.varve.ops.OperationContext;
import io.varve.ops.host.HostSource.Skipped;
import io.varve.ops.peer.Destinations;
import io.varve.ops.peer.ReplicaLinks;
import io.varve.ops.protection.HostSettings;
import io.varve.ops.repository.RepositoryAccess;
import java.io.Closeable;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.IdentityHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.UUID;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/// Matches the VMs of a [HostSource] with those of this host, and has a [VmPlan] for each. Making
/// it changes nothing.
///
/// @param skipped see [HostSource#skipped]
/// @param lacksPool the request's pool is lost, and a VM needs it
record HostRestorePlan(
    HostSource source, List<VmPlan> entries, List<Skipped> skipped, boolean lacksPool) {
  List<String> describeSkipped() {
    return skipped.stream().map(Skipped::toString).toList();
  }

  /// Pins what remains to be restored, until the result is closed. If that fails, each restore
  /// still pins its own snapshots.
  Closeable pin(RestoreHost request, OperationContext context) throws IOException {
    Map<UUID, String> snapshots = new HashMap<>();
    Set<String> backups = new HashSet<>();
    for (VmPlan entry : entries) {
      Restores.Point point = entry.vm().stored().point();
      if (entry.needsRestore() && point != null) {
        point.disks().forEach(disk -> snapshots.put(disk.snapshot(), disk.replica()));
        Optional.ofNullable(entry.vm().selector()).ifPresent(backups::add);
      }
    }
    if (snapshots.isEmpty() || request.dryRun()) {
      return () -> {};
    }
    Destination place = Destinations.parse(source.name());
    ReplicaReader reader =
        place.isRepository()
            ? RepositoryAccess.read(context, place.name(), request.asOf(), backups)
            : ReplicaLinks.read(context, place, !request.interactive());
    try {
      reader.pin(snapshots);
    } catch (NotFoundException | StoreException e) {
      context.warn("a snapshot may expire before it is restored: " + e.reason());
    } catch (RuntimeException e) {
      try (reader) {
        throw e;
      }
    }
    return () -> {
      try {
        reader.close();
      } catch (StoreException e) {
        context.warn("the connection to %s did not end cleanly: %s".formatted(place, e.reason()));
      }
    };
  }

  static HostRestorePlan of(RestoreHost request, OperationContext context) throws IOException {
    boolean poolLost = context.internals().localVms().isLost(request.pool());
    HostSource source = HostSource.read(request, context);
    VmDirectory directory = context.internals().vmDirectory();
    // A connected VM comes before the record that an old pool has of it.
    List<VmDirectory.Listing> registered =
        directory.list().stream()
            .filter(vm -> !isOnlyMirrors(vm, source, context))
            .sorted(Comparator.comparing(vm -> directory.guest(vm.name()).isEmpty()))
            .toList();
    Map<HostSource.Vm, VmPlanner.Local> present = new IdentityHashMap<>();
    PendingSettings pending = new PendingSettings(context.home(), source.name());
    for (int i = 0; i < source.vms().size(); i++) {
      HostSource.Vm vm = source.vms().get(i);
      Optional<VmPlanner.Local> local =
          byIdentity(vm, registered, context)
              .or(() ->
                  poolLost
                      ? Optional.empty()
                      : bySnapshots(vm, registered, request.pool(), context));
      if (local.isPresent()) {
        if (isOfThisHost(vm, context)) {
          source.vms().set(i, pending.read(vm).map(vm::withSettings).orElse(vm));
        }
        present.put(source.vms().get(i), local.get());
      }
    }
    return of(
        request, context, source, present, new VmPlanner(request, context, source, true), poolLost);
  }

  /// The plan for a host that has none of the VMs.
  static HostRestorePlan onEmptyHost(RestoreHost request, OperationContext context)
      throws IOException {
    context.varve().pools().show(request.pool());
    HostSource source = HostSource.read(request, context);
    return of(
        request,
        context,
        source,
        new IdentityHashMap<>(),
        new VmPlanner(request, context, source, false),
        false);
  }

  private static HostRestorePlan of(
      RestoreHost request,
      OperationContext context,
      HostSource source,
      Map<HostSource.Vm, VmPlanner.Local> present,
      VmPlanner planner,
      boolean poolLost)
      throws IOException {
    List<Skipped> skipped = new ArrayList<>(source.skipped());
    List<HostSource.Vm> selected = ofHosts(source, present.keySet(), request, context, skipped);
    List<VmPlan> entries = new ArrayList<>();
    for (HostSource.Vm vm : selected) {
      List<HostSource.Vm> namesakes =
          selected.stream().filter(each -> each.name().equals(vm.name())).toList();
      // The VM of another host is no version of this one, so the restore fails instead.
      if (!present.containsKey(vm)
          && namesakes.stream()
              .filter(each -> host(vm).isEmpty() || host(vm).equals(host(each)))
              .flatMap(each -> Stream.ofNullable(present.get(each)))
              .anyMatch(local -> vm.name().equals(local.name()))) {
        skipped.add(new Skipped(vm.name(), "another VM of this name is restored"));
        continue;
      }
      long candidates =
          namesakes.stream().filter(each -> !present.containsKey(each) && !each.isTooNew()).count();
      entries.add(planner.plan(vm, present.get(vm), candidates > 1));
    }
    if (entries.isEmpty()) {
      throw new ApiException(
          Problem.of(
              404,
              "vm-not-found",
              Stream.concat(
                      Stream.of(source.name() + " has nothing to restore"),
                      Stream.concat(
                          skipped.stream().map(Skipped::toString), source.damage().stream()))
                  .collect(Collectors.joining("; ")),
              "List what it has: varve replica vms " + ShellWord.of(source.name())));
    }
    return new HostRestorePlan(
        source, entries, skipped, poolLost && entries.stream().anyMatch(VmPlan::needsRestore));
  }

  static boolean isOfThisHost(HostSource.Vm vm, OperationContext context) {
    return host(vm).filter(context.internals().hypervisors().hostName()::equals).isPresent();
  }

  /// A pool of mirrors lists the VMs of the lost host, which this host does not have.
  static boolean isOnlyMirrors(
      VmDirectory.Listing vm, HostSource source, OperationContext context) {
    return !vm.disks().isEmpty()
        && vm.disks().stream().map(Addresses::pool).allMatch(source.name()::equals)
        && context.internals().vmDirectory().guest(vm.name()).isEmpty()
        && vm.disks().stream()
            .anyMatch(context.internals().mirrors().contents(source.name())::isMirror);
  }

  /// The VMs of another host may still be running there.
  private static List<HostSource.Vm> ofHosts(
      HostSource source,
      Set<HostSource.Vm> present,
      RestoreHost request,
      OperationContext context,
      List<Skipped> skipped) {
    if (request.fromHost().isEmpty()) {
      Set<String> hosts = new TreeSet<>();
      source.vms().stream()
          .filter(vm -> !present.contains(vm))
          .forEach(vm -> host(vm).ifPresent(hosts::add));
      if (hosts.size() > 1) {
        throw ApiException.usage(
            "%s has the VMs of several hosts: %s"
                .formatted(source.name(), String.join(", ", hosts)),
            "name those that are lost with `fromHost`");
      }
      return source.vms();
    }
    String self = context.internals().hypervisors().hostName();
    List<HostSource.Vm> selected = new ArrayList<>();
    for (HostSource.Vm vm : source.vms()) {
      String host = host(vm).orElse(null);
      // A VM that cannot be read may be of the lost host.
      if (host == null
          ? vm.stored().problem() != null
          : request.fromHost().contains(host) || (present.contains(vm) && host.equals(self))) {
        selected.add(vm);
      } else {
        skipped.add(
            new Skipped(
                vm.name(), host == null ? "its host is not recorded" : "is of host " + host));
      }
    }
    for (String host : request.fromHost()) {
      if (selected.stream().noneMatch(vm -> host(vm).equals(Optional.of(host)))) {
        context.warn("%s has no VM of host '%s'".formatted(source.name(), host));
      }
    }
    return selected;
  }

  private static Optional<String> host(HostSource.Vm vm) {
    return Optional.ofNullable(vm.settings()).map(HostSettings::host);
  }

  /// A restored VM has the id or the UUID of its original.
  private static Optional<VmPlanner.Local> byIdentity(
      HostSource.Vm vm, List<VmDirectory.Listing> registered, OperationContext context) {
    VmDirectory directory = context.internals().vmDirectory();
    UUID id = vm.stored().id();
    HostSettings settings = vm.settings();
    return registered.stream()
        .map(VmDirectory.Listing::name)
        .filter(name ->
            (id != null && directory.id(name).filter(id::equals).isPresent())
                || (settings != null
                    && name.equals(vm.name())
                    && directory
                        .guest(name)
                        .filter(it -> settings.domain().equals(it.uuid()))
                        .isPresent()))
        .findFirst()
        .map(name -> new VmPlanner.Local(name, true));
  }

  /// A restored disk has its snapshot.
  private static Optional<VmPlanner.Local> bySnapshots(
      HostSource.Vm vm,
      List<VmDirectory.Listing> registered,
      String pool,
      OperationContext context) {
    Restores.Point point = vm.stored().point();
    boolean complete =
        point != null
            && (!point.domain()
                || registered.stream().anyMatch(each -> each.name().equals(vm.name())))
            && point.disks().stream().allMatch(disk -> hasSnapshot(pool, disk, point, context));
    return point != null && complete
        ? Optional.of(new VmPlanner.Local(vm.name(), point.domain()))
        : Optional.empty();
  }

  private static boolean hasSnapshot(
      String pool, Restores.Disk disk, Restores.Point point, OperationContext context) {
    // Two hosts take scheduled snapshots of one name in the same second.
    long tolerance = disk.equals(point.disks().getFirst()) ? 0 : 999;
    try {
      return context.varve().snapshots().list(DiskAddress.disk(pool, disk.name())).stream()
          .anyMatch(each ->
              each.name().equals(point.snapshot())
                  && Duration.between(each.created(), point.taken()).abs().toMillis() <= tolerance);
    } catch (NotFoundException _) {
      return false;
    }
  }
}
