// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.vm.DefinedVm;
import io.varve.engine.vm.VmLink.StoragePool;
import io.varve.ffi.libvirt.LibvirtConnection;
import io.varve.ffi.libvirt.LibvirtConnection.Listed;
import io.varve.ffi.libvirt.LibvirtException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.function.Predicate;
import org.w3c.dom.Element;

/// The files that a libvirt daemon knows, whether or not Varve has registered their domains.
record DaemonInventory(String uri, LibvirtConnection connection) {
  /// Takes two requests, and one for each definition.
  List<DefinedVm> definedVms(Predicate<String> uuids) throws LibvirtException {
    Set<String> saved = new HashSet<>();
    connection.visitDomains(Listed.WITH_MANAGED_SAVE, calls -> saved.add(calls.uuid()));
    List<DefinedVm> vms = new ArrayList<>();
    connection.visitDomains(
        Listed.PERSISTENT,
        calls -> {
          try {
            if (uuids.test(calls.uuid())) {
              Domain domain = new Domain(calls.name(), uri, connection, calls);
              vms.add(new DomainDevices(domain).defined(saved.contains(calls.uuid())));
            }
          } catch (LibvirtException e) {
            // A domain that was undefined since the listing has no files.
            if (e.code() != LibvirtException.NO_DOMAIN) {
              throw e;
            }
          }
        });
    return vms;
  }

  List<StoragePool> storagePools() throws LibvirtException {
    List<StoragePool> pools = new ArrayList<>();
    for (String xml : connection.storagePools().definitions()) {
      Element pool = Xml.parse(xml).getDocumentElement();
      DomainAddress name =
          new DomainAddress(uri, Xml.child(pool, "name").orElseThrow().getTextContent());
      // Stopping a pool of another type would unmount it.
      if (pool.getAttribute("type").equals("dir")) {
        Xml.descendants(pool, "target", "path")
            .forEach(path ->
                pools.add(
                    new StoragePool(
                        name.domain(),
                        Path.of(path.getTextContent()),
                        name.virsh("pool-destroy") + "; " + name.virsh("pool-undefine"),
                        StoredPools.isRestored(pool))));
      }
    }
    return pools;
  }
}
