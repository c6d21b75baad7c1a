// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.protection;

import io.varve.backup.Backup;
import io.varve.backup.BackupExpiry;
import io.varve.backup.Inventory;
import io.varve.backup.Repository;
import io.varve.engine.model.Keep;
import io.varve.engine.replica.Destination;
import io.varve.engine.view.VmSchedules;
import io.varve.ops.peer.Destinations;
import io.varve.ops.repository.RepositoryAccess;
import io.varve.ops.retention.BackupForecast;
import io.varve.ops.retention.RetentionGate;
import java.io.IOException;
import java.time.ZoneId;
import java.util.List;
import java.util.Objects;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// What a plan needs to know about a VM's backups in one repository.
///
/// @param recorded their retention; null if there never was a backup
/// @param retention the one that they will have; null without a policy
/// @param expiry what that deletes
record StoredBackups(@Nullable Keep recorded, @Nullable Keep retention, VmSchedules.Expiry expiry) {
  static StoredBackups read(RetentionGate gate, Destination to, @Nullable Keep policy)
      throws IOException {
    UUID id = gate.context().internals().vmDirectory().id(gate.vm()).orElse(null);
    if (id == null) {
      return new StoredBackups(null, policy, VmSchedules.Expiry.NONE);
    }
    try (Repository repository =
        RepositoryAccess.open(gate.context(), Destinations.repository(to), null)) {
      List<Backup> history = repository.list().of(id);
      Inventory.Rule rule = repository.rule(id, history);
      Keep recorded = rule == null ? null : Objects.requireNonNullElse(rule.keep(), Keep.NONE);
      Keep retention = policy == null ? null : gate.retention(to, recorded, policy);
      Keep applied = Objects.requireNonNullElse(retention, Keep.NONE);
      BackupExpiry expiry =
          new BackupExpiry(
              applied,
              gate.safeguards(to),
              ZoneId.systemDefault(),
              gate.countsEachBackup(to, recorded, applied));
      return new StoredBackups(recorded, retention, BackupForecast.of(repository, history, expiry));
    }
  }
}
