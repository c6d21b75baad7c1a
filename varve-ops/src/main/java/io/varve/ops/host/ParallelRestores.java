// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.host;

import io.varve.engine.ProgressListener;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletionService;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorCompletionService;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.function.Consumer;

/// Runs the restores of several VMs at once, and reports their progress as one.
///
/// Related restores run one after another, so that the later ones share the data that the first has
/// copied and do not read it again.
final class ParallelRestores {
  /// Each has its own connection and repository index, and decodes in several threads.
  static final int MAX_RUNNING = 4;

  /// The phase in which the engine copies a snapshot.
  private static final String PHASE = "receive";

  /// @param keys restores with a common key are related
  /// @param bytes an estimate of the data that it copies
  record Restore(Set<Object> keys, long bytes, Consumer<ProgressListener> work) {}

  private record Lane(Set<Object> keys, Set<Restore> members) {}

  private final List<Restore> restores;
  private final ProgressListener listener;
  private long doneBytes;
  private long totalBytes;
  private volatile boolean cancelled;

  ParallelRestores(List<Restore> restores, ProgressListener listener) {
    this.restores = restores;
    this.listener = listener;
    this.totalBytes = restores.stream().mapToLong(Restore::bytes).sum();
  }

  /// An exception or an interrupt cancels all. No restore is running when this returns or throws.
  void run() {
    List<Lane> lanes = lanes();
    try (ExecutorService workers =
        Executors.newFixedThreadPool(MAX_RUNNING, Thread.ofPlatform().name("restore").factory())) {
      try {
        CompletionService<Boolean> results = new ExecutorCompletionService<>(workers);
        for (Lane lane : lanes) {
          var _ = results.submit(() -> run(lane), true);
        }
        lanes.forEach(_ -> awaitNext(results));
      } finally {
        cancelled = true;
        workers.shutdownNow();
      }
    }
  }

  private void run(Lane lane) {
    for (Restore each : restores) {
      if (lane.members.contains(each) && !cancelled) {
        Share share = new Share(each.bytes);
        each.work.accept(share);
        share.end();
      }
    }
  }

  private static void awaitNext(CompletionService<Boolean> results) {
    try {
      results.take().get();
    } catch (InterruptedException _) {
      Thread.currentThread().interrupt();
      throw new CancellationException("the restore was interrupted");
    } catch (ExecutionException e) {
      switch (e.getCause()) {
        case RuntimeException cause -> throw cause;
        case Error cause -> throw cause;
        case null, default -> throw new IllegalStateException(e);
      }
    }
  }

  private List<Lane> lanes() {
    List<Lane> lanes = new ArrayList<>();
    for (Restore each : restores) {
      Lane joined = new Lane(new HashSet<>(each.keys), new HashSet<>(Set.of(each)));
      for (Lane lane : List.copyOf(lanes)) {
        if (!Collections.disjoint(lane.keys, each.keys)) {
          lanes.remove(lane);
          joined.keys.addAll(lane.keys);
          joined.members.addAll(lane.members);
        }
      }
      lanes.add(joined);
    }
    return lanes;
  }

  /// Adds the progress of one restore to the whole, and corrects its estimate.
  private final class Share implements ProgressListener {
    private long expected;

    /// Within the snapshot that is being copied. Each one starts at zero.
    private long position;

    Share(long expected) {
      this.expected = expected;
    }

    @Override
    public void progress(String phase, long done, long total) {
      if (cancelled) {
        throw new CancellationException("the restore was cancelled");
      }
      synchronized (ParallelRestores.this) {
        if (phase.equals(PHASE)) {
          long added = done < position ? done : done - position;
          position = done == total ? 0 : done;
          doneBytes += added;
          totalBytes += Math.max(0, added - expected);
          expected = Math.max(0, expected - added);
        }
        listener.progress(PHASE, doneBytes, totalBytes);
      }
    }

    void end() {
      synchronized (ParallelRestores.this) {
        totalBytes -= expected;
      }
    }
  }
}
