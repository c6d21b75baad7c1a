// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.view;

import io.varve.engine.file.AtomicFile;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Collection;
import java.util.List;
import java.util.UUID;
import java.util.stream.Collectors;

/// The disks outside the pools that the administrator has excluded from a VM's snapshots and
/// backups. A VM with mirrors has them in its [Mirrors.Settings] instead.
///
/// @param vm the VM's ID
public record StoredExclusions(Path home, UUID vm) {
  private Path folder() {
    return home.resolve("excluded");
  }

  /// A line of the file has a device and its source.
  public List<Mirrors.Exclusion> read() throws IOException {
    Path file = folder().resolve(vm.toString());
    if (!Files.exists(file)) {
      return List.of();
    }
    return Files.readAllLines(file).stream()
        .map(line -> line.split(" ", 2))
        // An earlier release wrote the second kind for mirrors.
        .filter(words -> words.length == 2 && !words[1].equals(Mirrors.EXCLUDED))
        .map(words -> new Mirrors.Exclusion(words[0], words[1]))
        .toList();
  }

  /// Replaces all of them.
  public void write(Collection<Mirrors.Exclusion> exclusions) throws IOException {
    Files.createDirectories(folder());
    AtomicFile.of(folder().resolve(vm.toString()))
        .write(
            exclusions.stream()
                .map(each -> each.device() + " " + each.source() + "\n")
                .distinct()
                .sorted()
                .collect(Collectors.joining()));
  }
}
