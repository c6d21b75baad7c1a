// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.vm;

import io.varve.api.ApiException;
import io.varve.api.Problem;
import io.varve.api.vm.DeleteVm;
import io.varve.api.vm.VmDeletion;
import io.varve.engine.CancelledException;
import io.varve.engine.VarveException;
import io.varve.engine.model.EventSubject;
import io.varve.engine.model.FailureCause;
import io.varve.engine.model.UpkeepEvent;
import io.varve.engine.view.VmDirectory;
import io.varve.ops.OperationContext;
import io.varve.ops.Problems;
import io.varve.ops.sharing.OwnerHosts;
import java.io.IOException;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/// The part of upkeep that deletes expired clones, and the snapshots that no clone needs any more.
public record CloneExpiry(OperationContext context, Consumer<UpkeepEvent> events) {

  /// @param pool null for all
  public void run(@Nullable String pool, boolean dryRun) throws IOException {
    if (!dryRun) {
      // A clone whose command was killed gets its expiry now, or is removed.
      context.varve().vms().recover();
    }
    for (String vm :
        context.varve().vms().lifecycle().origins().entrySet().stream()
            .filter(each -> isDue(each.getValue().expires()))
            .map(Map.Entry::getKey)
            .toList()) {
      try {
        if ((pool == null || context.internals().poolsOfVm(vm).contains(pool)) && isHere(vm)) {
          expire(vm, dryRun);
        }
      } catch (CancelledException e) {
        throw e;
      } catch (VarveException | ApiException e) {
        Problem problem = Problems.of(e);
        events.accept(
            UpkeepEvent.failed(
                EventSubject.vm(vm),
                FailureCause.of(FailureCause.Step.RETENTION, problem.code()),
                "the clone has expired, and was not deleted: " + problem.detail(),
                "%s To keep it: varve vm set %s --expires never"
                    .formatted(Objects.requireNonNullElse(problem.cure(), ""), vm)
                    .strip()));
      }
    }
    if (!dryRun) {
      VmCloneHandlers.deleteUnusedSnapshots(context);
    }
  }

  private boolean isDue(@Nullable Instant expires) {
    return expires != null && !expires.isAfter(context.clock().instant());
  }

  /// Each host of a shared pool deletes the clones that it runs.
  private boolean isHere(String vm) {
    List<String> disks =
        context
            .internals()
            .vmDirectory()
            .find(vm)
            .map(VmDirectory.Listing::disks)
            .orElse(List.of());
    return context.internals().vmDirectory().guest(vm).isPresent()
        && !OwnerHosts.of(context).isElsewhere(disks);
  }

  private void expire(String vm, boolean dryRun) throws IOException {
    List<String> added = context.internals().cloneUpkeep().addedDisks(vm);
    if (!added.isEmpty()) {
      throw ApiException.usage(
          "it has got a disk since it was cloned: " + String.join(", ", added),
          "Detach that disk, or delete it too: varve vm delete %s --force.".formatted(vm));
    }
    List<String> protection = context.internals().vmDirectory().protection(vm, List.of());
    if (!protection.isEmpty()) {
      throw ApiException.usage(
          "it is protected: " + String.join(", ", protection),
          "Delete it yourself: varve vm delete %s --force.".formatted(vm));
    }
    // Deleting the clones before it may have taken long enough for its expiry to change.
    if (!dryRun && !isDue(context.internals().cloneUpkeep().expiry(vm).orElse(null))) {
      return;
    }
    String text = "would delete the expired clone";
    if (!dryRun) {
      VmDeletion done =
          VmHandlers.delete(new DeleteVm(vm, null, true, false, true), context, (_, _) -> {});
      text =
          "deleted the expired clone"
              + (done.recoverableUntil() == null ? "" : "; to recover it: varve vm define " + vm);
    }
    events.accept(
        new UpkeepEvent(
            UpkeepEvent.Kind.EXPIRED, EventSubject.vm(vm), List.of(), text, "", 0, List.of()));
  }
}
