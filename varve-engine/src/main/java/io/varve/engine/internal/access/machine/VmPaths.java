// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.access.machine;

import io.varve.engine.file.AtomicFile;
import io.varve.engine.internal.store.journal.Args;
import io.varve.engine.vm.VmFile;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// The host paths of a VM's files other than its disks. They are stored in the home.
public final class VmPaths {
  private static final String EXPECTED = "expected";

  private final VmConnections connections;

  VmPaths(VmConnections connections) {
    this.connections = connections;
  }

  /// Marks a clone that the user starts manually, and whose address is provisional.
  ///
  /// @param files that were created for it
  void expect(String clone, List<VmFile> files) throws IOException {
    Args args = new Args().with(EXPECTED, true).with("files", files.size());
    for (int i = 0; i < files.size(); i++) {
      args.with("file-" + i, files.get(i).file());
    }
    AtomicFile.of(connections.clone(clone)).write(args.encode());
    recordFiles(clone, files);
  }

  void clearExpected(String clone) throws IOException {
    Path file = connections.clone(clone);
    AtomicFile.of(file).write(VmConnections.readOrEmpty(file).with(EXPECTED, false).encode());
  }

  /// True for a clone whose address is still provisional.
  public boolean isExpected(String name) throws IOException {
    return VmConnections.readOrEmpty(connections.clone(name)).flag(EXPECTED);
  }

  /// The files besides its disks that were created for a clone that the user starts manually.
  public List<Path> createdFiles(String name) throws IOException {
    Args args = VmConnections.readOrEmpty(connections.clone(name));
    List<Path> files = new ArrayList<>();
    for (int i = 0; args.textOrNull("file-" + i) != null; i++) {
      files.add(Path.of(args.text("file-" + i)));
    }
    return files;
  }

  /// Records the paths of a VM's state files. A revert writes to these paths, so they are never
  /// taken from a pool.
  public void recordFiles(String name, List<VmFile> files) throws IOException {
    Args args = new Args();
    files.forEach(file -> args.with(file.name(), file.file()));
    Path list = connections.ownFiles(name);
    if (!VmConnections.readOrEmpty(list).encode().equals(args.encode())) {
      AtomicFile.of(list).write(args.encode());
    }
  }

  /// Like [#recordFiles], and keeps the paths of other files. A VM that is off may have lost them.
  public void addFiles(String name, List<VmFile> files) throws IOException {
    Map<String, VmFile> all = new TreeMap<>();
    Stream.concat(recordedFiles(name).stream(), files.stream())
        .forEach(file -> all.put(file.name(), file));
    recordFiles(name, List.copyOf(all.values()));
  }

  /// The state files that a VM had when they were last recorded.
  public List<VmFile> recordedFiles(String name) throws IOException {
    Args args = VmConnections.readOrEmpty(connections.ownFiles(name));
    return args.keys().stream().map(key -> new VmFile(key, Path.of(args.text(key)))).toList();
  }

  /// The recorded path of one of a VM's state files; empty if it was never recorded.
  public Optional<Path> filePath(String name, String file) throws IOException {
    return Optional.ofNullable(
            VmConnections.readOrEmpty(connections.ownFiles(name)).textOrNull(file))
        .map(Path::of);
  }

  /// Remembers the record that the libvirt hook has for a VM, and deletes the previous one. It is
  /// deleted when the VM is unregistered.
  public void setStartRecord(String name, @Nullable Path record) throws IOException {
    connections.setStartRecord(name, record);
  }
}
