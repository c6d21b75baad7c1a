// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm;

import io.varve.engine.BusyException;
import io.varve.engine.ProblemCode;
import io.varve.engine.serve.DiskHost;
import java.io.BufferedReader;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// A VM goes on with its disk when Varve's own server is back, and takes it for the one that it
/// knows. [DiskHost#CLIENTS] tells of such disks.
public final class WaitingClients {
  private static final Path BOOT = Path.of("/proc/sys/kernel/random/boot_id");

  private final Runners runners;
  private volatile @Nullable String boot;

  public WaitingClients(Runners runners) {
    this.runners = runners;
  }

  /// For a verb that gives disks another content or size, or takes them away.
  ///
  /// @throws BusyException if a VM waits for one of them, or is about to connect again
  public void requireNoGuest(List<UUID> disks) throws IOException {
    Path socket = runners.book().server().socket();
    for (UUID disk : disks) {
      // Of a disk that is in use the server itself tells.
      if (note(socket, disk).size() == 1) {
        throw new BusyException(
            ProblemCode.BUSY,
            "a VM that had this disk from varve serve may still be running and waiting for the"
                + " server",
            "Shut the VM down. Then start varve serve if it is not running, and try again after 30"
                + " seconds.");
      }
    }
  }

  /// A client asks for its disk by name whenever it connects, and would get another disk or none.
  ///
  /// @throws BusyException if a client has the disk, or waits for it
  public void requireNameUnused(UUID disk) throws IOException {
    if (!note(runners.book().server().socket(), disk).isEmpty()) {
      throw new BusyException(
          ProblemCode.BUSY,
          "a client has this disk from varve serve, and requests it by name after each restart",
          "Shut its VM down, then try again while varve serve runs.");
    }
  }

  /// The first two lines that the server has noted of the clients of a disk; empty if there are
  /// none. With the host the VM has ended, too.
  ///
  /// @param socket of the server; null if there is none
  private List<String> note(@Nullable Path socket, UUID disk) throws IOException {
    if (socket == null) {
      return List.of();
    }
    try (BufferedReader in =
        Files.newBufferedReader(socket.resolveSibling(disk + DiskHost.CLIENTS))) {
      List<String> lines = new ArrayList<>();
      for (String line; lines.size() < 2 && (line = in.readLine()) != null; ) {
        lines.add(line);
      }
      boolean now = !lines.isEmpty() && lines.getFirst().equals(boot());
      return now ? lines : List.of();
    } catch (NoSuchFileException _) {
      return List.of();
    }
  }

  private String boot() throws IOException {
    String known = boot;
    if (known == null) {
      known = Files.readString(BOOT).strip();
      boot = known;
    }
    return known;
  }
}
