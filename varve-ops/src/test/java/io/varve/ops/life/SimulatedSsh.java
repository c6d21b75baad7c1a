// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.life;

import static java.nio.charset.StandardCharsets.ISO_8859_1;

import io.varve.engine.Varve;
import io.varve.engine.VarveException;
import io.varve.engine.replica.Replicas;
import io.varve.engine.view.Internals;
import java.io.FileInputStream;
import java.io.FileOutputStream;
import java.io.FilterInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.io.RandomAccessFile;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import org.jspecify.annotations.Nullable;

/// A command for `VARVE_SSH` that reaches engines of this process, through named pipes.
final class SimulatedSsh implements AutoCloseable {
  private static final String SCRIPT =
      """
      while [ $# -gt 2 ]; do shift; done
      pipe=${0%/*}/$$
      mkfifo "$pipe.in" "$pipe.out" || exit
      echo "$$ ${1#*@} $2" >"${0%/*}/calls"
      cat "$pipe.out" &
      exec cat >"$pipe.in"
      """;

  private final Path folder;
  private final RandomAccessFile calls;
  private final Thread listener;
  private final Map<String, Varve> hosts = new ConcurrentHashMap<>();
  private final Queue<Thread> sessions = new ConcurrentLinkedQueue<>();
  private final Queue<Throwable> crashes = new ConcurrentLinkedQueue<>();
  private volatile @Nullable Cut cut;

  /// Where a connection breaks.
  ///
  /// @param request the keyword of the request that is lost; empty to count bytes
  /// @param after how many such requests, or bytes, still arrive
  record Cut(String request, long after) {}

  SimulatedSsh(Path folder) throws IOException {
    this.folder = Files.createDirectories(folder);
    Files.writeString(folder.resolve("ssh"), SCRIPT);
    new ProcessBuilder("mkfifo", folder.resolve("calls").toString()).start().onExit().join();
    this.calls = new RandomAccessFile(folder.resolve("calls").toFile(), "rw");
    this.listener = Thread.ofPlatform().daemon().start(this::listen);
  }

  Map<String, String> environment() {
    return Map.of("VARVE_SSH", "sh " + folder.resolve("ssh"), "PATH", System.getenv("PATH"));
  }

  void add(String host, Varve engine) {
    hosts.put(host, engine);
  }

  /// Applies to all connections until the next [#settle].
  void cut(Cut where) {
    cut = where;
  }

  /// Waits until the serving ends of all connections have finished.
  void settle() {
    for (Thread session = sessions.poll(); session != null; session = sessions.poll()) {
      join(session);
    }
    cut = null;
    if (!crashes.isEmpty()) {
      throw new AssertionError("the serving end of a connection crashed", crashes.poll());
    }
  }

  private static void join(Thread thread) {
    try {
      thread.join();
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new AssertionError(e);
    }
  }

  private void listen() {
    try {
      for (String line = calls.readLine(); !line.isEmpty(); line = calls.readLine()) {
        List<String> words = List.of(line.split(" "));
        Thread session =
            Thread.ofPlatform()
                .daemon()
                .uncaughtExceptionHandler((_, e) -> crashes.add(e))
                .unstarted(() -> serve(words));
        sessions.add(session);
        session.start();
      }
    } catch (IOException e) {
      crashes.add(e);
    }
  }

  /// @param call `PID HOST varve NOUN VERB POOL [--originals]`
  private void serve(List<String> call) {
    Path requests = folder.resolve(call.getFirst() + ".in");
    Path answers = folder.resolve(call.getFirst() + ".out");
    Cut where = cut;
    try (InputStream whole = new FileInputStream(requests.toFile());
        OutputStream out = new FileOutputStream(answers.toFile())) {
      Files.delete(requests);
      Files.delete(answers);
      InputStream in = where == null ? whole : new Breaking(whole, where);
      Replicas replicas = Internals.of(hosts.get(call.get(1))).replicas();
      String pool = call.get(5);
      if (call.get(4).equals("receive")) {
        replicas.receive(pool, null, null, in, out);
      } else if (call.contains("--originals")) {
        replicas.serveOriginals(pool, in, out);
      } else {
        replicas.serve(pool, null, in, out);
      }
    } catch (VarveException _) {
      // The command exits with an error, and its peer reports the broken connection.
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  /// A request starts a read, because its sender has waited for the previous answer.
  private static final class Breaking extends FilterInputStream {
    private final String request;
    private long left;

    private Breaking(InputStream in, Cut where) {
      super(in);
      this.request = where.request;
      this.left = where.after;
    }

    @Override
    public int read(byte[] bytes, int offset, int length) throws IOException {
      int count = left < 0 ? -1 : in.read(bytes, offset, length);
      if (count < 0) {
        return count;
      }
      if (request.isEmpty()) {
        long arrived = Math.min(count, left);
        left -= count;
        return arrived == 0 ? -1 : (int) arrived;
      }
      if (new String(bytes, offset, count, ISO_8859_1).startsWith(request + " ")) {
        left--;
      }
      return left < 0 ? -1 : count;
    }

    @Override
    public int available() {
      return 0;
    }
  }

  @Override
  public void close() throws IOException {
    try (calls) {
      calls.write('\n');
      join(listener);
    }
  }
}
