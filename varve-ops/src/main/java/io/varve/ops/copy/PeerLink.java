// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.copy;

import io.varve.engine.Copies;
import io.varve.engine.ProblemCode;
import io.varve.engine.StoreException;
import io.varve.engine.Varve;
import io.varve.engine.VarveException;
import io.varve.engine.replica.ReplicaReader;
import io.varve.engine.replica.Replicas;
import io.varve.ops.OperationContext;
import java.io.BufferedReader;
import java.io.Closeable;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.charset.StandardCharsets;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/// The streams to another Varve: through ssh, or to a receiver in this process.
final class PeerLink implements Closeable {
  private static final String SSH =
      "ssh -T -o ConnectTimeout=15 -o ServerAliveInterval=15 -o ServerAliveCountMax=4";
  private static final int END_SECONDS = 30;

  private final Destination place;
  private final String remote;
  private final @Nullable Process process;
  private final Thread side;
  private final InputStream in;
  private final OutputStream out;

  /// The last error line from ssh or the remote receiver.
  private volatile String complaint = "";

  /// Why the receiver in this process failed.
  private volatile @Nullable VarveException refusal;

  private PeerLink(
      Destination place,
      String remote,
      @Nullable Process process,
      Thread side,
      InputStream in,
      OutputStream out) {
    this.place = place;
    this.remote = remote;
    this.process = process;
    this.side = side;
    this.in = in;
    this.out = out;
  }

  /// A link and the client that has greeted the peer through it.
  record Connected<T>(PeerLink link, T client) {}

  /// @param batch nobody can type a password
  static Connected<Copies.Connection> toReceiver(
      OperationContext context, Destination place, boolean batch) throws IOException {
    Varve varve = context.varve();
    String ssh = context.environment().getOrDefault("VARVE_SSH", "");
    PeerLink link =
        place.host() == null ? here(varve, place) : over(ssh, place, place.receiver(), batch);
    return new Connected<>(link, link.greet(() -> varve.copies().connect(link.in, link.out)));
  }

  static ReplicaReader toReader(
      Replicas replicas, Map<String, String> environment, Destination place, boolean batch)
      throws IOException {
    String ssh = environment.getOrDefault("VARVE_SSH_READ", "");
    PeerLink link =
        over(
            ssh.isEmpty() ? environment.getOrDefault("VARVE_SSH", "") : ssh,
            place,
            place.reader(),
            batch);
    return link.greet(() -> replicas.open(link.in, link.out, link));
  }

  /// Closes the link if that fails.
  private <T> T greet(Supplier<T> client) throws IOException {
    boolean open = false;
    try {
      T connected = client.get();
      open = true;
      return connected;
    } catch (VarveException e) {
      throw explained(e);
    } finally {
      if (!open) {
        close();
      }
    }
  }

  private static PeerLink here(Varve varve, Destination place) {
    varve.pools().compaction(place.pool());
    MemoryPipe there = new MemoryPipe();
    MemoryPipe back = new MemoryPipe();
    PeerLink[] made = new PeerLink[1];
    Thread receiver =
        Thread.ofPlatform()
            .name("receiver")
            .unstarted(() -> {
              try (InputStream in = there.source();
                  OutputStream out = back.sink()) {
                varve.copies().receive(place.pool(), place.disk(), in, out);
              } catch (VarveException e) {
                made[0].refusal = e;
              } catch (IOException _) {
                // Closing a pipe failed. The sender reports any request without an answer.
              }
            });
    made[0] = new PeerLink(place, place.receiver(), null, receiver, back.source(), there.sink());
    receiver.start();
    return made[0];
  }

  private static PeerLink over(String ssh, Destination place, String remote, boolean batch)
      throws IOException {
    String program = (ssh.isEmpty() ? SSH : ssh) + (batch ? " -o BatchMode=yes" : "");
    Process process = new ProcessBuilder(place.command(program, remote)).start();
    PeerLink[] made = new PeerLink[1];
    Thread errors =
        Thread.ofPlatform()
            .name("ssh")
            .daemon()
            .unstarted(() -> made[0].listen(process.errorReader(StandardCharsets.UTF_8)));
    made[0] =
        new PeerLink(
            place, remote, process, errors, process.getInputStream(), process.getOutputStream());
    errors.start();
    return made[0];
  }

  private void listen(BufferedReader errors) {
    try (errors) {
      for (String line = errors.readLine(); line != null; line = errors.readLine()) {
        if (!line.isBlank() && !line.startsWith("  cure:")) {
          complaint = line.strip();
        }
      }
    } catch (IOException _) {
      // These lines only explain a failure that the sender detects itself.
    }
  }

  /// Replaces an error with ssh's or the receiver's own, if there is one.
  private VarveException explained(VarveException e) {
    try {
      if (process == null) {
        side.join(1000);
        VarveException why = refusal;
        return why == null ? e : why;
      }
      if (process.waitFor(1, TimeUnit.SECONDS)) {
        side.join(TimeUnit.SECONDS.toMillis(1));
      }
    } catch (InterruptedException _) {
      Thread.currentThread().interrupt();
    }
    if (process == null || process.isAlive() || complaint.isEmpty()) {
      return e;
    }
    return new StoreException(
        ProblemCode.IO_ERROR,
        "%s: %s".formatted(place.host(), complaint.replaceAll("\\p{Cntrl}", "?")),
        "Check that this command works: %s"
            .formatted(String.join(" ", place.command("ssh", remote))),
        e);
  }

  @Override
  public void close() throws IOException {
    try {
      out.close();
    } catch (IOException _) {
      // The receiver has exited. Every request has had its answer or its error.
    }
    try {
      if (process == null) {
        side.join();
      } else if (!process.waitFor(END_SECONDS, TimeUnit.SECONDS)) {
        process.destroy();
      }
    } catch (InterruptedException _) {
      Thread.currentThread().interrupt();
    } finally {
      in.close();
    }
  }
}
