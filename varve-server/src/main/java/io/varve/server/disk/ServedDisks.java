// SPDX-License-Identifier: Apache-2.0
package io.varve.server.disk;

import io.varve.engine.DiskAddress;
import io.varve.engine.NotFoundException;
import io.varve.engine.Varve;
import io.varve.engine.VarveException;
import io.varve.engine.model.DiskView;
import io.varve.engine.serve.DiskHost;
import io.varve.engine.serve.GuestHost;
import io.varve.nbd.ChainExport;
import io.varve.nbd.ExportRefusedException;
import io.varve.nbd.Exports;
import io.varve.nbd.NbdServer;
import io.varve.nbd.Peer;
import io.varve.server.disk.PausedGuests.DiskUse;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/// The disks of an engine by the names that NBD clients ask for: `pool/disk`, or `disk` where one
/// pool alone has it, and `disk@snapshot` to read a snapshot.
public final class ServedDisks implements Exports {
  private final Varve varve;
  private final DiskHost host;
  private final Offers offers;
  private final ClientNotes notes;
  private final GuestResets resets;
  private final KeptPlaces places;
  private final PausedGuests paused;
  private final FormerClients former;
  private final ClientProcesses processes;
  private final Map<String, OpenDisk> open = new ConcurrentHashMap<>();
  private final Map<String, DiskMeter> meters = new ConcurrentHashMap<>();

  /// @param resets whose disks nobody gets
  /// @param socket where clients ask for disks
  public ServedDisks(Varve varve, Offers offers, ClientNotes notes, GuestResets resets, Path socket)
      throws IOException {
    this.processes = new ClientProcesses(socket);
    this.former = new FormerClients(varve, this, processes, socket);
    this.places = new KeptPlaces(varve, this, notes, resets, processes, socket);
    this.paused = new PausedGuests(GuestHost.of(varve), socket, this::use);
    this.resets = resets;
    this.notes = notes;
    this.varve = varve;
    this.host = DiskHost.of(varve);
    this.offers = offers;
  }

  @Override
  public List<Listed> list(Peer peer) {
    List<Listed> listed = new ArrayList<>();
    for (DiskView disk : varve.disks().list(null)) {
      if (offers.has(DiskAddress.parse(disk.address()))) {
        listed.add(new Listed(disk.address(), disk.problem() == null ? "" : disk.problem()));
      }
    }
    return listed;
  }

  @Override
  public Opened open(String name, Peer peer) throws IOException {
    DiskHost.Known known = find(name);
    if (resets.keeps(known.key())) {
      long size = varve.disks().show(known.address().diskOnly()).size();
      return new Opened(deadEnd(known.key()), new DeadEnd(size));
    }
    try {
      OpenDisk disk = admit(DiskAddress.parse(name), known);

      return new Opened(disk.name(), export(disk));
    } catch (VarveException e) {
      throw ExportRefusedException.because((e.reason() + ". " + e.cure()).strip());
    }
  }

  private OpenDisk admit(DiskAddress name, DiskHost.Known known) throws IOException {
    List<LostDisk> asking = former.askingFor(name);
    OpenDisk disk = join(known);
    try {
      former.admit(asking, disk);
      places.joined(known.key());
      // Else the client may be a tool, while the guest asks for another disk.
      if (!disk.isKept()) {
        former.forget(asking);
      }
      return disk;
    } catch (IOException | RuntimeException e) {
      leave(disk);
      throw e;
    }
  }

  /// The name of connections that have no disk behind them.
  static String deadEnd(String key) {
    return "dead end of " + key;
  }

  /// Opens the disk for the first who joins it. Each is to [#leave] it.
  OpenDisk join(DiskHost.Known known) throws IOException {
    while (true) {
      OpenDisk disk = open.computeIfAbsent(known.key(), _ -> entry(known));
      try {
        if (disk.join()) {
          return disk;
        }
      } finally {
        if (disk.heldNow() == null) {
          open.remove(known.key(), disk);
        }
      }
    }
  }

  private OpenDisk entry(DiskHost.Known known) {
    return new OpenDisk(
        host::open, known, meters.computeIfAbsent(known.key(), _ -> new DiskMeter()), notes);
  }

  private DiskHost.Known find(String name) throws ExportRefusedException {
    try {
      DiskHost.Known known = host.find(DiskAddress.parse(name));
      if (offers.has(known.address())) {
        return known;
      }
    } catch (NotFoundException _) {
      throw ExportRefusedException.unknown(name);
    } catch (VarveException e) {
      throw ExportRefusedException.because((e.reason() + ". " + e.cure()).strip());
    }
    throw ExportRefusedException.because(
        "disk '%s' is not served. Attach it: varve attach %s".formatted(name, name));
  }

  private MeteredExport export(OpenDisk disk) {
    boolean readOnly = disk.known().address().snapshot() != null;
    return new MeteredExport(
        ChainExport.shared(disk.held().chain(), readOnly),
        disk.meter(),
        disk.known().address().toString(),
        () -> leave(disk));
  }

  /// Keeps disks for guests that may come back; see [KeptPlaces].
  public void keepPlaces() throws IOException {
    places.look();
  }

  /// True until the disks of guests that may come back are open.
  boolean isBeginning() {
    return !places.isReady();
  }

  void keepPlace(String key) throws IOException {
    places.keep(key);
  }

  /// The server ends.
  public void letPlacesGo() throws IOException {
    places.releaseAll();
  }

  /// Ends the connections to a disk, and closes it.
  void takeFrom(NbdServer server, OpenDisk disk) throws IOException {
    places.release(disk.known().key());
    server.disconnect(disk.name());
    paused.connectionsEnded();
  }

  /// Tells new connections from old ones, as long as the process of a new one matters.
  void watchClients(NbdServer server) throws IOException {
    if (former.look() || places.isAnyKept()) {
      processes.settle(server);
    }
  }

  FormerClients former() {
    return former;
  }

  PausedGuests paused() {
    return paused;
  }

  private DiskUse use(String name) {
    try {
      String key = find(name).key();
      if (resets.keeps(key)) {
        return DiskUse.AWAITS_RESET;
      }
      OpenDisk disk = openNow(key);
      return disk != null && disk.clients() > 0 ? DiskUse.CONNECTED : DiskUse.IDLE;
    } catch (ExportRefusedException _) {
      return DiskUse.IDLE;
    }
  }

  /// Closes a disk behind the last one that has joined it.
  void leave(OpenDisk disk) throws IOException {
    if (disk.leave()) {
      open.remove(disk.known().key(), disk);
    }
  }

  /// Stops waiting for clients that have not reconnected in time.
  public void forgetAbsent() throws IOException {
    notes.forgetAbsent();
  }

  /// Runs the jobs that wait on layers of served disks.
  public void runJobs(Consumer<String> log) {
    var read = open.keySet().stream().map(key -> key.split("@", 2)[0]).collect(Collectors.toSet());
    host.runJobs(
        disk -> {
          if (openNow(disk.key()) != null) {
            return DiskHost.Use.OPEN;
          }
          boolean opening = open.containsKey(disk.key());
          if (opening || resets.keeps(disk.key()) || Files.exists(notes.about(disk.key()))) {
            return DiskHost.Use.AWAITED;
          }
          // A pool that is served as a whole may have disks that VMs open as files.
          boolean hadClient = meters.containsKey(disk.key()) && offers.has(disk.address());
          if (hadClient || offers.words().contains(disk.address().toString())) {
            return DiskHost.Use.RESTING;
          }
          return read.contains(disk.key()) ? DiskHost.Use.READ : DiskHost.Use.NONE;
        },
        log);
  }

  /// What clients have asked for since the start, by key of the disk.
  public Map<String, DiskMeter> meters() {
    return Collections.unmodifiableMap(meters);
  }

  /// The disks and snapshots that are attached by name or have meters, unless the disk has gone.
  public Collection<DiskHost.Known> named() {
    Map<String, DiskHost.Known> named = new TreeMap<>();
    for (String key : meters.keySet()) {
      String[] parts = key.split("@", 2);
      DiskHost.Known disk = host.find(parts[0]);
      if (disk != null) {
        named.put(
            key, parts.length == 1 ? disk : new DiskHost.Known(disk.address().at(parts[1]), key));
      }
    }
    for (String word : offers.words()) {
      if (word.contains("/") && !Offers.isPattern(word)) {
        try {
          DiskHost.Known disk = host.find(DiskAddress.parse(word));
          named.put(disk.key(), disk);
        } catch (VarveException _) {
          // It was deleted or renamed, or its pool is away.
        }
      }
    }
    return named.values();
  }

  /// Those that a client has open.
  List<OpenDisk> openNow() {
    return open.values().stream().filter(disk -> disk.heldNow() != null).toList();
  }

  /// True while a disk is being opened, which [#openNow()] does not have yet.
  boolean isOpening() {
    return open.values().stream().anyMatch(OpenDisk::isOpening);
  }

  /// The one of that key, or null if no client has it open.
  @Nullable OpenDisk openNow(String key) {
    OpenDisk disk = open.get(key);
    return disk == null || disk.heldNow() == null ? null : disk;
  }
}
