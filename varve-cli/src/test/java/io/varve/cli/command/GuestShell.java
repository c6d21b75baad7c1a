// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.BufferedReader;
import java.io.IOException;
import java.net.UnixDomainSocketAddress;
import java.nio.channels.Channels;
import java.nio.channels.SocketChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.Base64;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;

/// The shell of a guest, through its agent.
///
/// @param agent the socket
record GuestShell(Path agent) {
  /// Returns what the commands print.
  String run(String commands) throws IOException {
    try (SocketChannel channel = SocketChannel.open(UnixDomainSocketAddress.of(agent));
        BufferedReader answers =
            new BufferedReader(Channels.newReader(channel, StandardCharsets.UTF_8))) {
      Map<String, ?> start =
          Map.of("path", "/bin/sh", "arg", List.of("-c", commands), "capture-output", true);
      Object process = ask(channel, answers, "guest-exec", start).get("pid");
      while (true) {
        Map<String, ?> now = ask(channel, answers, "guest-exec-status", Map.of("pid", process));
        if (Boolean.TRUE.equals(now.get("exited"))) {
          assertThat(now.get("exitcode")).as(commands).isEqualTo(0L);
          Object printed = now.get("out-data");
          return printed == null
              ? ""
              : new String(Base64.getDecoder().decode((String) printed), StandardCharsets.UTF_8);
        }
        LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(20));
      }
    }
  }

  private static Map<String, ?> ask(
      SocketChannel channel, BufferedReader answers, String command, Map<String, ?> arguments)
      throws IOException {
    String order = JsonMaps.of(Map.of("execute", command, "arguments", arguments));
    channel.write(StandardCharsets.UTF_8.encode(order + "\n"));
    String answer = answers.readLine();
    assertThat(answer).as(order).contains("\"return\"");
    return JsonMaps.object(JsonMaps.object(answer).get("return"));
  }
}
