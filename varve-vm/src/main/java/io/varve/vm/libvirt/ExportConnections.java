// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.vm.VmException;
import io.varve.ffi.socket.SocketDescriptor;
import io.varve.nbd.ClientOptions;
import io.varve.nbd.NbdAddress;
import io.varve.nbd.NbdClient;
import io.varve.vm.qmp.SharedMonitor;
import java.io.Closeable;
import java.io.IOException;
import java.net.UnixDomainSocketAddress;
import java.nio.channels.SocketChannel;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;

/// The NBD connections to the exports of a [BackupJob].
///
/// Before 8.2.3, QEMU handles a client's disconnect in the disk's I/O thread. Since the fix for
/// CVE-2024-7409, an assertion then aborts the VM. Such a QEMU is given a duplicate of each client
/// socket, so the connection stays open until the job ends, whichever other process is killed.
final class ExportConnections implements Closeable {
  private static final long DISCONNECTS_IN_MAIN_THREAD = 8_002_003;

  private final Domain domain;
  private final DomainStorage.Caller caller;
  private final Path socket;
  private final boolean needsHolding;
  private final List<NbdClient> clients = new ArrayList<>();
  private int held;

  ExportConnections(Domain domain, DomainStorage.Caller caller, Definition live, Path socket)
      throws VmException {
    this.domain = domain;
    this.caller = caller;
    this.socket = socket;
    // This also finds the I/O threads of SCSI controllers and of custom QEMU arguments.
    needsHolding =
        live.xml().contains("iothread")
            && DomainLog.qemuVersion(domain.uri(), domain.name()) < DISCONNECTS_IN_MAIN_THREAD;
  }

  NbdClient open(String export, List<String> contexts) throws IOException {
    NbdAddress address = new NbdAddress(UnixDomainSocketAddress.of(socket), export, false);
    ClientOptions options = ClientOptions.readOnly().withContexts(contexts);
    clients.add(
        needsHolding
            ? NbdClient.openHeld(address, options, this::hold)
            : NbdClient.open(address, options));
    return clients.getLast();
  }

  /// Every job uses the same names, and so replaces the sockets that a killed one has left.
  private static String name(int index) {
    return "varve-nbd-" + index;
  }

  private void hold(SocketChannel connected) throws IOException {
    int descriptor = SocketDescriptor.of(connected);
    try {
      new SharedMonitor(
              command -> caller.answer(() -> domain.calls().backup().monitor(command, descriptor)))
          .keepDescriptor(name(held));
    } catch (VmException e) {
      throw new VmException(
          "reading '%s' could crash it: it has an I/O thread and may run on a QEMU before 8.2.3, which did not accept a socket (%s)"
              .formatted(domain.name(), e.getMessage()),
          "Restart it on QEMU 8.2.3 or later, or without its I/O threads.",
          e);
    }
    held++;
  }

  /// Closes QEMU's duplicates. The job must have ended, and the domain must be active.
  void release() throws VmException {
    SharedMonitor monitor =
        new SharedMonitor(command -> caller.answer(() -> domain.calls().backup().monitor(command)));
    while (held > 0) {
      monitor.closeDescriptor(name(--held));
    }
  }

  /// Safe at any time.
  @Override
  public void close() throws IOException {
    for (NbdClient client : clients) {
      client.close();
    }
  }
}
