// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmState;
import io.varve.ffi.libvirt.LibvirtConnection;
import io.varve.ffi.libvirt.LibvirtDomain;
import io.varve.ffi.libvirt.LibvirtException;
import io.varve.ffi.libvirt.LibvirtState;
import io.varve.vm.MemoryBudget;
import io.varve.vm.SaveWatchdog;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.locks.LockSupport;

/// Takes a snapshot with memory, and enforces its [MemoryBudget] on a second connection. libvirt
/// allows a suspend during that job, and resumes the guest when the job ends.
public final class MemorySave {
  /// `VIR_ERR_OPERATION_ABORTED`
  private static final int ABORTED = 78;

  private static final Duration WATCHDOG_INTERVAL = Duration.ofMillis(100);

  private final Domain domain;
  private final MemoryBudget budget;
  private volatile boolean ended;

  // The supervising thread writes these, and the caller reads them after it has ended.
  private final Set<String> troubles = new LinkedHashSet<>();
  private long pausedAt;
  private boolean paused;
  private boolean cancelled;

  private Duration pause = Duration.ZERO;

  MemorySave(Domain domain, MemoryBudget budget) {
    this.domain = domain;
    this.budget = budget;
  }

  /// @param stayPaused the caller resumes the guest after a successful snapshot
  /// @throws VmException if it was cancelled; no disk has switched then
  void run(String request, int flags, boolean stayPaused) throws VmException, LibvirtException {
    boolean running = domain.state() == VmState.RUNNING;
    String uuid = domain.calls().uuid();
    boolean live = !running || budget.check(0) == MemoryBudget.Action.CONTINUE;
    paused = !live;
    pausedAt = System.nanoTime();
    try (SaveWatchdog _ =
            new SaveWatchdog(MemorySave.class, domain.uri(), uuid, budget.file().toString());
        LibvirtConnection second = LibvirtConnection.open(domain.uri());
        LibvirtDomain calls = second.domainByUuid(uuid)) {
      CompletableFuture<Void> supervision =
          CompletableFuture.runAsync(() -> supervise(calls), Daemon.THREADS);
      try {
        domain.calls().snapshot(request, flags | (live ? LibvirtDomain.SNAPSHOT_LIVE : 0));
      } finally {
        ended = true;
        supervision.join();
      }
    } catch (LibvirtException e) {
      resumeIf(running && (paused || cancelled));
      if (cancelled && e.code() == ABORTED) {
        throw budget.exhausted();
      }
      throw e;
    }
    // A suspend that came too late for the job has taken effect after it.
    resumeIf(paused && !stayPaused);
    pause = paused ? Duration.ofNanos(System.nanoTime() - pausedAt) : Duration.ZERO;
  }

  /// How long Varve has kept the guest paused.
  Duration pause() {
    return pause;
  }

  List<String> troubles() {
    return List.copyOf(troubles);
  }

  private void resumeIf(boolean needed) throws LibvirtException {
    if (needed && domain.state() == VmState.PAUSED) {
      domain.calls().resume();
    }
  }

  private void supervise(LibvirtDomain calls) {
    // libvirt resumes the guest shortly before the job ends, which is no reason for another pause.
    boolean mayPause = !paused;
    while (!ended) {
      long written = budget.file().toFile().length();
      // Before the file exists, libvirt would take the guest for one that is to stay paused.
      MemoryBudget.Action action =
          written == 0 ? MemoryBudget.Action.CONTINUE : budget.check(written);
      try {
        if (action == MemoryBudget.Action.CANCEL) {
          calls.migration().abort();
          cancelled = true;
        } else if (action == MemoryBudget.Action.PAUSE
            && mayPause
            && calls.state() == LibvirtState.RUNNING) {
          pausedAt = System.nanoTime();
          paused = true;
          calls.suspend();
          mayPause = false;
        }
      } catch (LibvirtException e) {
        troubles.add("The size of the saved memory could not be limited: " + e.getMessage() + ".");
      }
      LockSupport.parkNanos(MemoryBudget.INTERVAL.toNanos());
    }
  }

  /// Cancels the save of a client that has died. libvirt then deletes the file, and resumes the
  /// guest.
  ///
  /// @param args the URI, the domain's UUID and the memory file
  public static void main(String[] args) throws LibvirtException {
    try (LibvirtConnection connection = LibvirtConnection.open(args[0]);
        LibvirtDomain calls = connection.domainByUuid(args[1])) {
      // A later snapshot has another file.
      while (calls.takesSnapshot() && Files.exists(Path.of(args[2]))) {
        calls.migration().abort();
        LockSupport.parkNanos(WATCHDOG_INTERVAL.toNanos());
      }
    }
  }
}
