// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.copy;

import io.varve.engine.Copies;
import io.varve.engine.ProblemCode;
import io.varve.engine.StoreException;
import io.varve.engine.Varve;
import io.varve.engine.VarveException;
import io.varve.ops.OperationContext;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.channels.Channels;
import java.nio.channels.Pipe;
import java.nio.charset.StandardCharsets;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/// A connection to a receiver: through ssh, or in this process for a pool of the same home.
final class ReceiverLink implements AutoCloseable {
  private static final String SSH =
      "ssh -T -o ConnectTimeout=15 -o ServerAliveInterval=15 -o ServerAliveCountMax=4";
  private static final int END_SECONDS = 30;

  private final Destination place;
  private final @Nullable Process process;
  private final Thread side;
  private final InputStream in;
  private final OutputStream out;
  private Copies.@Nullable Connection connection;

  /// The last error line from ssh or the remote receiver.
  private volatile String complaint = "";

  /// Why the receiver in this process failed.
  private volatile @Nullable VarveException refusal;

  private ReceiverLink(
      Destination place, @Nullable Process process, Thread side, InputStream in, OutputStream out) {
    this.place = place;
    this.process = process;
    this.side = side;
    this.in = in;
    this.out = out;
  }

  /// @param batch nobody can type a password
  static ReceiverLink open(OperationContext context, Destination place, boolean batch)
      throws IOException {
    Varve varve = context.varve();
    ReceiverLink link = place.host() == null ? here(varve, place) : over(context, place, batch);
    boolean open = false;
    try {
      link.connection = varve.copies().connect(link.in, link.out);
      open = true;
      return link;
    } catch (VarveException e) {
      throw link.explained(e);
    } finally {
      if (!open) {
        link.close();
      }
    }
  }

  private static ReceiverLink here(Varve varve, Destination place) throws IOException {
    varve.pools().compaction(place.pool());
    Pipe there = Pipe.open();
    Pipe back = Pipe.open();
    ReceiverLink[] made = new ReceiverLink[1];
    Thread receiver =
        Thread.ofPlatform()
            .name("receiver")
            .unstarted(() -> {
              try (InputStream in = Channels.newInputStream(there.source());
                  OutputStream out = Channels.newOutputStream(back.sink())) {
                varve.copies().receive(place.pool(), place.disk(), in, out);
              } catch (VarveException e) {
                made[0].refusal = e;
              } catch (IOException _) {
                // Closing a pipe failed. The sender reports any request without an answer.
              }
            });
    made[0] =
        new ReceiverLink(
            place,
            null,
            receiver,
            Channels.newInputStream(back.source()),
            Channels.newOutputStream(there.sink()));
    receiver.start();
    return made[0];
  }

  private static ReceiverLink over(OperationContext context, Destination place, boolean batch)
      throws IOException {
    String ssh = context.environment().getOrDefault("VARVE_SSH", "");
    String program = (ssh.isEmpty() ? SSH : ssh) + (batch ? " -o BatchMode=yes" : "");
    Process process = new ProcessBuilder(place.command(program)).start();
    ReceiverLink[] made = new ReceiverLink[1];
    Thread errors =
        Thread.ofPlatform()
            .name("ssh")
            .daemon()
            .unstarted(() -> made[0].listen(process.errorReader(StandardCharsets.UTF_8)));
    made[0] =
        new ReceiverLink(
            place, process, errors, process.getInputStream(), process.getOutputStream());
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

  Copies.Connection connection() {
    if (connection == null) {
      throw new IllegalStateException("not connected");
    }
    return connection;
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
        "Check that this command works: %s".formatted(String.join(" ", place.command("ssh"))),
        e);
  }

  @Override
  public void close() throws IOException {
    if (connection != null) {
      connection.close();
    }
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
