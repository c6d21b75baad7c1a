// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.ffi.libvirt.LibvirtConnection;
import io.varve.ffi.libvirt.LibvirtException;
import java.nio.file.Path;
import java.util.Optional;
import java.util.Set;
import org.w3c.dom.Element;

/// Resolves disks of `type='volume'` to files. The path is attached to the DOM node and is not part
/// of the XML, so a definition that is written back keeps its volumes.
final class Volumes {
  private static final String PATH = "varve.volume-path";

  /// Storage pools whose volumes are the files in one directory.
  private static final Set<String> DIRECTORY_POOLS = Set.of("dir", "fs", "netfs");

  private Volumes() {}

  /// Uses the pool's definition, because libvirt cannot look a volume up while its pool is inactive
  /// or has not been refreshed. Other volumes stay unresolved and are reported by [DiskSources].
  static Definition resolve(Definition definition, LibvirtConnection connection)
      throws LibvirtException {
    for (DefinedDisk disk : definition.disks()) {
      Element source = Xml.child(disk.element(), "source").orElse(null);
      if (source != null && source.hasAttribute("volume")) {
        directory(connection, source.getAttribute("pool"))
            .ifPresent(pool ->
                source.setUserData(PATH, pool.resolve(source.getAttribute("volume")), null));
      }
    }
    return definition;
  }

  private static Optional<Path> directory(LibvirtConnection connection, String name)
      throws LibvirtException {
    Element pool;
    try {
      pool = Xml.parse(connection.storagePools().definition(name)).getDocumentElement();
    } catch (LibvirtException e) {
      if (e.code() == LibvirtException.NO_STORAGE_POOL) {
        return Optional.empty();
      }
      throw e;
    }
    return DIRECTORY_POOLS.contains(pool.getAttribute("type"))
        ? Xml.child(pool, "target")
            .flatMap(target -> Xml.child(target, "path"))
            .map(path -> Path.of(path.getTextContent()))
        : Optional.empty();
  }

  /// The file of a `source` that is a resolved volume.
  static Optional<Path> file(Element source) {
    return source.hasAttribute("volume")
        ? Optional.ofNullable((Path) source.getUserData(PATH))
        : Optional.empty();
  }
}
