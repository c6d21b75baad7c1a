// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.run;

import io.varve.api.operation.OperationProgress;
import io.varve.api.run.RunMessage;
import io.varve.api.run.RunState;
import io.varve.api.run.RunVm;
import io.varve.api.vm.Consistency;
import java.time.Instant;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import org.jspecify.annotations.Nullable;

/// Collects the part of one VM in a run. Guarded by its [RunRecorder].
final class VmEntry {
  final String name;
  final List<String> pools;
  final Messages messages = new Messages();
  private final Set<String> destinations = new TreeSet<>();

  /// By disk, destination and snapshot.
  private final Map<List<String>, Long> stored = new HashMap<>();

  Instant started;
  Instant updated;
  @Nullable String snapshot;
  @Nullable Consistency consistency;
  @Nullable OperationProgress progress;
  boolean taken;
  boolean unchanged;

  /// Work is due or has begun, and has no result yet.
  boolean pending;

  /// Some work has begun.
  boolean begun;

  /// The number of threads that work on it.
  int workers;

  long readBytes;
  long mirroredBytes;

  /// Read by the running work, and not yet in [#readBytes].
  long readingBytes;

  VmEntry(String name, List<String> pools, Instant now) {
    this.name = name;
    this.pools = pools;
    this.started = now;
    this.updated = now;
  }

  void stored(String disk, String to, String sent, long bytes) {
    stored.put(List.of(disk, to, sent), bytes);
    destinations.add(to);
    snapshot = sent;
  }

  boolean hasResult() {
    return taken || unchanged || !destinations.isEmpty() || messages.has(RunMessage.Level.ERROR);
  }

  /// The state that its results so far give.
  RunState result() {
    return messages.has(RunMessage.Level.ERROR)
        ? RunState.FAILED
        : messages.has(RunMessage.Level.WARNING) ? RunState.WARNINGS : RunState.SUCCEEDED;
  }

  RunState state() {
    return workers > 0 ? RunState.RUNNING : pending ? RunState.WAITING : result();
  }

  /// @param textBudget see [Messages#within]
  RunVm view(RunState state, int textBudget) {
    return new RunVm(
        name,
        pools,
        state,
        started,
        state.isActive() ? null : updated,
        snapshot,
        taken,
        consistency,
        List.copyOf(destinations),
        readBytes + (state == RunState.RUNNING ? readingBytes : 0),
        mirroredBytes + stored.values().stream().mapToLong(Long::longValue).sum(),
        state == RunState.RUNNING ? progress : null,
        messages.within(textBudget));
  }
}
