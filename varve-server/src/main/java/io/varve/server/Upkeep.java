// SPDX-License-Identifier: Apache-2.0
package io.varve.server;

import io.varve.server.disk.ExportPlaces;
import io.varve.server.disk.GuestReverts;
import io.varve.server.disk.ServedDisks;
import java.io.IOException;
import java.time.Duration;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;

/// What the server does without being asked: it runs the jobs that wait on layers of served disks,
/// resets, resumes or thaws guests that a killed program has left.
final class Upkeep {
  private static final Duration JOBS = Duration.ofSeconds(2);
  private static final Duration ALIVE = Duration.ofMillis(250);

  private final CountDownLatch ending = new CountDownLatch(1);

  /// For the disks of guests that may come back. A verb of another program, may hold one for long.
  private static final Duration LONGEST_START = Duration.ofSeconds(3);

  private final CompletableFuture<Boolean> begun = new CompletableFuture<>();
  private final ServedDisks disks;
  private final ExportPlaces places;
  private final GuestReverts reverts;
  private final RunningVerbs verbs;
  private final ServeOptions options;
  private final Thread jobs = Thread.ofPlatform().daemon().name("jobs").unstarted(this::runJobs);
  private final Thread guests =
      Thread.ofPlatform().daemon().name("guests").unstarted(this::seeToGuests);

  private Upkeep(
      ServedDisks disks,
      ExportPlaces places,
      GuestReverts reverts,
      RunningVerbs verbs,
      ServeOptions options) {
    this.disks = disks;
    this.places = places;
    this.reverts = reverts;
    this.verbs = verbs;
    this.options = options;
  }

  static Upkeep start(
      ServedDisks disks,
      ExportPlaces places,
      GuestReverts reverts,
      RunningVerbs verbs,
      ServeOptions options) {
    Upkeep upkeep = new Upkeep(disks, places, reverts, verbs, options);
    Thread.ofPlatform().daemon().name("alive").start(() -> upkeep.each(ALIVE, disks::forgetAbsent));
    upkeep.guests.start();
    upkeep.jobs.start();
    upkeep.begun.completeOnTimeout(false, LONGEST_START.toMillis(), TimeUnit.MILLISECONDS).join();
    return upkeep;
  }

  private void seeToGuests() {
    attempt(disks::keepPlaces);
    begun.complete(true);
    each(
        JOBS,
        () -> {
          attempt(places::watchFormerClients);
          attempt(() -> reverts.finishLeft(options.log()));
          attempt(disks::keepPlaces);
          attempt(() -> reverts.resumePaused(options.log()));
          reverts.thawLeft(options.log());
        });
  }

  private void runJobs() {
    // A job goes on with the next run.
    verbs.listen((_, _, _) -> {
      if (ending.getCount() == 0) {
        throw new CancellationException();
      }
    });
    each(JOBS, () -> disks.runJobs(options.log()));
  }

  private interface Work {
    void run() throws IOException;
  }

  private void attempt(Work work) {
    try {
      work.run();
    } catch (IOException | RuntimeException e) {
      options.log().accept("upkeep: " + e);
    }
  }

  private void each(Duration pause, Work work) {
    try {
      while (!ending.await(pause.toMillis(), TimeUnit.MILLISECONDS)) {
        attempt(work);
      }
    } catch (InterruptedException _) {
      // Nobody does that.
    }
  }

  /// Returns when no job runs any more.
  void end() {
    ending.countDown();
    try {
      jobs.join();
      // A monitor that hangs must not keep the server from flushing.
      guests.join(JOBS.toMillis());
    } catch (InterruptedException _) {
      Thread.currentThread().interrupt();
    }
  }
}
