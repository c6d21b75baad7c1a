// SPDX-License-Identifier: Apache-2.0
package io.varve.server.disk;

import io.varve.engine.BusyException;
import io.varve.engine.Varve;
import io.varve.engine.serve.DiskHost;
import java.io.IOException;
import java.nio.file.Files;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// Decides when each disk gets its [LeftWrites], and makes its clients wait until then. The server
/// gives other disks to their clients meanwhile. [DiskHost#PUTTING] keeps verbs away.
///
/// The disks take turns, so that few copies need room at a time. The smallest copy comes first.
///
/// **Threads.** One prepares and begins; any may wait.
public final class PutBacks {
  /// Turns that a disk gets beside a running server. In each it waits five seconds for its lock.
  private static final int MOST_TURNS = 120;

  private final DiskHost host;
  private final ClientNotes clients;
  private final LeftWrites writes;
  private final Consumer<String> log;
  private final List<String> queue = new ArrayList<>();
  private final Map<String, CompletableFuture<Boolean>> waiting = new ConcurrentHashMap<>();
  private final Map<String, String> addresses = new ConcurrentHashMap<>();
  private final CompletableFuture<Boolean> ended = new CompletableFuture<>();
  private boolean failed;

  private PutBacks(Varve varve, ClientNotes clients, Consumer<String> log) {
    this.host = DiskHost.of(varve);
    this.clients = clients;
    this.writes = new LeftWrites(host, clients, log);
    this.log = log;
  }

  /// Does what has to come before the server listens.
  ///
  /// @param clients as the last server has left them
  public static PutBacks prepare(Varve varve, ClientNotes clients, Consumer<String> log)
      throws IOException {
    PutBacks all = new PutBacks(varve, clients, log);
    all.enqueue();
    all.finishVerbs();
    all.queue.forEach(key -> all.waiting.put(key, new CompletableFuture<>()));
    return all;
  }

  private void enqueue() throws IOException {
    Map<String, Long> bytes = new HashMap<>();
    for (String key : clients.keys()) {
      attempt(
          key,
          _ -> {
            writes.tryAgain(key);
            long left = writes.bytes(key);
            if (left == 0) {
              writes.forget(key);
            } else {
              Files.write(clients.file(key, DiskHost.PUTTING), new byte[0]);
              addresses.put(key, writes.find(key).address().toString());
              bytes.put(key, left);
            }
          });
    }
    queue.addAll(bytes.keySet());
    queue.sort(Comparator.comparing(key -> bytes.getOrDefault(key, 0L)));
  }

  /// Recovery keeps a snapshot that the kill cut short only while no server listens. It touches the
  /// layers of several disks, so all their copies come first.
  private void finishVerbs() throws IOException {
    List<String> copied = new ArrayList<>();
    for (String key : List.copyOf(queue)) {
      attempt(
          key,
          _ -> {
            if (writes.hasUnfinishedVerb(key)) {
              writes.copy(key);
              copied.add(key);
            }
          });
    }
    for (String key : copied) {
      attempt(key, writes::finishVerb);
    }
  }

  /// What is done with the disk of a key.
  interface Step {
    void on(String key) throws IOException;
  }

  /// False if the step has failed. The notes stay then, and the next start tries again.
  private boolean attempt(String key, Step step) throws IOException {
    try {
      step.on(key);
      return true;
    } catch (IOException | RuntimeException | OutOfMemoryError e) {
      failed = true;
      queue.remove(key);
      Files.write(clients.file(key, DiskHost.OWED), new byte[0]);
      DiskHost.Known disk = host.find(key);
      log.accept(
          "%s: unflushed writes cannot be replayed: %s"
              .formatted(disk == null ? key : disk.address(), e.getMessage()));
      return false;
    }
  }

  /// Puts all back in this thread. False if something could not be put back.
  public boolean run() {
    return run(_ -> {}, LeftWrites.MOST_ATTEMPTS);
  }

  /// Puts all back in a thread of its own.
  ///
  /// @param whole hears of each disk that has its writes again, before its clients get it
  void begin(Step whole) {
    if (queue.isEmpty()) {
      run(whole, MOST_TURNS);
    } else {
      Thread.ofPlatform().daemon().name("put-back").start(() -> run(whole, MOST_TURNS));
    }
  }

  private boolean run(Step whole, int turns) {
    try {
      List<String> left = List.copyOf(queue);
      for (int turn = 1; !left.isEmpty(); turn++) {
        boolean last = turn == turns;
        List<String> busy = new ArrayList<>();
        left.forEach(key -> putBack(key, whole, last ? null : busy));
        left = busy;
      }
      return !failed;
    } finally {
      end();
    }
  }

  /// Nobody waits any more. A server that cannot start calls it too; the notes stay then.
  public void end() {
    waiting.values().forEach(each -> each.complete(true));
    ended.complete(true);
  }

  /// @param busy gets the disk if a verb on a relative is in the way; null in the last turn
  private void putBack(String key, Step whole, @Nullable List<String> busy) {
    try {
      boolean done = attempt(key, _ -> putBackUnlessBusy(key, busy));
      if (busy != null && busy.contains(key)) {
        return;
      }
      if (done) {
        whole.on(key);
      }
    } catch (IOException | RuntimeException e) {
      log.accept("replay of %s: %s".formatted(key, e));
    }
    CompletableFuture<Boolean> end = waiting.remove(key);
    if (end != null) {
      end.complete(true);
    }
  }

  private void putBackUnlessBusy(String key, @Nullable List<String> busy) throws IOException {
    try {
      writes.putBack(key);
    } catch (BusyException e) {
      if (busy == null) {
        throw e;
      }
      busy.add(key);
    }
  }

  /// Returns once the disk has its writes again, or cannot get them.
  void await(String key) {
    CompletableFuture<Boolean> end = waiting.get(key);
    if (end != null) {
      end.join();
    }
  }

  /// The addresses of the disks that still wait.
  List<String> coming() {
    return waiting.entrySet().stream()
        .filter(each -> !each.getValue().isDone())
        .flatMap(each -> Stream.ofNullable(addresses.get(each.getKey())))
        .toList();
  }

  /// True if no disk has writes to be put back. Asked before [#begin].
  public boolean isEmpty() {
    return queue.isEmpty() && !failed;
  }

  /// Completes once no disk waits any more.
  public CompletableFuture<Boolean> ended() {
    return ended.copy();
  }
}
