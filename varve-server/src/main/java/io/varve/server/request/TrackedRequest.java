// SPDX-License-Identifier: Apache-2.0
package io.varve.server.request;

import io.varve.api.ApiException;
import io.varve.api.Observer;
import io.varve.api.Problem;
import io.varve.api.Response;
import io.varve.api.operation.OperationProgress;
import io.varve.api.operation.OperationStatus;
import io.varve.api.operation.OperationStatus.Failure;
import io.varve.api.operation.OperationStatus.State;
import io.varve.ops.json.ApiJson;
import java.io.InterruptedIOException;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/// The progress and outcome of one request. Thread-safe.
public final class TrackedRequest implements Observer {
  /// Beyond this, new progress replaces the last entry even if its phase differs.
  private static final int MAX_HISTORY = 1000;

  /// Added to the size of each outcome, so that a limit on bytes also limits their number.
  private static final int OVERHEAD_BYTES = 512;

  /// A progress report or a warning.
  public sealed interface Update {}

  public record Progressed(OperationProgress progress) implements Update {}

  public record Warned(String message) implements Update {}

  private final String owner;
  private final String digest;
  private final boolean stored;
  private final CountDownLatch ended = new CountDownLatch(1);
  private final List<Update> history = new ArrayList<>();
  private final List<String> warnings = new ArrayList<>();
  private OperationProgress progress = OperationProgress.NONE;
  private boolean cancelled;
  private long bytes;

  /// The status at the start until the request ends, and then the final one.
  private OperationStatus status;

  TrackedRequest(RequestRecord record, boolean stored) {
    this.owner = record.owner();
    this.digest = record.digest();
    this.status = record.status();
    this.stored = stored;
    if (status.ended() != null) {
      status.warnings().forEach(warning -> history.add(new Warned(warning)));
      end(status);
    }
  }

  public synchronized String id() {
    return status.id();
  }

  String owner() {
    return owner;
  }

  String digest() {
    return digest;
  }

  boolean isStored() {
    return stored;
  }

  @Override
  public synchronized void progress(String phase, long doneBytes, long totalBytes) {
    if (cancelled) {
      throw new CancellationException();
    }
    progress = new OperationProgress(phase, doneBytes, totalBytes);
    if (!history.isEmpty()
        && history.getLast() instanceof Progressed(OperationProgress last)
        && (last.phase().equals(phase) || history.size() >= MAX_HISTORY)) {
      history.removeLast();
    }
    history.add(new Progressed(progress));
  }

  @Override
  public synchronized void warning(String message) {
    warnings.add(message);
    history.add(new Warned(message));
  }

  /// The updates from this index on. Only the last one can still be replaced.
  public synchronized List<Update> history(int from) {
    return List.copyOf(history.subList(from, history.size()));
  }

  /// Makes the request stop at its next progress report.
  public synchronized void cancel() {
    cancelled = true;
  }

  synchronized boolean isCancelled() {
    return cancelled;
  }

  public synchronized OperationStatus status() {
    return status.ended() != null
        ? status
        : status(cancelled ? State.STOPPING : State.RUNNING, null, null, null);
  }

  /// The current status with another state. Does not change the request.
  synchronized OperationStatus status(
      State state, @Nullable Instant end, @Nullable Object result, @Nullable Problem problem) {
    return new OperationStatus(
        status.id(),
        status.command(),
        state,
        progress.phase(),
        progress.doneBytes(),
        progress.totalBytes(),
        status.started(),
        end,
        result,
        problem == null || state == State.DONE ? null : Failure.of(problem),
        problem == null || state != State.DONE ? null : Failure.of(problem),
        List.copyOf(warnings));
  }

  synchronized void end(OperationStatus outcome) {
    status = outcome;
    try {
      bytes = (long) OVERHEAD_BYTES + ApiJson.compact(outcome).length();
    } finally {
      ended.countDown();
    }
  }

  /// The size of the outcome as JSON; 0 until the request has ended.
  synchronized long bytes() {
    return bytes;
  }

  synchronized OperationStatus statusWithoutResult() {
    OperationStatus all = status();
    return new OperationStatus(
        all.id(),
        all.command(),
        all.state(),
        all.phase(),
        all.doneBytes(),
        all.totalBytes(),
        all.started(),
        all.ended(),
        null,
        all.problem(),
        all.failedPart(),
        all.warnings());
  }

  boolean hasEnded() {
    return ended.getCount() == 0;
  }

  /// Returns true as soon as the request has ended, or false after the timeout.
  public boolean awaitEnd(Duration timeout) throws InterruptedIOException {
    try {
      return ended.await(timeout.toMillis(), TimeUnit.MILLISECONDS);
    } catch (InterruptedException _) {
      Thread.currentThread().interrupt();
      throw new InterruptedIOException();
    }
  }

  public void awaitEnd() throws InterruptedIOException {
    awaitEnd(Duration.ofMillis(Long.MAX_VALUE));
  }

  /// Waits for the end, and returns the result.
  ///
  /// @throws ApiException if the request has failed
  public Response<Object> response() throws InterruptedIOException {
    awaitEnd();
    OperationStatus outcome = status();
    if (outcome.problem() != null) {
      throw new ApiException(outcome.problem().toProblem());
    }
    return new Response<>(Objects.requireNonNull(outcome.result()), outcome.warnings());
  }
}
