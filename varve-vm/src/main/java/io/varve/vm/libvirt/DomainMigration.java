// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.varve.engine.vm.GuestMigration;
import io.varve.engine.vm.GuestPhase;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmState;
import io.varve.ffi.libvirt.LibvirtDomain;
import io.varve.ffi.libvirt.LibvirtException;
import io.varve.ffi.libvirt.LibvirtMigration;
import io.varve.image.op.Progress;
import io.varve.image.words.ShellWord;
import java.net.URLEncoder;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/// Migrates a domain peer to peer, with its memory inside libvirt's own connection. That needs one
/// socket, which only the daemons open.
///
/// QEMU transfers the UEFI variables and the TPM state with the memory, and libvirt moves the
/// persistent definition.
final class DomainMigration implements GuestMigration {
  /// Varve has checked that all writable files are in shared pools. libvirt would refuse file
  /// systems that it does not recognize as shared, such as ceph-fuse.
  private static final int FLAGS =
      LibvirtMigration.LIVE
          | LibvirtMigration.PEER_TO_PEER
          | LibvirtMigration.TUNNELLED
          | LibvirtMigration.UNSAFE
          | LibvirtMigration.ABORT_ON_ERROR
          | LibvirtMigration.AUTO_CONVERGE;

  private static final int PORTABLE = LibvirtDomain.XML_MIGRATABLE | LibvirtDomain.XML_SECURE;

  /// Runs a call of libvirt's library within a time limit.
  interface Caller {
    <T> T call(Daemon.Call<T> call) throws VmException;
  }

  private final Domain domain;
  private final Caller brief;
  private final Caller unlimited;

  DomainMigration(Domain domain, Caller brief, Caller unlimited) {
    this.domain = domain;
    this.brief = brief;
    this.unlimited = unlimited;
  }

  @Override
  public GuestPhase phase() throws VmException {
    return brief.call(() -> phase(domain));
  }

  /// The state comes first, because the target answers no query for its job until it has finished.
  static GuestPhase phase(Domain domain) throws LibvirtException {
    LibvirtMigration migration = domain.calls().migration();
    return switch (migration.cause()) {
      case STARTING -> GuestPhase.INCOMING;
      case PAUSED_FOR_MIGRATION -> GuestPhase.MIGRATING;
      case MIGRATED -> GuestPhase.DEPARTED;
      case OTHER -> {
        VmState state = domain.state();
        if (state == VmState.OFF) {
          yield GuestPhase.OFF;
        }
        if (migration.isOutgoing()) {
          yield GuestPhase.MIGRATING;
        }
        yield state == VmState.RUNNING ? GuestPhase.RUNNING : GuestPhase.PAUSED;
      }
    };
  }

  @Override
  public void cancel() throws VmException {
    brief.call(() -> {
      domain.calls().migration().abort();
      return true;
    });
  }

  @Override
  public List<String> cachedDevices(List<Path> files) throws VmException {
    return brief.call(domain::now).disks().stream()
        .filter(disk -> disk.isOneOf(files) && disk.isCached())
        .map(DefinedDisk::device)
        .toList();
  }

  /// The check that `UNSAFE` turns off in libvirt.
  private void requireUncached(List<Path> files) throws VmException {
    List<String> cached = cachedDevices(files);
    if (!cached.isEmpty()) {
      throw new VmException(
          "domain '%s' uses the host's page cache for %s, so a migration could corrupt its data"
              .formatted(domain.name(), String.join(", ", cached)),
          "Set cache='none' in the <driver> of each disk, and then shut the guest down and start it"
              + " again: virsh edit "
              + ShellWord.of(domain.name()));
    }
  }

  @Override
  public Progress progress() throws VmException {
    LibvirtMigration.Bytes bytes = brief.call(domain.calls().migration()::bytes);
    return new Progress(bytes.processed(), bytes.remaining());
  }

  @Override
  public void send(GuestMigration.Transfer transfer) throws VmException {
    requireUncached(List.copyOf(transfer.files().keySet()));
    unlimited.call(() -> {
      Map<String, String> parameters = new HashMap<>();
      parameters.put(LibvirtMigration.DESTINATION_XML, forTarget(PORTABLE, transfer));
      int flags = FLAGS;
      if (domain.calls().persistent()) {
        parameters.put(
            LibvirtMigration.PERSISTENT_XML,
            forTarget(PORTABLE | LibvirtDomain.XML_INACTIVE, transfer));
        flags |= LibvirtMigration.PERSIST_DESTINATION | LibvirtMigration.UNDEFINE_SOURCE;
      }
      String uri =
          "qemu+unix:///system?socket=%s&name=%s"
              .formatted(encode(transfer.tunnel().toString()), encode(transfer.hypervisor()));
      domain.calls().migration().migrate(uri, parameters, flags);
      return true;
    });
  }

  private static String encode(String value) {
    return URLEncoder.encode(value, UTF_8).replace("+", "%20");
  }

  private String forTarget(int flags, GuestMigration.Transfer transfer) throws LibvirtException {
    return relocate(domain.parse(domain.calls().xml(flags)), transfer).xml();
  }

  /// Also drops the backing chains, in which libvirt keeps the layers that were merged away.
  static Definition relocate(Definition definition, GuestMigration.Transfer transfer) {
    for (DefinedDisk disk : definition.disks()) {
      transfer
          .files()
          .forEach((here, there) -> {
            if (disk.isOneOf(List.of(here))) {
              disk.pointAt(there);
            }
          });
      disk.served()
          .flatMap(served ->
              Optional.ofNullable(transfer.sockets().get(served.nbdSocket())).map(served::socketAt))
          .ifPresent(disk::useSocket);
    }
    return definition;
  }
}
