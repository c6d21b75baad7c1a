// SPDX-License-Identifier: Apache-2.0
package io.varve.nbd;

import io.varve.ffi.socket.PeerProcess;
import io.varve.image.device.DeviceClient;
import io.varve.nbd.part.ClientExports;
import java.io.IOException;
import java.nio.channels.ClosedChannelException;
import java.util.List;
import java.util.concurrent.Future;
import org.jspecify.annotations.Nullable;

/// One client, from its first byte to its last. Whatever it does, it costs this connection only.
final class Connection implements Runnable, DeviceClient {
  private final NbdServer server;
  private final long number;
  private final PlainWire socket;
  private final Peer first;
  private final Future<?> deadline;

  private volatile @Nullable Thread thread;

  /// Has the disk before the client learns that it got it.
  private volatile @Nullable Handshake handshake;

  /// The disk that was opened last, for this client to use or to ask about.
  private volatile @Nullable String disk;

  private volatile @Nullable Transmission transmission;

  /// The last export of [#openHeld]. Only the connection's thread uses it.
  private @Nullable Export held;

  /// @param deadline ends the connection if the handshake takes too long
  Connection(NbdServer server, long number, PlainWire socket, Peer peer, Future<?> deadline) {
    this.server = server;
    this.number = number;
    this.socket = socket;
    this.first = peer;
    this.deadline = deadline;
  }

  /// What is known of it, null while the client has no disk.
  @Nullable OpenConnection look() {
    Handshake talk = handshake;
    if (talk == null) {
      return null;
    }
    Session open = talk.agreed();
    if (open == null) {
      return null;
    }
    Transmission serving = transmission;
    long answered = serving == null ? 0 : serving.answered();
    return new OpenConnection(number, open.name(), talk.peer(), answered);
  }

  /// True if it may have that disk open.
  boolean uses(String name) {
    return name.equals(disk);
  }

  /// The server's exports, with a note of what this connection opens.
  private Exports exports() {
    Exports all = server.exports();
    return new Exports() {
      @Override
      public List<Listed> list(Peer asking) throws IOException {
        return all.list(asking);
      }

      @Override
      public Opened open(String name, Peer asking) throws IOException {
        server.opening().lock();
        try {
          Opened opened =
              all instanceof ClientExports own ? openHeld(own, name) : all.open(name, asking);
          disk = opened.name();
          return opened;
        } finally {
          server.opening().unlock();
        }
      }
    };
  }

  /// A handshake opens its disk once for each option that asks about it. Keeping it open in between
  /// leaves no moment in which a reconnecting client seems to have left.
  private Exports.Opened openHeld(ClientExports exports, String name) throws IOException {
    Exports.Opened opened = exports.open(name, this);
    hold(opened.export());
    return new Exports.Opened(opened.name(), new SharedExport(opened.export()));
  }

  private void hold(@Nullable Export next) throws IOException {
    Export previous = held;
    held = next;
    if (previous != null) {
      previous.close();
    }
  }

  /// Ends it; its thread notices at once, or when the request that it serves has ended.
  void end() {
    try {
      socket.close();
    } catch (IOException _) {
      // Nothing is left to end.
    }
  }

  @Override
  public String protocol() {
    return "nbd";
  }

  @Override
  public long process() throws IOException {
    return PeerProcess.of(socket.socket());
  }

  @Override
  public int user() throws IOException {
    return PeerProcess.userOf(socket.socket());
  }

  @Override
  public void disconnect() {
    end();
  }

  /// Waits until its disk is closed, unless this is its own thread.
  void await() throws InterruptedException {
    Thread running = thread;
    if (running != null && running != Thread.currentThread()) {
      running.join();
    }
  }

  void start() {
    Thread serving = Thread.ofPlatform().daemon().name("nbd-" + number).unstarted(this);
    thread = serving;
    serving.start();
  }

  @Override
  public void run() {
    try (MemoryBudget.Account memory = server.budget().account()) {
      serve(memory);
    } catch (ClosedChannelException _) {
      // The server has ended it, or the peer took too long.
    } catch (IOException | RuntimeException | OutOfMemoryError e) {
      server.notice("connection %d of %s ended: %s".formatted(number, first.address(), e));
    } finally {
      deadline.cancel(false);
      end();
      server.ended(this);
    }
  }

  private void serve(MemoryBudget.Account memory) throws IOException {
    ServerOptions options = server.options();
    Input in = new Input(socket, options.bufferBytes(), memory);
    Handshake talk = new Handshake(socket, in, first, exports(), options);
    handshake = talk;
    try {
      Session agreed = talk.run();
      deadline.cancel(false);
      if (agreed != null) {
        transmit(agreed, in, talk.wire(), memory);
        sayGoodbye(talk.wire());
      }
    } finally {
      Session open = talk.agreed();
      if (open != null) {
        open.export().close();
      }
      hold(null);
    }
  }

  private static void sayGoodbye(Wire wire) {
    try {
      wire.end();
    } catch (IOException _) {
      // The client has said it first, and does not listen.
    }
  }

  private void transmit(Session agreed, Input in, Wire wire, MemoryBudget.Account memory)
      throws IOException {
    Gates.Gate gate = server.gates().take(agreed.name());
    try {
      Session guarded = agreed.with(ResizeGuard.around(agreed.export(), gate.size()));
      Transmission serving = new Transmission(guarded, in, wire, gate, server.options(), memory);
      transmission = serving;
      serving.run();
    } finally {
      server.gates().giveBack(agreed.name());
    }
  }
}
