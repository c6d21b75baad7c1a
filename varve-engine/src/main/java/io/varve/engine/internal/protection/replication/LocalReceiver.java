// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.replication;

import io.varve.engine.VarveException;
import io.varve.engine.internal.store.pool.Problems;
import java.io.Closeable;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.channels.Channels;
import java.nio.channels.Pipe;
import org.jspecify.annotations.Nullable;

/// A [Receiver] on its own thread, for a pool of the sender's home.
final class LocalReceiver implements Closeable {
  private final Pipe requests = Pipe.open();
  private final Pipe answers = Pipe.open();
  private final Handoff handoff = new Handoff();
  private final Thread thread;
  private volatile @Nullable VarveException failure;

  private LocalReceiver(ReplicaPool pool) throws IOException {
    this.thread = Thread.ofPlatform().name("receiver").unstarted(() -> serve(pool));
  }

  static Sender connect(ReplicaPool pool, Sender.DiskSend diskSend) throws IOException {
    LocalReceiver local = new LocalReceiver(pool);
    local.thread.start();
    WireProtocol wire =
        new WireProtocol(
            Channels.newInputStream(local.answers.source()),
            Channels.newOutputStream(local.requests.sink()),
            "the receiver");
    try {
      return Sender.open(pool.parts(), diskSend, wire, local);
    } catch (IOException | RuntimeException e) {
      local.close();
      VarveException refusal = local.failure;
      if (refusal != null) {
        throw refusal;
      }
      throw e;
    }
  }

  Handoff handoff() {
    return handoff;
  }

  private void serve(ReplicaPool pool) {
    try {
      Problems.guard(() -> {
        try (InputStream in = Channels.newInputStream(requests.source());
            OutputStream out = Channels.newOutputStream(answers.sink())) {
          Receiver.serve(pool, in, out, handoff);
        }
        return true;
      });
    } catch (VarveException e) {
      failure = e;
    }
  }

  /// Waits for the receiver to end.
  @Override
  public void close() throws IOException {
    requests.sink().close();
    answers.source().close();
    try {
      thread.join();
    } catch (InterruptedException _) {
      Thread.currentThread().interrupt();
    }
  }
}
