// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.relocate;

import io.varve.api.relocate.RelocatedDisk;
import io.varve.api.relocate.RelocationReport;
import io.varve.engine.AlreadyExistsException;
import io.varve.engine.ProblemCode;
import io.varve.engine.file.FileSystemIds;
import io.varve.engine.model.PoolView;
import io.varve.ops.Addresses;
import io.varve.ops.OperationContext;
import java.nio.file.Path;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.SortedMap;
import java.util.SortedSet;
import java.util.TreeMap;
import java.util.TreeSet;

/// Checks the adoptions of one request together. Each has passed its dry run, which knows nothing
/// of the others.
public final class AdoptionSet {
  /// What the adoptions copy to one file system.
  private static final class Need {
    final Path folder;
    final SortedSet<String> vms = new TreeSet<>();
    long bytes;

    Need(Path folder) {
      this.folder = folder;
    }
  }

  private AdoptionSet() {}

  /// Refuses two disks of one name, and copies that fit only separately.
  ///
  /// @param newPools the directory in which each pool would be created that does not exist yet
  public static void check(
      List<RelocationReport> previews, Map<String, Path> newPools, OperationContext context) {
    if (previews.size() < 2) {
      return;
    }
    Map<String, Path> folders = new HashMap<>(newPools);
    for (PoolView pool : context.internals().poolsWithoutSpace()) {
      folders.put(pool.name(), pool.path());
    }
    FileSystemIds fileSystems = new FileSystemIds();
    Map<String, String> owners = new HashMap<>();
    SortedMap<String, Need> needs = new TreeMap<>();
    for (RelocationReport preview :
        previews.stream().sorted(Comparator.comparing(AdoptionSet::vm)).toList()) {
      for (RelocatedDisk disk : preview.disks()) {
        String other = owners.put(disk.to(), vm(preview));
        if (other != null) {
          throw nameTaken(disk.to(), other, vm(preview));
        }
        Path folder = Objects.requireNonNull(folders.get(Addresses.pool(disk.to())));
        if (disk.copyBytes() > 0) {
          Need need =
              needs.computeIfAbsent(
                  fileSystems.of(folder.toString()).orElse(folder.toString()),
                  _ -> new Need(folder));
          need.vms.add(vm(preview));
          need.bytes += disk.copyBytes();
        }
      }
    }
    for (Need need : needs.values()) {
      context
          .internals()
          .requireSpace(need.folder, "the adoption of " + String.join(", ", need.vms), need.bytes);
    }
  }

  private static String vm(RelocationReport preview) {
    return Objects.requireNonNull(preview.vm());
  }

  private static AlreadyExistsException nameTaken(String disk, String first, String second) {
    return new AlreadyExistsException(
        ProblemCode.DISK_EXISTS,
        "VMs '%s' and '%s' would both get a disk '%s'".formatted(first, second, disk),
        "First adopt one under another name: varve vm adopt %s --pool %s --name NAME"
            .formatted(second, Addresses.pool(disk)));
  }
}
