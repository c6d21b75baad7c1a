// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.campaign;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.testkit.ToolRun;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.Lock;
import java.util.concurrent.locks.LockSupport;
import java.util.random.RandomGenerator;

/// Creates and deletes snapshots and clones of all disks, through one host, during all faults.
final class Operator {
  private static final Duration PAUSE = Duration.ofMillis(1500);
  private static final int KEPT = 3;

  /// One request in so many is a command, which may run the operation in its own process.
  private static final int COMMANDS = 12;

  /// A fault may fail any request, but never in this way.
  private static final String INTERNAL_ERROR = "\"code\" *: *\"internal|internal error";

  /// A snapshot or clone, which has the content that `disk` had between `start` and `end`.
  record Image(String name, String disk, long start, long end) {
    boolean isSnapshot() {
      return name.contains("@");
    }

    String path() {
      return "/pools/main/disks/" + name.replace("@", "/snapshots/");
    }
  }

  private final Hosts hosts;
  private final int host;
  private final List<String> disks;
  private final RandomGenerator random;
  private final Map<String, Image> attempted;
  private final Lock turn;
  private final List<Image> own = new ArrayList<>();
  private final AtomicLong acknowledged = new AtomicLong();
  private final CompletableFuture<Void> done;
  private volatile boolean stopping;
  private int names;

  /// @param attempted gets every image that may exist
  /// @param turn held during each request
  Operator(
      Hosts hosts,
      int host,
      List<String> disks,
      RandomGenerator random,
      Map<String, Image> attempted,
      Lock turn) {
    this.turn = turn;
    this.hosts = hosts;
    this.host = host;
    this.disks = disks;
    this.random = random;
    this.attempted = attempted;
    this.done =
        CompletableFuture.runAsync(this::run, task -> Thread.ofPlatform().daemon().start(task));
  }

  private void run() {
    try {
      while (!stopping) {
        turn.lock();
        try {
          step();
        } finally {
          turn.unlock();
        }
        LockSupport.parkNanos(PAUSE.toNanos());
      }
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  private void step() throws IOException {
    Image some = own.isEmpty() ? null : own.get(random.nextInt(own.size()));
    String name = "h" + host + "-" + ++names;
    if (some != null && own.size() > KEPT) {
      String command = (some.isSnapshot() ? "snapshot" : "disk") + " delete -y main/" + some.name();
      History.Change delete = change(false, some.name(), command, "DELETE", some.path(), "");
      // An earlier attempt that failed may have deleted it.
      if (delete.end() != History.NEVER || isGone(some)) {
        own.remove(some);
      }
    } else if (some != null && some.isSnapshot() && random.nextInt(3) == 0) {
      String command = "clone fast main/" + some.name() + " " + name;
      String body = "{'name':'" + name + "'}";
      History.Change clone = change(true, name, command, "POST", some.path() + "/clones", body);
      created(new Image(name, some.disk(), some.start(), some.end()), clone);
    } else {
      String disk = disks.get(random.nextInt(disks.size()));
      String address = disk + "@" + name;
      String path = "/pools/main/disks/" + disk + "/snapshots";
      History.Change create =
          change(
              true,
              address,
              "snapshot create main/" + address,
              "POST",
              path,
              "{'name':'" + name + "'}");
      created(new Image(address, disk, create.start(), create.end()), create);
    }
  }

  private boolean isGone(Image image) throws IOException {
    return hosts.api(host, "GET", image.path(), "").out().contains("-not-found");
  }

  private void created(Image image, History.Change change) {
    attempted.put(image.name(), image);
    if (change.end() != History.NEVER) {
      own.add(image);
    }
  }

  private History.Change change(
      boolean creates, String name, String command, String method, String path, String body)
      throws IOException {
    long start = hosts.history.now();
    ToolRun run =
        random.nextInt(COMMANDS) == 0
            ? hosts.shell(host, "varve " + command)
            : hosts.api(host, method, path, body);
    History.Change change =
        new History.Change(
            creates, name, start, run.exit() == 0 ? hosts.history.now() : History.NEVER);
    hosts.history.add(change);
    assertThat(run.out()).as("the reply to %s", command).doesNotContainPattern(INTERNAL_ERROR);
    if (run.exit() == 0) {
      acknowledged.incrementAndGet();
    }
    return change;
  }

  /// A condition that holds once another request has succeeded.
  Hosts.Condition progress() {
    long before = acknowledged.get();
    return () -> {
      done.getNow(null);
      return acknowledged.get() > before;
    };
  }

  /// Sends no further request.
  void halt() {
    stopping = true;
  }

  /// Waits for the last request, after [#halt].
  void join() {
    done.join();
  }
}
