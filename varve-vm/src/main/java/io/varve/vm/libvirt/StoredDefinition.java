// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.vm.NewLayer;
import io.varve.ffi.libvirt.LibvirtDomain;
import io.varve.ffi.libvirt.LibvirtException;
import java.nio.file.Path;
import java.util.HashSet;
import java.util.List;
import java.util.Set;

/// The definition that a domain has from its next start on.
///
/// It names the newest layer of a disk and none below it. libvirt writes the whole chain there at
/// each switch; a domain whose chain names a file that was merged away does not start.
record StoredDefinition(Domain domain) {
  /// With passwords, which would be lost when it is stored again.
  private static final int WHOLE = LibvirtDomain.XML_INACTIVE | LibvirtDomain.XML_SECURE;

  /// Names the layers that the VM writes into. A disk that the definition has with another file,
  /// which is no part of its chain, is left alone: the user has a plan with it.
  ///
  /// @param before what the domain ran with before the switch
  void follow(List<NewLayer> layers, Definition before) throws LibvirtException {
    if (!domain.calls().persistent()) {
      return;
    }
    Definition stored = read();
    for (NewLayer layer : layers) {
      String device = layer.disk().device();
      Set<Path> ours = new HashSet<>(List.of(layer.file(), layer.disk().file()));
      before.disk(device).map(DefinedDisk::chain).ifPresent(ours::addAll);
      stored
          .disk(device)
          .filter(disk -> disk.file().filter(ours::contains).isPresent())
          .ifPresent(disk -> disk.pointAt(layer.file()));
    }
    write(stored);
  }

  Definition read() throws LibvirtException {
    return domain.parse(domain.calls().xml(WHOLE));
  }

  void write(Definition definition) throws LibvirtException {
    domain.connection().define(definition.xml());
  }
}
