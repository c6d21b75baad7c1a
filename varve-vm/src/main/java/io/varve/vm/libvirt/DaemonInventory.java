// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.vm.VmIdentity;
import io.varve.engine.vm.VmLink.DomainFile;
import io.varve.engine.vm.VmLink.StoragePool;
import io.varve.ffi.libvirt.LibvirtConnection;
import io.varve.ffi.libvirt.LibvirtDomain;
import io.varve.ffi.libvirt.LibvirtException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.w3c.dom.Element;

/// The files that a libvirt daemon knows, whether or not Varve has registered their domains.
record DaemonInventory(String uri, LibvirtConnection connection) {
  List<DomainFile> definedFiles() throws LibvirtException {
    List<DomainFile> files = new ArrayList<>();
    for (String uuid : connection.domainUuids()) {
      try (LibvirtDomain calls = connection.domainByUuid(uuid)) {
        VmIdentity identity = new VmIdentity(uuid, calls.name());
        new DomainDevices(new Domain(identity.name(), uri, connection, calls))
            .references()
            .forEach(each -> files.add(new DomainFile(identity, each)));
      } catch (LibvirtException e) {
        // A domain that was undefined since the listing has no files.
        if (e.code() != LibvirtException.NO_DOMAIN) {
          throw e;
        }
      }
    }
    return files;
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
