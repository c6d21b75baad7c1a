// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.qmp;

import io.varve.engine.vm.NoAnswerException;
import io.varve.engine.vm.SwitchOrder;
import io.varve.engine.vm.SwitchOutcome;
import io.varve.engine.vm.VmException;
import io.varve.image.storage.internal.Directories;
import io.varve.vm.MemoryBudget;
import io.varve.vm.SaveWatchdog;
import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;

/// Switches a VM's disks to new layers and saves the memory of the same instant. There are two
/// ways:
///
/// - **Beside the VM**, which stands for the switch and until its memory is protected. What remains
///   to be written is written while it runs.
/// - **Before the switch**, where the memory cannot be protected: it is written while the VM runs,
///   and what has changed is written again. The VM stands at the end, and then its disks switch.
///
/// Both stay within a [MemoryBudget]. A memory file that is not whole is deleted.
final class MemorySwitch {
  /// A step that may fail and leave the switch as it is.
  private interface Step {
    void run() throws VmException;
  }

  private final Monitor monitor;
  private final LayerSwitch disks;
  private final MemoryBudget budget;
  private final Path file;
  private final SwitchOrder.Step whilePaused;
  private final Standstill still;
  private final Migration migration;
  private final List<String> troubles = new ArrayList<>();
  private boolean saved;
  private Duration pause = Duration.ZERO;

  /// @param whilePaused see [SwitchOrder#whilePaused]
  MemorySwitch(
      Monitor monitor, LayerSwitch disks, MemoryBudget budget, SwitchOrder.Step whilePaused) {
    this.whilePaused = whilePaused;
    this.monitor = monitor;
    this.disks = disks;
    this.budget = budget;
    this.file = budget.file();
    still = new Standstill(monitor);
    migration = new Migration(monitor);
  }

  SwitchOutcome run() throws VmException {
    if (Files.exists(file)) {
      throw new VmException(file + " exists already", "Name a new file for the VM's memory.");
    }
    // A migration that fails at its first bytes does the same harm as one that is cancelled too
    // early: see Migration.cancel.
    if (budget.check(0) == MemoryBudget.Action.CANCEL) {
      throw budget.exhausted();
    }
    boolean beside = migration.begin();
    try {
      boolean runs = monitor.isRunning();
      if (!runs && !beside) {
        throw new VmException(
            "this QEMU cannot save the memory of a VM that is paused or was never started",
            "Resume the VM, or omit --memory.");
      }
      disks.prepare();
      disks.flush();
      if (beside) {
        switchBeside(runs);
      } else {
        switchAfter();
      }
    } finally {
      attempt("The VM's migration settings could not be restored", migration::end);
    }
    troubles.addAll(monitor.lostWrites());
    return new SwitchOutcome(0, saved, pause, troubles);
  }

  private void switchBeside(boolean runs) throws VmException {
    if (runs) {
      still.mark();
    }
    try {
      if (runs) {
        still.stop();
      }
      // What can be refused comes before the switch.
      migration.start(file);
      migration.awaitPages();
      disks.run();
      whilePaused.run();
      saved = true;
    } catch (VmException e) {
      giveUp(e);
      throw e;
    } finally {
      if (runs) {
        attempt("The VM may still be paused", this::go);
      }
    }
    attemptToSave(() -> {
      migration.awaitEnd(budget, null);
      keep();
    });
  }

  private void switchAfter() throws VmException {
    still.mark();
    try {
      try (SaveWatchdog _ = new SaveWatchdog(AbandonedSave.class, monitor.socket().toString())) {
        boolean live = budget.check(0) == MemoryBudget.Action.CONTINUE;
        if (!live) {
          still.stop();
        }
        migration.start(file);
        migration.awaitEnd(budget, live ? still : null);
      }
      disks.run();
      whilePaused.run();
      saved = true;
    } catch (VmException e) {
      giveUp(e);
      throw e;
    } finally {
      attempt("The VM may still be paused", this::go);
    }
    attemptToSave(this::keep);
  }

  private void go() throws VmException {
    pause = still.go();
  }

  /// The disks have not switched, or nobody can tell.
  private void giveUp(VmException why) {
    discard();
    troubles.forEach(trouble -> why.addSuppressed(new IOException(trouble)));
    if (!(why instanceof NoAnswerException)) {
      disks.undo(why);
    }
  }

  /// The disks have switched: what fails is told, and there is no memory.
  private void attemptToSave(Step step) {
    if (saved && !attempt("The memory was not saved", step)) {
      saved = false;
      discard();
    }
  }

  private boolean attempt(String otherwise, Step step) {
    try {
      step.run();
      return true;
    } catch (VmException e) {
      troubles.add(otherwise + ": " + e.getMessage() + ".");
      return false;
    }
  }

  /// Makes the file durable. Where another program writes it, its name comes at the end.
  private void keep() throws VmException {
    long start = System.nanoTime();
    while (!Files.exists(file)
        && System.nanoTime() - start < monitor.patience().progress().toNanos()) {
      monitor.event(Duration.ofMillis(2));
    }
    try (FileChannel written = FileChannel.open(file)) {
      written.force(true);
      Directories.flush(file.toAbsolutePath().resolveSibling(""));
    } catch (IOException e) {
      throw new VmException("cannot flush the VM's memory file: " + e.getMessage(), "", e);
    }
  }

  private void discard() {
    attempt("QEMU may still be saving the memory", migration::cancel);
    try {
      Files.deleteIfExists(file);
      Files.deleteIfExists(Migration.unfinished(file));
    } catch (IOException e) {
      troubles.add("An incomplete memory file could not be deleted: " + e.getMessage() + ".");
    }
  }
}
