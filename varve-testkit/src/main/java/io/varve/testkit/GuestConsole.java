// SPDX-License-Identifier: Apache-2.0
package io.varve.testkit;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;
import java.util.function.Function;
import java.util.stream.Stream;

/// What the test guest tells, where it goes to a file.
///
/// @param file may not be there yet
public record GuestConsole(Path file) {
  /// Waits for a line that begins so, and returns the rest of it.
  public String awaitLine(String beginning) throws IOException {
    return await(lines -> lines.filter(line -> line.startsWith(beginning)).findFirst())
        .substring(beginning.length());
  }

  /// Waits until the guest has written a number that is greater than the last it had told.
  public void awaitProgress() throws IOException {
    long before = await(lines -> Optional.of(wrote(lines)));
    await(lines -> Optional.of(wrote(lines)).filter(number -> number > before));
  }

  private static long wrote(Stream<String> lines) {
    return lines
        .filter(line -> line.matches("wrote \\d+"))
        .map(line -> Long.parseLong(line.substring(6)))
        .reduce(0L, (earlier, later) -> later);
  }

  private <T> T await(Function<Stream<String>, Optional<T>> sought) throws IOException {
    for (int tries = 0; tries < QemuGuest.SECONDS * 50; tries++) {
      if (Files.exists(file)) {
        String text = Files.readString(file);
        // The guest may still be writing the last line.
        Optional<T> found = sought.apply(text.substring(0, text.lastIndexOf('\n') + 1).lines());
        if (found.isPresent()) {
          return found.get();
        }
      }
      pause();
    }
    throw new AssertionError(
        "the guest does not go on: " + (Files.exists(file) ? Files.readString(file) : "silence"));
  }

  static void pause() {
    try {
      Thread.sleep(20);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new AssertionError("interrupted", e);
    }
  }
}
