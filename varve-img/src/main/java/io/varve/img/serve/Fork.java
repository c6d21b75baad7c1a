// SPDX-License-Identifier: Apache-2.0
package io.varve.img.serve;

import io.varve.img.Console;
import io.varve.img.ImgException;
import java.io.IOException;
import java.io.InputStream;
import java.lang.ProcessBuilder.Redirect;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;

/// `--fork`: the server goes on in a process of its own, and this one ends once it listens. A JVM
/// cannot fork, so it starts itself again.
final class Fork {
  /// Set for the process that serves.
  private static final String PROPERTY = "varve.forked";

  private static final String ACTIVATED = "varve.activated";
  private static final Path SELF = Path.of("/proc/self");

  private Fork() {}

  static boolean isServer() {
    return Boolean.getBoolean(PROPERTY);
  }

  /// True in a server whose standard input is the socket from socket activation.
  static boolean hasInheritedSocket() {
    return Boolean.getBoolean(ACTIVATED);
  }

  /// Starts the server, and returns the exit code for this process.
  ///
  /// @param activated standard input is the listening socket, and the server inherits it
  static int start(Console console, boolean activated) throws ImgException, IOException {
    String line = Files.readString(SELF.resolve("cmdline"), StandardCharsets.UTF_8);
    List<String> command = new ArrayList<>(List.of("setsid"));
    command.addAll(List.of(line.split("\0")));
    command.set(1, Files.readSymbolicLink(SELF.resolve("exe")).toString());
    command.add(2, "-D" + PROPERTY + "=true");
    command.add(2, "-D" + ACTIVATED + "=" + activated);
    // An empty last argument is cut off by the split; none that is empty means anything there.
    Process server =
        new ProcessBuilder(command)
            .redirectInput(activated ? Redirect.INHERIT : Redirect.PIPE)
            .start();
    server.getOutputStream().close();
    int ready;
    try (InputStream out = server.getInputStream()) {
      ready = out.read();
    }
    if (ready >= 0) {
      return 0;
    }
    try (InputStream err = server.getErrorStream()) {
      console.err().write(err.readAllBytes());
      return Math.max(1, server.waitFor());
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new ImgException("interrupted");
    }
  }

  /// Tells the process that has started this one that clients can come.
  static void ready(Console console) {
    if (isServer()) {
      console.out().print('\n');
      console.out().flush();
      console.out().close();
    }
  }
}
