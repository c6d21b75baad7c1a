// SPDX-License-Identifier: Apache-2.0
package io.varve.backup;

import io.varve.backup.restic.Id;
import io.varve.backup.restic.Json;
import io.varve.backup.restic.ResticRepository;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/// The backups that live restores read. A hold is a second snapshot file for the backup's tree, so
/// its data survives a delete by any program, and `restic prune`.
record BackupHolds(ResticRepository repository) {
  private static final String TAG = "varve-hold";

  /// @param backup with the id that it had when it was held
  record Hold(Id file, String restore, Backup backup) {}

  /// Leaves out damaged snapshot files, which [BackupList] reports.
  List<Hold> list() {
    List<Hold> holds = new ArrayList<>();
    repository.readAll(
        ResticRepository.SNAPSHOTS,
        repository.list(ResticRepository.SNAPSHOTS),
        (id, file) -> {
          JsonNode json = Json.MAPPER.readTree(file);
          JsonNode hold = json.path(TAG);
          if (hold.isObject()) {
            Backup backup =
                new Backup(
                    Id.parse(Json.text(hold, "backup")).toString(),
                    Json.time(json, "time"),
                    Id.parse(Json.text(json, "tree")).toString(),
                    Manifest.decode(hold.path("manifest")));
            holds.add(new Hold(id, Json.text(hold, "restore"), backup));
          }
        },
        _ -> {});
    return holds;
  }

  List<Hold> of(UUID restore) {
    return list().stream().filter(hold -> hold.restore.equals(restore.toString())).toList();
  }

  /// The caller holds restic's shared lock.
  void add(Backup backup, UUID restore, String description, Instant now, String host) {
    ObjectNode json =
        Json.object()
            .put("time", now.toString())
            .put("tree", backup.tree())
            .put("hostname", host)
            .put("username", "varve");
    // `restic forget` groups by path, and keeps the newest snapshot of a group.
    json.putArray("paths").add("/live-restore/" + restore);
    json.putArray("tags").add(TAG).add("restore:" + description);
    json.putObject(TAG)
        .put("restore", restore.toString())
        .put("backup", backup.id())
        .set("manifest", backup.manifest().encode());
    repository.write(ResticRepository.SNAPSHOTS, Json.bytes(json));
  }
}
