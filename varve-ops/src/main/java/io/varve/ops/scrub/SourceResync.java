// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.scrub;

import io.varve.engine.DiskAddress;
import io.varve.engine.ProblemCode;
import io.varve.engine.StoreException;
import io.varve.engine.integrity.Damage;
import io.varve.engine.integrity.Integrity;
import io.varve.engine.integrity.RepairResult;
import io.varve.engine.integrity.ScrubSpec;
import io.varve.engine.replica.Destination;
import io.varve.engine.replica.ReplicaDisk;
import io.varve.engine.replica.ReplicaInventory;
import io.varve.engine.replica.ReplicaReader;
import io.varve.engine.replica.ReplicaSnapshot;
import io.varve.engine.replica.ReplicaState;
import io.varve.engine.replica.SnapshotContent;
import io.varve.ops.OperationContext;
import io.varve.ops.peer.ReplicaLinks;
import java.io.IOException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;

/// Makes received snapshots equal to their originals, even if they match their own checksums. An
/// earlier version computed those from whatever the replica held.
final class SourceResync {
  private final OperationContext context;
  private final ScrubSpec spec;
  private final Destination from;
  private final Integrity integrity;

  SourceResync(OperationContext context, ScrubSpec spec, Destination from) {
    this.context = context;
    this.spec = spec;
    this.from = from;
    this.integrity = context.internals().integrity();
  }

  /// @param earlier the outcome of the ordinary repair, which comes first
  RepairResult run(RepairResult earlier) {
    List<Damage> repaired = new ArrayList<>(earlier.repaired());
    try (ReplicaReader here = context.internals().replicas().open(spec.pool());
        ReplicaReader there = ReplicaLinks.readOriginals(context, from);
        ReplicaBlocks blocks =
            new ReplicaBlocks(context, List.of(new ReplicaBlocks.Place(from, true)))) {
      ReplicaInventory replicas = here.list();
      ReplicaInventory originals = there.list();
      Map<UUID, Original> byId = byId(originals);
      for (ReplicaDisk disk : replicas.disks()) {
        for (ReplicaSnapshot copy : disk.snapshots()) {
          Original original = byId.get(copy.origin());
          if (original == null || (spec.disk() != null && !disk.name().equals(spec.disk()))) {
            continue;
          }
          replicas
              .stateOf(copy.id())
              .filter(state ->
                  state.disks().getFirst().snapshot().equals(copy.id()) && spec.disk() == null)
              .ifPresent(state ->
                  originals
                      .stateOf(original.snapshot)
                      .ifPresent(theirs -> adopt(state, there, theirs)));
          // Parents come first, and their repair may make their children equal too.
          if (adopt(here, disk, copy, there, original)) {
            repaired.addAll(integrity.repair(spec, blocks).repaired());
          }
        }
      }
      RepairResult last = integrity.repair(spec, blocks);
      repaired.addAll(last.repaired());
      return new RepairResult(repaired, last.remaining(), last.obstacles());
    } catch (IOException e) {
      throw new StoreException(
          ProblemCode.IO_ERROR,
          "%s cannot be read: %s".formatted(from, e.getMessage()),
          "Check VARVE_SSH_READ.",
          e);
    }
  }

  private record Original(String disk, UUID snapshot) {}

  private static Map<UUID, Original> byId(ReplicaInventory originals) {
    Map<UUID, Original> byId = new HashMap<>();
    for (ReplicaDisk disk : originals.disks()) {
      for (ReplicaSnapshot each : disk.snapshots()) {
        byId.putIfAbsent(each.origin(), new Original(disk.name(), each.id()));
        byId.put(each.id(), new Original(disk.name(), each.id()));
      }
    }
    return byId;
  }

  /// Returns false if they are equal.
  private boolean adopt(
      ReplicaReader here,
      ReplicaDisk disk,
      ReplicaSnapshot copy,
      ReplicaReader there,
      Original original) {
    try (SnapshotContent theirs = there.open(original.disk, original.snapshot)) {
      try (SnapshotContent own = here.open(disk.name(), copy.id())) {
        if (own.digest().equals(theirs.digest())) {
          return false;
        }
      }
      integrity.adopt(DiskAddress.disk(spec.pool(), disk.name()).at(copy.name()), theirs);
      return true;
    }
  }

  private void adopt(ReplicaState own, ReplicaReader there, ReplicaState theirs) {
    own.files().keySet().stream()
        .filter(theirs.files()::containsKey)
        .forEach(file ->
            integrity.adopt(spec.pool(), own.id(), file, there.checksum(theirs.id(), file)));
  }
}
