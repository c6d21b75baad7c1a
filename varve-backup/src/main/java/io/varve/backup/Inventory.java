// SPDX-License-Identifier: Apache-2.0
package io.varve.backup;

import io.varve.backup.restic.Id;
import io.varve.backup.restic.Json;
import io.varve.backup.restic.ResticRepository;
import io.varve.engine.ProblemCode;
import io.varve.engine.StoreException;
import io.varve.engine.file.RecordFolder;
import io.varve.engine.model.Keep;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.time.Instant;
import java.util.Base64;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;
import java.util.UUID;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/// What this home expects a repository to have, and what it has found lost. Each fact is a file of
/// its own, so threads and processes need no lock. A backup is identified by its tree, because
/// `restic tag` changes the id of its snapshot file.
public final class Inventory {
  private static final String KEY = "key-";
  private static final String ABSENT = "absent";
  private static final int OBJECT_BYTES = Id.LENGTH + Long.BYTES;

  private final RecordFolder written;
  private final RecordFolder incomplete;
  private final RecordFolder damaged;
  private final RecordFolder objects;
  private final RecordFolder keys;
  private final RecordFolder losses;
  private final RecordFolder rules;
  private final RecordFolder copies;

  /// @param disks the addresses that the backup's disks had, if this home wrote it
  /// @param lockedUntil for a key, the time until which its deleted version is known to be locked
  public record Loss(String description, List<String> disks, @Nullable Instant lockedUntil) {}

  /// The packs and index files that the repository is known to have had.
  ///
  /// @param records the files that this was read from
  /// @param listed when they were last compared with the repository; null for never
  record KnownObjects(List<String> records, Map<Id, Long> sizes, @Nullable Instant listed) {}

  /// The retention of a source's backups, as of the backup with that sequence number.
  ///
  /// @param keep null keeps all
  public record Rule(UUID source, long sequence, @Nullable Keep keep) {
    static Rule of(Backup backup) {
      Manifest manifest = backup.manifest();
      return new Rule(manifest.source(), manifest.sequence(), manifest.keep());
    }
  }

  /// Older records have no `file` and no `rule`.
  private record WrittenBackup(
      String label, List<String> disks, @Nullable String file, @Nullable Rule rule) {}

  Inventory(Path root) {
    this.copies = new RecordFolder(root, "");
    this.rules = new RecordFolder(root.resolve("rules"), "");
    this.written = new RecordFolder(root.resolve("written"), "");
    this.incomplete = new RecordFolder(root.resolve("incomplete"), "");
    this.damaged = new RecordFolder(root.resolve("damaged"), "");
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

  public boolean hasBackups() throws IOException {
    return !backups().isEmpty();
  }

  /// The trees of the backups that this home has written.
  List<String> backups() throws IOException {
    return written.names();
  }

  void add(Backup backup, List<String> disks) throws IOException {
    written.write(
        backup.tree(),
        withDisks(disks)
            .put("label", backup.label())
            .put("file", backup.id())
            .set("rule", encode(Rule.of(backup)))
            .toString());
    forgetRule(backup.manifest().source());
  }

  /// The id of the snapshot file that this home wrote for a tree; null if it is unknown.
  @Nullable String snapshotFile(String tree) throws IOException {
    WrittenBackup backup = read(written, tree, Inventory::decodeBackup);
    return backup == null ? null : backup.file;
  }

  /// The rule of the source's newest backup, even if that is gone; null if it never had one.
  ///
  /// @param newest of those that the repository still has
  public @Nullable Rule rule(UUID source, @Nullable Backup newest) throws IOException {
    Rule kept = read(rules, source.toString(), Inventory::decodeRule);
    return newest == null || (kept != null && kept.sequence > newest.manifest().sequence())
        ? kept
        : Rule.of(newest);
  }

  /// Keeps the rule of a backup that is gone, unless that of a newer one is kept.
  void keepRule(@Nullable Rule rule) throws IOException {
    Rule kept = rule == null ? null : rule(rule.source, null);
    if (rule != null && (kept == null || kept.sequence <= rule.sequence)) {
      rules.write(rule.source.toString(), encode(rule).toString());
    }
  }

  /// Keeps the rule of a source's newest backup until the next one, so that [#rule] returns it
  /// without the repository.
  public void keepRuleOf(Backup newest) throws IOException {
    Rule rule = Rule.of(newest);
    if (!rule.equals(rule(rule.source, null))) {
      keepRule(rule);
    }
  }

  /// The repository's newest backup of this source has the rule in force again.
  void forgetRule(UUID source) throws IOException {
    rules.delete(source.toString());
  }

  /// Keeps the rules of a lost repository that this one replaces.
  public void keepRulesOf(Inventory lost) throws IOException {
    for (Rule rule : readAll(lost.rules, "", Inventory::decodeRule).values()) {
      keepRule(rule);
    }
    for (WrittenBackup backup : readAll(lost.written, "", Inventory::decodeBackup).values()) {
      keepRule(backup.rule);
    }
  }

  /// True if this home is known to have written a backup. One that [LossDetector#adoptEarlier] has
  /// recorded has no disks, and another home may have recorded it too.
  boolean isOwn(String tree) throws IOException {
    WrittenBackup backup = read(written, tree, Inventory::decodeBackup);
    return backup != null && !backup.disks.isEmpty();
  }

  void forget(String tree) throws IOException {
    incomplete.delete(tree);
    damaged.delete(tree);
    written.delete(tree);
  }

  /// Does nothing if the backup has been forgotten meanwhile.
  void recordMissing(String tree, Consumer<String> warnings) throws IOException {
    WrittenBackup backup = read(written, tree, Inventory::decodeBackup);
    if (backup != null) {
      keepRule(backup.rule);
      record(
          tree,
          new Loss("the backup %s was missing".formatted(backup.label), backup.disks, null),
          warnings);
      forget(tree);
    }
  }

  /// Records a loss only once, until the backup is [#repaired].
  void recordIncomplete(Backup backup, Consumer<String> warnings) throws IOException {
    if (!isLost(backup)) {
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

  /// Records the result of a check. Unlike a loss, damage needs no acceptance.
  ///
  /// @param all no other backups exist
  void recordDamaged(List<Backup> checked, List<Backup> found, boolean all) throws IOException {
    Set<String> obsolete = new HashSet<>(damaged.names());
    if (!all) {
      obsolete.retainAll(checked.stream().map(Backup::tree).collect(Collectors.toSet()));
    }
    for (Backup backup : found) {
      if (!obsolete.remove(backup.tree())) {
        damaged.write(backup.tree(), Json.object().put("label", backup.label()).toString());
      }
    }
    for (String tree : obsolete) {
      damaged.delete(tree);
    }
  }

  /// The backups that the last check could not restore, such as `shop@monday`.
  public List<String> damagedBackups() throws IOException {
    return readAll(damaged, "", json -> Json.text(json, "label")).values().stream()
        .sorted()
        .toList();
  }

  /// True if it is damaged, and no backup has tried to repair it since.
  boolean awaitsRepair(Backup backup) throws IOException {
    return Boolean.FALSE.equals(
        read(damaged, backup.tree(), json -> json.path("tried").asBoolean(false)));
  }

  void recordRepairAttempt(Backup backup) throws IOException {
    damaged.write(
        backup.tree(), Json.object().put("label", backup.label()).put("tried", true).toString());
  }

  /// True if its missing data was recorded as a loss.
  boolean isLost(Backup backup) {
    return incomplete.has(backup.tree());
  }

  boolean isIncomplete(Backup backup) {
    return incomplete.has(backup.tree()) || damaged.has(backup.tree());
  }

  void repaired(Backup backup) throws IOException {
    incomplete.delete(backup.tree());
    damaged.delete(backup.tree());
  }

  /// Anything may have happened to a drive that was away, so its packs are listed when it returns.
  void recordAbsence() throws IOException {
    if (!copies.has(ABSENT)) {
      copies.write(ABSENT, "");
    }
  }

  void recordListing() throws IOException {
    copies.delete(ABSENT);
  }

  /// True if the packs should be compared although there is nothing to upload.
  boolean isListingDue(Instant now) throws IOException {
    return copies.has(ABSENT) || LossDetector.isOutdated(objects().listed(), now);
  }

  /// Copies of the repository's key files, by their names.
  Map<String, byte[]> keys() throws IOException {
    return readAll(keys, "", Inventory::decodeFile);
  }

  void addKey(String name, byte[] file) throws IOException {
    keys.write(name, encodeFile(file));
  }

  /// A copy of the repository's file `config`; null if there is none yet.
  byte @Nullable [] config() throws IOException {
    return read(copies, ResticRepository.CONFIG, Inventory::decodeFile);
  }

  void setConfig(byte[] file) throws IOException {
    copies.write(ResticRepository.CONFIG, encodeFile(file));
  }

  private static String encodeFile(byte[] file) {
    return Json.object().put("file", Base64.getEncoder().encodeToString(file)).toString();
  }

  private static byte[] decodeFile(JsonNode json) {
    return Base64.getDecoder().decode(Json.text(json, "file"));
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
    // Older releases wrote a field in `sizes` for each object, which is slow to parse.
    ByteBuffer packed = ByteBuffer.allocate(sizes.size() * OBJECT_BYTES);
    sizes.forEach((id, size) -> packed.put(id.bytes()).putLong(size));
    json.put("packed", packed.array()).putObject("sizes");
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
    return new WrittenBackup(
        Json.text(json, "label"),
        disks(json),
        Json.optionalText(json, "file"),
        json.has("rule") ? decodeRule(json.path("rule")) : null);
  }

  private static ObjectNode encode(Rule rule) {
    return Json.object()
        .put("source", rule.source.toString())
        .put("sequence", rule.sequence)
        .put("keep", Objects.toString(rule.keep, null));
  }

  private static Rule decodeRule(JsonNode json) {
    String keep = Json.optionalText(json, "keep");
    return new Rule(
        UUID.fromString(Json.text(json, "source")),
        Json.number(json, "sequence", Long.MAX_VALUE / 2),
        keep == null ? null : Keep.parse(keep));
  }

  private static Loss decodeLoss(JsonNode json) {
    return new Loss(Json.text(json, "description"), disks(json), time(json, "lockedUntil"));
  }

  private static KnownObjects decodeObjects(JsonNode json) {
    Map<Id, Long> sizes = new HashMap<>();
    json.required("sizes").forEachEntry((id, size) -> sizes.put(Id.parse(id), size.longValue()));
    ByteBuffer packed =
        ByteBuffer.wrap(Base64.getDecoder().decode(json.path("packed").stringValue("")));
    while (packed.remaining() >= OBJECT_BYTES) {
      sizes.put(Id.read(packed), packed.getLong());
    }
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
  static <T> @Nullable T read(RecordFolder folder, String name, Function<JsonNode, T> decoder)
      throws IOException {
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
