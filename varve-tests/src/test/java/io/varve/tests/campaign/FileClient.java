// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.campaign;

import java.io.BufferedReader;
import java.io.BufferedWriter;
import java.io.Closeable;
import java.io.IOException;
import java.util.concurrent.TimeUnit;

/// A `qemu-io` on one host that keeps a qcow2 file open, with QEMU's image locks.
final class FileClient implements Closeable {
  private final Process process;
  private final BufferedWriter commands;
  private final BufferedReader replies;

  /// Returns once the file is open.
  FileClient(Hosts hosts, int host, String cache, String file) throws IOException {
    this.process =
        new ProcessBuilder(hosts.bed.command(host, "qemu-io", "-t", cache, "-f", "qcow2", file))
            .redirectErrorStream(true)
            .start();
    this.commands = process.outputWriter();
    this.replies = process.inputReader();
    run("length");
  }

  /// Does not wait for the command.
  void send(String command) throws IOException {
    commands.write(command + "\n");
    commands.flush();
  }

  /// Waits for a read or a write, or for the length. Returns the line that has its result.
  String reply() throws IOException {
    for (String line; (line = replies.readLine()) != null; ) {
      if (!line.contains(" ops; ")) {
        return line;
      }
    }
    throw new IOException("qemu-io has exited");
  }

  String run(String command) throws IOException {
    send(command);
    return reply();
  }

  @Override
  public void close() throws IOException {
    commands.close();
    // It cannot close its file while the store is down.
    process.onExit().orTimeout(Hosts.PATIENCE.toSeconds(), TimeUnit.SECONDS).join();
  }
}
