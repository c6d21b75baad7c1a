// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.peer;

import io.varve.api.ApiException;
import io.varve.engine.Copies;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.StoreException;
import io.varve.engine.VarveException;
import io.varve.engine.replica.Destination;
import io.varve.engine.replica.Destination.LocalPool;
import io.varve.engine.replica.Destination.RemotePool;
import io.varve.engine.replica.ReplicaReader;
import io.varve.engine.replica.Replicas;
import io.varve.ops.OperationContext;
import java.io.BufferedReader;
import java.io.Closeable;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/// The streams to another Varve, through ssh.
public final class PeerLink implements Closeable {
  private static final String SSH =
      "ssh -T -o ConnectTimeout=15 -o ServerAliveInterval=15 -o ServerAliveCountMax=4";
  private static final int END_SECONDS = 30;

  private final RemotePool place;
  private final String remote;
  private final Process process;
  private final Thread errors;
  private final InputStream in;
  private final OutputStream out;

  /// The last error line from ssh or the remote command.
  private volatile String complaint = "";

  private PeerLink(RemotePool place, String remote, Process process) {
    this.place = place;
    this.remote = remote;
    this.process = process;
    this.in = process.getInputStream();
    this.out = process.getOutputStream();
    this.errors = Thread.ofPlatform().name("ssh").daemon().unstarted(this::listen);
  }

  /// A connection, and the link to close after it.
  ///
  /// @param link null for a pool of this home
  public record Connected(@Nullable PeerLink link, Copies.Connection client) {}

  /// @param batch nobody can type a password
  public static Connected toReceiver(
      OperationContext context, Copies copies, Destination place, boolean batch)
      throws IOException {
    if (place.isLocalPool()) {
      return new Connected(null, copies.connect(place.name(), place.disk()));
    }
    String ssh = context.environment().getOrDefault("VARVE_SSH", "");
    PeerLink link = over(ssh, place, receiver(place), batch);
    return new Connected(link, link.greet(() -> copies.connect(link.in, link.out)));
  }

  static ReplicaReader toReader(
      Replicas replicas,
      Map<String, String> environment,
      Destination place,
      boolean originals,
      boolean batch)
      throws IOException {
    String ssh = environment.getOrDefault("VARVE_SSH_READ", "");
    PeerLink link =
        over(
            ssh.isEmpty() ? environment.getOrDefault("VARVE_SSH", "") : ssh,
            place,
            "varve copy serve " + place.name() + (originals ? " --originals" : ""),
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
      throw e.code() == ProblemCode.HOST_OUTDATED
          ? new RefusedException(e.code(), place.host() + ": " + e.reason(), e.cure(), e)
          : explained(e);
    } finally {
      if (!open) {
        close();
      }
    }
  }

  private static PeerLink over(String ssh, Destination place, String remote, boolean batch)
      throws IOException {
    if (!(place instanceof RemotePool pool)) {
      throw ApiException.usage(
          "%s is a backup repository, which cannot be used here".formatted(place), "name a pool");
    }
    String program = (ssh.isEmpty() ? SSH : ssh) + (batch ? " -o BatchMode=yes" : "");
    PeerLink link =
        new PeerLink(pool, remote, new ProcessBuilder(command(pool, program, remote)).start());
    link.errors.start();
    return link;
  }

  /// The command that the receiving host runs.
  static String receiver(Destination to) {
    return "varve disk receive " + new LocalPool(to.name(), to.disk());
  }

  /// @param ssh the program with options of its own
  static List<String> command(RemotePool pool, String ssh, String remote) {
    List<String> command = new ArrayList<>(List.of(ssh.strip().split("\\s+")));
    if (pool.port() != null) {
      command.addAll(List.of("-p", pool.port()));
    }
    command.add(pool.host().replaceFirst("\\[(.*)\\]$", "$1"));
    command.add(remote);
    return command;
  }

  private void listen() {
    try (BufferedReader lines = process.errorReader(StandardCharsets.UTF_8)) {
      for (String line = lines.readLine(); line != null; line = lines.readLine()) {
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
      if (process.waitFor(1, TimeUnit.SECONDS)) {
        errors.join(TimeUnit.SECONDS.toMillis(1));
      }
    } catch (InterruptedException _) {
      Thread.currentThread().interrupt();
    }
    if (process.isAlive() || complaint.isEmpty()) {
      return e;
    }
    return new StoreException(
        ProblemCode.IO_ERROR,
        "%s: %s".formatted(place.host(), complaint.replaceAll("\\p{Cntrl}", "?")),
        "Check that this command works: %s"
            .formatted(String.join(" ", command(place, "ssh", remote))),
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
      if (!process.waitFor(END_SECONDS, TimeUnit.SECONDS)) {
        process.destroy();
      }
    } catch (InterruptedException _) {
      Thread.currentThread().interrupt();
    } finally {
      in.close();
    }
  }
}
