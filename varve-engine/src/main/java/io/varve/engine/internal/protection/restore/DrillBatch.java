// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.restore;

import io.varve.engine.VarveException;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.model.VmCloneChange;
import io.varve.engine.recovery.Drill;
import io.varve.engine.recovery.Verifications;
import io.varve.engine.vm.BootTest;
import io.varve.engine.vm.VmFile;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/// Boots the restored VMs of one batch at the same time, each on its own thread.
final class DrillBatch {
  private static final long POLL_MILLIS = 200;

  private final Context context;
  private final int number;
  private final @Nullable String network;
  private final List<Guest> guests;
  private final CountDownLatch undecided;
  private volatile boolean cancelled;

  /// @param vm its name at the source
  /// @param test of its temporary disks
  record Guest(
      String vm,
      Drill.Restored restored,
      Verifications.Spec test,
      BootableSnapshot snapshot,
      long memoryBytes) {}

  DrillBatch(Context context, int number, @Nullable String network, List<Guest> guests) {
    this.context = context;
    this.number = number;
    this.network = network;
    this.guests = guests;
    this.undecided = new CountDownLatch(guests.size());
  }

  /// Returns when all guests have been stopped.
  List<Drill.Result> boot() {
    List<CompletableFuture<Drill.Result>> results = new ArrayList<>();
    try (ExecutorService threads =
        Executors.newThreadPerTaskExecutor(Thread.ofPlatform().name("drill").factory())) {
      try {
        guests.forEach(
            guest -> results.add(CompletableFuture.supplyAsync(new Member(guest)::boot, threads)));
        while (!undecided.await(POLL_MILLIS, TimeUnit.MILLISECONDS)) {
          context.config().progress().progress("booting batch " + number, 0, 0);
        }
      } catch (InterruptedException _) {
        Thread.currentThread().interrupt();
        throw new CancellationException("the thread was interrupted");
      } finally {
        cancelled = undecided.getCount() > 0;
      }
    }
    return results.stream().map(CompletableFuture::join).toList();
  }

  private final class Member implements BootTest.Batch {
    private final Guest guest;
    private final long start = System.nanoTime();
    private @Nullable Duration duration;

    Member(Guest guest) {
      this.guest = guest;
    }

    Drill.Result boot() {
      try {
        BootTest.Result booted =
            Problems.guard(() ->
                new TemporaryClone(context, guest.snapshot, guest.test)
                    .boot(
                        VerificationsImpl.libvirt(guest.test),
                        VerificationsImpl.pattern(guest.test),
                        this));
        List<String> unused =
            guest.snapshot.state().files().stream()
                .map(VmFile::name)
                .filter(file ->
                    booted.changes().stream().anyMatch(each -> StoredMachine.loses(each, file)))
                .toList();
        if (booted.inconclusive()) {
          return result(
              Drill.Outcome.NOT_TESTED,
              "its definition has no guest agent, so it cannot signal its boot",
              "Add a guest agent to it, or give --pattern with a text from its serial console.",
              booted.changes());
        }
        return booted.passed() && !unused.isEmpty()
            ? result(
                false,
                "it booted only without its " + String.join(", ", unused),
                "Install the firmware that it had, or restore it with --allow-damage.",
                booted.changes())
            : result(booted.passed(), booted.detail(), "", booted.changes());
      } catch (VarveException e) {
        return result(false, e.reason(), e.cure(), List.of());
      } catch (IOException e) {
        return result(false, Problems.of(e).reason(), Problems.of(e).cure(), List.of());
      } finally {
        decided();
      }
    }

    private Drill.Result result(
        boolean passed, String detail, String cure, List<VmCloneChange> changes) {
      return result(
          passed ? Drill.Outcome.BOOTED : Drill.Outcome.NOT_BOOTED, detail, cure, changes);
    }

    private Drill.Result result(
        Drill.Outcome outcome, String detail, String cure, List<VmCloneChange> changes) {
      decided();
      return new Drill.Result(
          guest.vm,
          outcome,
          guest.restored,
          new Drill.Boot(number, Objects.requireNonNull(duration), changes),
          detail,
          cure);
    }

    @Override
    public @Nullable String network() {
      return network;
    }

    @Override
    public void decided() {
      if (duration == null) {
        duration = Duration.ofNanos(System.nanoTime() - start);
        undecided.countDown();
      }
    }

    @Override
    public boolean isComplete() {
      return undecided.getCount() == 0;
    }

    @Override
    public void requireWanted() {
      if (cancelled) {
        throw new CancellationException("the drill was cancelled");
      }
    }
  }
}
