// SPDX-License-Identifier: Apache-2.0
package io.varve.server;

import io.varve.engine.Varve;
import io.varve.server.disk.DiskService;
import java.io.IOException;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;

/// The server's background threads: jobs, checksums, revocations, and the recovery of disks and
/// guests.
final class Upkeep {
  private static final Duration PERIOD = Duration.ofSeconds(2);
  private static final Duration REVOCATION_PERIOD = Duration.ofMillis(500);

  /// How long the start waits for awaited disks to open. Another process may hold one for long.
  private static final Duration MAX_START = Duration.ofSeconds(3);

  private final CountDownLatch ending = new CountDownLatch(1);
  private final CompletableFuture<Boolean> started = new CompletableFuture<>();
  private final ChecksumWorker checksums;
  private final DiskService disks;
  private final Consumer<String> log;
  private final Thread jobs = Thread.ofPlatform().daemon().name("jobs").unstarted(this::runJobs);
  private final Thread guests =
      Thread.ofPlatform().daemon().name("guests").unstarted(this::recoverGuests);

  private Upkeep(Varve varve, DiskService disks, Consumer<String> log) {
    this.checksums = new ChecksumWorker(varve, log);
    this.disks = disks;
    this.log = log;
  }

  static Upkeep start(Varve varve, DiskService disks, Consumer<String> log) {
    Upkeep upkeep = new Upkeep(varve, disks, log);
    upkeep.checksums.start();
    Thread.ofPlatform()
        .daemon()
        .name("attachments")
        .start(() -> upkeep.every(REVOCATION_PERIOD, disks::pollRevocations));
    upkeep.guests.start();
    upkeep.jobs.start();
    upkeep.started.completeOnTimeout(false, MAX_START.toMillis(), TimeUnit.MILLISECONDS).join();
    return upkeep;
  }

  private void recoverGuests() {
    attempt(disks::reconcile);
    started.complete(true);
    attempt(disks::removeOrphanedLogs);
    every(
        PERIOD,
        () -> {
          attempt(disks::finishReverts);
          attempt(disks::reconcile);
          attempt(disks::resumePaused);
          disks.thawAbandoned();
        });
  }

  private void runJobs() {
    every(PERIOD, () -> disks.runJobs(log, () -> ending.getCount() == 0));
  }

  private interface Work {
    void run() throws IOException;
  }

  private void attempt(Work work) {
    try {
      work.run();
    } catch (IOException | RuntimeException e) {
      log.accept("upkeep: " + e);
    }
  }

  private void every(Duration period, Work work) {
    try {
      while (!ending.await(period.toMillis(), TimeUnit.MILLISECONDS)) {
        attempt(work);
      }
    } catch (InterruptedException _) {
      Thread.currentThread().interrupt();
    }
  }

  /// Returns when no job is running.
  void end() {
    ending.countDown();
    checksums.end();
    try {
      jobs.join();
      // A hanging monitor must not keep the server from flushing.
      guests.join(PERIOD.toMillis());
    } catch (InterruptedException _) {
      Thread.currentThread().interrupt();
    }
  }
}
