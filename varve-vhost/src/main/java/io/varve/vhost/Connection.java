// SPDX-License-Identifier: Apache-2.0
package io.varve.vhost;

import io.varve.ffi.aio.Poller;
import io.varve.ffi.ipc.UnixSocket;
import io.varve.image.device.DeviceClient;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;

/// One front end's connection. Its thread opens the device and handles the messages.
///
/// The socket is closed last, after all queues have stopped and the device is released. A front end
/// that sees the end of the stream can therefore restart its rings at once.
final class Connection implements DeviceClient {
  private final Path path;
  private final UnixSocket socket;
  private final Poller poller;
  private final long process;
  private final Consumer<String> log;
  private final Consumer<Connection> onEnd;
  private final CompletableFuture<Boolean> ended = new CompletableFuture<>();
  private final AtomicBoolean resized = new AtomicBoolean();
  private volatile boolean closing;

  private Connection(Path path, UnixSocket socket, Consumer<String> log, Consumer<Connection> onEnd)
      throws IOException {
    this.path = path;
    this.socket = socket;
    this.log = log;
    this.onEnd = onEnd;
    this.process = socket.peerProcess();
    this.poller = new Poller();
  }

  /// Takes ownership of `socket`, also if it fails.
  static Connection of(
      Path path, UnixSocket socket, Consumer<String> log, Consumer<Connection> onEnd)
      throws IOException {
    try {
      return new Connection(path, socket, log, onEnd);
    } catch (IOException e) {
      socket.close();
      throw e;
    }
  }

  Path path() {
    return path;
  }

  /// @param earlier the other connections of the same socket
  void start(VhostExport export, List<Connection> earlier) {
    // An ending connection may still write to the memory and the rings that this one will get.
    List<CompletableFuture<Boolean>> ending =
        earlier.stream().filter(Connection::isEnding).map(each -> each.ended).toList();
    try {
      Thread.ofPlatform().daemon().name("vhost-" + process).start(() -> run(export, ending));
    } catch (OutOfMemoryError e) {
      end();
      throw e;
    }
  }

  private synchronized boolean isEnding() {
    try {
      return closing || socket.isClosedByPeer();
    } catch (IOException e) {
      log.accept("cannot check a connection: " + e.getMessage());
      return false;
    }
  }

  private void run(VhostExport export, List<CompletableFuture<Boolean>> ending) {
    try {
      ending.forEach(CompletableFuture::join);
      if (!closing) {
        serve(export.open(this));
      }
    } catch (IOException e) {
      log.accept("disconnected process %d: %s".formatted(process, e.getMessage()));
    } catch (RuntimeException e) {
      log.accept("disconnected process %d after an internal error: %s".formatted(process, e));
    } finally {
      end();
    }
  }

  private void serve(VhostExport.Opened opened) throws IOException {
    try (MessageChannel channel = new MessageChannel(socket);
        Backend backend = new Backend(new Session(opened, this, log), channel)) {
      while (!closing && !channel.isAtEnd()) {
        if (resized.getAndSet(false)) {
          backend.announceSize();
        }
        try (Message message = channel.poll()) {
          if (message != null) {
            backend.handle(message);
          } else if (!channel.isAtEnd()) {
            poller.await(-1, -1, socket.number());
          }
        }
      }
    } finally {
      opened.release().run();
    }
  }

  private synchronized void end() {
    closing = true;
    onEnd.accept(this);
    poller.close();
    socket.close();
    ended.complete(true);
  }

  /// True once the connection is ending. Failed requests are then left to the next connection.
  boolean isClosing() {
    return closing;
  }

  void awaitEnd() {
    ended.join();
  }

  @Override
  public String protocol() {
    return "vhost";
  }

  @Override
  public long process() {
    return process;
  }

  @Override
  public int user() throws IOException {
    return socket.peerUser();
  }

  @Override
  public void disconnect() {
    closing = true;
    poller.wake();
  }

  @Override
  public void resized() {
    resized.set(true);
    poller.wake();
  }
}
