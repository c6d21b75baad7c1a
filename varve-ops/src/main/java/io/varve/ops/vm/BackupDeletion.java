// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.vm;

import io.varve.api.ApiException;
import io.varve.api.Permission;
import io.varve.api.vm.DeleteVmSnapshot;
import io.varve.api.vm.TimelineSource;
import io.varve.api.vm.VmDeletion;
import io.varve.api.vm.VmDeletionPreview;
import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.model.VmView;
import io.varve.ops.OperationContext;
import io.varve.ops.auth.Authorization;
import io.varve.ops.backup.BackupHandlers;
import io.varve.ops.disk.Deletions;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.stream.Collectors;

/// Deletes a state that exists only as backups, from each repository of its VM.
final class BackupDeletion {
  private final DeleteVmSnapshot request;
  private final OperationContext context;
  private final List<Timeline.Copy> copies;

  BackupDeletion(DeleteVmSnapshot request, OperationContext context) throws IOException {
    Deletions.refusePatterns(request.vm(), request.snapshot());
    Authorization.require(context.caller(), Permission.ADMINISTER, "a backup repository");
    Duration grace = Deletions.grace(request.grace());
    if (grace != null && !grace.isZero()) {
      throw ApiException.usage("a deleted backup cannot be recovered", "omit `grace`");
    }
    this.request = request;
    this.context = context;
    VmView vm = VmHandlers.audited(context.internals().rollbacks().inspect(request.vm()), context);
    Timeline timeline = new Timeline(context, vm, null);
    copies =
        timeline.copies(request.snapshot()).stream()
            .filter(each -> each.from().isRepository())
            .toList();
    if (copies.isEmpty()) {
      throw new NotFoundException(
          ProblemCode.SNAPSHOT_NOT_FOUND,
          "no repository has a backup " + label(),
          "List its backups: varve vm show " + vm.name());
    }
    for (TimelineSource source : timeline.result().destinations()) {
      if (source.problem() != null) {
        throw new RefusedException(
            ProblemCode.VM_REFUSED,
            "%s may have %s too: %s".formatted(source.to(), label(), source.problem()),
            "To delete it only where it was found: "
                + copies.stream()
                    .map(each ->
                        "varve backup delete %s %s@%s"
                            .formatted(each.from().name(), each.state().vm(), each.state().name()))
                    .collect(Collectors.joining("; ")));
      }
    }
  }

  private String label() {
    return request.vm() + "@" + request.snapshot();
  }

  private List<String> repositories() {
    return copies.stream().map(each -> each.from().toString()).toList();
  }

  VmDeletionPreview preview() {
    return new VmDeletionPreview(
        request.vm(),
        request.snapshot(),
        List.of(),
        List.of(),
        0,
        true,
        List.of(),
        true,
        false,
        0,
        repositories());
  }

  VmDeletion run() throws IOException {
    for (Timeline.Copy copy : copies) {
      BackupHandlers.deleteState(copy.from().name(), copy.state().id(), context);
    }
    return new VmDeletion(
        request.vm(),
        request.snapshot(),
        Deletions.finish(context, List.of(), false, List.of()),
        List.of(),
        null,
        List.of(),
        true,
        false,
        null,
        repositories());
  }
}
