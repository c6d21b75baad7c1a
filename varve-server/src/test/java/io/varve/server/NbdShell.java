// SPDX-License-Identifier: Apache-2.0
package io.varve.server;

import io.varve.testkit.QemuTools;
import java.io.Closeable;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.List;

/// A qemu-io that has an export open, and does one command after the other.
final class NbdShell implements Closeable {
  private static final String PROMPT = "qemu-io> ";

  private final Process process;

  NbdShell(String uri) throws IOException {
    this(List.of("qemu-io", "-t", "writeback", "-f", "raw", uri));
  }

  private NbdShell(List<String> command) throws IOException {
    QemuTools.require();
    process = new ProcessBuilder(command).redirectErrorStream(true).start();
    answer();
  }

  /// One that waits for a server that has gone, as a VM does.
  static NbdShell waiting(Path socket, String export) throws IOException {
    String disk =
        "driver=nbd,server.type=unix,server.path=%s,export=%s,reconnect-delay=30"
            .formatted(socket, export);
    return new NbdShell(List.of("qemu-io", "-t", "writeback", "--image-opts", disk));
  }

  /// One that only reads, as a client of a snapshot must.
  static NbdShell reading(String uri) throws IOException {
    return new NbdShell(List.of("qemu-io", "-r", "-f", "raw", uri));
  }

  /// One that needs no server.
  static NbdShell onFile(Path image) throws IOException {
    return new NbdShell(List.of("qemu-io", "-f", "qcow2", image.toString()));
  }

  /// Does it, and fails the test if it fails.
  String run(String command) throws IOException {
    process.getOutputStream().write((command + "\n").getBytes(StandardCharsets.US_ASCII));
    process.getOutputStream().flush();
    String said = answer();
    if (said.contains("failed") || said.contains("rror")) {
      throw new AssertionError(command + ": " + said);
    }
    return said;
  }

  private String answer() throws IOException {
    StringBuilder text = new StringBuilder();
    InputStream from = process.getInputStream();
    while (text.indexOf(PROMPT) < 0) {
      int next = from.read();
      if (next < 0) {
        throw new AssertionError("qemu-io has ended: " + text);
      }
      text.append((char) next);
    }
    return text.toString();
  }

  @Override
  public void close() throws IOException {
    end();
  }

  /// Lets it close the disk.
  void end() throws IOException {
    process.getOutputStream().close();
    try {
      process.waitFor();
    } catch (InterruptedException e) {
      process.destroyForcibly();
      throw new IOException(e);
    }
  }
}
