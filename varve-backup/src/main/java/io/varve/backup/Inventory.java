// SPDX-License-Identifier: Apache-2.0
package io.varve.backup;

import io.varve.backup.restic.Id;
import io.varve.backup.restic.Json;
import io.varve.engine.ProblemCode;
import io.varve.engine.StoreException;
import io.varve.engine.file.RecordFolder;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.time.Instant;
import java.util.Base64;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import java.util.UUID;
import java.util.function.Consumer;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/// What this home expects a repository to have, and what it has found lost. Each fact is a file of
/// its own, so threads and processes need no lock. A backup is identified by its tree, because
/// `restic tag` changes the id of its snapshot file.
public final class Inventory {
  private static final String KEY = "key-";

  private final RecordFolder written;
  private final RecordFolder incomplete;
  private final RecordFolder objects;
  private final RecordFolder keys;
  private final RecordFolder losses;

  /// @param disks the addresses that the backup's disks had, if this home wrote it
  /// @param lockedUntil for a key, the time until which its deleted version is known to be locked
  public record Loss(String description, List<String> disks, @Nullable Instant lockedUntil) {}

  /// The packs and index files that the repository is known to have had.
  ///
  /// @param records the files that this was read from
  /// @param listed when they were last compared with the repository; null for never
  record KnownObjects(List<String> records, Map<Id, Long> sizes, @Nullable Instant listed) {}

  private record WrittenBackup(String label, List<String> disks) {}

  Inventory(Path root) {
    this.written = new RecordFolder(root.resolve("written"), "");
    this.incomplete = new RecordFolder(root.resolve("incomplete"), "");
    this.objects = new RecordFolder(root.resolve("objects"), "");
    this.keys = new RecordFolder(root.resolve("keys"), "");
    this.losses = new RecordFolder(root.resolve("losses"), "");
  }

  /// The losses that have not been accepted.
  public List<Loss> losses() throws IOException {
    return List.copyOf(readAll(losses, "", Inventory::decodeLoss).values());
  }

  List<Loss> lostKeys() throws IOException {
    return List.copyOf(readAll(losses, KEY, Inventory::decodeLoss).values());
  }

  /// Deletes the records of the losses, and returns them.
  public List<Loss> accept() throws IOException {
    Map<String, Loss> all = readAll(losses, "", Inventory::decodeLoss);
    for (String name : all.keySet()) {
      losses.delete(name);
    }
    return List.copyOf(all.values());
  }

  /// The trees of the backups that this home has written.
  List<String> backups() throws IOException {
    return written.names();
  }

  void add(Backup backup, List<String> disks) throws IOException {
    written.write(backup.tree(), withDisks(disks).put("label", backup.label()).toString());
  }

  /// Returns false if the backup was not recorded as one of this home.
  boolean forget(String tree) throws IOException {
    incomplete.delete(tree);
    return written.delete(tree);
  }

  /// Does nothing if the backup has been forgotten meanwhile.
  void recordMissing(String tree, Consumer<String> warnings) throws IOException {
    WrittenBackup backup = read(written, tree, Inventory::decodeBackup);
    if (backup != null) {
      record(
          tree,
          new Loss("the backup %s was missing".formatted(backup.label), backup.disks, null),
          warnings);
      forget(tree);
    }
  }

  /// Records a loss only once, until the backup is [#repaired].
  void recordIncomplete(Backup backup, Consumer<String> warnings) throws IOException {
    if (!isIncomplete(backup)) {
      WrittenBackup own = read(written, backup.tree(), Inventory::decodeBackup);
      record(
          backup.tree(),
          new Loss(
              "the backup %s had lost data".formatted(backup.label()),
              own == null ? List.of() : own.disks,
              null),
          warnings);
      incomplete.write(backup.tree(), "");
    }
  }

  boolean isIncomplete(Backup backup) {
    return incomplete.has(backup.tree());
  }

  void repaired(Backup backup) throws IOException {
    incomplete.delete(backup.tree());
  }

  /// Copies of the repository's key files, by their names.
  Map<String, byte[]> keys() throws IOException {
    return readAll(keys, "", json -> Base64.getDecoder().decode(Json.text(json, "file")));
  }

  void addKey(String name, byte[] file) throws IOException {
    keys.write(
        name, Json.object().put("file", Base64.getEncoder().encodeToString(file)).toString());
  }

  void recordMissingKey(String name, @Nullable Instant lockedUntil, Consumer<String> warnings)
      throws IOException {
    String description =
        "the key %.8s was removed, so its password may no longer work".formatted(name);
    record(KEY + name, new Loss(description, List.of(), lockedUntil), warnings);
    keys.delete(name);
  }

  KnownObjects objects() throws IOException {
    Map<String, KnownObjects> records = readAll(objects, "", Inventory::decodeObjects);
    Map<Id, Long> sizes = new HashMap<>();
    Instant listed = null;
    for (KnownObjects each : records.values()) {
      sizes.putAll(each.sizes);
      listed = each.listed == null ? listed : each.listed;
    }
    return new KnownObjects(List.copyOf(records.keySet()), sizes, listed);
  }

  /// @param listed null for the objects of one upload
  void addObjects(Map<Id, Long> sizes, @Nullable Instant listed) throws IOException {
    ObjectNode json = Json.object().put("listed", Objects.toString(listed, null));
    ObjectNode byId = json.putObject("sizes");
    sizes.forEach((id, size) -> byId.put(id.toString(), size));
    objects.write(UUID.randomUUID().toString(), json.toString());
  }

  /// Keeps the objects that were added since `known` was read.
  void replaceObjects(KnownObjects known, Map<Id, Long> sizes, Instant listed) throws IOException {
    addObjects(sizes, listed);
    for (String name : known.records) {
      objects.delete(name);
    }
  }

  private void record(String name, Loss loss, Consumer<String> warnings) throws IOException {
    losses.write(
        name,
        withDisks(loss.disks)
            .put("description", loss.description)
            .put("lockedUntil", Objects.toString(loss.lockedUntil, null))
            .toString());
    warnings.accept(loss.description);
  }

  private static ObjectNode withDisks(List<String> disks) {
    ObjectNode json = Json.object();
    disks.forEach(json.putArray("disks")::add);
    return json;
  }

  private static List<String> disks(JsonNode json) {
    return json.path("disks").valueStream().map(JsonNode::stringValue).toList();
  }

  private static @Nullable Instant time(JsonNode json, String field) {
    return json.hasNonNull(field) ? Json.time(json, field) : null;
  }

  private static WrittenBackup decodeBackup(JsonNode json) {
    return new WrittenBackup(Json.text(json, "label"), disks(json));
  }

  private static Loss decodeLoss(JsonNode json) {
    return new Loss(Json.text(json, "description"), disks(json), time(json, "lockedUntil"));
  }

  private static KnownObjects decodeObjects(JsonNode json) {
    Map<Id, Long> sizes = new HashMap<>();
    json.required("sizes").forEachEntry((id, size) -> sizes.put(Id.parse(id), size.longValue()));
    return new KnownObjects(List.of(), sizes, time(json, "listed"));
  }

  private static <T> Map<String, T> readAll(
      RecordFolder folder, String prefix, Function<JsonNode, T> decoder) throws IOException {
    Map<String, T> all = new TreeMap<>();
    for (String name : folder.names()) {
      T value = name.startsWith(prefix) ? read(folder, name, decoder) : null;
      if (value != null) {
        all.put(name, value);
      }
    }
    return all;
  }

  /// Null if there is no such record.
  private static <T> @Nullable T read(
      RecordFolder folder, String name, Function<JsonNode, T> decoder) throws IOException {
    try {
      return decoder.apply(Json.MAPPER.readTree(Files.readAllBytes(folder.file(name))));
    } catch (NoSuchFileException _) {
      return null;
    } catch (IllegalArgumentException | JacksonException e) {
      throw new StoreException(
          ProblemCode.IO_ERROR,
          folder.file(name) + " is damaged",
          "Delete that file, and run: varve backup check REPO",
          e);
    }
  }
}
