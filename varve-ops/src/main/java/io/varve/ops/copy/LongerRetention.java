// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.copy;

import io.varve.engine.model.Keep;
import io.varve.engine.model.Schedule;
import io.varve.engine.replica.Destination;
import io.varve.engine.view.VmDirectory;
import io.varve.ops.OperationContext;
import io.varve.ops.peer.Destinations;
import io.varve.ops.retention.RetentionGate;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// A destination that keeps more than the policy of a VM asks for, because no command has named the
/// shorter retention.
public record LongerRetention(Destination to, Keep retention, Keep policy) {
  /// Those that this host knows of. It contacts no destination.
  ///
  /// @param ofVm the VM's schedule
  /// @param destinations those that the VM is replicated to as a whole
  public static List<LongerRetention> of(
      OperationContext context, Schedule ofVm, List<String> destinations, ReplicaRetention replicas)
      throws IOException {
    Keep policy = ofVm.history().limit();
    if (policy == null) {
      return List.of();
    }
    String vm = ofVm.subject().name();
    RetentionGate gate = new RetentionGate(context, vm);
    List<LongerRetention> found = new ArrayList<>();
    for (String each : destinations) {
      Destination to = Destinations.parse(each);
      Keep recorded = to.isRepository() ? gate.lastSeen(to) : ofReplicas(context, vm, to, replicas);
      Keep retention = gate.retention(to, recorded, policy);
      if (!retention.equals(policy)) {
        found.add(new LongerRetention(to, retention, policy));
      }
    }
    return found;
  }

  /// See [RetentionGate#notice].
  public static List<String> notices(
      OperationContext context, Schedule ofVm, List<String> destinations) throws IOException {
    if (ofVm.history().limit() == null) {
      return List.of();
    }
    String vm = ofVm.subject().name();
    RetentionGate gate = new RetentionGate(context, vm);
    ReplicaRetention replicas =
        new ReplicaRetention(context.varve(), context.internals().vmSchedules().stored(vm));
    return of(context, ofVm, destinations, replicas).stream()
        .flatMap(each -> gate.notice(each.to, each.retention, each.policy).stream())
        .toList();
  }

  /// Null if it is not known.
  private static @Nullable Keep ofReplicas(
      OperationContext context, String vm, Destination to, ReplicaRetention replicas) {
    if (!to.isLocalPool()) {
      return null;
    }
    ReplicaSchedules schedules = new ReplicaSchedules(context, vm, to);
    List<String> disks =
        context.internals().vmDirectory().find(vm).stream()
            .map(VmDirectory.Listing::disks)
            .flatMap(List::stream)
            .filter(schedules::hasReplica)
            .toList();
    Keep longest = disks.isEmpty() ? null : replicas.longest(disks, to);
    // The schedules of a pool that is away cannot be read.
    return Keep.NONE.equals(longest) && LocalDrive.absent(context, to).isPresent() ? null : longest;
  }

  public String describe() {
    return RetentionGate.describeLonger(to, retention, policy);
  }
}
