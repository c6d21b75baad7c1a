// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.qmp;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.varve.engine.vm.VmException;
import java.io.IOException;
import java.time.Duration;
import java.util.Base64;
import java.util.List;
import java.util.Map;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.Stream;

/// Runs a shell script in a guest, through its agent.
public record GuestShell(Transport agent) {

  /// The agent logs each query, so the pause grows with the time that the script has taken.
  private static final Duration SHORTEST_PAUSE = Duration.ofMillis(100);

  /// Sends one command as JSON, and returns the reply.
  public interface Transport {
    String send(String command) throws IOException;
  }

  /// @throws VmException with the last line of the script's errors, if it fails
  public void run(String script, List<String> arguments, byte[] input, Duration limit)
      throws IOException {
    List<String> words =
        Stream.concat(Stream.of("-c", script, "varve"), arguments.stream()).toList();
    long pid =
        ask(
                "guest-exec",
                Json.object(
                    "path",
                    "/bin/sh",
                    "arg",
                    words,
                    "input-data",
                    Base64.getEncoder().encodeToString(input),
                    "capture-output",
                    true))
            .number("pid");
    long start = System.nanoTime();
    Answer status;
    do {
      if (System.nanoTime() - start > limit.toNanos()) {
        throw new VmException(
            "a script in the guest has not ended after %d s".formatted(limit.toSeconds()), "");
      }
      LockSupport.parkNanos(Math.max(SHORTEST_PAUSE.toNanos(), (System.nanoTime() - start) / 10));
      status = ask("guest-exec-status", Map.of("pid", pid));
    } while (!status.flag("exited"));

    if (!status.has("exitcode") || status.number("exitcode") != 0) {
      throw new VmException(lastLine(status.textOrNone("err-data")), "");
    }
  }

  private static String lastLine(String base64) throws VmException {
    try {
      return new String(Base64.getDecoder().decode(base64), UTF_8)
          .strip()
          .lines()
          .reduce("a script in the guest has failed", (_, last) -> last);
    } catch (IllegalArgumentException e) {
      throw new VmException("the guest agent has sent invalid output", "", e);
    }
  }

  private Answer ask(String command, Map<String, ?> arguments) throws IOException {
    byte[] request = Json.line(Map.of("execute", command, "arguments", arguments));
    byte[] reply = agent.send(new String(request, UTF_8).strip()).getBytes(UTF_8);
    return Answer.parse(reply, 0, reply.length).part("return");
  }
}
