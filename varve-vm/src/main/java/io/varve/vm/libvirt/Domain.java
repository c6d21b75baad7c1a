// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.vm.FirmwareStore;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmState;
import io.varve.ffi.libvirt.LibvirtConnection;
import io.varve.ffi.libvirt.LibvirtDomain;
import io.varve.ffi.libvirt.LibvirtException;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import org.w3c.dom.Element;

/// A domain, as the orders of this package reach it.
///
/// @param name its current name in libvirt
/// @param uri of its libvirt
/// @param connection to its libvirt
/// @param calls libvirt's functions for it
record Domain(String name, String uri, LibvirtConnection connection, LibvirtDomain calls) {
  VmState state() throws LibvirtException {
    return switch (calls.state()) {
      case RUNNING, BLOCKED, SHUTDOWN -> VmState.RUNNING;
      // QEMU is there and has the disks open.
      case PAUSED, PM_SUSPENDED, CRASHED, NO_STATE -> VmState.PAUSED;
      case SHUTOFF -> VmState.OFF;
    };
  }

  /// The definition that it runs with; the stored one if it is off.
  Definition now() throws LibvirtException {
    return parse(calls.xml(0));
  }

  /// The definition that its guest has: that of the managed save if there is one, else [#now].
  Definition ofGuest() throws LibvirtException {
    Optional<Definition> saved = new SavedDefinition(this).read();
    return saved.isPresent() ? saved.get() : now();
  }

  /// The stored and the live definitions of the daemon's other domains. A live one has an `id`.
  List<Definition> others() throws LibvirtException {
    List<String> uuids = new ArrayList<>(connection.domainUuids());
    uuids.remove(calls.uuid());
    List<Definition> others = new ArrayList<>();
    for (String uuid : uuids) {
      try (LibvirtDomain other = connection.domainByUuid(uuid)) {
        others.add(parse(other.xml(0)));
        others.add(parse(other.xml(LibvirtDomain.XML_INACTIVE)));
      } catch (LibvirtException e) {
        // A domain may have been undefined since the listing.
        if (e.code() != LibvirtException.NO_DOMAIN) {
          throw e;
        }
      }
    }
    return others;
  }

  /// A definition of this domain, with its volumes resolved.
  Definition parse(String xml) throws LibvirtException {
    return Volumes.resolve(Definition.parse(xml), connection);
  }

  /// Where a definition of this daemon keeps its UEFI variables and TPM state.
  List<FirmwareStore> firmware(Element definition) throws LibvirtException {
    return DefinedFiles.stores(definition, () -> StateFolders.of(uri, connection));
  }

  boolean hasRun() throws LibvirtException {
    return calls.hasRun() || calls.hasManagedSave();
  }

  /// See [io.varve.engine.vm.StoredVm#isSavedToFile].
  boolean isSavedToFile() throws LibvirtException, VmException {
    return !calls.hasManagedSave() && isSavedToFile(calls.hasRun());
  }

  /// The same for a domain that has no managed save.
  boolean isSavedToFile(boolean hasRun) throws LibvirtException, VmException {
    return (hasRun ? calls.isStoppedBySave() : DomainLog.endsInSave(uri, name, calls.uuid()))
        && !DomainLog.endsInRestore(uri, name);
  }

  /// See [io.varve.engine.vm.RunningVm#isPausedByServer].
  boolean isPausedByServer() throws LibvirtException {
    if (!calls.isPausedByDiskError()) {
      return false;
    }
    Definition now = now();
    return calls.diskErrors(now.disks().size()).stream()
        .allMatch(error ->
            !error.noSpace() && now.disk(error.device()).flatMap(DefinedDisk::served).isPresent());
  }
}
