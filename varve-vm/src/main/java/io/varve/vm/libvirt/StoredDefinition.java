// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.vm.NewLayer;
import io.varve.ffi.libvirt.LibvirtDomain;
import io.varve.ffi.libvirt.LibvirtException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// The persistent definition of a domain, which applies from its next start.
///
/// It must name only the active layer of each disk. libvirt writes the whole backing chain there at
/// each snapshot, and a domain does not start once a file in that chain has been merged.
record StoredDefinition(Domain domain) {
  /// Includes passwords, which would otherwise be lost when the definition is written back.
  private static final int WHOLE = LibvirtDomain.XML_INACTIVE | LibvirtDomain.XML_SECURE;

  /// Points the disks at their new layers. A disk that the user has pointed at an unrelated file is
  /// left alone.
  ///
  /// @param before the live definition before the switch
  void follow(List<NewLayer> layers, Definition before) throws LibvirtException {
    follow(layers, before, null);
  }

  /// Also undoes the side effect of a live snapshot, in which libvirt overwrites the per-file
  /// settings of the stored disk with those of the live one.
  ///
  /// @param settings the stored definition before the snapshot
  void follow(List<NewLayer> layers, Definition before, @Nullable Definition settings)
      throws LibvirtException {
    if (!domain.calls().persistent()) {
      return;
    }
    Definition stored = read();
    for (NewLayer layer : layers) {
      for (DefinedDisk disk : disksOf(layer, stored, before)) {
        if (settings != null) {
          disksOf(layer, settings, before).stream()
              .filter(old -> old.device().equals(disk.device()))
              .forEach(disk::takeFileSettings);
        }
        disk.pointAt(layer.file());
      }
    }
    write(stored);
  }

  /// The disks of a stored definition that a new layer belongs to. They are matched by file,
  /// because a pending edit may have moved a disk to another device.
  static List<DefinedDisk> disksOf(NewLayer layer, Definition stored, Definition live) {
    List<Path> files = new ArrayList<>(List.of(layer.file(), layer.disk().file()));
    // Backing files may belong to a template that another device reads.
    List<Path> chain = live.disk(layer.disk().device()).map(DefinedDisk::chain).orElse(List.of());
    return stored.disks().stream()
        .filter(disk ->
            disk.isOneOf(files)
                || (disk.device().equals(layer.disk().device()) && disk.isOneOf(chain)))
        .toList();
  }

  void renewGenerationId() throws LibvirtException {
    Definition stored = read();
    if (stored.hasGenerationId()) {
      stored.renewGenerationId();
      write(stored);
    }
  }

  Definition read() throws LibvirtException {
    return domain.parse(domain.calls().xml(WHOLE));
  }

  void write(Definition definition) throws LibvirtException {
    domain.connection().define(definition.xml());
  }
}
