// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.machine;

import io.varve.engine.DiskAddress;
import io.varve.engine.Varve;
import io.varve.engine.model.Keep;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.model.SnapshotRemark;
import io.varve.engine.model.VmLayerCount;
import io.varve.engine.model.VmView;
import io.varve.engine.view.Internals;
import io.varve.image.words.ShellWord;
import io.varve.ops.Addresses;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.function.Predicate;
import java.util.stream.Stream;

/// Warns about the limits of libvirt that keep a VM from being snapshotted.
public final class LibvirtWarnings {
  private LibvirtWarnings() {}

  /// The disks that have used half of the limit on layers. At 200 layers, that leaves an hourly
  /// schedule four days. Postponed merges, and a VM that offloads its history, count only once the
  /// limit is reached.
  public static List<VmLayerCount> nearLimit(Varve varve) {
    List<VmLayerCount> deep =
        varve.vms().layerCounts().stream()
            .filter(each -> each.counted() >= each.safe() / 2)
            .filter(each ->
                each.counted() - postponed(varve, each.disk()) >= each.safe() / 2
                    || each.counted() >= each.safe())
            .toList();
    Set<String> offloading =
        deep.isEmpty() ? Set.of() : Internals.of(varve).vmSchedules().offloading();
    return deep.stream()
        .filter(each -> !offloading.contains(each.vm()) || each.counted() >= each.safe())
        .toList();
  }

  private static int postponed(Varve varve, String disk) {
    return Internals.of(varve).ownJobs().postponedLayers(DiskAddress.parseDisk(disk));
  }

  /// For upkeep and doctor: the VMs with a disk in these pools that is near the limit.
  public static List<String> nearLimit(Varve varve, Predicate<String> pools) {
    return deepestOfEachVm(nearLimit(varve), each -> pools.test(Addresses.pool(each.disk())))
        .map(LibvirtWarnings::text)
        .toList();
  }

  private static Stream<VmLayerCount> deepestOfEachVm(
      List<VmLayerCount> counts, Predicate<VmLayerCount> among) {
    Map<String, VmLayerCount> deepest = new LinkedHashMap<>();
    for (VmLayerCount count : counts) {
      if (among.test(count)) {
        deepest.merge(count.vm(), count, (a, b) -> b.counted() > a.counted() ? b : a);
      }
    }
    return deepest.values().stream();
  }

  /// The most layers that a disk has under a schedule: those that no schedule deletes, those that
  /// this one keeps, and the one that it adds before it deletes any.
  private static long peak(Varve varve, Keep keep, VmLayerCount count) {
    return unscheduledLayers(varve, count.disk(), count.depth()) + keep.count() + 1;
  }

  /// The layers of a disk that no schedule deletes, including the active one.
  public static long unscheduledLayers(Varve varve, String disk, int depth) {
    DiskAddress address = DiskAddress.parseDisk(disk);
    // On external storage, these include the remarks of other disks in the pool.
    Map<UUID, SnapshotRemark> remarks = varve.schedules().remarks(address);
    long scheduled =
        varve.snapshots().list(address).stream()
            .filter(each -> remarks.getOrDefault(each.id(), SnapshotRemark.NONE).scheduled())
            .count();
    return Math.max(1, depth - scheduled - postponed(varve, disk));
  }

  private static String ofRetention(Varve varve, Keep keep, VmLayerCount count) {
    return ("This schedule takes %s to as many as %d layers, and libvirt cannot start VM %s with"
            + " more than %d. Snapshots beyond that are refused, so keep fewer. %s")
        .formatted(count.disk(), peak(varve, keep, count), count.vm(), count.safe(), serve(count));
  }

  /// For a new schedule: the limits that it will reach, once for each VM.
  public static List<String> ofSchedule(Varve varve, ScheduleSubject subject, Keep keep) {
    List<String> warnings = new ArrayList<>();
    deepestOfEachVm(
            varve.vms().layerCounts(),
            each ->
                covers(subject, each.vm(), each.disk()) && peak(varve, keep, each) > each.safe())
        .forEach(each -> warnings.add(ofRetention(varve, keep, each)));
    List<String> external = VmResults.externalPools(Internals.of(varve).poolsWithoutSpace());
    for (VmView vm : external.isEmpty() ? List.<VmView>of() : varve.vms().list()) {
      if (vm.address().startsWith(LibvirtDomains.SCHEME)
          && VmResults.disksInPools(vm).stream()
              .anyMatch(disk ->
                  external.contains(Addresses.pool(disk)) && covers(subject, vm.name(), disk))) {
        warnings.add(
            "This schedule fails while VM "
                + vm.name()
                + " runs: on external storage, libvirt snapshots a running VM only with its"
                + " memory. Move its disks to virtual storage.");
      }
    }
    return warnings;
  }

  public static boolean covers(ScheduleSubject subject, String vm, String disk) {
    return subject
        .name()
        .equals(
            switch (subject.kind()) {
              case POOL -> Addresses.pool(disk);
              case DISK -> disk;
              case VM -> vm;
            });
  }

  /// For followed disks: the VMs that the limit applies to, unless a schedule provides their
  /// snapshots.
  public static List<String> ofFollowed(Varve varve, List<String> disks) {
    Set<String> scheduled = varve.schedules().dailyDisks();
    return deepestOfEachVm(
            varve.vms().layerCounts(),
            each -> disks.contains(each.disk()) && !scheduled.contains(each.disk()))
        .map(each ->
            ("While VM %s runs, every upkeep adds a layer to %s, unless it has a daily schedule"
                    + " (varve schedule set vm:%1$s --keep 7d). %s")
                .formatted(each.vm(), each.disk(), text(each)))
        .toList();
  }

  private static String text(VmLayerCount count) {
    return limit(count) + " " + remedy(count);
  }

  public static String remedy(VmLayerCount count) {
    String remedy =
        count.depth() >= count.safe() / 2
            ? "Delete snapshots to shorten its %d layers.".formatted(count.depth())
            : "Merged layers count until upkeep or 'varve pool collect %s' releases them."
                .formatted(Addresses.pool(count.disk()));
    return remedy + " " + serve(count);
  }

  private static String serve(VmLayerCount count) {
    return "Disks from varve serve have no such limit: varve vm serve " + ShellWord.of(count.vm());
  }

  public static String limit(VmLayerCount count) {
    if (count.safe() < count.limit()) {
      return ("libvirt counts %d layers of %s. Above %d, VM %s does not start. This bug in libvirt"
              + " 10.8 to 11.10 also stops the VM if libvirtd restarts. It is fixed in 12.0.")
          .formatted(count.counted(), count.disk(), count.safe(), count.vm());
    }
    return "libvirt allows %d more snapshots of %s while VM %s runs (%d of %d layers)."
        .formatted(count.snapshotsLeft(), count.disk(), count.vm(), count.counted(), count.limit());
  }
}
