// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.vm.GivenDisk;
import io.varve.engine.vm.StoredVm;
import io.varve.engine.vm.VmCopy;
import io.varve.engine.vm.VmException;
import io.varve.ffi.libvirt.LibvirtDomain;
import io.varve.ffi.libvirt.LibvirtException;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import org.w3c.dom.Document;

/// A domain as libvirt keeps it while it is off.
record StoredDomain(Domain domain) implements StoredVm {
  /// With passwords, which the copy needs too.
  private static final int WHOLE = LibvirtDomain.XML_INACTIVE | LibvirtDomain.XML_SECURE;

  @Override
  public void copy(VmCopy copy) throws VmException {
    try {
      Document document = Xml.parse(domain.calls().xml(WHOLE));
      DomainCopy.apply(document, copy);
      domain.connection().define(Xml.text(document));
    } catch (LibvirtException e) {
      throw Refusal.of(domain, e);
    }
  }

  @Override
  public void delete() throws VmException {
    try {
      domain.calls().undefine();
    } catch (LibvirtException e) {
      throw Refusal.of(domain, e);
    }
  }

  @Override
  public String take(GivenDisk given) throws VmException {
    try {
      StoredDefinition stored = new StoredDefinition(domain);
      Definition definition = stored.read();
      DefinedDisk disk = definition.diskFor(given, domain.now());
      disk.takeFrom(given);
      stored.write(definition);
      return disk.device();
    } catch (LibvirtException e) {
      throw Refusal.of(domain, e);
    }
  }

  @Override
  public @Nullable String remove(GivenDisk given) throws VmException {
    try {
      StoredDefinition stored = new StoredDefinition(domain);
      Definition definition = stored.read();
      Optional<DefinedDisk> disk = definition.known(given);
      if (disk.isEmpty()) {
        return null;
      }
      disk.get().remove();
      stored.write(definition);
      return disk.get().device();
    } catch (LibvirtException e) {
      throw Refusal.of(domain, e);
    }
  }

  @Override
  public @Nullable String giveBack(GivenDisk given) throws VmException {
    try {
      StoredDefinition stored = new StoredDefinition(domain);
      Definition definition = stored.read();
      Optional<DefinedDisk> disk =
          definition.disks().stream().filter(each -> each.comesFrom(given)).findFirst();
      if (disk.isEmpty()) {
        return null;
      }
      disk.get().giveBack(given.files().getFirst());
      stored.write(definition);
      return disk.get().device();
    } catch (LibvirtException e) {
      throw Refusal.of(domain, e);
    }
  }
}
