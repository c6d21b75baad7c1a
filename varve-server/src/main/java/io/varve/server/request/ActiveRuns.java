// SPDX-License-Identifier: Apache-2.0
package io.varve.server.request;

import io.varve.api.ApiException;
import io.varve.api.Problem;
import io.varve.api.operation.OperationProgress;
import io.varve.api.operation.OperationStatus;
import io.varve.api.run.Run;
import io.varve.api.run.RunState;
import io.varve.api.run.RunVm;
import io.varve.ops.OperationContext;
import io.varve.ops.run.RunHistory;
import java.io.IOException;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/// Presents the active runs of other processes and callers as tracked requests.
final class ActiveRuns {
  private ActiveRuns() {}

  static List<OperationStatus> addTo(List<OperationStatus> tracked, OperationContext context)
      throws IOException {
    Set<String> ids = tracked.stream().map(OperationStatus::id).collect(Collectors.toSet());
    return Stream.concat(
            tracked.stream(),
            new RunHistory(context)
                .active().stream().filter(run -> !ids.contains(run.id())).map(ActiveRuns::status))
        .toList();
  }

  static OperationStatus require(String id, OperationContext context) throws IOException {
    return new RunHistory(context)
        .active().stream()
            .filter(run -> run.id().equals(id))
            .findFirst()
            .map(ActiveRuns::status)
            .orElseThrow(() ->
                new ApiException(
                    Problem.of(404, "operation-not-found", "there is no operation " + id, null)));
  }

  static OperationStatus cancel(String id, OperationContext context) throws IOException {
    return status(new RunHistory(context).cancel(require(id, context).id()));
  }

  private static OperationStatus status(Run run) {
    List<RunVm> running = run.vms().stream().filter(vm -> vm.state() == RunState.RUNNING).toList();
    List<OperationProgress> progress =
        running.stream().flatMap(vm -> Stream.ofNullable(vm.progress())).toList();
    return new OperationStatus(
        run.id(),
        List.of(run.operation()),
        run.state() == RunState.RUNNING
            ? OperationStatus.State.RUNNING
            : OperationStatus.State.STOPPING,
        running.stream().map(RunVm::name).collect(Collectors.joining(", ")),
        progress.stream().mapToLong(OperationProgress::doneBytes).sum(),
        progress.stream().mapToLong(OperationProgress::totalBytes).sum(),
        run.started(),
        null,
        null,
        null,
        null,
        List.of());
  }
}
