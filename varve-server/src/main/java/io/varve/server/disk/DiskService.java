// SPDX-License-Identifier: Apache-2.0
package io.varve.server.disk;

import io.varve.engine.DiskAddress;
import io.varve.engine.ProgressListener;
import io.varve.engine.Varve;
import io.varve.engine.VarveException;
import io.varve.engine.model.DiskView;
import io.varve.engine.serve.Attachment;
import io.varve.engine.serve.DiskHost;
import io.varve.engine.serve.ExportConfig;
import io.varve.engine.serve.GuestHost;
import io.varve.engine.serve.ServerEndpoint;
import io.varve.engine.view.Internals;
import io.varve.engine.vm.ServingWriter;
import io.varve.image.device.DeviceClient;
import io.varve.image.threads.Together;
import io.varve.server.runtime.ServerLog;
import java.io.Closeable;
import java.io.IOException;
import java.nio.file.Path;
import java.time.InstantSource;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.CancellationException;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/// The disk side of a server, independent of protocols. Thread-safe.
public final class DiskService implements ServerEndpoint {
  private final Varve varve;
  private final DiskHost host;
  private final ExportConfig config;
  private final OpenDiskTable table;
  private final IncomingDisks incoming;
  private final OutgoingDisks outgoing;
  private final ClientAdmission admission;
  private final GuestReverts reverts;
  private final AttachmentMonitor monitor;
  private final TakenDisks taken;
  private final SocketTable sockets;
  private final ExportManager exports;
  private final LocalWriter writer;
  private final ServerLog log;

  private final Listener listener;

  /// Cancels long work when the server stops, and logs the engine's warnings.
  private static final class Listener implements ProgressListener {
    private final ServerLog log;

    /// Jobs are tried every few seconds, and may warn of the same thing each time.
    private final AtomicReference<String> lastWarning = new AtomicReference<>("");

    private volatile BooleanSupplier stopping = () -> false;

    Listener(ServerLog log) {
      this.log = log;
    }

    @Override
    public void progress(String phase, long doneBytes, long totalBytes) {
      if (stopping.getAsBoolean()) {
        throw new CancellationException();
      }
    }

    @Override
    public void warning(String message) {
      if (!message.equals(lastWarning.getAndSet(message))) {
        log.warning(message);
      }
    }
  }

  /// @param address by which other processes reach the server
  /// @param socket where clients connect
  /// @param clock measures how long clients are awaited
  public record Settings(
      Path home, String address, Path socket, InstantSource clock, ServerLog log) {}

  public DiskService(Varve engine, Settings settings) throws IOException {
    this.listener = new Listener(settings.log);
    // One view for all: it remembers waiting jobs between runs, and which one a client must await.
    this.varve = Internals.of(engine).view(listener, Set.of());
    GuestHost guests = Internals.of(varve).guestHost();
    PausedGuests paused = new PausedGuests(guests, settings.socket, this::use);
    this.log = settings.log;
    this.host = Internals.of(varve).diskHost();
    this.config = ExportConfig.read(settings.home);
    this.table =
        new OpenDiskTable(
            host, Internals.of(varve).migrations(), settings.address, settings.clock, log);
    this.incoming = new IncomingDisks(varve, table, log);
    this.outgoing = new OutgoingDisks(varve, table, log);
    this.admission = new ClientAdmission(varve, config, table, incoming, settings.socket);
    this.reverts = new GuestReverts(host, guests, table, admission, paused, settings.socket);
    this.monitor =
        new AttachmentMonitor(
            host.attachments(), table, settings.clock, log, paused::connectionsEnded);
    this.taken = new TakenDisks(host.attachments(), table, config, log);
    this.sockets = new SocketTable(config, settings.socket, log);
    config.onChange(sockets::update);
    this.exports =
        new ExportManager(
            varve,
            config,
            table,
            admission,
            incoming,
            settings.socket,
            sockets,
            paused::connectionsEnded);
    this.writer = new LocalWriter(host, table, reverts, monitor);
  }

  /// Becomes the server of the home, and takes over the attachments of its predecessor. Call this
  /// before any client can connect.
  public void start() throws IOException {
    String previous = host.announced();
    if (previous != null && !previous.equals(table.server())) {
      host.attachments().moveServer(previous, table.server());
    }
    try {
      taken.cleanUp();
    } catch (VarveException e) {
      // No disk of an unreadable pool is served, and [#reconcile] tries again.
      log.error("cannot check for disks that were taken over: " + e.reason());
    }
    host.announce(table.server());
    host.register(table.server(), this);
  }

  /// Creates the disks' own sockets, and keeps them in step with the exports until [#stop].
  public void listen(SocketTable.FrontEnd frontEnd) {
    sockets.use(frontEnd);
  }

  /// Gives a client the disk or snapshot with this name: `pool/disk`, `disk` if only one pool has
  /// it, or either with `@snapshot`.
  ///
  /// @throws NotFoundException if there is no such disk
  /// @throws VarveException if the client does not get it
  public DeviceLease connect(String export, DeviceClient client) throws IOException {
    return admission.connect(export, client);
  }

  /// The disks that clients may list.
  public List<DiskView> exportedDisks() {
    return varve.disks().list(null).stream()
        .filter(disk -> config.has(DiskAddress.parse(disk.address())))
        .toList();
  }

  @Override
  public ExportManager exports() {
    return exports;
  }

  @Override
  public ServingWriter writer() {
    return writer;
  }

  /// The disks that are migrating to this host.
  public IncomingDisks incoming() {
    return incoming;
  }

  /// The disks that are migrating away.
  public OutgoingDisks outgoing() {
    return outgoing;
  }

  /// The disks and snapshots that are open.
  public List<ServingWriter.Export> openDisks() {
    return writer.status().open();
  }

  /// Request statistics since the server started, by [DiskHost.Known#key].
  public Map<String, DiskMeter> meters() {
    return table.meters();
  }

  /// The disks and snapshots that are exported by name or have meters, unless they were deleted.
  public Collection<DiskHost.Known> named() {
    Map<String, DiskHost.Known> named = new TreeMap<>();
    for (String key : table.meters().keySet()) {
      String[] parts = key.split("@", 2);
      DiskHost.Known disk = host.find(parts[0]);
      if (disk != null) {
        DiskAddress address = parts.length == 1 ? disk.address() : disk.address().at(parts[1]);
        named.put(key, new DiskHost.Known(address, key, disk.pool()));
      }
    }
    for (String word : config.words()) {
      DiskHost.Known disk = word.contains("/") && !ExportConfig.isPattern(word) ? find(word) : null;
      if (disk != null) {
        named.put(disk.key(), disk);
      }
    }
    return named.values();
  }

  private DiskHost.@Nullable Known find(String address) {
    try {
      return host.find(DiskAddress.parse(address));
    } catch (VarveException _) {
      // It was deleted or renamed, or its pool is unavailable.
      return null;
    }
  }

  private PausedGuests.DiskUse use(String export) {
    DiskHost.Known known = find(export);
    if (known == null) {
      return PausedGuests.DiskUse.IDLE;
    }
    if (host.attachments().list(known.address()).stream().anyMatch(Attachment::needsReset)) {
      return PausedGuests.DiskUse.AWAITS_RESET;
    }
    OpenDisk disk = table.find(known.key());
    return disk != null && disk.clients() > 0
        ? PausedGuests.DiskUse.CONNECTED
        : PausedGuests.DiskUse.IDLE;
  }

  /// Reopens the disks of awaited clients, and stops awaiting those that have exited.
  public void reconcile() throws IOException {
    taken.cleanUp();
    monitor.reconcile();
    exports.syncSockets();
  }

  /// See [DiskHost#removeOrphanedLogs].
  public void removeOrphanedLogs() {
    host.removeOrphanedLogs();
  }

  /// Starts closing the disks whose attachments another process has revoked.
  public void pollRevocations() {
    monitor.pollRevocations();
  }

  /// Resets and resumes the guests of interrupted reverts.
  public void finishReverts() {
    reverts.finishInterrupted(log);
  }

  /// Resumes the guests that were paused because the server was away.
  public void resumePaused() {
    reverts.resumePaused(log);
  }

  /// Thaws the guests that an interrupted snapshot left frozen.
  public void thawAbandoned() {
    reverts.thawAbandoned(log);
  }

  /// Runs the jobs that are waiting on layers of served disks.
  ///
  /// @param stopping cancels the running job, which resumes on its next run
  public void runJobs(Consumer<String> failures, BooleanSupplier stopping) {
    Set<String> read =
        table.entries().stream()
            .map(disk -> disk.known().key().split("@", 2)[0])
            .collect(Collectors.toSet());
    listener.stopping = stopping;
    host.runJobs(disk -> jobUse(disk, read), failures);
  }

  private DiskHost.Use jobUse(DiskHost.Known disk, Set<String> read) {
    if (table.find(disk.key()) != null) {
      return DiskHost.Use.OPEN;
    }
    if (host.attachments().list(disk.address()).stream()
        .anyMatch(row -> !row.isRevoked() && row.owner().server().equals(table.server()))) {
      return DiskHost.Use.AWAITED;
    }
    // In a pool that is exported as a whole, VMs may open the files of other disks themselves.
    boolean hadClient = table.meters().containsKey(disk.key()) && config.has(disk.address());
    if (hadClient || config.words().contains(disk.address().toString())) {
      return DiskHost.Use.RESTING;
    }
    return read.contains(disk.key()) ? DiskHost.Use.READ : DiskHost.Use.NONE;
  }

  /// Flushes and closes all disks. Their clients are awaited by the next server.
  ///
  /// @param frontEnds closes all connections, and returns when they have released their devices
  public void stop(Closeable frontEnds) throws IOException {
    table.beginStop();
    sockets.use(null);
    try {
      incoming.stop();
      outgoing.stop();
      frontEnds.close();
      Together.each(table.entries(), OpenDisk::finishStop);
      if (table.attachments().isEmpty()) {
        host.announce(null);
      }
    } finally {
      host.register(table.server(), null);
    }
  }
}
