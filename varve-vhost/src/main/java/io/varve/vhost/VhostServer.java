// SPDX-License-Identifier: Apache-2.0
package io.varve.vhost;

import io.varve.ffi.aio.Poller;
import io.varve.ffi.ipc.Epoll;
import io.varve.ffi.ipc.UnixSocket;
import java.io.Closeable;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Consumer;

/// A vhost-user-blk back end that serves any number of disks, each on a Unix socket of its own.
///
/// One thread accepts the connections of all sockets. Each connection has a thread for its messages
/// and one for each running virtqueue. Thread-safe.
public final class VhostServer implements Closeable {
  /// A migration within one host needs two, and a reconnect may overlap the connection before it.
  static final int MAX_CONNECTIONS_PER_SOCKET = 8;

  private static final Duration ACCEPT_RETRY = Duration.ofMillis(100);

  private final Consumer<String> log;
  private final Epoll epoll;
  private final Poller poller;
  private final Thread acceptor =
      Thread.ofPlatform().daemon().name("vhost-listener").unstarted(this::acceptAll);

  /// By descriptor number. Guarded by this.
  private final Map<Integer, Listener> listeners = new HashMap<>();

  private final Set<Connection> connections = ConcurrentHashMap.newKeySet();
  private volatile boolean closed;

  private record Listener(Path path, UnixSocket socket, VhostExport export, LimitedLog log) {}

  /// Sets the owner and mode of a new socket file, before any client can connect.
  @FunctionalInterface
  public interface Access {
    void grant(Path socket) throws IOException;
  }

  private VhostServer(Consumer<String> log, Epoll epoll, Poller poller) {
    this.log = log;
    this.epoll = epoll;
    this.poller = poller;
  }

  /// @param log receives messages for the administrator, at a limited rate for each socket
  public static VhostServer start(Consumer<String> log) throws IOException {
    Epoll epoll = new Epoll();
    try {
      VhostServer server = new VhostServer(log, epoll, new Poller());
      server.acceptor.start();
      return server;
    } catch (IOException e) {
      epoll.close();
      throw e;
    }
  }

  /// Creates a socket for a disk.
  ///
  /// @param path must not exist
  public synchronized void listen(Path path, Access access, VhostExport export) throws IOException {
    if (closed) {
      throw new IOException("the server has stopped");
    }
    UnixSocket socket = UnixSocket.create();
    boolean bound = false;
    try {
      socket.bind(path);
      bound = true;
      access.grant(path);
      socket.listen(MAX_CONNECTIONS_PER_SOCKET);
      epoll.add(socket);
    } catch (IOException | RuntimeException e) {
      socket.close();
      if (bound) {
        Files.deleteIfExists(path);
      }
      throw e;
    }
    LimitedLog limited = new LimitedLog(path + ": ", log, System::nanoTime);
    listeners.put(socket.number(), new Listener(path, socket, export, limited));
  }

  /// Deletes a socket, if it is one of this server's. Its clients stay connected.
  public synchronized void remove(Path path) throws IOException {
    for (Listener listener : List.copyOf(listeners.values())) {
      if (listener.path.equals(path)) {
        close(listener);
      }
    }
  }

  private void close(Listener listener) throws IOException {
    try (UnixSocket socket = listener.socket) {
      listeners.remove(socket.number());
      epoll.remove(socket);
      Files.deleteIfExists(listener.path);
    }
  }

  private void acceptAll() {
    LimitedLog failures = new LimitedLog("vhost: ", log, System::nanoTime);
    while (!closed) {
      try {
        poller.await(-1, -1, epoll.number());
        acceptOne();
      } catch (IOException | OutOfMemoryError e) {
        // The process is out of descriptors or threads until other connections end.
        failures.accept("cannot accept a connection: " + e.getMessage());
        LockSupport.parkNanos(ACCEPT_RETRY.toNanos());
      }
    }
  }

  private synchronized void acceptOne() throws IOException {
    Listener listener = listeners.get(epoll.next());
    UnixSocket socket = listener == null ? null : listener.socket.accept();
    if (listener == null || socket == null) {
      return;
    }
    List<Connection> earlier =
        connections.stream().filter(each -> each.path().equals(listener.path)).toList();
    if (earlier.size() >= MAX_CONNECTIONS_PER_SOCKET) {
      listener.log.accept(
          "refused a client: the socket has %d connections".formatted(earlier.size()));
      socket.close();
      return;
    }
    Connection connection = Connection.of(listener.path, socket, listener.log, connections::remove);
    connections.add(connection);
    connection.start(listener.export, earlier);
  }

  /// Deletes the sockets, completes the requests in flight, and closes the connections. Guests get
  /// no errors from this: their VMs wait for the next server.
  @Override
  public void close() throws IOException {
    synchronized (this) {
      if (closed) {
        return;
      }
      closed = true;
    }
    poller.wake();
    Threads.join(acceptor, () -> {});
    try (epoll;
        poller) {
      synchronized (this) {
        for (Listener listener : List.copyOf(listeners.values())) {
          close(listener);
        }
      }
    } finally {
      connections.forEach(Connection::disconnect);
      connections.forEach(Connection::awaitEnd);
    }
  }
}
