// SPDX-License-Identifier: Apache-2.0
package io.varve.backup;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.varve.backup.restic.Json;
import io.varve.backup.restic.Key;
import io.varve.backup.restic.ResticRepository;
import io.varve.backup.store.DirectoryStore;
import io.varve.backup.store.S3Credentials;
import io.varve.backup.store.S3Location;
import io.varve.backup.store.S3Settings;
import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.StoreException;
import io.varve.engine.VarveException;
import io.varve.engine.file.MountPoints;
import io.varve.engine.file.Presence;
import io.varve.engine.file.RecordFolder;
import io.varve.engine.text.Names;
import io.varve.image.words.ShellWord;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.Arrays;
import java.util.Comparator;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/// The repositories of a home: one file each in `repositories`, with mode 0600 because it contains
/// the master key and the credentials. Reading them loads neither the AWS SDK nor a cipher.
/// Thread-safe.
public final class Repositories {
  private final RecordFolder folder;
  private final Path caches;
  private final Path inventories;

  /// @param id restic's id of the repository
  /// @param masterKey in plain text
  public record Entry(String name, String id, String masterKey, RepositorySettings settings) {
    public Entry with(RepositorySettings changed) {
      return new Entry(name, id, masterKey, changed);
    }

    @Override
    public String toString() {
      return name;
    }
  }

  public Repositories(Path home) {
    this.folder = new RecordFolder(home.resolve("repositories"), ".json");
    this.caches = home.resolve("repository-cache");
    this.inventories = home.resolve("repository-inventory");
  }

  public List<String> names() throws IOException {
    return folder.names();
  }

  public boolean has(String name) {
    return Names.isValid(name) && folder.has(name);
  }

  public Entry get(String name) throws IOException {
    Path file = folder.file(Names.check("repository", name));
    try {
      return decode(name, Json.MAPPER.readTree(Files.readAllBytes(file)));
    } catch (NoSuchFileException _) {
      throw new NotFoundException(
          ProblemCode.REPOSITORY_NOT_FOUND,
          "this host has no repository '" + name + "'",
          "List them with varve repo list, or add it with varve repo add.");
    } catch (IllegalArgumentException | JacksonException _) {
      // The parser's message may quote a secret.
      throw new RefusedException(
          ProblemCode.REPOSITORY_NOT_FOUND,
          file + " is damaged",
          "Delete that file, and add the repository again with varve repo add.");
    }
  }

  /// Looks at the directory of a repository, and writes nothing. A bucket counts as present.
  public Presence presence(Entry entry) throws IOException {
    Path path = Path.of(entry.settings.location());
    if (entry.settings.s3() != null) {
      return Presence.of(path, Presence.State.PRESENT);
    }
    DirectoryStore store = DirectoryStore.forProbe(path);
    try {
      Optional<Presence> vacant = store.call(() -> vacancy(path));
      if (vacant.isPresent()) {
        return vacant.get();
      }
      byte[] config = store.get(ResticRepository.CONFIG);
      if (config == null || owns(entry, config) || !hasOnlyOtherKeys(entry, store)) {
        return Presence.of(path, Presence.State.PRESENT);
      }
      for (String name : names()) {
        Entry other = get(name);
        if (other.settings.location().equals(entry.settings.location()) && owns(other, config)) {
          return new Presence(path, Presence.State.OTHER, name);
        }
      }
      return Presence.of(path, Presence.State.UNKNOWN);
    } catch (StoreException e) {
      // If it cannot be read, the next use reports that as a failure.
      return Presence.of(
          path,
          e.code() == ProblemCode.NOT_RESPONDING ? Presence.State.HUNG : Presence.State.PRESENT);
    }
  }

  private static Optional<Presence> vacancy(Path path) {
    return MountPoints.isMissing(path.resolve("keys"))
            && MountPoints.isMissing(path.resolve(ResticRepository.CONFIG))
        ? Optional.of(Presence.vacant(path))
        : Optional.empty();
  }

  private boolean owns(Entry entry, byte[] config) throws IOException {
    return Arrays.equals(config, inventory(entry).config())
        || Key.decode(entry.masterKey).open(config, 0, config.length) != null;
  }

  /// The key files identify a repository whose `config` is damaged.
  private boolean hasOnlyOtherKeys(Entry entry, DirectoryStore store) throws IOException {
    Set<String> own = inventory(entry).keys().keySet();
    Set<String> listed = store.list("keys").keySet();
    return !own.isEmpty()
        && !listed.isEmpty()
        && own.stream().noneMatch(key -> listed.contains("keys/" + key));
  }

  /// True if a backup, a check or a prune has locked a repository in a directory.
  public boolean isInUse(Entry entry) {
    return entry.settings.s3() == null
        && !DirectoryStore.forProbe(Path.of(entry.settings.location())).list("locks").isEmpty();
  }

  /// Explains a failure by a drive that is absent, or by another one in its place.
  void requirePresent(Entry entry, VarveException failure) throws IOException {
    Presence presence = presence(entry);
    if (presence.isPresent()) {
      return;
    }
    String cure =
        "Connect and mount its drive. "
            + switch (presence.state()) {
              case OTHER -> "If the drives take turns, add --away TIME to 'varve vm protect'.";
              case UNKNOWN -> "To use this one too, add it: " + commandToAdd(entry);
              default ->
                  ("To use another drive there too, give it its own name: %s. Only if the backups"
                       + " are lost for good, repeat the first 'varve repo add' with --recreate.")
                      .formatted(commandToAdd(entry));
            };
    throw new StoreException(
        failure.code(),
        "repository '%s' is not there: %s".formatted(entry.name(), presence.describe("repository")),
        cure,
        failure);
  }

  /// The command that adds a further drive at a repository's location.
  public String commandToAdd(Entry entry) {
    int number = 2;
    while (has(Names.withSuffix(entry.name, "-" + number))) {
      number++;
    }
    return "varve repo add %s %s --password-file FILE"
        .formatted(
            Names.withSuffix(entry.name, "-" + number), ShellWord.of(entry.settings.location()));
  }

  public void put(Entry entry) throws IOException {
    folder.write(Names.check("repository", entry.name), encode(entry).toPrettyString() + "\n");
  }

  /// Deletes the record, its cache and its inventory, and nothing in the repository.
  public void remove(Entry entry) throws IOException {
    folder.delete(entry.name);
    deleteTree(cache(entry));
    deleteTree(inventories.resolve(key(entry)));
  }

  private static void deleteTree(Path root) throws IOException {
    if (Files.exists(root)) {
      try (Stream<Path> files = Files.walk(root)) {
        for (Path file : files.sorted(Comparator.reverseOrder()).toList()) {
          Files.deleteIfExists(file);
        }
      }
    }
  }

  Path cache(Entry entry) {
    return caches.resolve(key(entry));
  }

  public Inventory inventory(Entry entry) {
    return new Inventory(inventories.resolve(key(entry)));
  }

  public UnusedSpace unusedSpace(Entry entry) {
    return new UnusedSpace(cache(entry));
  }

  /// True if upkeep has work left on a drive: listing its packs, a repair, or the verification that
  /// it has missed.
  public boolean hasPendingChecks(Entry entry, Instant now) throws IOException {
    return inventory(entry).isListingDue(now)
        || damage(entry).isRepairDue()
        || verification(entry).isBehind(now, ReadBackSchedule.CATCH_UP);
  }

  /// The size of the packs and index files that this home has seen or written.
  public long storedBytes(Entry entry) throws IOException {
    return inventory(entry).objects().sizes().values().stream().mapToLong(Long::longValue).sum();
  }

  private static String key(Entry entry) {
    return RecordFolder.hashed(entry.name + " " + entry.id + " " + entry.settings.location());
  }

  Path ledger(Entry entry) {
    return cache(entry).resolve("retention");
  }

  /// The earliest end of an object's lock, as of the last extension; null if there was none. A
  /// removed key is no longer extended, and counts until its loss is accepted.
  public @Nullable Instant lockedUntil(Entry entry) throws IOException {
    Instant until =
        entry.settings.lock() == null ? null : ObjectRetention.recordedDate(ledger(entry));
    for (Inventory.Loss key : inventory(entry).lostKeys()) {
      Instant end = key.lockedUntil();
      if (until != null && end != null && end.isBefore(until)) {
        until = end;
      }
    }
    return until;
  }

  /// True if a lock is due, or if the bucket may have changed since the last extension.
  public boolean isExtensionDue(Entry entry, Instant now) throws IOException {
    Duration period = entry.settings.lock();
    return period != null
        && (lockProblem(entry) != null || ObjectRetention.isDue(ledger(entry), period, now));
  }

  /// Why the last extension of the locks failed; null if it succeeded.
  public @Nullable String lockProblem(Entry entry) throws IOException {
    return read(entry, "problem");
  }

  private @Nullable String read(Entry entry, String name) throws IOException {
    try {
      return new String(Files.readAllBytes(cache(entry).resolve(name)), UTF_8);
    } catch (NoSuchFileException _) {
      return null;
    }
  }

  public DamageRecord damage(Entry entry) {
    return new DamageRecord(new RecordFolder(cache(entry), ""));
  }

  public ReadBackSchedule verification(Entry entry) {
    return new ReadBackSchedule(new RecordFolder(cache(entry), ""), entry.settings.verify());
  }

  /// See [DamageRecord#problem].
  public @Nullable String checkProblem(Entry entry) throws IOException {
    return damage(entry).problem();
  }

  /// Records a problem for the status, until a check passes.
  public void recordProblem(Entry entry, String problem) throws IOException {
    if (entry.settings.asOf() == null) {
      damage(entry).record(problem, Set.of());
    }
  }

  /// @param problem null after a success
  public void recordLockProblem(Entry entry, @Nullable String problem) throws IOException {
    RecordFolder cache = new RecordFolder(cache(entry), "");
    if (problem == null) {
      cache.delete("problem");
    } else {
      cache.write("problem", problem);
    }
  }

  private static ObjectNode encode(Entry entry) {
    RepositorySettings settings = entry.settings;
    Duration lock = settings.lock();
    ObjectNode json =
        Json.object()
            .put("location", settings.location())
            .put("id", entry.id)
            .put("masterKey", entry.masterKey)
            .put("lockSeconds", lock == null ? 0 : lock.toSeconds())
            .put("verifySeconds", settings.verify().toSeconds())
            .put("rate", settings.rate())
            .put("asOf", Objects.toString(settings.asOf(), null));
    if (settings.prunePassword() != null) {
      json.put("prunePassword", settings.prunePassword());
    }
    S3Settings s3 = settings.s3();
    if (s3 != null) {
      json.putObject("s3")
          .put("region", s3.region())
          .put("virtualHosted", s3.virtualHosted())
          .put("keyId", s3.credentials().keyId())
          .put("secret", s3.credentials().secret())
          .put("token", s3.credentials().token())
          .put("certificates", s3.certificates());
    }
    return json;
  }

  private static Entry decode(String name, JsonNode json) {
    String location = Json.text(json, "location");
    JsonNode s3 = json.path("s3");
    long lock = Json.number(json, "lockSeconds", Long.MAX_VALUE);
    S3Settings bucket =
        s3.isMissingNode()
            ? null
            : new S3Settings(
                S3Location.parse(location),
                Json.text(s3, "region"),
                new S3Credentials(
                    Json.text(s3, "keyId"),
                    Json.text(s3, "secret"),
                    Json.optionalText(s3, "token")),
                Json.optionalText(s3, "certificates"),
                s3.path("virtualHosted").booleanValue(false));
    return new Entry(
        name,
        Json.text(json, "id"),
        Json.text(json, "masterKey"),
        new RepositorySettings(
            location,
            bucket,
            lock == 0 ? null : Duration.ofSeconds(lock),
            Json.number(json, "rate", Long.MAX_VALUE),
            json.hasNonNull("asOf") ? Json.time(json, "asOf") : null,
            Json.optionalText(json, "prunePassword"),
            json.has("verifySeconds")
                ? Duration.ofSeconds(Json.number(json, "verifySeconds", Integer.MAX_VALUE))
                : RepositorySettings.defaultVerify(bucket)));
  }
}
