// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.sharing;

import io.varve.api.HostPath;
import io.varve.api.Operation;
import io.varve.engine.DiskAddress;
import io.varve.engine.InvalidRequestException;
import io.varve.engine.NotFoundException;
import io.varve.engine.Varve;
import io.varve.engine.shared.DiskOwner;
import io.varve.engine.shared.Owners;
import io.varve.engine.shared.SharedPools;
import io.varve.engine.shared.SharedPools.SharedPool;
import io.varve.engine.view.EngineViews;
import io.varve.ops.Addresses;
import io.varve.ops.json.RecordFields;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashSet;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/// The shared pools that a request affects, and the owners of the disks that it names. They follow
/// from the request's fields, so that a new operation is routed without knowing about clusters.
///
/// @param pools all shared pools if the request names nothing that tells
/// @param owners empty unless the whole request can run on another host
record RequestScope(List<SharedPool> pools, List<DiskOwner> owners) {

  /// Fields that name pools, disks or snapshots, singly or in lists.
  private static final List<String> SUBJECTS =
      List.of("pool", "pools", "what", "disks", "snapshots");

  /// Fields that name where a copy goes.
  private static final List<String> DESTINATIONS = List.of("to", "targetPool");

  static RequestScope of(Varve varve, Operation<?, ?> operation, Record request) {
    List<SharedPool> shared = SharedPools.of(varve).list();
    if (shared.isEmpty()) {
      return new RequestScope(shared, List.of());
    }
    try {
      return of(varve, operation, request, shared);
    } catch (NotFoundException | InvalidRequestException _) {
      // The handler reports it, or creates what is missing.
      String pool = text(request, "pool");
      return new RequestScope(
          shared.stream().filter(each -> pool == null || each.name().equals(pool)).toList(),
          List.of());
    }
  }

  private static RequestScope of(
      Varve varve, Operation<?, ?> operation, Record request, List<SharedPool> shared) {
    Owners owners = Owners.of(varve);
    Set<String> names = shared.stream().map(SharedPool::name).collect(Collectors.toSet());
    Set<String> pools = new HashSet<>();
    List<DiskOwner> found = new ArrayList<>();
    String vm = text(request, "vm");
    List<DiskAddress> disks = disks(operation, request);
    if (vm != null) {
      owners.ofVm(vm).stream()
          .filter(each -> names.contains(each.address().pool()))
          .forEach(found::add);
      found.forEach(owner -> pools.add(Objects.requireNonNull(owner.address().pool())));
    }
    for (DiskAddress disk : disks) {
      pools.addAll(poolsOf(varve, disk.toString()));
      DiskOwner owner = vm == null ? owners.of(disk) : null;
      if (owner != null) {
        found.add(owner);
      }
    }
    if (vm == null && disks.isEmpty()) {
      values(request, SUBJECTS).forEach(each -> pools.addAll(poolsOf(varve, each)));
      values(request, List.of("job", "jobs"))
          .forEach(job -> pools.add(varve.jobs().show(job).pool()));
      if (pools.isEmpty()) {
        pools.addAll(names);
      }
    }
    values(request, DESTINATIONS).stream()
        .filter(each -> each.contains("/") || each.equals(text(request, "targetPool")))
        .forEach(each -> pools.add(Addresses.pool(each)));
    boolean movable = names.containsAll(pools) && !hasHostPath(request);
    return new RequestScope(
        shared.stream().filter(each -> pools.contains(each.name())).toList(),
        movable ? found : List.of());
  }

  /// The disks whose owner has to run the request. An export belongs to the host that is asked, and
  /// any host can clone a snapshot.
  private static List<DiskAddress> disks(Operation<?, ?> operation, Record request) {
    if (operation.feature().equals("export")
        || (operation.feature().equals("clone") && text(request, "snapshot") != null)) {
      return List.of();
    }
    String disk = text(request, "disk");
    return disk != null
        ? List.of(Addresses.disk(text(request, "pool"), disk))
        : values(request, List.of("disks", "snapshots")).stream()
            .map(each -> DiskAddress.parseDisk(each.replaceFirst("(?s)@.*", "")))
            .toList();
  }

  /// The pools that a subject such as `main`, `web`, `main/web@monday` or `disk:web` may be in.
  private static List<String> poolsOf(Varve varve, String subject) {
    String name = subject.replaceFirst("^(pool|disk):", "").replaceFirst("(?s)@.*", "");
    if (name.startsWith("vm:")) {
      return List.of();
    }
    List<String> withDisk = EngineViews.of(varve).poolsWithDisk(name);
    return withDisk.isEmpty() ? List.of(Addresses.pool(name)) : withDisk;
  }

  private static boolean hasHostPath(Record request) {
    return Arrays.stream(request.getClass().getRecordComponents())
        .anyMatch(field -> field.isAnnotationPresent(HostPath.class));
  }

  private static @Nullable String text(Record request, String field) {
    return RecordFields.value(request, field) instanceof String text ? text : null;
  }

  private static List<String> values(Record request, List<String> fields) {
    List<String> values = new ArrayList<>();
    for (String field : fields) {
      switch (RecordFields.value(request, field)) {
        case String text -> values.add(text);
        case List<?> list -> list.forEach(each -> values.add(String.valueOf(each)));
        case null, default -> {}
      }
    }
    return values;
  }

  /// The owner that runs the request. Empty if there is none, or if the disks have several: this
  /// host then does what needs no owner, such as deleting snapshots, and refuses the rest.
  Optional<DiskOwner> owner() {
    long hosts =
        owners.stream()
            .filter(DiskOwner::isExclusive)
            .map(each -> each.host().id())
            .distinct()
            .count();
    return hosts > 1 ? Optional.empty() : DiskOwner.deciding(owners);
  }
}
