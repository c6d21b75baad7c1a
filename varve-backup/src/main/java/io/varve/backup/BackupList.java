// SPDX-License-Identifier: Apache-2.0
package io.varve.backup;

import io.varve.backup.restic.BlobReader;
import io.varve.backup.restic.Id;
import io.varve.backup.restic.Json;
import io.varve.backup.restic.ResticRepository;
import io.varve.backup.restic.Tree;
import io.varve.engine.DamagedException;
import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/// The backups of a repository. The snapshots of other programs are left out.
///
/// @param backups by name, and then oldest first
/// @param damage a message for each snapshot file that cannot be read
/// @param others the number of snapshot files that are not among the backups
public record BackupList(List<Backup> backups, List<String> damage, int others) {
  private static final String TAG = "varve";
  private static final String CONTENTS = "varve-contents";

  /// A tag survives `restic copy`, and `restic forget --keep-tag` can name it. The field of this
  /// name has the reason.
  private static final String HELD = "varve-held";

  static BackupList read(ResticRepository repository, BlobReader blobs) {
    return read(repository, blobs, List.of());
  }

  /// @param known from an earlier listing. Their files never change, and are not read again
  static BackupList read(ResticRepository repository, BlobReader blobs, List<Backup> known) {
    Map<Id, Long> files = repository.list(ResticRepository.SNAPSHOTS);
    List<Backup> backups = new ArrayList<>(known);
    backups.removeIf(each -> !files.containsKey(Id.parse(each.id())));
    List<String> damage = new ArrayList<>();
    List<Copied> copied = new ArrayList<>();
    repository.readAll(
        ResticRepository.SNAPSHOTS,
        files,
        backups.stream().map(each -> Id.parse(each.id())).collect(Collectors.toSet()),
        (id, file) -> {
          JsonNode json = Json.MAPPER.readTree(file);
          if (hasTag(json, TAG)) {
            if (json.has(TAG)) {
              backups.add(decode(id, json, json.path(TAG)));
            } else {
              manifestIn(Id.parse(Json.text(json, "tree")), blobs)
                  .ifPresent(manifest -> copied.add(new Copied(id, json, manifest)));
            }
          }
        },
        damage::add);
    BlobReader manifests = blobs.forFiles(copied.stream().map(Copied::manifest).toList());
    for (Copied each : copied) {
      try {
        backups.add(
            repository.parse(
                ResticRepository.SNAPSHOTS + "/" + each.id.abbreviated(),
                () ->
                    decode(
                        each.id,
                        each.json,
                        Json.MAPPER.readTree(manifests.read(each.manifest.blob(0))))));
      } catch (DamagedException e) {
        damage.add(e.reason());
      }
    }
    backups.sort(
        Comparator.comparing((Backup each) -> each.manifest().name()).thenComparing(Backup.ORDER));
    return new BackupList(backups, damage, files.size() - backups.size());
  }

  private static Backup decode(Id id, JsonNode file, JsonNode manifest) {
    return new Backup(
        id.toString(),
        Json.time(file, "time"),
        Id.parse(Json.text(file, "tree")).toString(),
        Manifest.decode(manifest),
        file.path(CONTENTS).stringValue(null),
        hasTag(file, HELD) ? file.path(HELD).stringValue("").replaceAll("\\p{Cc}", " ") : null);
  }

  private static boolean hasTag(JsonNode file, String tag) {
    return file.path("tags").valueStream().anyMatch(each -> tag.equals(each.stringValue(null)));
  }

  private static void setHold(ObjectNode file, @Nullable String reason) {
    ArrayNode tags = file.withArrayProperty("tags");
    tags.removeIf(each -> HELD.equals(each.stringValue(null)));
    file.remove(HELD);
    if (reason != null) {
      tags.add(HELD);
      file.put(HELD, reason);
    }
  }

  /// `restic tag` and `restic copy` drop the manifest from a snapshot file.
  private record Copied(Id id, JsonNode json, Tree.File manifest) {}

  /// Empty if the snapshot only has Varve's tag.
  private static Optional<Tree.File> manifestIn(Id tree, BlobReader blobs) {
    return Optional.ofNullable(
            blobs.readTree(tree, Set.of(Manifest.FILE)).files().get(Manifest.FILE))
        .filter(file -> file.blobs() == 1);
  }

  /// The ids of the snapshot files that record this host name.
  static Set<String> writtenOn(ResticRepository repository, String host, Consumer<String> damage) {
    Set<String> ids = new HashSet<>();
    repository.readAll(
        ResticRepository.SNAPSHOTS,
        repository.list(ResticRepository.SNAPSHOTS),
        (id, file) -> {
          if (host.equals(Json.MAPPER.readTree(file).path("hostname").stringValue(null))) {
            ids.add(id.toString());
          }
        },
        damage);
    return ids;
  }

  /// Writes the snapshot file, which makes a backup visible.
  static Backup publish(
      ResticRepository repository,
      Manifest manifest,
      Id tree,
      @Nullable String contents,
      @Nullable String hold,
      Repository.Environment environment) {
    Instant now = environment.clock().instant();
    ObjectNode json =
        Json.object()
            .put("time", now.toString())
            .put("tree", tree.toString())
            .put("hostname", environment.host())
            .put("username", "varve");
    json.putArray("paths").add("/" + manifest.name());
    json.putArray("tags")
        .add(TAG)
        .add((manifest.state() == null ? "disk:" : "vm:") + manifest.name());
    json.put(CONTENTS, contents).set(TAG, manifest.encode());
    setHold(json, hold);
    Id id = repository.write(ResticRepository.SNAPSHOTS, Json.bytes(json));
    return new Backup(id.toString(), now, tree.toString(), manifest, contents, hold);
  }

  /// Replaces a snapshot file by one that differs only in its manifest.
  static void replace(ResticRepository repository, Backup backup, Manifest manifest) {
    replace(repository, backup, manifest, backup.hold());
  }

  /// @param hold see [Backup#hold]
  static void replace(
      ResticRepository repository, Backup backup, Manifest manifest, @Nullable String hold) {
    Map<Id, Long> files = repository.list(ResticRepository.SNAPSHOTS);
    Set<Id> others = new HashSet<>(files.keySet());
    others.remove(Id.parse(backup.id()));
    repository.readAll(
        ResticRepository.SNAPSHOTS,
        files,
        others,
        (id, file) -> {
          ObjectNode json = (ObjectNode) Json.MAPPER.readTree(file);
          setHold(json, hold);
          repository.write(
              ResticRepository.SNAPSHOTS, Json.bytes(json.set(TAG, manifest.encode())));
          repository.delete(ResticRepository.SNAPSHOTS, id);
        },
        damage -> {
          throw repository.damaged(damage);
        });
  }

  /// The backups of one VM or disk, oldest first, without the [Backup#isSaved] states.
  public List<Backup> of(UUID source) {
    return backups.stream()
        .filter(each -> each.manifest().source().equals(source) && !each.isSaved())
        .sorted(Backup.ORDER)
        .toList();
  }

  /// The backups of each VM or disk, oldest first.
  public List<List<Backup>> histories() {
    return backups.stream()
        .map(each -> each.manifest().source())
        .distinct()
        .map(this::of)
        .filter(each -> !each.isEmpty())
        .toList();
  }

  /// Like [#select], by the name of a disk.
  public Backup selectDisk(String disk, @Nullable String selector) {
    List<Backup> having =
        backups.stream()
            .filter(
                each -> each.manifest().disks().stream().anyMatch(own -> own.name().equals(disk)))
            // A renamed VM has backups under several names.
            .sorted(Backup.ORDER)
            .toList();
    if (having.isEmpty() && damage.isEmpty() && !backups.isEmpty()) {
      throw new NotFoundException(
          ProblemCode.DISK_NOT_FOUND,
          "the repository has no backup of a disk '" + disk + "'",
          backups.stream()
              .flatMap(each -> each.manifest().disks().stream())
              .map(Manifest.Disk::name)
              .distinct()
              .collect(Collectors.joining(", ", "Name one of: ", ".")));
    }
    return select(disk, having, selector);
  }

  /// Selects one backup.
  ///
  /// @param name of a VM or a disk
  /// @param selector the name of a snapshot, or at least eight digits of a backup's id; null for
  ///   the newest
  public Backup select(String name, @Nullable String selector) {
    return select(
        name,
        backups.stream().filter(each -> each.manifest().name().equals(name)).toList(),
        selector);
  }

  private Backup select(String name, List<Backup> named, @Nullable String selector) {
    List<Backup> found =
        named.stream()
            .filter(each ->
                (selector == null && !each.isSaved())
                    || each.manifest().snapshot().equals(selector)
                    || (selector != null
                        && selector.length() >= 8
                        && each.id().startsWith(selector)))
            .toList();
    if (!damage.isEmpty() && (selector == null || found.isEmpty())) {
      throw new DamagedException(
          ProblemCode.CORRUPT_IMAGE,
          damage.getFirst() + ", and may be the backup that you want",
          "Name an intact one, from: varve backup list REPO");
    }
    if (found.isEmpty()) {
      throw new NotFoundException(
          named.isEmpty() ? ProblemCode.VM_NOT_FOUND : ProblemCode.SNAPSHOT_NOT_FOUND,
          "the repository has no backup of '%s%s'"
              .formatted(name, selector == null ? "" : "@" + selector),
          backups.isEmpty()
              ? "It has no backups at all. Check its location: varve repo list"
              : "List its backups: varve backup list REPO");
    }
    Map<UUID, Backup> newest = new LinkedHashMap<>();
    for (Backup each : found) {
      Manifest manifest = each.manifest();
      newest.put(
          selector == null ? manifest.source() : manifest.disks().getFirst().snapshot().origin(),
          each);
    }
    if (newest.size() > 1) {
      throw new RefusedException(
          ProblemCode.CONFLICT,
          selector == null
              ? "the repository has backups of different VMs or disks named '%s'".formatted(name)
              : "'%s@%s' fits several backups".formatted(name, selector),
          newest.values().stream()
              .map(each -> "%s@%s (of %s)".formatted(name, each.shortId(), each.taken()))
              .collect(Collectors.joining(", ", "Name one of: ", ".")));
    }
    return found.getLast();
  }
}
