// SPDX-License-Identifier: Apache-2.0
package io.varve.server.http;

import java.io.Closeable;
import java.io.IOException;
import java.net.StandardProtocolFamily;
import java.net.UnixDomainSocketAddress;
import java.nio.channels.ServerSocketChannel;
import java.nio.channels.SocketChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.nio.file.attribute.UserPrincipal;
import java.time.Duration;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Semaphore;
import jdk.net.ExtendedSocketOptions;
import jdk.net.UnixDomainPrincipal;
import org.apache.hc.core5.http.HttpException;
import org.apache.hc.core5.http.config.Http1Config;
import org.apache.hc.core5.http.impl.HttpProcessors;
import org.apache.hc.core5.http.impl.io.DefaultBHttpServerConnection;
import org.apache.hc.core5.http.impl.io.DefaultHttpRequestParserFactory;
import org.apache.hc.core5.http.impl.io.HttpService;
import org.apache.hc.core5.http.io.HttpServerRequestHandler;
import org.apache.hc.core5.http.protocol.HttpCoreContext;

/// Serves HTTP on a unix socket to programs of the same user and of root: the kernel tells whose
/// program is at the other end. A thread for each connection.
public final class HttpListener implements Closeable {
  /// Programs that ask at the same time; further ones wait in the socket's queue.
  private static final int MOST_CONNECTIONS = 200;

  private static final int PAUSE_MILLIS = 100;
  private static final int SWEEP_MILLIS = 1000;

  /// How long a client may take to send a request and read its reply.
  private static final Duration IDLE = Duration.ofSeconds(30);

  /// The same while all connections are in use.
  private static final Duration IDLE_WHEN_FULL = Duration.ofSeconds(2);

  private static final Http1Config LIMITS =
      Http1Config.custom().setMaxHeaderCount(100).setMaxLineLength(16 << 10).build();

  private final Path socket;
  private final ServerSocketChannel listening;
  private final HttpService service;
  private final Set<ChannelSocket> open = ConcurrentHashMap.newKeySet();
  private final Semaphore room = new Semaphore(MOST_CONNECTIONS);
  private final UserPrincipal owner;
  private final ExecutorService threads =
      Executors.newCachedThreadPool(Thread.ofPlatform().daemon().name("api-client").factory());

  private HttpListener(Path socket, ServerSocketChannel listening, HttpServerRequestHandler to)
      throws IOException {
    this.socket = socket;
    this.owner = Files.getOwner(socket);
    this.listening = listening;
    this.service = new HttpService(HttpProcessors.server("varve"), to, LIMITS, null, null);
  }

  /// @param socket that is not there, in a folder that is
  public static HttpListener start(Path socket, HttpServerRequestHandler to) throws IOException {
    ServerSocketChannel listening = ServerSocketChannel.open(StandardProtocolFamily.UNIX);
    try {
      listening.bind(UnixDomainSocketAddress.of(socket));
      Files.setPosixFilePermissions(socket, PosixFilePermissions.fromString("rw-------"));
      HttpListener listener = new HttpListener(socket, listening, to);
      listener.threads.execute(listener::accept);
      listener.threads.execute(listener::closeIdle);
      return listener;
    } catch (IOException | RuntimeException e) {
      listening.close();
      throw e;
    }
  }

  /// Serves the next client, which so waits for no thread to wake. Another thread accepts
  /// meanwhile.
  private void accept() {
    while (listening.isOpen()) {
      room.acquireUninterruptibly();
      try {
        SocketChannel client = listening.accept();
        ChannelSocket link = new ChannelSocket(client);
        open.add(link);
        threads.execute(this::accept);
        serve(client, link);
        return;
      } catch (IOException _) {
        // Closed, or out of file descriptors for a moment.
        room.release();
        pause(PAUSE_MILLIS);
      }
    }
    threads.shutdown();
  }

  private void closeIdle() {
    while (listening.isOpen()) {
      pause(SWEEP_MILLIS);
      Duration limit = open.size() < MOST_CONNECTIONS ? IDLE : IDLE_WHEN_FULL;
      for (ChannelSocket each : open) {
        try {
          if (each.hasWaited(limit)) {
            each.close();
          }
        } catch (IOException _) {
          // The descriptor is released even if closing it fails.
        }
      }
    }
  }

  private static void pause(int millis) {
    try {
      Thread.sleep(millis);
    } catch (InterruptedException _) {
      Thread.currentThread().interrupt();
    }
  }

  private void serve(SocketChannel client, ChannelSocket link) {
    try (client;
        DefaultBHttpServerConnection connection =
            new DefaultBHttpServerConnection(
                "http",
                LIMITS,
                null,
                null,
                null,
                null,
                new DefaultHttpRequestParserFactory(LIMITS),
                null)) {
      if (isOwner(client)) {
        connection.bind(link);
        while (connection.isOpen()) {
          link.nextRequest();
          service.handleRequest(connection, HttpCoreContext.create());
        }
      }
    } catch (IOException | HttpException _) {
      // The client has gone, or does not speak HTTP.
    } finally {
      open.remove(link);
      room.release();
    }
  }

  private boolean isOwner(SocketChannel client) throws IOException {
    UnixDomainPrincipal peer = client.getOption(ExtendedSocketOptions.SO_PEERCRED);
    return peer.user().equals(owner) || peer.user().getName().equals("root");
  }

  @Override
  public void close() throws IOException {
    listening.close();
    Files.deleteIfExists(socket);
    for (ChannelSocket each : open) {
      each.close();
    }
  }
}
