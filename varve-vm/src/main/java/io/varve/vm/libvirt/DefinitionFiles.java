// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.vm.DiskClient;
import io.varve.engine.vm.ServedDisk;
import java.io.IOException;
import java.nio.file.AccessDeniedException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.w3c.dom.Element;

/// Reads the definitions of a daemon's domains from its files, which QEMU cannot change.
///
/// libvirt records a domain's process and definition in its status file before it executes QEMU.
///
/// @param running the directory of the status files
/// @param stored the directory of the persistent definitions
record DefinitionFiles(Path running, Path stored) {
  static final DefinitionFiles SYSTEM =
      new DefinitionFiles(Path.of("/run/libvirt/qemu"), Path.of("/etc/libvirt/qemu"));

  /// See [io.varve.engine.vm.VmLink#diskClients]. A running domain has an entry for each
  /// definition.
  List<DiskClient> diskClients(String text) throws IOException {
    List<DiskClient> clients = new ArrayList<>();
    for (Path folder : List.of(running, stored)) {
      for (Path file : list(folder)) {
        Element root = read(file, text);
        List<ServedDisk> disks = root == null ? List.of() : disks(root);
        if (root != null && !disks.isEmpty()) {
          // Both files of a domain are named after it, and a running one cannot be renamed.
          Path name = Objects.requireNonNull(file.getFileName());
          Element status = folder.equals(running) ? root : read(running.resolve(name), "");
          clients.add(
              new DiskClient(
                  name.toString().replaceFirst("\\.xml$", ""),
                  status == null ? 0 : Long.parseLong(status.getAttribute("pid")),
                  disks));
        }
      }
    }
    return clients;
  }

  private static List<ServedDisk> disks(Element root) {
    return Xml.descendants(Xml.child(root, "domain").orElse(root), "devices", "disk").stream()
        .flatMap(disk -> new DefinedDisk(disk).served().stream())
        .toList();
  }

  /// Empty without libvirt, and for a user other than root.
  private static List<Path> list(Path folder) throws IOException {
    try (Stream<Path> files = Files.list(folder)) {
      return files
          .filter(file -> file.toString().endsWith(".xml") && Files.isReadable(file))
          .toList();
    } catch (NoSuchFileException | AccessDeniedException _) {
      return List.of();
    }
  }

  /// Null if the file is missing, or lacks the text.
  private static @Nullable Element read(Path file, String text) throws IOException {
    try {
      String xml = Files.readString(file);
      return xml.contains(text) ? Xml.parse(xml).getDocumentElement() : null;
    } catch (NoSuchFileException _) {
      return null;
    }
  }
}
