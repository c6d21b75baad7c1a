// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.vm.NewLayer;
import io.varve.engine.vm.VmState;
import io.varve.ffi.libvirt.LibvirtException;
import java.util.List;
import java.util.Optional;

/// The definition inside a managed save image. libvirt restores the domain with the files named
/// there, whatever the stored definition names.
record SavedDefinition(Domain domain) {
  boolean exists() throws LibvirtException {
    return domain.calls().hasManagedSave() && domain.state() == VmState.OFF;
  }

  /// Empty if the domain has no managed save.
  Optional<Definition> read() throws LibvirtException {
    return exists() ? Optional.of(domain.parse(domain.calls().managedSaveXml())) : Optional.empty();
  }

  /// Points each disk that names the old file at the new layer.
  void follow(List<NewLayer> layers) throws LibvirtException {
    Definition saved = read().orElse(null);
    if (saved == null) {
      return;
    }
    boolean changed = false;
    for (NewLayer layer : layers) {
      DefinedDisk disk = saved.disk(layer.disk().device()).orElse(null);
      if (disk != null && disk.file().equals(Optional.of(layer.disk().file()))) {
        disk.pointAt(layer.file());
        changed = true;
      }
    }
    if (changed) {
      domain.calls().defineManagedSave(saved.xml());
    }
  }
}
