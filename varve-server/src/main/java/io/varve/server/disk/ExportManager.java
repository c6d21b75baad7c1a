// SPDX-License-Identifier: Apache-2.0
package io.varve.server.disk;

import io.varve.engine.BusyException;
import io.varve.engine.DiskAddress;
import io.varve.engine.InvalidRequestException;
import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import io.varve.engine.Varve;
import io.varve.engine.model.DiskView;
import io.varve.engine.model.PoolView;
import io.varve.engine.serve.Attachment;
import io.varve.engine.serve.Attachments;
import io.varve.engine.serve.ClientProcess;
import io.varve.engine.serve.DiskHost;
import io.varve.engine.serve.ExportConfig;
import io.varve.engine.serve.ExportControl;
import io.varve.engine.serve.VhostSockets;
import io.varve.engine.view.Internals;
import io.varve.image.threads.Together;
import io.varve.image.words.ShellWord;
import io.varve.nbd.Export;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.Predicate;
import java.util.stream.Collectors;

/// Attaches and detaches exports. Thread-safe.
public final class ExportManager implements ExportControl {
  /// How long a detach waits for the connection of a VM that has just stopped.
  private static final Duration LEAVING = Duration.ofSeconds(3);

  private final Varve varve;
  private final DiskHost host;
  private final Attachments attachments;
  private final ExportConfig config;
  private final OpenDiskTable table;
  private final ClientAdmission admission;
  private final Path socket;
  private final SocketTable sockets;
  private final IncomingDisks incoming;
  private final Runnable onEvicted;

  ExportManager(
      Varve varve,
      ExportConfig config,
      OpenDiskTable table,
      ClientAdmission admission,
      IncomingDisks incoming,
      Path socket,
      SocketTable sockets,
      Runnable onEvicted) {
    this.varve = varve;
    this.host = Internals.of(varve).diskHost();
    this.attachments = host.attachments();
    this.config = config;
    this.table = table;
    this.admission = admission;
    this.incoming = incoming;
    this.socket = socket;
    this.sockets = sockets;
    this.onEvicted = onEvicted;
  }

  @Override
  public List<Export> list() {
    List<Export> exports = new ArrayList<>();
    for (DiskView disk : varve.disks().list(null)) {
      DiskAddress address = DiskAddress.parse(disk.address());
      if (config.has(address)) {
        exports.add(export(address, disk.size(), List.of()));
      }
    }
    for (String word : config.words()) {
      if (word.indexOf('@') >= 0) {
        DiskAddress address = DiskAddress.parse(word);
        try {
          exports.add(export(address, varve.disks().show(address.diskOnly()).size(), List.of()));
        } catch (NotFoundException _) {
          // Like the entry of a disk, it exports nothing while no disk has that name.
        }
      }
    }
    return exports;
  }

  private Export export(DiskAddress address, long size, List<Long> refused) {
    OpenDisk open = table.find(host.find(address).key());
    int clients = open == null ? 0 : open.clients();
    return new Export(
        address.toString(),
        socket,
        sockets.find(address),
        size,
        address.snapshot() == null,
        clients,
        refused);
  }

  @Override
  public Export attach(String disk) throws IOException {
    DiskHost.Known known = find(disk);
    DiskAddress address = known.address();
    // Before the export exists: any client that opens the disk would count as a change.
    List<Long> refused = address.snapshot() == null ? reinstate(known) : List.of();
    config.add(address.toString());
    return export(address, varve.disks().show(address.diskOnly()).size(), refused);
  }

  private DiskHost.Known find(String disk) {
    if (ExportConfig.isPattern(disk)) {
      throw new InvalidRequestException(
          ProblemCode.INVALID_ADDRESS,
          "'" + disk + "' is a pattern, expected one disk",
          "Attach them one by one, or start the server with the pattern: varve serve '"
              + disk
              + "'.");
    }
    DiskHost.Known known = host.find(DiskAddress.parse(disk));
    if (known.address().snapshot() != null) {
      varve.snapshots().show(known.address());
    }
    return known;
  }

  /// Gives the disk back to its evicted clients if it is unchanged, and returns the others.
  private List<Long> reinstate(DiskHost.Known known) throws IOException {
    Set<Long> refused = new TreeSet<>();
    for (Attachment row : admission.rowsFor(known.address(), known)) {
      if (!row.isRevoked()) {
        continue;
      }
      List<Long> alive = new ArrayList<>();
      for (ClientProcess process : row.clients()) {
        if (process.isAlive()) {
          alive.add(process.pid());
        }
      }
      boolean sameDisk = row.disk().toString().equals(known.key());
      if (!alive.isEmpty()
          && sameDisk
          && attachments.reinstate(row, known.address(), table.server())) {
        table.reopen(row);
      } else {
        // Unknown processes cannot be told from new ones.
        attachments.forget(row, Set.of(ClientProcess.UNKNOWN));
        refused.addAll(alive);
      }
    }
    return List.copyOf(refused);
  }

  /// Exports a disk, a snapshot, a pool or a pattern. Evicted clients stay refused.
  public void add(String word) throws IOException {
    boolean pool = varve.pools().list().stream().map(PoolView::name).anyMatch(word::equals);
    config.add(pool || ExportConfig.isPattern(word) ? word : find(word).address().toString());
  }

  /// Exports a disk that moves to this host, unless an entry covers it already. A disk that is
  /// attached over vhost-user needs its own entry, for its socket.
  public void ensure(DiskAddress disk) throws IOException {
    if (!config.has(disk)
        || attachments.list(disk).stream()
            .anyMatch(row -> row.protocol().equals(VhostSockets.PROTOCOL))) {
      config.add(disk.toString());
    }
  }

  /// Gives the disks that are migrating to this host their vhost-user sockets.
  public void syncSockets() {
    sockets.setIncoming(incoming.disks());
  }

  /// Removes the entry of a disk that moves to another host. Its clients stay connected.
  public void forget(DiskAddress disk) throws IOException {
    config.remove(disk.toString());
  }

  @Override
  public List<String> detach(String word, boolean force) throws IOException {
    String entry = entry(word);
    List<String> others = otherEntries(entry);
    if (force && !others.isEmpty()) {
      requireNoClient(entry, others);
    }
    long deadline = System.nanoTime() + (force ? 0 : LEAVING.toNanos());
    Predicate<OpenDisk> affected =
        disk -> config.wordsFor(disk.known().address()).equals(List.of(entry));
    List<OpenDisk> open =
        table.all().stream().filter(affected).filter(disk -> disk.staysOpen(deadline)).toList();
    // A disk whose close hangs is not listed as open, but its files are.
    table.entries().stream().filter(affected).forEach(disk -> disk.deadline().refuseIfHung());
    if (!open.isEmpty() && !force) {
      throw new BusyException(
          ProblemCode.BUSY,
          "a client has '" + open.getFirst().name() + "' open",
          "Shut its VM down first, or disconnect it with --force.");
    }
    config.remove(entry);
    try {
      // Continues after a failure: no entry is left by which the rest could be detached.
      Together.each(open, this::revoke);
    } finally {
      onEvicted.run();
    }
    return others;
  }

  private void revoke(OpenDisk disk) throws IOException {
    Attachment row = disk.attachment();
    if (row != null) {
      attachments.update(List.of(row), Attachment::revoked);
    }
    disk.deadline().run(() -> table.closeRevoked(disk));
  }

  /// The other entries that export this disk or snapshot; none for a pool or a pattern.
  private List<String> otherEntries(String entry) {
    return entry.indexOf('/') < 0 || ExportConfig.isPattern(entry)
        ? List.of()
        : config.wordsFor(DiskAddress.parse(entry)).stream()
            .filter(word -> !word.equals(entry))
            .toList();
  }

  private void requireNoClient(String disk, List<String> others) {
    if (table.all().stream().anyMatch(open -> open.name().equals(disk))) {
      String first =
          others.stream()
              .map(word -> "varve detach " + ShellWord.of(word))
              .collect(Collectors.joining(", "));
      throw new BusyException(
          ProblemCode.BUSY,
          "a client would keep '%s', which is also served by: %s"
              .formatted(disk, String.join(", ", others)),
          ("Shut its VM down. Or attach the other disks that must stay served, and run:"
                  + " %s, then varve detach %s --force.")
              .formatted(first, ShellWord.of(disk)));
    }
  }

  /// The entry of the configuration that a user means.
  private String entry(String word) {
    List<String> words = config.words();
    if (words.contains(word)) {
      return word;
    }
    if (ExportConfig.isPattern(word)) {
      throw new NotFoundException(
          ProblemCode.DISK_NOT_FOUND,
          "'" + word + "' was not attached by that name",
          "Detach one of these: " + String.join(", ", words) + ".");
    }
    DiskAddress address = host.find(DiskAddress.parse(word)).address();
    if (!words.contains(address.toString())) {
      throw new NotFoundException(
          ProblemCode.DISK_NOT_FOUND,
          "'" + address + "' was not attached by that name",
          config.has(address)
              ? ("It is served as part of: %s. While no client has it open, a VM can still"
                      + " open its file.")
                  .formatted(String.join(", ", config.wordsFor(address)))
              : "It is not served, so there is nothing to detach.");
    }
    return address.toString();
  }
}
