// SPDX-License-Identifier: Apache-2.0
package io.varve.backup;

import io.varve.backup.restic.Json;
import io.varve.engine.model.Consistency;
import io.varve.engine.model.Keep;
import io.varve.engine.model.Schedule;
import io.varve.engine.replica.BackupTarget;
import io.varve.engine.replica.ReplicaSnapshot;
import io.varve.engine.replica.ReplicaState;
import io.varve.engine.replica.Replicas;
import io.varve.engine.text.Names;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;
import java.util.UUID;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/// Describes one backup. It is stored as [#FILE] in the backup's tree, and repeated in its snapshot
/// file so that a listing needs no index.
///
/// @param name of the VM or the disk
/// @param source the permanent id of the VM or the disk
/// @param sequence orders the backups of one source, whatever the clock did
/// @param keep the retention of that source's backups; null keeps all
/// @param scheduled a schedule took the snapshot, so only other such backups expire this one
/// @param automatic Varve took the snapshot and named it
/// @param state null for a disk without a VM
/// @param settings see [Replicas.Settings]; null if none were stored
/// @param expires see [BackupTarget.Source#expires]
public record Manifest(
    String name,
    UUID source,
    long sequence,
    @Nullable Keep keep,
    boolean scheduled,
    boolean automatic,
    List<Disk> disks,
    @Nullable ReplicaState state,
    @Nullable String settings,
    @Nullable Instant expires) {
  static final String FILE = "varve.json";

  /// The sequence of a [Backup#isSaved] state. Earlier releases take it for the oldest backup.
  static final long SAVED = 0;

  private static final int FORMAT = 1;
  private static final Pattern DEVICE = Pattern.compile("\\w[\\w-]{0,63}");
  private static final Pattern TRANSFER_NAME = Pattern.compile("copy-[\\d-]+(-auto(-\\d+)*)?");
  private static final Pattern STATE_FILE = Pattern.compile("definition|file-[\\w.-]{1,200}");

  /// @param file its raw image in the tree
  /// @param id of the disk at the source
  /// @param snapshot without a parent
  /// @param families disks that have one of these ids in common shared data at the source. A
  ///   restored disk keeps those of its earlier backups
  /// @param isClone it was a fast clone
  public record Disk(
      String name,
      String file,
      UUID id,
      long generation,
      int chunkSize,
      ReplicaSnapshot snapshot,
      List<UUID> families,
      boolean isClone) {
    static final int MAX_FAMILIES = 8;
  }

  /// The snapshot's name on the first disk.
  public String snapshot() {
    return disks.getFirst().snapshot.name();
  }

  /// True if a user has named its snapshot. A restored snapshot is not automatic, but has kept the
  /// name that Varve gave it.
  public boolean isNamed() {
    return !automatic
        && !Schedule.isSnapshotName(snapshot())
        && !snapshot().matches("copy-\\d{4}-\\d\\d-\\d\\d-\\d{6}(-auto)?(-\\d+)*");
  }

  /// The names of the files in its tree.
  Set<String> files() {
    Set<String> names = new HashSet<>(state == null ? Set.of() : state.files().keySet());
    disks.forEach(disk -> names.add(disk.file));
    names.add(FILE);
    return names;
  }

  Manifest withKeep(@Nullable Keep changed) {
    return new Manifest(
        name, source, sequence, changed, scheduled, automatic, disks, state, settings, expires);
  }

  Manifest withSettings(String changed) {
    return new Manifest(
        name, source, sequence, keep, scheduled, automatic, disks, state, changed, expires);
  }

  /// Without what describes the host, and not the snapshot.
  Manifest content() {
    List<Disk> plain =
        disks.stream()
            .map(it ->
                new Disk(
                    it.name,
                    it.file,
                    it.id,
                    it.generation,
                    it.chunkSize,
                    it.snapshot,
                    List.of(),
                    false))
            .toList();
    return new Manifest(
        name, source, sequence, keep, scheduled, automatic, plain, state, null, null);
  }

  public Instant taken() {
    return disks.getFirst().snapshot.created();
  }

  /// The file of a disk: named after its device, such as `vda.raw`, or else after the disk.
  static String fileOf(String disk, @Nullable ReplicaState state) {
    List<ReplicaState.Member> members = state == null ? List.of() : state.disks();
    return members.stream()
            .filter(member -> member.disk().equals(disk))
            .map(ReplicaState.Member::device)
            .filter(device -> DEVICE.matcher(device).matches())
            .findFirst()
            .orElse(state == null ? disk : "disk." + disk)
        + ".raw";
  }

  Manifest withSequence(long changed) {
    return new Manifest(
        name, source, changed, keep, scheduled, automatic, disks, state, settings, expires);
  }

  ObjectNode encode() {
    ObjectNode json =
        Json.object()
            .put("format", FORMAT)
            .put("name", name)
            .put("source", source.toString())
            .put("sequence", sequence)
            .put("keep", Objects.toString(keep, null));
    if (scheduled != Schedule.isSnapshotName(snapshot())) {
      json.put("scheduled", scheduled);
    }
    if (automatic != isAutomaticByDefault(scheduled, snapshot())) {
      json.put("automatic", automatic);
    }
    ArrayNode list = json.putArray("disks");
    for (Disk disk : disks) {
      ObjectNode entry = list.addObject();
      entry
          .put("name", disk.name)
          .put("file", disk.file)
          .put("id", disk.id.toString())
          .put("generation", disk.generation)
          .put("chunkSize", disk.chunkSize)
          .put("size", disk.snapshot.size())
          .putObject("snapshot")
          .put("id", disk.snapshot.id().toString())
          .put("origin", disk.snapshot.origin().toString())
          .put("name", disk.snapshot.name())
          .put("created", disk.snapshot.created().toString())
          .put("description", disk.snapshot.description());
      if (!disk.families.isEmpty()) {
        ArrayNode families = entry.put("clone", disk.isClone).putArray("families");
        disk.families.forEach(id -> families.addObject().put("id", id.toString()));
      }
    }
    if (state != null) {
      encode(state, json.putObject("state"));
    }
    if (settings != null) {
      json.put("settings", settings);
    }
    if (expires != null) {
      json.put("expires", expires.toString());
    }
    return json;
  }

  /// The value of an absent `automatic`, which earlier releases never wrote.
  private static boolean isAutomaticByDefault(boolean scheduled, String snapshot) {
    return scheduled || TRANSFER_NAME.matcher(snapshot).matches();
  }

  private static void encode(ReplicaState state, ObjectNode json) {
    json.put("id", state.id().toString())
        .put("vm", state.vm())
        .put("vmId", Objects.toString(state.vmId(), null))
        .put("name", state.name())
        .put("taken", state.taken().toString())
        .put("asked", state.asked().name())
        .put("reached", state.reached().name())
        .put("program", state.program());
    ArrayNode members = json.putArray("disks");
    state
        .disks()
        .forEach(each -> members.addObject().put("disk", each.disk()).put("device", each.device()));
    ArrayNode missing = json.putArray("missingDisks");
    state.missingDisks().forEach(device -> missing.addObject().put("device", device));
    ObjectNode files = json.putObject("files");
    new TreeMap<>(state.files()).forEach((file, size) -> files.put(file, size.longValue()));
  }

  /// Validates names and numbers, because anyone with the password can write a manifest.
  ///
  /// @throws IllegalArgumentException if it is not valid
  static Manifest decode(JsonNode json) {
    if (Json.number(json, "format", Integer.MAX_VALUE) != FORMAT) {
      throw new IllegalArgumentException("it needs a newer version of Varve");
    }
    Map<String, Disk> disks = new LinkedHashMap<>();
    for (JsonNode each : json.path("disks")) {
      Disk disk = disk(each);
      if (disks.put(disk.name, disk) != null) {
        throw new IllegalArgumentException("two disks have one name");
      }
    }
    if (disks.isEmpty()) {
      throw new IllegalArgumentException("it has no disk");
    }
    String settings = Json.optionalText(json, "settings");
    if (settings != null && settings.length() > Replicas.Settings.MAX_BYTES) {
      throw new IllegalArgumentException("the settings of its host are too long");
    }
    String keep = Json.optionalText(json, "keep");
    String snapshot = disks.values().iterator().next().snapshot.name();
    boolean scheduled = json.path("scheduled").booleanValue(Schedule.isSnapshotName(snapshot));
    return new Manifest(
        name(json, "name"),
        id(json, "source"),
        Json.number(json, "sequence", Long.MAX_VALUE / 2),
        keep == null ? null : Keep.parse(keep),
        scheduled,
        json.path("automatic").booleanValue(isAutomaticByDefault(scheduled, snapshot)),
        List.copyOf(disks.values()),
        json.hasNonNull("state") ? state(json.path("state"), disks) : null,
        settings,
        json.hasNonNull("expires") ? Json.time(json, "expires") : null);
  }

  private static Disk disk(JsonNode json) {
    JsonNode snapshot = json.path("snapshot");
    long size = Json.number(json, "size", Long.MAX_VALUE);
    int chunkSize = (int) Json.number(json, "chunkSize", Integer.MAX_VALUE);
    if (!ChunkList.fits(size, chunkSize)) {
      throw new IllegalArgumentException("a chunk size does not fit its disk");
    }
    return new Disk(
        name(json, "name"),
        printable(json, "file"),
        id(json, "id"),
        Json.number(json, "generation", Long.MAX_VALUE / 2),
        chunkSize,
        portable(
            id(snapshot, "id"),
            id(snapshot, "origin"),
            name(snapshot, "name"),
            Json.time(snapshot, "created"),
            size,
            printable(snapshot, "description")),
        json.path("families")
            .valueStream()
            .limit(Disk.MAX_FAMILIES)
            .map(each -> id(each, "id"))
            .toList(),
        json.path("clone").booleanValue(false));
  }

  /// A restored snapshot is not automatic, so that no retention deletes it.
  static ReplicaSnapshot portable(
      UUID id, UUID origin, String name, Instant created, long size, String description) {
    return new ReplicaSnapshot(
        id, origin, name, null, created, size, description, false, List.of());
  }

  private static ReplicaState state(JsonNode json, Map<String, Disk> disks) {
    List<ReplicaState.Member> members = new ArrayList<>();
    for (JsonNode member : json.path("disks")) {
      Disk disk = disks.get(Json.text(member, "disk"));
      if (disk == null || members.stream().anyMatch(each -> each.disk().equals(disk.name))) {
        throw new IllegalArgumentException("the VM's disks are not those of the backup");
      }
      members.add(
          new ReplicaState.Member(disk.name, disk.snapshot.id(), printable(member, "device")));
    }
    if (members.isEmpty()) {
      throw new IllegalArgumentException("the VM has no disk");
    }
    List<String> missing = new ArrayList<>();
    json.path("missingDisks").forEach(each -> missing.add(printable(each, "device")));
    Map<String, Long> files = new TreeMap<>();
    for (String file : json.path("files").propertyNames()) {
      if (!STATE_FILE.matcher(file).matches()) {
        throw new IllegalArgumentException("a file of the VM has an invalid name");
      }
      files.put(file, Json.number(json.path("files"), file, ReplicaState.MAX_FILE_BYTES));
    }
    return new ReplicaState(
        id(json, "id"),
        printable(json, "vm"),
        printable(json, "name"),
        Json.time(json, "taken"),
        Consistency.valueOf(Json.text(json, "asked")),
        Consistency.valueOf(Json.text(json, "reached")),
        json.hasNonNull("program") ? printable(json, "program") : null,
        members,
        missing,
        files,
        json.hasNonNull("vmId") ? id(json, "vmId") : null);
  }

  private static UUID id(JsonNode json, String field) {
    return UUID.fromString(Json.text(json, field));
  }

  private static String name(JsonNode json, String field) {
    String name = Json.text(json, field);
    if (!Names.isValid(name)) {
      throw new IllegalArgumentException("the field '" + field + "' is not a valid name");
    }
    return name;
  }

  private static String printable(JsonNode json, String field) {
    return Json.text(json, field).replaceAll("\\p{Cc}", " ");
  }
}
