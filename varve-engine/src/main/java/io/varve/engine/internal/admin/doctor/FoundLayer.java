// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.admin.doctor;

import io.varve.engine.catalog.LayerRow;
import io.varve.engine.model.NodeRole;
import io.varve.image.qcow2.InternalSnapshot;
import io.varve.image.qcow2.format.VarveIdentity;
import java.nio.file.Path;
import java.util.List;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// The information that a rescan read from one layer file.
///
/// @param spelled the file name to store in the metadata
/// @param size the virtual size in bytes
/// @param empty true if it maps no clusters
public record FoundLayer(
    Path file,
    String spelled,
    VarveIdentity identity,
    long size,
    boolean empty,
    List<InternalSnapshot> compute) {
  UUID id() {
    return identity.layerId();
  }

  @Nullable UUID parent() {
    return identity.parentId();
  }

  UUID disk() {
    return identity.diskId();
  }

  VarveIdentity.Role role() {
    return identity.role();
  }

  /// True if it takes writes, or would after its disk is undeleted.
  boolean isUnfrozen() {
    return role() == VarveIdentity.Role.ACTIVE
        || (role() == VarveIdentity.Role.DELETED
            && identity.snapshotName() == null
            && identity.snapshotId() == null);
  }

  LayerRow row(UUID pool, UUID family) {
    return new LayerRow(
        id(),
        pool,
        family,
        disk(),
        parent(),
        NodeRole.valueOf(role().name()),
        spelled,
        identity.createdEpochMillis(),
        identity.frozenEpochMillis(),
        0);
  }

  FoundLayer with(VarveIdentity changed) {
    return new FoundLayer(file, spelled, changed, size, empty, compute);
  }
}
