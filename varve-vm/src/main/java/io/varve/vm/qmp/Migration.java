// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.qmp;

import io.varve.engine.vm.VmException;
import io.varve.vm.MemoryBudget;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/// A migration of QEMU whose target is a file: so the memory of a VM is saved. The way back is a
/// new QEMU with the same command line and `-incoming file:FILE`.
///
/// [Mark#MEMORY] stands in the VM from [#begin] to [#end].
final class Migration {
  /// Bytes a second. The limit that QEMU has by itself is meant for networks.
  private static final long FAST = 1L << 40;

  private static final Duration MOMENT = Duration.ofMillis(2);
  private static final Duration WHILE = Duration.ofMillis(100);

  /// QEMU touches all memory first, which takes minutes for a large VM, and counts nothing.
  private static final String SETUP = "setup";

  private static final Set<String> BROKEN = Set.of("", "none", "failed", "cancelling", "cancelled");
  private static final Set<String> OVER = Set.of("", "none", "failed", "cancelled", "completed");

  /// Capabilities that need no counterpart in the QEMU that loads the file.
  private static final Set<String> HARMLESS =
      Set.of(
          "events",
          "background-snapshot",
          "auto-converge",
          "dirty-limit",
          "xbzrle",
          "zero-blocks",
          "late-block-activate",
          "validate-uuid");

  /// How far it is.
  ///
  /// @param pages written at least once
  /// @param downtime how long the VM has stood, in milliseconds
  private record Look(String status, long pages, long bytes, long downtime) {
    boolean isOver() {
      return status.equals("completed");
    }
  }

  private final Monitor monitor;
  private long bandwidth;
  private long bytes;
  private long grown = System.nanoTime();

  Migration(Monitor monitor) {
    this.monitor = monitor;
  }

  /// Makes QEMU ready, and returns true if it can save the memory beside a running VM. For that it
  /// protects the memory against writes, which the kernel must allow to QEMU's user.
  ///
  /// @throws VmException if the VM has something that cannot be saved
  boolean begin() throws VmException {
    Answer former = query();
    if (former.has("blocked-reasons")) {
      throw new VmException(
          "QEMU cannot save the memory of this VM: " + former.words("blocked-reasons"),
          "Omit --memory.");
    }
    Answer parameters = monitor.ask("query-migrate-parameters").part("return");
    requirePlainStream(parameters);
    bandwidth = parameters.number("max-bandwidth");
    Mark.MEMORY.set(monitor, bandwidth);
    monitor.ask("migrate-set-parameters", "max-bandwidth", FAST);
    set("events", true);
    if (!monitor.isAtLeast(10, 0)) {
      // The guest of QEMU 7 hangs for good where writing fails, or is ended, beside it.
      return false;
    }
    if (monitor.ask("query-status").part("return").text("status").equals("prelaunch")) {
      // QEMU 10 aborts if a background snapshot stops a VM that has never run.
      return false;
    }
    if (GuestDevices.hasVhostUser(monitor)) {
      // QEMU protects only its own mapping, so the back end's later writes would be saved.
      return false;
    }
    try {
      set("background-snapshot", true);
      return true;
    } catch (RefusalException _) {
      return false;
    }
  }

  /// A new QEMU reads the file with default settings, and the file must hold all memory.
  private void requirePlainStream(Answer parameters) throws VmException {
    List<String> set = new ArrayList<>();
    for (Answer capability : monitor.ask("query-migrate-capabilities").parts("return")) {
      if (capability.flag("state") && !HARMLESS.contains(capability.text("capability"))) {
        set.add(capability.text("capability"));
      }
    }
    if (!parameters.textOrNone("tls-creds").isEmpty()) {
      set.add("tls-creds");
    }
    if (!set.isEmpty()) {
      throw new VmException(
          "the saved memory could not be resumed, because the VM has these migration settings: "
              + String.join(", ", set),
          "Turn them off, or omit --memory.");
    }
  }

  private void set(String capability, boolean state) throws VmException {
    Map<String, ?> one = Json.object("capability", capability, "state", state);
    monitor.ask("migrate-set-capabilities", "capabilities", List.of(one));
  }

  /// Leaves migrations as they were.
  void end() throws VmException {
    end(bandwidth);
  }

  /// As [#end()], for an operation that was cut short.
  void end(long formerBandwidth) throws VmException {
    set("background-snapshot", false);
    monitor.ask("migrate-set-parameters", "max-bandwidth", formerBandwidth);
    Mark.MEMORY.clear(monitor);
  }

  /// @param file where nothing is yet
  void start(Path file) throws VmException {
    grown = System.nanoTime();
    if (monitor.isAtLeast(8, 2)) {
      try {
        monitor.ask("migrate", "channels", channels(file));
      } catch (RefusalException e) {
        throw new DeniedFile(monitor, file).explain(e);
      }
    } else {
      // The migration ends before the program that writes the file: its name tells when.
      String part = quoted(unfinished(file));
      monitor.ask(
          "migrate", "uri", "exec:cat > %s && mv %s %s".formatted(part, part, quoted(file)));
    }
  }

  /// A file as the other side of a migration, from QEMU 8.2 on.
  static List<Map<String, ?>> channels(Path file) {
    Map<String, ?> address =
        Json.object("transport", "file", "filename", file.toString(), "offset", 0);
    return List.of(Json.object("channel-type", "main", "addr", address));
  }

  /// What a file may be called until it is whole.
  static Path unfinished(Path file) {
    return file.resolveSibling(file.getFileName() + ".part");
  }

  /// For a shell.
  static String quoted(Path file) {
    return "'" + file.toString().replace("'", "'\\''") + "'";
  }

  /// Waits until the memory is protected: what a VM does before that changes what is saved. QEMU
  /// says too early that it is active; the first page comes afterwards.
  void awaitPages() throws VmException {
    for (Look now = look(); now.pages == 0 && !now.isOver(); now = look()) {
      pause(now, MOMENT);
    }
  }

  /// Waits until the memory is written. The caller cancels the migration after a failure.
  ///
  /// @param still pauses a guest whose changes are written again, and which is paused at the end;
  ///   null if it is paused already, or its memory is protected
  void awaitEnd(MemoryBudget budget, @Nullable Standstill still) throws VmException {
    boolean stopped = false;
    Look now = look();
    for (; !now.isOver(); now = look()) {
      MemoryBudget.Action action = budget.check(now.bytes);
      if (action == MemoryBudget.Action.CANCEL) {
        throw budget.exhausted();
      }
      if (action == MemoryBudget.Action.PAUSE && still != null && !stopped) {
        still.stop();
        stopped = true;
      }
      pause(now, MemoryBudget.INTERVAL);
    }
    if (still != null) {
      still.standsFor(Duration.ofMillis(now.downtime));
    }
    awaitFinalized();
  }

  /// QEMU reports the end of a migration before it leaves the run state `finish-migrate`, in which
  /// it refuses `cont`.
  private void awaitFinalized() throws VmException {
    long end = System.nanoTime() + monitor.patience().progress().toNanos();
    while (monitor.ask("query-status").part("return").text("status").equals("finish-migrate")) {
      if (System.nanoTime() > end) {
        throw failure("QEMU did not finalize the migration");
      }
      monitor.event(MOMENT);
    }
  }

  private Look look() throws VmException {
    Answer now = query();
    String status = now.textOrNone("status");
    if (BROKEN.contains(status)) {
      throw failure(now.textOrNone("error-desc"));
    }
    if (!now.has("ram")) {
      return new Look(status, 0, 0, 0);
    }
    Answer ram = now.part("ram");
    return new Look(status, pages(ram), ram.number("transferred"), now.numberOrNone("downtime"));
  }

  private static VmException failure(String why) {
    return new VmException(
        "the VM's memory could not be saved" + (why.isEmpty() ? "" : ": " + why),
        "Check that QEMU may write to the pool, and that there is free space.");
  }

  private void pause(Look now, Duration longest) throws VmException {
    Duration patience = monitor.patience().progress();
    if (now.bytes > bytes || now.status.equals(SETUP)) {
      bytes = now.bytes;
      grown = System.nanoTime();
    } else if (System.nanoTime() - grown > patience.toNanos()) {
      throw failure("nothing was written for " + patience.toSeconds() + " s");
    }
    if (Thread.currentThread().isInterrupted() || ExitDelay.isAsked()) {
      throw failure("interrupted");
    }
    monitor.event(longest);
  }

  /// Ends it, if it has not ended, and waits until QEMU writes no more.
  ///
  /// Never before the first page. QEMU closes the descriptor by which it protects the memory, and
  /// takes 0 for one that it has not opened yet: that may be a disk.
  void cancel() throws VmException {
    long end = System.nanoTime() + monitor.patience().progress().toNanos();
    Answer now = query();
    while (isUnderWay(now) && !hasPages(now)) {
      if (System.nanoTime() > end) {
        throw failure("QEMU did not start the migration");
      }
      monitor.event(MOMENT);
      now = query();
    }
    if (isUnderWay(now)) {
      monitor.ask("migrate_cancel");
    }
    while (isUnderWay(query()) && System.nanoTime() < end) {
      monitor.event(WHILE);
    }
    awaitFinalized();
  }

  private Answer query() throws VmException {
    return monitor.ask("query-migrate").part("return");
  }

  static boolean isUnderWay(Answer migration) {
    return !OVER.contains(migration.textOrNone("status"));
  }

  private static boolean hasPages(Answer migration) throws VmException {
    return migration.has("ram") && pages(migration.part("ram")) > 0;
  }

  private static long pages(Answer ram) throws VmException {
    return ram.number("normal") + ram.number("duplicate");
  }
}
