// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.model.VmCloneChange;
import io.varve.engine.vm.FirmwareStore;
import io.varve.engine.vm.GivenDisk;
import io.varve.engine.vm.ServedDisk;
import io.varve.engine.vm.StoredVm;
import io.varve.engine.vm.VmCopy;
import io.varve.engine.vm.VmException;
import io.varve.ffi.libvirt.LibvirtException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/// The persistent definition of a libvirt domain.
///
/// @param uri of its libvirt daemon
record StoredDomain(Domain domain, String uri) implements StoredVm {
  @Override
  public void copy(VmCopy copy) throws VmException {
    copy(copy, false);
  }

  @Override
  public List<VmCloneChange> previewCopy(VmCopy copy) throws VmException {
    return copy(copy, true);
  }

  private List<VmCloneChange> copy(VmCopy copy, boolean dryRun) throws VmException {
    try {
      return new DomainClone(uri, domain.connection(), domain, copy).run(dryRun);
    } catch (LibvirtException e) {
      throw Refusal.of(domain, e);
    }
  }

  @Override
  public Set<String> writableDisks(String definition) throws VmException {
    return CloneDisks.parse(definition).disks().stream()
        .filter(DefinedDisk::writable)
        .map(DefinedDisk::device)
        .collect(Collectors.toSet());
  }

  @Override
  public void delete() throws VmException {
    try {
      SharedState shared = SharedState.of(domain);
      domain.calls().undefine(shared.nvram(), shared.tpm());
    } catch (LibvirtException e) {
      throw Refusal.of(domain, e);
    }
  }

  @Override
  public void undefine() throws VmException {
    try {
      domain.calls().undefine(true, true);
    } catch (LibvirtException e) {
      throw Refusal.of(domain, e);
    }
  }

  @Override
  public void requireOwnState(FirmwareStore.Kind kind) throws VmException {
    try {
      SharedState.requireOwn(
          kind,
          domain.connection(),
          new StoredDefinition(domain).read().root(),
          StateFolders.of(uri, domain.connection()));
    } catch (LibvirtException e) {
      throw Refusal.of(domain, e);
    }
  }

  @Override
  public String definition() throws VmException {
    try {
      return new StoredDefinition(domain).read().xml();
    } catch (LibvirtException e) {
      throw Refusal.of(domain, e);
    }
  }

  @Override
  public boolean isStoppedOnRequest() throws VmException {
    try {
      return domain.calls().isStoppedOnRequest();
    } catch (LibvirtException e) {
      throw Refusal.of(domain, e);
    }
  }

  @Override
  public void requireAccess(GivenDisk given) throws VmException {
    try {
      Definition definition = new StoredDefinition(domain).read();
      Optional<QemuUser> user = QemuUser.of(definition, domain.connection().capabilities(), uri);
      if (user.isPresent()) {
        user.get().requireAccess(given.socket());
      }
    } catch (LibvirtException e) {
      throw Refusal.of(domain, e);
    }
  }

  @Override
  public @Nullable String groupFor(int owner) throws VmException {
    try {
      Definition definition = new StoredDefinition(domain).read();
      return QemuUser.of(definition, domain.connection().capabilities(), uri)
          .filter(user -> user.uid() != 0 && user.uid() != owner)
          .map(QemuUser::group)
          .orElse(null);
    } catch (LibvirtException e) {
      throw Refusal.of(domain, e);
    }
  }

  @Override
  public void useServer(Path nbdSocket) throws VmException {
    try {
      StoredDefinition stored = new StoredDefinition(domain);
      Definition definition = stored.read();
      for (DefinedDisk disk : definition.disks()) {
        disk.served()
            .filter(served -> served.nbdSocket().endsWith(nbdSocket.getFileName()))
            .ifPresent(served -> disk.useSocket(served.socketAt(nbdSocket)));
      }
      stored.write(definition);
    } catch (LibvirtException e) {
      throw Refusal.of(domain, e);
    }
  }

  @Override
  public List<String> losses(GivenDisk given) throws VmException {
    try {
      DefinedDisk disk = new StoredDefinition(domain).read().known(given).orElse(null);
      return given.isVhost() ? VhostSettings.losses(disk) : List.of();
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
          definition.disks().stream()
              .filter(each -> each.comesFrom(given) || cameFromStoppedServer(each, given))
              .findFirst();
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

  /// The server may have been stopped, or restarted with another directory.
  private static boolean cameFromStoppedServer(DefinedDisk disk, GivenDisk given) {
    return disk.served()
        .filter(own -> own.name().equals(given.name()))
        .map(ServedDisk::nbdSocket)
        .filter(
            socket -> socket.endsWith(given.nbdSocket().getFileName()) && Files.notExists(socket))
        .isPresent();
  }
}
