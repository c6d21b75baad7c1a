// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.access.machine;

import io.varve.engine.catalog.DiskRow;
import io.varve.engine.file.AtomicFile;
import io.varve.engine.internal.access.attach.AttachmentRows;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.EngineCall;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.serve.Attachment;
import io.varve.engine.serve.DiskHost;
import io.varve.engine.serve.ServerEndpoint;
import io.varve.engine.serve.ServerLink;
import io.varve.engine.vm.ServedDisk;
import io.varve.engine.vm.ServingWriter;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmGoneException;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.ServiceLoader;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/// Finds the servers of this host: those recorded in attachments, and this home's own server. A
/// server that runs in this process is called directly. Thread-safe.
public final class DiskWriters {
  /// The file in the home that holds its server's address. It may outlive the server.
  private static final String ADDRESS_FILE = "server";

  private final Context context;
  private final AttachmentRows rows;
  private final Map<String, ServerEndpoint> registered;

  public DiskWriters(Context context) {
    this(context, new ConcurrentHashMap<>());
  }

  /// Returns an instance for another context that shares the registered servers.
  public DiskWriters with(Context other) {
    return new DiskWriters(other, registered);
  }

  private DiskWriters(Context context, Map<String, ServerEndpoint> registered) {
    this.registered = registered;
    this.context = context;
    this.rows = new AttachmentRows(context);
  }

  private static final class Link {
    static final Optional<ServerLink> FOUND =
        ServiceLoader.load(ServerLink.class, ServerLink.class.getClassLoader()).findFirst();
  }

  public AttachmentRows rows() {
    return rows;
  }

  /// @param server null to unregister
  public void register(String address, @Nullable ServerEndpoint server) {
    registered.compute(address, (_, _) -> server);
  }

  /// The address of this home's server, or null.
  public @Nullable String homeServer() throws IOException {
    try {
      String text = new String(Files.readAllBytes(addressFile()), StandardCharsets.UTF_8).strip();
      return ServerAddress.is(text) ? text : null;
    } catch (NoSuchFileException _) {
      return null;
    }
  }

  /// @param address null deletes the address file, unless a pool migration still needs it
  public void announce(@Nullable String address) throws IOException {
    if (address != null) {
      AtomicFile.of(addressFile()).write(address + "\n");
    } else if (!hasUnmigratedFiles()) {
      AtomicFile.of(addressFile()).delete();
    }
  }

  /// A server of pool format 2 kept its clients and unflushed writes in files beside its socket.
  /// The migration of a pool, which may be offline or blocked now, finds them by the address.
  private boolean hasUnmigratedFiles() throws IOException {
    String server = homeServer();
    if (server == null) {
      return false;
    }
    Path folder = ServerAddress.socket(server).resolveSibling(".");
    try (var files = Files.newDirectoryStream(folder, "{*.about,lost-disks}")) {
      return files.iterator().hasNext();
    } catch (NoSuchFileException _) {
      return false;
    }
  }

  /// The NBD socket of the server at an address.
  public static Path nbdSocket(String address) {
    return ServerAddress.socket(address).resolveSibling(DiskHost.NBD_SOCKET);
  }

  private Path addressFile() {
    return context.config().home().resolve(ADDRESS_FILE);
  }

  /// The server of this host that has attached a disk, or null.
  public @Nullable String serverOf(ResolvedDisk disk) {
    Attachment row = rows.live(disk);
    return row != null && rows.isLocal(row) ? row.owner().server() : null;
  }

  /// The server from which a VM gets this export; null if it is not one of Varve's.
  public @Nullable String serverOf(ServedDisk export) throws IOException {
    String home = homeServer();
    if (home != null && ServerAddress.serves(home, export)) {
      return home;
    }
    return servers(null).stream()
        .filter(server -> ServerAddress.serves(server, export))
        .findFirst()
        .orElse(null);
  }

  /// @param pool null for all pools
  private Set<String> servers(@Nullable UUID pool) throws IOException {
    Set<String> servers = new LinkedHashSet<>();
    rows.local(pool).stream()
        .filter(row -> !row.isRevoked())
        .forEach(row -> servers.add(row.owner().server()));
    Optional.ofNullable(homeServer()).ifPresent(servers::add);
    return servers;
  }

  public ServingWriter connect(String address) throws VmException {
    return endpoint(address).writer();
  }

  public ServerEndpoint endpoint(String address) throws VmException {
    ServerEndpoint own = registered.get(ServerAddress.server(address));
    if (own != null) {
      return own;
    }
    return Link.FOUND
        .orElseThrow(
            () -> new VmException("this program cannot reach varve serve", "Use the command line."))
        .at(ServerAddress.socket(address));
  }

  /// True if no process listens at the address. A server that is merely unresponsive is not gone.
  public boolean isGone(String address) {
    try {
      connect(address).status();
      return false;
    } catch (VmException e) {
      return e instanceof VmGoneException;
    }
  }

  /// Queries the servers that may have disks of a pool open. Each responds only after it has closed
  /// the disks whose clients have disconnected. Unresponsive servers are omitted.
  public List<ServingWriter.Status> statuses(UUID pool) throws IOException {
    return statuses(servers(pool));
  }

  private List<ServingWriter.Status> statuses(Set<String> servers) {
    List<ServingWriter.Status> statuses = new ArrayList<>();
    for (String server : servers) {
      try {
        if (EngineCall.silent(server) == null) {
          statuses.add(connect(server).status());
        }
      } catch (VmGoneException _) {
        // It has nothing open.
      } catch (VmException e) {
        EngineCall.isSilent(server, e);
      }
    }
    return statuses;
  }

  /// The [ServingWriter.Export#busyNanos] of the pool's disks that this host serves, by ID.
  public Map<String, Long> busyNanos(UUID pool) throws VmException {
    List<Attachment> attached = rows.local(pool).stream().filter(row -> !row.isRevoked()).toList();
    Map<String, Long> busy = new HashMap<>();
    for (String server : attached.stream().map(row -> row.owner().server()).distinct().toList()) {
      try {
        connect(server)
            .status()
            .open()
            .forEach(each -> busy.put(each.disk().device(), each.busyNanos()));
      } catch (VmGoneException _) {
        // It serves nothing.
      }
    }
    busy.keySet()
        .retainAll(attached.stream().map(row -> row.disk().toString()).collect(Collectors.toSet()));
    return busy;
  }

  /// True if a server in another process has a disk or snapshot of this family open.
  public boolean isOpenElsewhere(UUID pool, UUID family) throws IOException {
    Set<String> servers = servers(pool);
    servers.removeAll(registered.keySet());
    List<DiskRow> disks = context.read(tx -> tx.disksOfFamily(family));
    return statuses(servers).stream()
        .flatMap(status -> status.open().stream())
        .map(export -> export.disk().device())
        .anyMatch(key -> disks.stream().anyMatch(disk -> key.startsWith(disk.id().toString())));
  }
}
