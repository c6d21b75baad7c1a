// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.qmp;

import io.varve.engine.vm.VmException;
import java.io.ByteArrayOutputStream;
import java.io.EOFException;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.ArrayBlockingQueue;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicLong;
import org.jspecify.annotations.Nullable;

/// One connection with a QMP monitor. The thread that reads sorts what comes: the greeting, answers
/// by their id, events.
///
/// **Threads.** One at a time asks.
final class Connection implements LineSocket.Listener {
  /// What QEMU tells of disks on a thousand layers.
  private static final int LONGEST_LINE = 128 << 20;

  /// QEMU 10 closes some connections right after one whose client was killed.
  private static final int MOST_ATTEMPTS = 5;

  /// The oldest go first when nobody fetches them.
  private static final int MOST_EVENTS = 1000;

  private final CompletableFuture<Answer> greeting = new CompletableFuture<>();
  private final ConcurrentSkipListMap<Long, CompletableFuture<Answer>> asked =
      new ConcurrentSkipListMap<>();
  private final BlockingQueue<Answer> events = new ArrayBlockingQueue<>(MOST_EVENTS);

  /// An answer to a former client must not pass for one to this.
  private final AtomicLong lastId = new AtomicLong(System.nanoTime());

  /// The lines of an incomplete message. Only the reading thread uses it.
  private final ByteArrayOutputStream pretty = new ByteArrayOutputStream();

  private final LineSocket socket;
  private volatile @Nullable IOException ended;

  private Connection(Path path, Duration longest) throws IOException, TimeoutException {
    socket = LineSocket.connect(path, longest, LONGEST_LINE, this);
  }

  /// Connects and waits for the greeting.
  ///
  /// @throws TimeoutException if no greeting came
  /// @throws IOException if nobody listens there, or another kind of program
  static Connection open(Path path, Duration longest) throws IOException, TimeoutException {
    for (int attempt = 1; ; attempt++) {
      Connection connection = new Connection(path, longest);
      try {
        Waits.get(connection.greeting, longest);
        return connection;
      } catch (ExecutionException e) {
        connection.socket.close();
        if (!(e.getCause() instanceof EOFException) || attempt == MOST_ATTEMPTS) {
          throw new IOException(e.getCause());
        }
      } catch (TimeoutException e) {
        connection.socket.close();
        throw e;
      }
    }
  }

  @Override
  public void heard(byte[] line, int length) throws IOException {
    boolean brace = length == 1 || (length == 2 && line[1] == '\r');
    if (pretty.size() == 0 && !(brace && line[0] == '{')) {
      dispatch(Answer.parse(line, 0, length));
      return;
    }
    // With -qmp-pretty an object spans lines, and only its outer braces are not indented.
    int start = 0;
    while (start < length && line[start] == ' ') {
      start++;
    }
    pretty.write(line, start, length - start);
    if (pretty.size() > LONGEST_LINE) {
      throw new IOException("received a message of more than " + LONGEST_LINE + " bytes");
    }
    if (brace && line[0] == '}') {
      byte[] whole = pretty.toByteArray();
      pretty.reset();
      dispatch(Answer.parse(whole, 0, whole.length));
    }
  }

  private void dispatch(Answer answer) throws VmException {
    if (!greeting.isDone()) {
      // What a former client did not wait for may come before it.
      if (answer.has("QMP")) {
        answer.part("QMP").part("version").part("qemu");
        greeting.complete(answer.part("QMP"));
      }
      return;
    }
    if (answer.has("event")) {
      while (!events.offer(answer)) {
        events.poll();
      }
      return;
    }
    long id = answer.numberOrNone("id");
    if (id == 0 && answer.has("error") && !asked.isEmpty()) {
      // QEMU could not read the order, and so has no id to give back.
      id = asked.firstKey();
    }
    CompletableFuture<Answer> waiting = asked.remove(id);
    if (waiting != null) {
      waiting.complete(answer);
    }
  }

  @Override
  public void ended(IOException why) {
    ended = why;
    greeting.completeExceptionally(why);
    asked.values().forEach(waiting -> waiting.completeExceptionally(why));
  }

  boolean isOpen() {
    return ended == null;
  }

  /// QEMU's version, as it greeted.
  Answer version() throws VmException {
    return greeting.join().part("version").part("qemu");
  }

  /// Sends a command; its answer comes later, or never.
  ///
  /// @throws IOException if it may not have gone out
  CompletableFuture<Answer> send(String command, Map<String, ?> arguments, Duration longest)
      throws IOException {
    long id = lastId.incrementAndGet();
    CompletableFuture<Answer> answer = new CompletableFuture<>();
    asked.put(id, answer);
    byte[] line = Json.line(Json.object("execute", command, "arguments", arguments, "id", id));
    socket.send(line, longest);
    IOException why = ended;
    if (why != null) {
      answer.completeExceptionally(why);
    }
    return answer;
  }

  /// The next event, or null if none came in time.
  @Nullable Answer event(Duration longest) {
    return Waits.poll(events, longest);
  }

  /// Closes it when all answers have come, or after a time. QEMU 10 can crash when a client leaves
  /// before that.
  void close(Duration longest) throws IOException {
    long end = System.nanoTime() + longest.toNanos();
    for (CompletableFuture<Answer> waiting : asked.values()) {
      try {
        Waits.get(waiting, Duration.ofNanos(Math.max(0, end - System.nanoTime())));
      } catch (ExecutionException | TimeoutException _) {
        // It does not come.
      }
    }
    socket.close();
  }
}
