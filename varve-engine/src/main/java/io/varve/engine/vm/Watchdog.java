// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.vm;

import java.io.BufferedReader;
import java.io.Closeable;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;

/// A separate process that runs a main class if this process dies. Until then it is only a shell
/// that waits for its standard input to close. It also continues this process if that is stopped,
/// as by Ctrl-Z, which would do the same harm as its death.
public final class Watchdog implements Closeable {
  private static final String SCRIPT =
      """
      trap '' TERM
      while kill -CONT $PPID; do sleep 0.1; done >/dev/null &
      echo ready
      read -r line
      kill -KILL $!
      [ "$line" = done ] || exec "$@" >/dev/null
      """;

  private final Process process;

  public Watchdog(Class<?> main, String... arguments) throws IOException {
    List<String> command = new ArrayList<>(List.of("setsid", "sh", "-c", SCRIPT, "varve-watchdog"));
    command.addAll(java(main));
    command.addAll(List.of(arguments));
    process = new ProcessBuilder(command).redirectError(ProcessBuilder.Redirect.DISCARD).start();
    try (BufferedReader out = process.inputReader(StandardCharsets.UTF_8)) {
      if (!"ready".equals(out.readLine())) {
        close();
        throw new VmException(
            "the watchdog that protects the guest did not start", "Install sh and setsid.");
      }
    }
  }

  private static List<String> java(Class<?> main) {
    Module module = main.getModule();
    List<String> words = new ArrayList<>();
    words.add(Path.of(System.getProperty("java.home"), "bin", "java").toString());
    words.addAll(List.of("-Xmx64m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1"));
    if (module.isNamed()) {
      words.add("--enable-native-access=io.varve.ffi");
      words.addAll(List.of("-p", System.getProperty("jdk.module.path", "")));
      words.addAll(List.of("-m", module.getName() + "/" + main.getName()));
    } else {
      words.add("--enable-native-access=ALL-UNNAMED");
      words.addAll(List.of("-cp", System.getProperty("java.class.path"), main.getName()));
    }
    return words;
  }

  /// Lets it end without doing anything.
  public void dismiss() throws IOException {
    if (process.isAlive()) {
      process.getOutputStream().write("done\n".getBytes(StandardCharsets.UTF_8));
    }
  }

  /// Unless it was dismissed, it now runs its main class.
  @Override
  public void close() throws IOException {
    process.getOutputStream().close();
  }
}
