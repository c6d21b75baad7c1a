// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.sharing;

import io.varve.engine.Varve;
import io.varve.engine.shared.Owners;
import io.varve.ops.cluster.Cluster;
import io.varve.ops.cluster.ClusterView;
import java.io.Closeable;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;

/// What a server does for shared pools while it is in a cluster: it adds the cluster's pools, and
/// keeps the owners of their disks up to date.
public final class SharingService implements Closeable {

  private static final Duration PERIOD = Duration.ofSeconds(2);

  private final CountDownLatch closed = new CountDownLatch(1);
  private final List<Thread> threads = new ArrayList<>();
  private final Consumer<String> log;

  private SharingService(Consumer<String> log) {
    this.log = log;
  }

  /// @param varve the server's engine
  public static SharingService start(Cluster cluster, Varve varve, Consumer<String> log) {
    Owners owners = Owners.of(varve);
    owners.connect(new PeerCalls(cluster));
    PoolDirectory directory = new PoolDirectory(cluster, varve);
    SharingService service = new SharingService(log);
    service.repeat(
        "shared-pools",
        failures -> {
          ClusterView view = cluster.view();
          if (view.hasQuorum()) {
            directory.synchronize(view, failures);
          }
        });
    // Also without a quorum: the rows describe guests, which continue.
    service.repeat("owners", owners.monitor());
    return service;
  }

  /// Logs each failure once, for as long as it recurs.
  private void repeat(String name, Consumer<Consumer<String>> task) {
    Runnable loop =
        () -> {
          Set<String> logged = Set.of();
          do {
            Set<String> failures = new LinkedHashSet<>();
            try {
              task.accept(failures::add);
            } catch (RuntimeException e) {
              failures.add(name + ": " + e.getMessage());
            }
            Set<String> known = logged;
            failures.stream().filter(each -> !known.contains(each)).forEach(log);
            logged = failures;
          } while (!awaitClose());
        };
    threads.add(Thread.ofPlatform().daemon().name(name).start(loop));
  }

  private boolean awaitClose() {
    try {
      return closed.await(PERIOD.toMillis(), TimeUnit.MILLISECONDS);
    } catch (InterruptedException _) {
      Thread.currentThread().interrupt();
      return true;
    }
  }

  /// Waits briefly, because a hung pool must not keep the server from stopping.
  @Override
  public void close() {
    closed.countDown();
    try {
      for (Thread thread : threads) {
        thread.join(PERIOD);
      }
    } catch (InterruptedException _) {
      Thread.currentThread().interrupt();
    }
  }
}
