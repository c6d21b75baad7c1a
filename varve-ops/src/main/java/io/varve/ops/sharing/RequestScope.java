// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.sharing;

import io.varve.api.HostPath;
import io.varve.api.Placement;
import io.varve.api.disk.UndeleteDisk;
import io.varve.api.pool.RescanFolder;
import io.varve.api.recovery.RestoreRequest;
import io.varve.engine.DiskAddress;
import io.varve.engine.InvalidRequestException;
import io.varve.engine.NotFoundException;
import io.varve.engine.Varve;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.shared.DiskOwner;
import io.varve.engine.shared.Owners;
import io.varve.engine.shared.SharedPools.SharedPool;
import io.varve.engine.view.Internals;
import io.varve.ops.Addresses;
import io.varve.ops.json.RecordFields;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// The shared pools that a request affects, and the owners of the disks that it names. They follow
/// from the request's fields.
///
/// @param pools all shared pools if the request names nothing that tells
/// @param owners empty unless the whole request can run on another host
record RequestScope(List<SharedPool> pools, List<DiskOwner> owners) {

  static RequestScope of(Varve varve, Placement placement, Record request) throws IOException {
    List<SharedPool> shared = Internals.of(varve).sharedPools().list();
    if (shared.isEmpty()) {
      return new RequestScope(shared, List.of());
    }
    if (request instanceof RescanFolder rescan) {
      return new RequestScope(inFolder(shared, Path.of(rescan.folder())), List.of());
    }

    Set<String> names = shared.stream().map(SharedPool::name).collect(Collectors.toSet());
    Set<String> pools = sources(varve, request);
    // Without a slash it may also be the name of a new disk.
    List<String> destinations =
        values(request, List.of("to", "targetPool")).stream()
            .filter(each -> each.contains("/") || names.contains(each))
            .map(Addresses::pool)
            .toList();
    boolean movable =
        placement != Placement.QUORUM
            && names.containsAll(pools)
            && names.containsAll(destinations)
            && !hasHostPath(request);

    values(request, List.of("vm", "vms"))
        .forEach(vm -> pools.addAll(Internals.of(varve).poolsOfVm(vm)));
    pools.addAll(pools.isEmpty() ? names : destinations);
    return new RequestScope(
        shared.stream().filter(each -> pools.contains(each.name())).toList(),
        movable
            ? owners(varve, request).stream()
                .filter(each -> names.contains(each.address().pool()))
                .toList()
            : List.of());
  }

  private static List<SharedPool> inFolder(List<SharedPool> shared, Path folder)
      throws IOException {
    Path given = folder.toAbsolutePath().normalize();
    Path real = Files.exists(given) ? given.toRealPath() : given;
    return shared.stream()
        .filter(each -> each.path().equals(given) || each.path().equals(real))
        .toList();
  }

  /// The pools of everything that the request works on, except its VM. Empty if they are unknown.
  private static Set<String> sources(Varve varve, Record request) {
    Set<String> pools = new HashSet<>(values(request, List.of("pool", "pools")));
    // A deleted disk is not found by its name, which a disk in another pool may have.
    if (pools.isEmpty() && !(request instanceof UndeleteDisk)) {
      values(request, List.of("disk", "disks", "snapshots"))
          .forEach(disk -> pools.addAll(poolsOfDisk(varve, disk)));
    }
    values(request, List.of("what")).forEach(what -> pools.addAll(poolsOfSubject(varve, what)));
    if (pools.isEmpty() && request instanceof RestoreRequest restore) {
      Internals.of(varve).restores().pending().stream()
          .filter(each -> each.name().equals(restore.name()))
          .forEach(each -> pools.add(each.pool()));
    }

    try {
      values(request, List.of("job", "jobs"))
          .forEach(job -> pools.add(varve.jobs().show(job).pool()));
    } catch (NotFoundException | InvalidRequestException _) {
      // The handler reports it, but may run other jobs first.
      pools.clear();
    }
    return pools;
  }

  private static List<String> poolsOfDisk(Varve varve, String address) {
    return address.contains("/")
        ? List.of(Addresses.pool(address))
        : Internals.of(varve).poolsWithDisk(withoutSnapshot(address));
  }

  /// A subject without a prefix such as `vm:` may be a pool, a disk or a VM.
  private static List<String> poolsOfSubject(Varve varve, String subject) {
    Internals engine = Internals.of(varve);
    ScheduleSubject named = ScheduleSubject.parse(subject).orElse(null);
    if (named == null) {
      return Stream.of(
              engine.poolNames().stream().filter(subject::equals).toList(),
              poolsOfDisk(varve, subject),
              engine.poolsOfVm(subject))
          .flatMap(List::stream)
          .toList();
    }
    return switch (named.kind()) {
      case POOL -> List.of(named.name());
      case DISK -> poolsOfDisk(varve, named.name());
      case VM -> engine.poolsOfVm(named.name());
    };
  }

  private static List<DiskOwner> owners(Varve varve, Record request) {
    Owners owners = Internals.of(varve).owners();
    List<String> vms = values(request, List.of("vm", "vms"));
    try {
      return !vms.isEmpty()
          ? vms.stream().flatMap(vm -> owners.ofVm(vm).stream()).toList()
          : disks(request).stream().flatMap(disk -> Stream.ofNullable(owners.of(disk))).toList();
    } catch (NotFoundException | InvalidRequestException _) {
      // The handler reports it, or creates what is missing.
      return List.of();
    }
  }

  private static List<DiskAddress> disks(Record request) {
    String disk = text(request, "disk");
    return disk != null
        ? List.of(Addresses.disk(text(request, "pool"), disk))
        : values(request, List.of("disks", "snapshots")).stream()
            .map(each -> DiskAddress.parseDisk(withoutSnapshot(each)))
            .toList();
  }

  private static String withoutSnapshot(String address) {
    return address.replaceFirst("(?s)@.*", "");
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
