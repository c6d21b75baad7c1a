// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.access.machine;

import io.varve.engine.BusyException;
import io.varve.engine.NotFoundException;
import io.varve.engine.Pause;
import io.varve.engine.ProblemCode;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.store.tree.OwnFiles;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmGoneException;
import io.varve.engine.vm.VmState;
import io.varve.image.ImageInUseException;
import io.varve.image.storage.ImageUse;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// Finds the VM or server that has a file open as a disk. Files are compared by identity, because a
/// VM may have opened one by another path. Thread-safe.
public record WriterSearch(VmConnector connector, OwnFiles files) {
  private static final Duration OPEN_TIMEOUT = Duration.ofSeconds(5);
  private static final Duration POLL_INTERVAL = Duration.ofMillis(50);

  /// Connects to the VM that has this file open as a disk; null if no known VM has. `varve serve`
  /// counts as a VM here.
  public @Nullable VmSession of(Path file) throws IOException {
    VmSession found = attached(file);
    if (found == null) {
      ResolvedDisk disk = files.disk(file);
      found =
          disk == null ? null : first(file, connector.catalog().having(List.of(disk.disk().id())));
    }
    return found == null ? first(file, connector.catalog().all()) : found;
  }

  private @Nullable VmSession first(Path file, List<RegisteredVm> candidates) throws IOException {
    for (RegisteredVm vm : candidates) {
      VmSession found = connectIfOpen(file, vm);
      if (found != null) {
        return found;
      }
    }
    return null;
  }

  /// Connects to the writer that the disk's attachment names, if it has this file open.
  private @Nullable VmSession attached(Path file) throws IOException {
    String server = serverOf(file);
    return server == null ? null : connectIfOpen(file, new RegisteredVm(server, server));
  }

  private @Nullable String serverOf(Path file) throws IOException {
    ResolvedDisk disk = files.disk(file);
    return disk == null ? null : connector.writers().serverOf(disk);
  }

  private @Nullable VmSession connectIfOpen(Path file, RegisteredVm entry) throws IOException {
    VmSession session = tryConnect(entry);
    if (session == null) {
      return null;
    }
    boolean found = false;
    try {
      found = VmConnector.disk(session, file).isPresent();
      return found ? session : null;
    } catch (VmException _) {
      // It has just stopped, or does not report its disks.
      return null;
    } finally {
      if (!found) {
        session.close();
      }
    }
  }

  /// Connects to the VM that has this file open.
  ///
  /// @param refusal the caller's failure to open the file; rethrown if no VM is found that holds it
  /// @throws BusyException if the holder is an unregistered VM (the error explains how to register
  ///   it), if the disk's VM is unreachable, or if the server is still opening the file
  public VmSession holding(Path file, ImageInUseException refusal) throws IOException {
    VmSession session = of(file);
    if (session != null) {
      return session;
    }
    String server = serverOf(file);
    if (server != null && !connector.writers().isGone(server)) {
      return server(file, server, refusal);
    }
    requireOwnerReachable(file, refusal);
    for (long process : ImageUse.holders(file)) {
      for (String address : VmLinks.addressesOf(process)) {
        throw new BusyException(
            ProblemCode.BUSY,
            file + " is open in an unregistered VM (process " + process + ")",
            "Register it to work on its disks while it runs: varve vm add NAME " + address,
            refusal);
      }
      if (isVm(process)) {
        throw new BusyException(
            ProblemCode.BUSY,
            file + " is open in an unregistered VM (process " + process + ")",
            "Register it to work on its disks while it runs: varve vm add NAME --libvirt DOMAIN, or"
                + " --qmp SOCKET. If QEMU has no monitor for Varve, restart it with -qmp"
                + " unix:SOCKET,server=on,wait=off.",
            refusal);
      }
    }
    throw refusal;
  }

  /// Like [#holding], for a VM that is running and has opened the file itself.
  public VmSession hypervisorHolding(Path file, ImageInUseException refusal) throws IOException {
    VmSession session = holding(file, refusal);
    try {
      if (session.isServer() || session.vm().state() == VmState.OFF) {
        throw refusal;
      }
      return session;
    } catch (IOException | RuntimeException e) {
      session.close();
      throw e;
    }
  }

  /// Reports a registered VM that had this disk and does not respond. It would otherwise be
  /// mistaken for an unknown program.
  private void requireOwnerReachable(Path file, ImageInUseException refusal) throws IOException {
    LayerRow layer = files.layer(file);
    for (RegisteredVm entry : connector.catalog().all()) {
      if (layer != null
          && !ServerAddress.is(entry.address())
          && connector.catalog().had(entry, layer.disk())) {
        try (VmSession session = connector.writer(entry.name())) {
          session.vm().disks();
        } catch (VmGoneException _) {
          // It is off, so another program has the file open.
        } catch (VmException e) {
          e.addSuppressed(refusal);
          throw new BusyException(
              ProblemCode.BUSY,
              "%s is in use, and its VM '%s' cannot be reached: %s"
                  .formatted(file, entry.name(), e.getMessage()),
              e.cure(),
              e);
        }
      }
    }
  }

  /// Connects to the server that holds the file. After a restart its clients reconnect, and it
  /// reports a disk only once that is open, so this polls.
  private VmSession server(Path file, String address, ImageInUseException refusal)
      throws IOException {
    long end = System.nanoTime() + OPEN_TIMEOUT.toNanos();
    while (System.nanoTime() < end) {
      VmSession server = connectIfOpen(file, new RegisteredVm(address, address));
      if (server != null) {
        return server;
      }
      if (serverOf(file) == null) {
        // Its last client has just disconnected.
        throw refusal;
      }
      Pause.REAL.pause(POLL_INTERVAL);
    }
    throw new BusyException(
        ProblemCode.BUSY, "varve serve is opening " + file, "Retry in a moment.", refusal);
  }

  private static boolean isVm(long process) {
    return ProcessHandle.of(process)
        .flatMap(handle -> handle.info().command())
        .map(command -> Path.of(command).getFileName().toString())
        .filter(name -> name.startsWith("qemu-system-") || name.equals("qemu-kvm"))
        .isPresent();
  }

  /// Returns null if the VM is unreachable. [#holding] reports that if the file is one of its
  /// disks.
  private @Nullable VmSession tryConnect(RegisteredVm entry) throws IOException {
    try {
      return entry.hasDefinition() ? connector.writer(entry.name()) : connector.writer(entry);
    } catch (VmException | NotFoundException _) {
      return null;
    }
  }
}
