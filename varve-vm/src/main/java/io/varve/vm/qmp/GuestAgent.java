// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.qmp;

import io.varve.engine.vm.NoAnswerException;
import io.varve.engine.vm.VmException;
import java.io.Closeable;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Arrays;
import java.util.Map;
import java.util.concurrent.ArrayBlockingQueue;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.TimeoutException;
import org.jspecify.annotations.Nullable;

/// The agent in a guest, on a unix socket of its own.
///
/// Its answers have no id, and those that nobody fetched stay in the pipe. So each connection
/// begins with a number that the agent gives back behind a byte 0xFF, and whatever came before is
/// thrown away.
///
/// **Threads.** One at a time.
final class GuestAgent implements Closeable, LineSocket.Listener {
  private static final byte SENTINEL = (byte) 0xFF;
  private static final byte[] NOTHING = {};

  /// Old answers are few, and all are short. The guest may be anybody's.
  private static final int MOST_LINES = 100;

  private static final int LONGEST_LINE = 64 << 10;

  private final BlockingQueue<byte[]> lines = new ArrayBlockingQueue<>(MOST_LINES);
  private final Duration patience;
  private final LineSocket socket;

  private GuestAgent(Path path, Duration patience) throws IOException, TimeoutException {
    this.patience = patience;
    socket = LineSocket.connect(path, patience, LONGEST_LINE, this);
  }

  /// Connects, and sends the number.
  ///
  /// @param patience for QEMU, which takes in what is sent
  static GuestAgent connect(Path path, long number, Duration patience) throws VmException {
    try {
      GuestAgent agent = new GuestAgent(path, patience);
      agent.socket.send(new byte[] {SENTINEL}, patience);
      agent.send("guest-sync-delimited", Json.object("id", number));
      return agent;
    } catch (IOException | TimeoutException e) {
      throw new VmException("cannot connect to the guest agent at " + path, "", e);
    }
  }

  @Override
  public void heard(byte[] line, int length) throws IOException {
    if (!lines.offer(Arrays.copyOf(line, length))) {
      throw new IOException("the guest agent sends unsolicited data");
    }
  }

  @Override
  public void ended(IOException why) {
    while (!lines.offer(NOTHING)) {
      lines.poll();
    }
  }

  /// Waits for the number to come back.
  ///
  /// @throws VmException if it does not
  void awaitNumber(long number, Duration longest) throws VmException {
    long end = System.nanoTime() + longest.toNanos();
    byte[] line = NOTHING;
    do {
      line = Waits.poll(lines, Duration.ofNanos(Math.max(0, end - System.nanoTime())));
      if (line == null || line.length == 0) {
        throw new VmException(
            "the guest agent does not answer",
            "Check that it runs in the guest and that no other program is connected to"
                + " it, or omit --quiesce.");
      }
    } while (!isNumber(line, number));
  }

  private static boolean isNumber(byte[] line, long number) {
    int start = line.length;
    while (start > 0 && line[start - 1] != SENTINEL) {
      start--;
    }
    try {
      return start > 0
          && Answer.parse(line, start, line.length - start).numberOrNone("return") == number;
    } catch (VmException _) {
      return false;
    }
  }

  /// Sends a command. An agent that is busy, or in a guest that stands, carries it out later.
  void send(String command, Map<String, ?> arguments) throws VmException {
    try {
      socket.send(Json.line(Json.object("execute", command, "arguments", arguments)), patience);
    } catch (IOException e) {
      throw noAnswer(command, e);
    }
  }

  /// The answer to the command that was sent last.
  ///
  /// @throws NoAnswerException if it may have been carried out, or will be
  Answer await(String command, Duration longest) throws VmException {
    byte[] line = Waits.poll(lines, longest);
    if (line == null || line.length == 0) {
      throw noAnswer(command, null);
    }
    Answer answer = Answer.parse(line, 0, line.length);
    if (answer.has("error")) {
      throw new RefusalException("the guest agent", command, answer.part("error").text("desc"));
    }
    return answer;
  }

  /// Carries out a command without arguments.
  Answer ask(String command, Duration longest) throws VmException {
    send(command, Map.of());
    return await(command, longest);
  }

  private static NoAnswerException noAnswer(String command, @Nullable Throwable cause) {
    return new NoAnswerException("the guest agent did not answer " + command, cause);
  }

  @Override
  public void close() {
    try {
      socket.close();
    } catch (IOException _) {
      // Nothing is left to be told.
    }
  }
}
