// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.state;

import io.varve.engine.replica.ReplicaState;
import io.varve.engine.vm.VmFile;
import io.varve.image.storage.FileAccess;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/// The saved state of a VM snapshot: its record and its folder.
///
/// @param folder contains its files
public record SavedVmState(StateRecord record, Path folder) {
  static final String RECORD = "state";
  static final String DEFINITION = "definition";
  static final String MEMORY = "memory";

  /// The prefix of the copies of the VM's other files.
  static final String FILE = "file-";

  /// Marks a state that came from a peer.
  static final String RECEIVED = "received";

  /// Lists the devices of the disks that were not copied with the state, one on each line.
  static final String MISSING = "missing";

  /// True if it came from a peer. Its definition is untrusted then, and so is the one inside its
  /// memory image.
  public boolean isReceived() {
    return Files.exists(folder.resolve(RECEIVED));
  }

  /// The device names of the VM's disks that this copy of the state lacks.
  public List<String> missingDisks() throws IOException {
    Path file = folder.resolve(MISSING);
    return Files.isRegularFile(file) ? Files.readAllLines(file) : List.of();
  }

  /// The definition, the memory and the VM's files, by their names in the folder.
  public Map<String, Path> contents() throws IOException {
    Map<String, Path> contents = new TreeMap<>();
    for (Path file : StateFolder.files(folder)) {
      String name = file.getFileName().toString();
      if (name.equals(DEFINITION) || name.equals(MEMORY) || name.startsWith(FILE)) {
        contents.put(name, file);
      }
    }
    return contents;
  }

  /// The guest's memory, or null.
  public @Nullable Path memory() {
    Path file = folder.resolve(MEMORY);
    return Files.isRegularFile(file) ? file : null;
  }

  /// The VM's definition or command line; null if it was not available.
  public @Nullable String definition() throws IOException {
    Path file = folder.resolve(DEFINITION);
    return Files.isRegularFile(file) ? Files.readString(file) : null;
  }

  /// The definition as the administrator wrote it. If the snapshot was taken with memory,
  /// [#definition] is the live one instead.
  public @Nullable String bootDefinition() throws IOException {
    Path file = folder.resolve(ReplicaState.BOOT_DEFINITION);
    return Files.isRegularFile(file) ? Files.readString(file) : definition();
  }

  /// Copies of the VM's own files, such as its UEFI variables, by their names.
  public List<VmFile> files() throws IOException {
    List<VmFile> files = new ArrayList<>();
    for (Path file : StateFolder.files(folder)) {
      String name = file.getFileName().toString();
      if (name.startsWith(FILE) && !name.equals(ReplicaState.BOOT_DEFINITION)) {
        files.add(new VmFile(name.substring(FILE.length()), file));
      }
    }
    return files;
  }

  /// True for the state of a VM snapshot. A snapshot of one disk of a running VM has a record too,
  /// but without a definition.
  public boolean isOfWholeVm() {
    return record.disks().size() > 1
        || record.program() == null
        || Files.isRegularFile(folder.resolve(DEFINITION));
  }

  /// True if it must survive a power failure. The record of a single disk's snapshot need not,
  /// because it contains only what is assumed if there is no record.
  boolean isPrecious() throws IOException {
    return isOfWholeVm() || memory() != null || !files().isEmpty();
  }

  /// The disk space that its files use.
  public long allocatedBytes() throws IOException {
    long bytes = 0;
    for (Path file : StateFolder.files(folder)) {
      try (FileStorage open = FileStorage.open(file, FileAccess.READ_ONLY, LockMode.FORCE_SHARE)) {
        bytes += open.allocatedBytes();
      }
    }
    return bytes;
  }

  /// A file that its record lists and its folder lacks; null if there is none.
  public @Nullable Path missingFile() {
    return record.files().stream()
        .map(file -> folder.resolve(FILE + file.name()))
        .filter(Files::notExists)
        .findFirst()
        .orElse(null);
  }
}
