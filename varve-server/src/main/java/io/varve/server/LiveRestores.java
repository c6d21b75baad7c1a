// SPDX-License-Identifier: Apache-2.0
package io.varve.server;

import io.varve.api.ApiException;
import io.varve.api.Channel;
import io.varve.api.Client;
import io.varve.api.Observer;
import io.varve.api.recovery.RestoreOperations;
import io.varve.api.recovery.RestoreRequest;
import io.varve.engine.Varve;
import io.varve.engine.recovery.Restores;
import io.varve.engine.view.Internals;
import io.varve.ops.auth.Caller;
import io.varve.ops.dispatch.Dispatcher;
import io.varve.server.runtime.PeriodicTasks;
import io.varve.server.runtime.ServerLog;
import java.io.Closeable;
import java.time.Duration;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;

/// Continues live restores whose process has ended, because their guests are waiting.
final class LiveRestores implements Closeable {
  private static final Duration POLL = Duration.ofSeconds(5);

  /// Keeps a restore that cannot succeed from flooding the logs.
  private static final Duration AFTER_FAILURE = Duration.ofSeconds(30);

  private final Varve varve;
  private final PeriodicTasks.Group tasks;
  private final Dispatcher dispatcher;
  private final ServerLog log;
  private final ExecutorService threads =
      Executors.newCachedThreadPool(Thread.ofPlatform().daemon().name("live-restore").factory());
  private final Set<RestoreRequest> taken = ConcurrentHashMap.newKeySet();

  LiveRestores(Varve varve, Dispatcher dispatcher, PeriodicTasks.Group tasks, ServerLog log) {
    this.tasks = tasks;
    this.varve = varve;
    this.dispatcher = dispatcher;
    this.log = log;
  }

  void start() {
    tasks.start("live-restores", POLL, _ -> resumeAll());
  }

  private void resumeAll() {
    for (Restores.Pending each : Internals.of(varve).restores().interrupted()) {
      RestoreRequest request = new RestoreRequest(each.name(), each.pool());
      if (each.live() && taken.add(request)) {
        threads.execute(() -> resume(request));
      }
    }
  }

  private void resume(RestoreRequest request) {
    String name = request.name();
    log.info("continuing the live restore of VM " + name);
    try (Client client = dispatcher.client(Caller.trusted("varve serve", Channel.SOCKET))) {
      client
          .call(RestoreOperations.RESUME, request, Observer.NONE)
          .warnings()
          .forEach(log::warning);
      log.info("restored VM " + name);
    } catch (ApiException e) {
      log.error("the live restore of VM %s stopped: %s".formatted(name, e.getMessage()));
      pause(AFTER_FAILURE);
    } finally {
      taken.remove(request);
    }
  }

  private static void pause(Duration time) {
    try {
      Thread.sleep(time);
    } catch (InterruptedException _) {
      Thread.currentThread().interrupt();
    }
  }

  @Override
  public void close() {
    tasks.stop();
    threads.shutdownNow();
    try {
      // A restore may be blocked on its source. It is safe to abandon at any point.
      threads.awaitTermination(POLL.toSeconds(), TimeUnit.SECONDS);
    } catch (InterruptedException _) {
      Thread.currentThread().interrupt();
    }
  }
}
