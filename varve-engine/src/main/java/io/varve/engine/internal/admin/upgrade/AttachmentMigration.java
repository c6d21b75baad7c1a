// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.admin.upgrade;

import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.file.AtomicFile;
import io.varve.engine.internal.access.attach.AttachmentRows;
import io.varve.engine.internal.access.machine.DiskWriters;
import io.varve.engine.internal.access.machine.ServedGuests;
import io.varve.engine.internal.access.machine.ServerAddress;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.store.metadata.MigrationStep;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.serve.Attachment;
import io.varve.engine.serve.ClientProcess;
import io.varve.engine.serve.DiskHost;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/// Converts the files that a server of pool format 2 kept beside its sockets into attachment rows,
/// so that its guests reconnect to the new server. Each file starts with the host's boot ID.
///
/// | file | further lines | becomes |
/// |---|---|---|
/// | `DISK.about` | none | awaiting reconnect |
/// | `DISK.about` | layers with writes that were not replayed | revoked, writes lost |
/// | `DISK.reset` | guest, was running, disks taken, disks | reset pending |
/// | `lost-disks` | process, start time, disk address, time stamp | revoked, changed |
public final class AttachmentMigration implements MigrationStep {
  private static final String PROTOCOL = "nbd";
  private static final Path PROC = Path.of("/proc");
  private static final int FIRST_RESET_DISK = 3;

  @Override
  public String name() {
    return "attachments";
  }

  @Override
  public void migrateHome(Context context, PoolDirectory poolDir) throws IOException {
    DiskWriters writers = new DiskWriters(context);
    String server = writers.homeServer();
    if (server != null && Files.isDirectory(ServerAddress.socket(server).resolveSibling("."))) {
      new Run(context, writers.rows(), poolDir, server).run();
    }
  }

  private record Run(Context context, AttachmentRows rows, PoolDirectory poolDir, String server) {
    private Path file(String name) {
      return ServerAddress.socket(server).resolveSibling(name);
    }

    void run() throws IOException {
      List<List<String>> resets = new ArrayList<>();
      try (var files = Files.newDirectoryStream(file("."), "*.reset")) {
        for (Path reset : files) {
          resets.add(Objects.requireNonNullElse(read(reset), List.of()));
        }
      }
      List<String> lost = Objects.requireNonNullElse(read(file("lost-disks")), List.of());
      for (DiskRow row : context.read(tx -> tx.disksOfPool(poolDir.row().id()))) {
        ResolvedDisk disk = new ResolvedDisk(poolDir, row);
        Path about = file(row.id() + ".about");
        List<String> layers = read(about);
        List<Attachment> found = new ArrayList<>();
        if (layers != null) {
          found.add(awaited(disk, !layers.isEmpty(), resets));
        }
        evicted(disk, lost).ifPresent(found::add);
        if (!found.isEmpty()) {
          context.write(tx -> store(tx, disk, found));
        }
        Files.deleteIfExists(about);
      }
      deleteConverted(lost);
    }

    /// A reset may name disks of other pools, and is needed until those are converted too.
    private void deleteConverted(List<String> lost) throws IOException {
      try (var files = Files.newDirectoryStream(file("."), "*.reset")) {
        for (Path reset : files) {
          List<String> lines = Objects.requireNonNullElse(read(reset), List.of());
          if (lines.stream()
              .skip(FIRST_RESET_DISK)
              .noneMatch(id -> Files.exists(file(id + ".about")))) {
            Files.delete(reset);
          }
        }
      }
      List<String> others =
          lost.stream().filter(line -> !line.contains("\t" + poolDir.row().name() + "/")).toList();
      if (others.isEmpty()) {
        Files.deleteIfExists(file("lost-disks"));
      } else {
        AtomicFile.of(file("lost-disks")).write(bootId() + "\n" + String.join("\n", others) + "\n");
      }
    }

    /// A step that runs again finds its rows.
    private void store(CatalogTx tx, ResolvedDisk disk, List<Attachment> found) {
      if (rows.ofDisk(tx, poolDir.row().id(), disk.disk().id()).isEmpty()) {
        found.forEach(AttachmentRows.in(tx, poolDir.row().id())::put);
      }
    }

    private Attachment awaited(ResolvedDisk disk, boolean writesLost, List<List<String>> resets)
        throws IOException {
      Attachment row = rows.create(disk, server, PROTOCOL, guests(disk.address()));
      if (writesLost) {
        return row.revoked().withContent(Attachment.Content.WRITES_LOST);
      }
      for (List<String> reset : resets) {
        if (reset.indexOf(disk.disk().id().toString()) >= FIRST_RESET_DISK) {
          boolean taken = Boolean.parseBoolean(reset.get(2));
          return row.resetPending(
                  new Attachment.Reset(reset.get(0), Boolean.parseBoolean(reset.get(1))))
              .withContent(taken ? Attachment.Content.CHANGED : Attachment.Content.UNCHANGED);
        }
      }
      return row;
    }

    /// The old evidence was a time stamp, so these disks count as changed.
    private Optional<Attachment> evicted(ResolvedDisk disk, List<String> lost) throws IOException {
      Set<ClientProcess> alive = new HashSet<>();
      for (String line : lost) {
        String[] fields = line.split("\t", 4);
        ClientProcess process =
            new ClientProcess(Long.parseLong(fields[0]), Long.parseLong(fields[1]));
        if (fields[2].equals(disk.address()) && process.isAlive()) {
          alive.add(process);
        }
      }
      return alive.isEmpty()
          ? Optional.empty()
          : Optional.of(
              rows.create(disk, server, PROTOCOL, alive)
                  .revoked()
                  .withContent(Attachment.Content.CHANGED));
    }

    /// The old server did not record its clients, so they are searched for once.
    private Set<ClientProcess> guests(String disk) throws IOException {
      Path socket = file(DiskHost.NBD_SOCKET);
      Pattern export = exportPattern(disk);
      Set<ClientProcess> found = new HashSet<>();
      for (ProcessHandle process : ProcessHandle.allProcesses().toList()) {
        String line = commandLine(process.pid());
        if (line.contains("qemu")
            && ((line.contains(socket.toString()) && export.matcher(line).find())
                || VmConnector.addressesOf(process.pid()).stream()
                    .filter(address -> address.startsWith("libvirt:"))
                    .anyMatch(address -> ServedGuests.has(address, List.of(disk), socket)))) {
          found.add(ClientProcess.of(process.pid()));
        }
      }
      return found.isEmpty() ? Set.of(ClientProcess.UNKNOWN) : found;
    }
  }

  /// The lines after the boot ID; null if the file is missing or from an earlier boot.
  private static @Nullable List<String> read(Path file) throws IOException {
    List<String> lines = Files.exists(file) ? Files.readAllLines(file) : List.of();
    return !lines.isEmpty() && lines.getFirst().equals(bootId())
        ? lines.subList(1, lines.size())
        : null;
  }

  private static String bootId() throws IOException {
    return Files.readString(PROC.resolve("sys/kernel/random/boot_id")).strip();
  }

  private static String commandLine(long process) {
    try {
      return Files.readString(PROC.resolve(process + "/cmdline"), StandardCharsets.ISO_8859_1);
    } catch (IOException _) {
      // It has exited, or is hidden.
      return "";
    }
  }

  /// Finds a disk in QEMU's options, JSON or URIs. A client may omit the pool.
  public static Pattern exportPattern(String disk) {
    int name = disk.indexOf('/') + 1;
    return Pattern.compile(
        "(export(name)?=|export['\"]\\s*:\\s*['\"]|:///)(%s)?%s[,?'\"\\x00]"
            .formatted(
                Pattern.quote(disk.substring(0, name)), Pattern.quote(disk.substring(name))));
  }
}
