// SPDX-License-Identifier: Apache-2.0
package io.varve.backup;

import io.varve.backup.restic.Id;
import io.varve.backup.restic.Json;
import io.varve.backup.restic.LockOwners;
import io.varve.backup.restic.ResticRepository;
import io.varve.engine.StoreException;
import io.varve.engine.file.RecordFolder;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import org.jspecify.annotations.Nullable;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/// The backups that are being read. A hold is a second snapshot file for the backup's tree, so its
/// data survives a delete by any program, and `restic prune`.
///
/// That of a live restore lasts until it is released. That of any other reader ([ReadHolds]) is
/// abandoned if its process on this host has ended, or if this home finds its file unchanged
/// [#SIGHTINGS] times, [#SIGHTING_INTERVAL] apart. The reader's clock thus does not matter, and a
/// jump of this host's clock counts once.
///
/// @param cache the home's folder for the repository
record BackupHolds(ResticRepository repository, Path cache) {
  private static final int SIGHTINGS = 4;
  private static final Duration SIGHTING_INTERVAL = ReadHolds.REFRESH.multipliedBy(3);
  private static final String TAG = "varve-hold";

  /// @param restore the id of the live restore or of the reader
  /// @param backup with the id that it had when it was held
  /// @param reader see [LockOwners#describe]; null for a live restore
  record Hold(Id file, String restore, Backup backup, @Nullable JsonNode reader) {}

  private record Sightings(long count, Instant last) {}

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
                    Manifest.decode(hold.path("manifest")),
                    null,
                    null);
            holds.add(new Hold(id, Json.text(hold, "restore"), backup, hold.get("reader")));
          }
        },
        _ -> {});
    return holds;
  }

  List<Hold> of(UUID restore) {
    return list().stream().filter(hold -> hold.restore.equals(restore.toString())).toList();
  }

  /// Deletes the abandoned holds, and returns the others.
  List<Hold> active(Repository.Environment environment) {
    List<Hold> all = list();
    List<Hold> active = new ArrayList<>(all);
    RecordFolder seen = new RecordFolder(cache.resolve("holds"), "");
    try {
      for (Hold hold : all) {
        if (isAbandoned(hold, seen, environment)) {
          active.remove(hold);
          delete(hold, environment);
        }
      }
      for (String name : seen.names()) {
        if (all.stream().noneMatch(hold -> hold.file.toString().equals(name))) {
          seen.delete(name);
        }
      }
    } catch (IOException | StoreException e) {
      environment.warnings().accept("abandoned holds may remain: " + e.getMessage());
    }
    return active;
  }

  private void delete(Hold hold, Repository.Environment environment) {
    try {
      repository.delete(ResticRepository.SNAPSHOTS, hold.file);
    } catch (StoreException e) {
      environment
          .warnings()
          .accept(
              "the abandoned hold %s was not deleted: %s"
                  .formatted(hold.file.abbreviated(), e.reason()));
    }
  }

  private static boolean isAbandoned(
      Hold hold, RecordFolder seen, Repository.Environment environment) throws IOException {
    if (hold.reader == null) {
      return false;
    }
    LockOwners.Liveness liveness = LockOwners.liveness(hold.reader, environment.host());
    if (liveness != LockOwners.Liveness.UNKNOWN) {
      return liveness == LockOwners.Liveness.ENDED;
    }
    String name = hold.file.toString();
    Instant now = environment.clock().instant();
    Sightings before =
        Inventory.read(
            seen,
            name,
            json -> new Sightings(Json.number(json, "count", SIGHTINGS), Json.time(json, "last")));
    // After the clock has gone back, the count starts again.
    long count = before == null || now.isBefore(before.last) ? 0 : before.count;
    if (before == null
        || count == 0
        || (count < SIGHTINGS && !now.isBefore(before.last.plus(SIGHTING_INTERVAL)))) {
      count++;
      seen.write(name, Json.object().put("count", count).put("last", now.toString()).toString());
    }
    return count == SIGHTINGS;
  }

  /// The caller holds restic's shared lock.
  void add(Backup backup, UUID restore, String description, Instant now, String host) {
    ObjectNode json = encode(backup, restore.toString(), "/live-restore/" + restore, now, host);
    json.withArrayProperty("tags").add("restore:" + description);
    repository.write(ResticRepository.SNAPSHOTS, Json.bytes(json));
  }

  /// @param holder from [LockOwners#register]
  Id addForReader(Backup backup, String holder, String host) {
    String path = "/reader/%s/%s".formatted(holder, backup.shortId());
    ObjectNode json = encode(backup, holder, path, backup.time(), host);
    json.withObjectProperty(TAG).set("reader", LockOwners.describe(host, holder));
    return repository.write(ResticRepository.SNAPSHOTS, Json.bytes(json));
  }

  /// @param path `restic forget` groups by it, and keeps the newest snapshot of a group
  private static ObjectNode encode(
      Backup backup, String restore, String path, Instant time, String host) {
    ObjectNode json =
        Json.object()
            .put("time", time.toString())
            .put("tree", backup.tree())
            .put("hostname", host)
            .put("username", "varve");
    json.putArray("paths").add(path);
    json.putArray("tags").add(TAG);
    json.putObject(TAG)
        .put("restore", restore)
        .put("backup", backup.id())
        .set("manifest", backup.manifest().encode());
    return json;
  }
}
