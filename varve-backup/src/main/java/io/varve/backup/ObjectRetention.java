// SPDX-License-Identifier: Apache-2.0
package io.varve.backup;

import io.varve.backup.restic.Id;
import io.varve.backup.restic.ResticRepository;
import io.varve.backup.restic.Tasks;
import io.varve.backup.restic.Tree;
import io.varve.backup.store.Digests;
import io.varve.backup.store.S3Store;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.file.AtomicFile;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.security.MessageDigest;
import java.time.Duration;
import java.time.Instant;
import java.time.format.DateTimeParseException;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// Keeps the current version of every object under Object Lock, except restic's lock files.
///
/// Listings omit retention dates, so a ledger records them. It is only a cache: a date in it is
/// never later than the real one. Its first line is the earliest date, and each further line has
/// the key, the date and the version of an object.
final class ObjectRetention {
  /// Each extension costs a request for each pack, so it adds a third of the period, up to this.
  private static final Duration LONGEST_STEP = Duration.ofDays(10);

  private static final List<String> PREFIXES =
      List.of("config", "keys/", "snapshots/", "index/", "data/");
  private static final int PARALLEL_REQUESTS = 8;

  /// One request reads a usual pack. That of a large tree takes several.
  private static final int READ_BYTES = 32 << 20;

  private final S3Store bucket;
  private final Path ledger;
  private final Duration period;
  private final Repository.Environment environment;

  private record Entry(String key, Instant until, String version) {}

  ObjectRetention(
      S3Store bucket, Path ledger, Duration period, Repository.Environment environment) {
    this.bucket = bucket;
    this.ledger = ledger;
    this.period = period;
    this.environment = environment;
  }

  /// The date for an object that is written or extended now.
  Instant nextDate() {
    return nextDate(period, environment.clock().instant());
  }

  static Instant nextDate(Duration period, Instant now) {
    return now.plus(period).plus(step(period)).truncatedTo(ChronoUnit.SECONDS);
  }

  private static Duration step(Duration period) {
    return Collections.min(List.of(period.dividedBy(3), LONGEST_STEP));
  }

  /// Has the time of the last extension that succeeded.
  private static Path lastPass(Path ledger) {
    return ledger.resolveSibling("retention-listed");
  }

  static boolean isDue(Path ledger, Duration period, Instant now) throws IOException {
    Instant earliest = recordedDate(ledger);
    return earliest == null
        || earliest.isBefore(now.plus(period))
        || LossDetector.isOutdated(recordedDate(lastPass(ledger)), now);
  }

  /// Makes the next upkeep list the bucket.
  static void makeDue(Path ledger) throws IOException {
    Files.deleteIfExists(lastPass(ledger));
  }

  /// The earliest date at the last extension; null if there was none.
  static @Nullable Instant recordedDate(Path ledger) throws IOException {
    try (Stream<String> lines = Files.lines(ledger, StandardCharsets.ISO_8859_1)) {
      return Instant.parse(lines.findFirst().orElse(""));
    } catch (NoSuchFileException | DateTimeParseException _) {
      // The next extension writes it.
      return null;
    }
  }

  private Map<String, Entry> readLedger() throws IOException {
    Map<String, Entry> entries = new HashMap<>();
    if (recordedDate(ledger) != null) {
      try (Stream<String> lines = Files.lines(ledger, StandardCharsets.ISO_8859_1)) {
        lines
            .skip(1)
            .map(line -> line.split(" ", 3))
            .forEach(words ->
                entries.put(words[0], new Entry(words[0], Instant.parse(words[1]), words[2])));
      } catch (DateTimeParseException | IndexOutOfBoundsException _) {
        environment.warnings().accept(ledger + " is damaged, and is rebuilt");
        entries.clear();
      }
    }
    return entries;
  }

  /// The current version of an object.
  ///
  /// @param replaced it has an earlier version
  private record Current(String key, String id, boolean replaced) {}

  private List<Current> currentObjects(List<String> prefixes) {
    List<S3Store.Version> versions =
        prefixes.stream().flatMap(prefix -> bucket.versions(prefix).stream()).toList();
    Set<String> replaced =
        versions.stream()
            .filter(each -> !each.latest() && !each.deleted())
            .map(S3Store.Version::key)
            .collect(Collectors.toSet());
    return versions.stream()
        .filter(each -> each.latest() && !each.deleted())
        .filter(each -> each.key().equals("config") || Id.ofKey(each.key()) != null)
        .map(each -> new Current(each.key(), each.id(), replaced.contains(each.key())))
        .toList();
  }

  /// The packs whose current version has replaced the real one.
  Set<Id> overwrittenPacks() {
    Map<String, Entry> known;
    try {
      known = readLedger();
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
    return currentObjects(List.of("data/")).stream()
        .filter(object -> isOverwritten(object, known.get(object.key())))
        .map(object -> Objects.requireNonNull(Id.ofKey(object.key())))
        .collect(Collectors.toSet());
  }

  /// A version that is in the ledger has been verified.
  private boolean isOverwritten(Current object, @Nullable Entry entry) {
    return (entry == null ? object.replaced() : !entry.version.equals(object.id()))
        && !isIntact(object);
  }

  /// The keys of the objects that the server does not lock now. Changes nothing.
  List<String> unlocked() {
    Instant now = environment.clock().instant();
    List<String> keys = new ArrayList<>();
    try (Tasks<List<String>> tasks = tasks(keys::addAll)) {
      for (Current object : currentObjects(PREFIXES)) {
        tasks.submit(() -> {
          Instant until = bucket.retention(object.key(), object.id());
          return until != null && until.isAfter(now) ? List.of() : List.of(object.key());
        });
      }
      tasks.finish();
    }
    return keys;
  }

  private <T> Tasks<T> tasks(Tasks.Sink<T> sink) {
    return new Tasks<>(
        "retention",
        PARALLEL_REQUESTS,
        4 * PARALLEL_REQUESTS,
        sink,
        () -> environment.progress().progress("lock", 0, 0));
  }

  /// Locks every object for at least the period, and returns the earliest date.
  ///
  /// @param expected packs and index files that the bucket is known to have had
  /// @param losses returns the problems of the backups; called if a pack or an index is gone
  /// @throws RefusedException if an object that a backup needs was deleted or overwritten. Its
  ///   intact version is no longer extended
  Instant extend(ResticRepository files, Set<Id> expected, Supplier<List<String>> losses)
      throws IOException {
    makeDue(ledger);
    Map<String, Entry> known = readLedger();
    Map<String, Entry> current = new TreeMap<>();
    List<String> problems = new ArrayList<>();
    Instant now = environment.clock().instant();
    // Locks that would be due before the next listing are extended now.
    Instant due =
        now.plus(period)
            .plus(
                Collections.min(List.of(step(period).dividedBy(2), LossDetector.LISTING_INTERVAL)));
    List<Current> objects = currentObjects(PREFIXES);
    // One object that cannot be locked must not let the locks of the others end.
    AtomicReference<RefusedException> refusal = new AtomicReference<>();
    Instant next = nextDate();
    try (Tasks<Optional<Entry>> tasks =
        tasks(result -> result.ifPresent(entry -> current.put(entry.key, entry)))) {
      for (Current object : objects) {
        Entry entry = known.get(object.key());
        boolean same = entry != null && entry.version.equals(object.id());
        if (entry != null && same && !entry.until.isBefore(due)) {
          current.put(entry.key, entry);
        } else if (isOverwritten(object, entry)) {
          problems.add(object.key() + " was overwritten");
        } else {
          tasks.submit(() -> {
            try {
              return Optional.of(extend(object, due, next));
            } catch (RefusedException e) {
              refusal.set(e);
              return Optional.empty();
            }
          });
        }
      }
      tasks.finish();
    }
    Set<String> listed = objects.stream().map(Current::key).collect(Collectors.toSet());
    files.requireAbsent(known.keySet().stream().filter(key -> !listed.contains(key)));
    files.requireAbsent(
        expected.stream()
            .filter(id -> ResticRepository.keysOf(id).noneMatch(listed::contains))
            .flatMap(ResticRepository::keysOf));
    if (listed.stream().noneMatch(key -> key.startsWith("keys/"))) {
      problems.add("all key files are gone");
    }
    if (problems.isEmpty()
        && known.keySet().stream()
            .anyMatch(key -> key.matches("(data|index)/.*") && !current.containsKey(key))) {
      problems.addAll(losses.get());
    }
    if (!problems.isEmpty()) {
      // The next extension must find the same loss.
      known.forEach(current::putIfAbsent);
    }
    Instant earliest =
        current.values().stream().map(Entry::until).min(Comparator.naturalOrder()).orElse(next);
    StringBuilder text = new StringBuilder().append(earliest).append('\n');
    current.forEach((key, entry) ->
        text.append(String.join(" ", key, entry.until.toString(), entry.version)).append('\n'));
    AtomicFile.createFolder(Objects.requireNonNull(ledger.getParent()));
    AtomicFile.of(ledger).write(text.toString());
    if (!problems.isEmpty()) {
      throw new RefusedException(
          ProblemCode.NOT_LOCKED,
          "objects that backups need were deleted or overwritten: " + problems.getFirst(),
          "Their locked versions last until %s. Restore from them with --as-of TIME. List the affected backups: varve backup check REPO"
              .formatted(earliest));
    }
    RefusedException refused = refusal.get();
    if (refused != null) {
      throw refused;
    }
    AtomicFile.of(lastPass(ledger)).write(now + "\n");
    return earliest;
  }

  /// A retried upload also leaves a second version. Opening the repository has verified `config`.
  private boolean isIntact(Current object) {
    Id name = Id.ofKey(object.key());
    MessageDigest digest = Digests.create("SHA-256");
    for (long at = 0; at < Tree.MAX_STORED_LENGTH; at += READ_BYTES) {
      byte[] part = bucket.get(object.key(), object.id(), at, READ_BYTES);
      if (part == null) {
        return false;
      }
      Digests.update(digest, ByteBuffer.wrap(part));
      if (part.length < READ_BYTES) {
        break;
      }
    }
    return name == null || name.equals(Id.read(ByteBuffer.wrap(digest.digest())));
  }

  /// Another host may have set a later date, which cannot be shortened.
  private Entry extend(Current object, Instant due, Instant next) {
    Instant until = bucket.retention(object.key(), object.id());
    if (until == null || until.isBefore(due)) {
      bucket.retain(object.key(), object.id(), next);
      until = next;
    }
    return new Entry(object.key(), until, object.id());
  }
}
