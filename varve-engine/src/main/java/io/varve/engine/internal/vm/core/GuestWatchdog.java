// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.core;

import io.varve.engine.Pause;
import io.varve.engine.internal.access.machine.GuestMarker;
import io.varve.engine.vm.VmException;
import java.io.BufferedReader;
import java.io.Closeable;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;

/// A separate process that resumes and thaws guests if the process that paused them dies. Until
/// then it is only a shell that waits for its standard input to close.
public final class GuestWatchdog implements Closeable {
  private static final String SCRIPT =
      "trap '' TERM; echo ready; read -r line; [ \"$line\" = done ] || exec \"$@\" >/dev/null";
  private static final Duration RETRY_INTERVAL = Duration.ofSeconds(1);
  private static final int ATTEMPTS = 120;

  private final Process process;

  /// @param folder contains the [GuestMarker]s
  GuestWatchdog(Path folder) throws IOException {
    List<String> command =
        new ArrayList<>(List.of("setsid", "sh", "-c", SCRIPT, "varve-guest-watchdog"));
    command.addAll(java());
    command.add(folder.toString());
    process = new ProcessBuilder(command).redirectError(ProcessBuilder.Redirect.DISCARD).start();
    try (BufferedReader out = process.inputReader(StandardCharsets.UTF_8)) {
      if (!"ready".equals(out.readLine())) {
        close();
        throw new VmException(
            "the watchdog that resumes the guests did not start", "Install sh and setsid.");
      }
    }
  }

  private static List<String> java() {
    Module module = GuestWatchdog.class.getModule();
    String main = GuestWatchdog.class.getName();
    List<String> words = new ArrayList<>();
    words.add(Path.of(System.getProperty("java.home"), "bin", "java").toString());
    words.addAll(List.of("-Xmx64m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1"));
    if (module.isNamed()) {
      words.add("--enable-native-access=io.varve.ffi");
      words.addAll(List.of("-p", System.getProperty("jdk.module.path", "")));
      words.addAll(List.of("-m", module.getName() + "/" + main));
    } else {
      words.add("--enable-native-access=ALL-UNNAMED");
      words.addAll(List.of("-cp", System.getProperty("java.class.path"), main));
    }
    return words;
  }

  /// Lets it end without doing anything.
  void dismiss() throws IOException {
    if (process.isAlive()) {
      process.getOutputStream().write("done\n".getBytes(StandardCharsets.UTF_8));
    }
  }

  /// Unless it was dismissed, it now releases the guests whose markers are set.
  @Override
  public void close() throws IOException {
    process.getOutputStream().close();
  }

  /// @param args the folder of the markers
  public static void main(String[] args) throws IOException {
    Path folder = Path.of(args[0]);
    for (int i = 0; i < ATTEMPTS; i++) {
      GuestMarker.releaseAll(folder);
      if (!GuestMarker.isAnyAbandoned(folder)) {
        break;
      }
      Pause.REAL.pause(RETRY_INTERVAL);
    }
    // A call to a hypervisor that does not answer may still have a thread.
    System.exit(0);
  }
}
