// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.qmp;

import io.varve.engine.vm.NoAnswerException;
import io.varve.engine.vm.SavedMemory;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmGoneException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;

/// Lets a guest go on from saved memory. Its QEMU was started with `-incoming defer` and waits.
///
/// QEMU reads on where this was cut short. The next call waits for the end, too, and then lets the
/// guest go on.
final class MemoryLoad {
  private static final Duration MOMENT = Duration.ofMillis(10);
  private static final String WAY =
      "Shut it down, run 'varve vm revert', and start QEMU with its original"
          + " command line, the new disk paths and -incoming defer.";

  private final Monitor monitor;

  MemoryLoad(Monitor monitor) {
    this.monitor = monitor;
  }

  /// True for a VM that has no memory yet, and waits for it.
  static boolean isAwaited(Monitor monitor) throws VmException {
    return status(monitor, "query-status").equals("inmigrate");
  }

  private static String status(Monitor monitor, String question) throws VmException {
    return monitor.ask(question).part("return").textOrNone("status");
  }

  /// @param own the command line of the QEMU that waits
  void run(SavedMemory memory, String own) throws VmException {
    String read = status(monitor, "query-migrate");
    if (isAwaited(monitor)) {
      if (read.isEmpty() || read.equals("none")) {
        requireFit(memory, own);
        start(memory.file());
      }
      awaitEnd();
    } else if (!read.equals("completed") || monitor.isRunning()) {
      throw new VmException("the VM is not waiting for its memory", WAY);
    }
    if (!monitor.isRunning()) {
      monitor.ask("cont");
    }
  }

  private void requireFit(SavedMemory memory, String own) throws VmException {
    String then = memory.program().replaceFirst("^QEMU ", "");
    CommandLine saved = CommandLine.parse(memory.definition(), then);
    List<String> differences = new ArrayList<>();
    if (isOlderThan(then)) {
      differences.add("QEMU %s instead of %s or newer".formatted(monitor.version(), then));
    }
    differences.addAll(saved.differences(CommandLine.parse(own, monitor.version())));
    if (!differences.isEmpty()) {
      throw new VmException(
          "the memory does not fit a VM with " + String.join("; ", differences),
          "Quit this QEMU and start it with its original command line. Only the disk"
              + " paths, the monitors and -incoming may differ.");
    }
  }

  private boolean isOlderThan(String version) throws VmException {
    String[] numbers = version.split("\\.", -1);
    return numbers.length > 1
        && !monitor.isAtLeast(Long.parseLong(numbers[0]), Long.parseLong(numbers[1]));
  }

  private void start(Path file) throws VmException {
    if (monitor.isAtLeast(9, 1)) {
      // Else it ends where it cannot read the memory, and only its own output has the reason.
      Map<String, ?> staying =
          Json.object("channels", Migration.channels(file), "exit-on-error", false);
      monitor.ask("migrate-incoming", staying);
    } else if (monitor.isAtLeast(8, 2)) {
      monitor.ask("migrate-incoming", "channels", Migration.channels(file));
    } else {
      monitor.ask("migrate-incoming", "uri", "exec:cat " + Migration.quoted(file));
    }
  }

  private void awaitEnd() throws VmException {
    try {
      while (isReading()) {
        if (Thread.currentThread().isInterrupted()) {
          throw new VmException(
              "interrupted while QEMU loads the memory", "Run the command again.");
        }
        monitor.event(MOMENT);
      }
    } catch (VmGoneException e) {
      throw unreadable(String.valueOf(e.getMessage()));
    }
  }

  private boolean isReading() throws VmException {
    try {
      Answer read = monitor.ask("query-migrate").part("return");
      if (read.textOrNone("status").equals("failed")) {
        // It takes no other memory, and may end before it answers.
        monitor.send("quit", Map.of()).isOver(monitor.patience().greeting());
        throw unreadable(read.textOrNone("error-desc"));
      }
      return isAwaited(monitor);
    } catch (NoAnswerException _) {
      // It has ended, or a slow disk keeps it: the next question tells.
      return true;
    }
  }

  private static VmException unreadable(String why) {
    return new VmException(
        "QEMU exited because it could not read the memory: " + why,
        "Check its output and start it again with -incoming defer. Without that"
            + " option, the guest boots from its disks.");
  }
}
