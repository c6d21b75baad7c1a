// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.host;

import io.varve.api.ApiException;
import io.varve.api.Problem;
import io.varve.api.recovery.RestoreHost;
import io.varve.api.recovery.RestoreVm;
import io.varve.engine.DiskAddress;
import io.varve.engine.NotFoundException;
import io.varve.engine.StoreException;
import io.varve.engine.VarveException;
import io.varve.engine.recovery.Restores;
import io.varve.engine.replica.Destination;
import io.varve.engine.replica.ReplicaReader;
import io.varve.engine.view.VmDirectory;
import io.varve.image.words.ShellWord;
import io.varve.ops.Addresses;
import io.varve.ops.OperationContext;
import io.varve.ops.Problems;
import io.varve.ops.peer.Destinations;
import io.varve.ops.peer.ReplicaLinks;
import io.varve.ops.protection.HostSettings;
import io.varve.ops.repository.RepositoryAccess;
import java.io.Closeable;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.IdentityHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.UUID;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// Compares a [HostSource] with this host, and so decides what is left to restore. It stores
/// nothing: the registered VMs, the unfinished restores and the [PendingSettings] show how far an
/// earlier run got.
///
/// @param skipped see [HostSource#skipped]
record HostRestorePlan(HostSource source, List<Entry> entries, List<String> skipped) {
  /// @param present its name on this host; null if it has to be restored
  /// @param request restores it, and does not start it
  /// @param refusal why it cannot be restored; null unless the plan knows that
  /// @param own this host has written its settings to the source, so there are none to restore
  /// @param unfinished an earlier run has begun to restore it
  record Entry(
      HostSource.Vm vm,
      @Nullable String present,
      RestoreVm request,
      @Nullable Problem refusal,
      boolean own,
      boolean unfinished) {
    boolean needsRestore() {
      return refusal == null && present == null;
    }

    String name() {
      return present == null ? vm.name() : present;
    }
  }

  /// Pins what remains to be restored, until the result is closed. If that fails, each restore
  /// still pins its own snapshots.
  Closeable pin(RestoreHost request, OperationContext context) throws IOException {
    Map<UUID, String> snapshots = new HashMap<>();
    Set<String> backups = new HashSet<>();
    for (Entry entry : entries) {
      Restores.Point point = entry.vm.stored().point();
      if (entry.needsRestore() && point != null) {
        point.disks().forEach(disk -> snapshots.put(disk.snapshot(), disk.replica()));
        Optional.ofNullable(entry.vm.selector()).ifPresent(backups::add);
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
    context.varve().pools().show(request.pool());
    HostSource source = HostSource.read(request, context);
    Set<String> unfinished =
        context.internals().restores().pending().stream()
            .map(Restores.Pending::name)
            .collect(Collectors.toSet());
    Map<HostSource.Vm, String> present = new IdentityHashMap<>();
    List<VmDirectory.Listing> registered =
        context.internals().vmDirectory().list().stream()
            .filter(vm -> !isOnlyMirrors(vm, source, context))
            .toList();
    PendingSettings pending = new PendingSettings(context.home(), source.name());
    for (int i = 0; i < source.vms().size(); i++) {
      HostSource.Vm vm = source.vms().get(i);
      Optional<String> name =
          unfinished.contains(vm.name())
              ? Optional.empty()
              : localName(vm, registered, request.pool(), context);
      if (name.isPresent()) {
        if (isOfThisHost(vm, context)) {
          source.vms().set(i, pending.read(vm).map(vm::withSettings).orElse(vm));
        }
        present.put(source.vms().get(i), name.get());
      }
    }
    return of(request, context, source, present, unfinished, registered);
  }

  /// The plan for a host that has none of the VMs.
  static HostRestorePlan onEmptyHost(RestoreHost request, OperationContext context)
      throws IOException {
    context.varve().pools().show(request.pool());
    return of(
        request,
        context,
        HostSource.read(request, context),
        new IdentityHashMap<>(),
        Set.of(),
        List.of());
  }

  private static HostRestorePlan of(
      RestoreHost request,
      OperationContext context,
      HostSource source,
      Map<HostSource.Vm, String> present,
      Set<String> unfinished,
      List<VmDirectory.Listing> registered)
      throws IOException {
    List<String> skipped = new ArrayList<>(source.skipped());
    List<HostSource.Vm> selected = ofHosts(source, present.keySet(), request, context, skipped);
    List<Entry> entries = new ArrayList<>();
    for (HostSource.Vm vm : selected) {
      List<HostSource.Vm> namesakes =
          selected.stream().filter(each -> each.name().equals(vm.name())).toList();
      // The VM of another host is no version of this one, so the restore fails instead.
      if (!present.containsKey(vm)
          && namesakes.stream()
              .filter(each -> host(vm).isEmpty() || host(vm).equals(host(each)))
              .anyMatch(each -> vm.name().equals(present.get(each)))) {
        skipped.add(vm.name() + ": another VM of this name is restored");
        continue;
      }
      RestoreVm single = single(source, vm, request, unfinished.contains(vm.name()));
      VarveException unreadable = vm.stored().problem();
      Problem refusal =
          present.containsKey(vm)
              ? lostDisks(present.get(vm), single, registered)
              : unreadable != null
                  ? Problems.of(unreadable)
                  : namesakes.stream()
                              .filter(each -> !present.containsKey(each) && !each.isTooNew())
                              .count()
                          > 1
                      ? ambiguous(vm, single)
                      : null;
      String name = present.get(vm);
      entries.add(
          new Entry(
              vm,
              name,
              single,
              refusal,
              name != null && isOwn(vm, name, source, context),
              unfinished.contains(vm.name())));
    }
    if (entries.isEmpty()) {
      throw new ApiException(
          Problem.of(
              404,
              "vm-not-found",
              Stream.concat(
                      Stream.of(source.name() + " has nothing to restore"),
                      Stream.concat(skipped.stream(), source.damage().stream()))
                  .collect(Collectors.joining("; ")),
              "List what it has: varve replica vms " + ShellWord.of(source.name())));
    }
    return new HostRestorePlan(source, entries, skipped);
  }

  private static boolean isOfThisHost(HostSource.Vm vm, OperationContext context) {
    return host(vm).filter(context.internals().hypervisors().hostName()::equals).isPresent();
  }

  /// The lost host may have had the name of this one.
  private static boolean isOwn(
      HostSource.Vm vm, String name, HostSource source, OperationContext context)
      throws IOException {
    return isOfThisHost(vm, context)
        && context.internals().vmDirectory().destinations(name).contains(source.name())
        && new PendingSettings(context.home(), source.name()).read(vm).isEmpty();
  }

  /// A pool of mirrors lists the VMs of the lost host, which this host does not have.
  static boolean isOnlyMirrors(
      VmDirectory.Listing vm, HostSource source, OperationContext context) {
    return !vm.disks().isEmpty()
        && vm.disks().stream().map(Addresses::pool).allMatch(source.name()::equals)
        && context.internals().vmDirectory().guest(vm.name()).isEmpty()
        && vm.disks().stream()
            .anyMatch(context.internals().mirrors().contents(source.name()).sources()::containsKey);
  }

  /// The VMs of another host may still be running there.
  private static List<HostSource.Vm> ofHosts(
      HostSource source,
      Set<HostSource.Vm> present,
      RestoreHost request,
      OperationContext context,
      List<String> skipped) {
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
            vm.name() + (host == null ? ": its host is not recorded" : ": is of host " + host));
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

  /// A restored VM has the id or the UUID of its original, and a restored disk its snapshot.
  private static Optional<String> localName(
      HostSource.Vm vm,
      List<VmDirectory.Listing> registered,
      String pool,
      OperationContext context) {
    VmDirectory directory = context.internals().vmDirectory();
    UUID id = vm.stored().id();
    HostSettings settings = vm.settings();
    for (VmDirectory.Listing each : registered) {
      if ((id != null && directory.id(each.name()).filter(id::equals).isPresent())
          || (settings != null
              && each.name().equals(vm.name())
              && directory
                  .guest(each.name())
                  .filter(it -> settings.domain().equals(it.uuid()))
                  .isPresent())) {
        return Optional.of(each.name());
      }
    }
    Restores.Point point = vm.stored().point();
    boolean complete =
        point != null
            && (!point.domain()
                || registered.stream().anyMatch(each -> each.name().equals(vm.name())))
            && point.disks().stream().allMatch(disk -> hasSnapshot(pool, disk, point, context));
    return complete ? Optional.of(vm.name()) : Optional.empty();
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

  private static RestoreVm single(
      HostSource source, HostSource.Vm vm, RestoreHost request, boolean unfinished) {
    Restores.Point point = vm.stored().point();
    HostSettings settings = vm.settings();
    boolean toOriginal = request.toOriginal() && settings != null && settings.isInPlace();
    boolean replica = !Destinations.parse(source.name()).isRepository();
    return RestoreVm.of(source.name() + "/" + vm.name() + (replica ? "#" + vm.stored().key() : ""))
        // An unfinished restore continues with its snapshot, even if there is a newer one by now.
        .snapshot(unfinished && request.before() == null ? null : vm.selector())
        .pool(request.pool())
        .libvirt(request.libvirt())
        .disksOnly(point != null && !point.domain())
        .exclude(
            point == null || settings == null
                ? List.of()
                : point.missingDisks().stream().filter(settings::excludes).toList())
        .toOriginal(toOriginal)
        .network(point != null && point.domain() ? request.network() : List.of())
        .trustDefinition(request.trustDefinition())
        .allowDamage(request.allowDamage())
        .asOf(request.asOf())
        .interactive(request.interactive())
        .dryRun(request.dryRun())
        .build();
  }

  /// The command line of a request, without the options that all VMs share.
  static String command(RestoreVm request) {
    return "varve vm restore "
        + ShellWord.of(
            request.source() + (request.snapshot() == null ? "" : "@" + request.snapshot()))
        + (request.toOriginal() ? " --to-original" : "")
        + (request.libvirt() == null ? "" : " --libvirt " + ShellWord.of(request.libvirt()));
  }

  private static @Nullable Problem lostDisks(
      @Nullable String name, RestoreVm single, List<VmDirectory.Listing> registered) {
    return registered.stream()
        .filter(each -> each.name().equals(name) && !each.lost().isEmpty())
        .findFirst()
        .map(each ->
            Problem.of(
                409,
                "vm-exists",
                "it is registered here, and has lost " + String.join(", ", each.lost()),
                "Restore over it: " + command(single) + " --replace"))
        .orElse(null);
  }

  private static Problem ambiguous(HostSource.Vm vm, RestoreVm single) {
    Restores.Point point = Objects.requireNonNull(vm.stored().point());
    return Problem.of(
        409,
        "conflict",
        "the source has several VMs of this name; this one has @%s of %s"
            .formatted(point.snapshot(), point.taken()),
        "Restore the one that you want, and repeat this command: %s --pool %s"
            .formatted(command(single), single.pool()));
  }
}
