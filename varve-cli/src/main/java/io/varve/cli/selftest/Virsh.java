// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.selftest;

import io.varve.ops.io.Tool;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;

/// Observes and removes the test's domains independently of Varve's own libvirt driver.
///
/// @param timeout of each call
record Virsh(Tool tool, String uri, Duration timeout) {
  Virsh withUri(String other) {
    return new Virsh(tool, other, timeout);
  }

  /// Returns the output of a command that must succeed.
  String must(String... arguments) throws IOException {
    Tool.Result result = run(arguments);
    if (!result.ok()) {
      throw new CheckFailure("virsh " + arguments[0] + " failed", result.text());
    }
    return result.text().strip();
  }

  /// Does not use [Tool#runWithin], whose temporary file would outlive a kill.
  Tool.Result run(String... arguments) throws IOException {
    List<String> line = new ArrayList<>(List.of("--quiet", "--connect", uri));
    line.addAll(List.of(arguments));
    ProcessBuilder command = tool.command(line.toArray());
    // These would mix log messages into the output.
    command.environment().keySet().removeAll(List.of("LIBVIRT_DEBUG", "VIRSH_DEBUG"));
    Process process = command.start();
    FutureTask<Tool.Result> result =
        new FutureTask<>(() -> {
          byte[] text = process.getInputStream().readAllBytes();
          return new Tool.Result(process.waitFor(), new String(text, StandardCharsets.UTF_8));
        });
    Thread.ofPlatform().daemon().start(result);
    try {
      return result.get(timeout.toMillis(), TimeUnit.MILLISECONDS);
    } catch (TimeoutException _) {
      throw new CheckFailure(
          "virsh %s did not finish in %d s".formatted(arguments[0], timeout.toSeconds()));
    } catch (InterruptedException _) {
      Thread.currentThread().interrupt();
      throw new InterruptedIOException("interrupted while waiting for virsh");
    } catch (ExecutionException e) {
      throw new IOException("cannot read the output of virsh", e.getCause());
    } finally {
      // Process.destroy would close the stream, and wait for its reader.
      process.toHandle().destroyForcibly();
    }
  }
}
