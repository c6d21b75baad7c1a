// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm;

import io.varve.engine.BusyException;
import io.varve.engine.ProblemCode;
import io.varve.engine.internal.pool.Context;
import io.varve.engine.serve.DiskHost;
import java.io.BufferedReader;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/// A VM goes on with its disk when Varve's own server is back, and takes it for the one that it
/// knows. [DiskHost#CLIENTS] tells of such disks.
///
/// After a kill the next server puts back what was written and not flushed, out of the layers as
/// they were. So verbs, jobs and recovery leave the disk alone until then. Readers do as well: they
/// would miss those writes. After an orderly stop all is in the disk: verbs take it, but for those
/// that a guest would not survive.
public final class WaitingClients {
  private static final Path BOOT = Path.of("/proc/sys/kernel/random/boot_id");

  private static final ScopedValue<Boolean> AS_SERVER = ScopedValue.newInstance();

  private final Context context;
  private final Runners runners;
  private volatile @Nullable String boot;

  public WaitingClients(Context context, Runners runners) {
    this.context = context;
    this.runners = runners;
  }

  /// @throws BusyException if clients of a killed server wait for a disk of this family
  public void requireNoneOf(UUID family) throws IOException {
    if (runners.book().server().address() != null) {
      requireNone(
          context.read(tx -> tx.disksOfFamily(family)).stream().map(disk -> disk.id()).toList());
    }
  }

  /// @throws BusyException if clients of a killed server wait for one of these disks
  public void requireNone(List<UUID> disks) throws IOException {
    Path socket = runners.book().server().socket();
    boolean lives = AS_SERVER.isBound();
    for (UUID disk : disks) {
      if (socket != null && note(socket, disk).size() > 1) {
        if (Files.exists(socket.resolveSibling(disk + DiskHost.OWED))) {
          throw owed(socket.resolveSibling(disk + DiskHost.CLIENTS));
        }
        if (!lives && runners.serverIsGone()) {
          throw killed();
        }
        lives = true;
        // Asked last: the server makes this file before it listens.
        if (!AS_SERVER.isBound() && Files.exists(socket.resolveSibling(disk + DiskHost.PUTTING))) {
          throw putting();
        }
      }
    }
  }

  /// Runs a call of the server itself. It opens a disk that waits, to put its writes back.
  public static <T> T asServer(Supplier<T> call) {
    return ScopedValue.where(AS_SERVER, true).call(call::get);
  }

  private static BusyException putting() {
    return new BusyException(
        ProblemCode.BUSY,
        "varve serve is replaying the unflushed writes of this disk after a crash",
        "Try again in a moment.");
  }

  private static BusyException owed(Path note) {
    return new BusyException(
        ProblemCode.BUSY,
        "varve serve could not replay the unflushed writes of this disk after a crash",
        "Fix the error in its log, then restart it. To discard these writes, stop the VM and"
            + " delete %s.".formatted(note));
  }

  /// For a caller that has locked the active layer of the disk. No server writes to that layer
  /// then, so its notes are those of a killed one. That holds also while its socket is still open.
  ///
  /// @throws BusyException if writes of a client are still to be put back into this disk
  public void requireNoneOfLocked(UUID disk) throws IOException {
    Path socket = runners.book().server().socket();
    if (note(socket, disk).size() > 1) {
      // Returns once the server has closed a disk that its last client has just left.
      runners.server();
      if (note(socket, disk).size() > 1) {
        throw killed();
      }
    }
  }

  private static BusyException killed() {
    return new BusyException(
        ProblemCode.BUSY,
        "varve serve crashed, and a VM is waiting to reconnect to this disk",
        "Start it, then try again: varve serve.");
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
