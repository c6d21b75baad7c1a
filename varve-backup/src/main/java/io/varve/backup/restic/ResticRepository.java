// SPDX-License-Identifier: Apache-2.0
package io.varve.backup.restic;

import com.github.luben.zstd.Zstd;
import com.github.luben.zstd.ZstdInputStreamNoFinalizer;
import io.varve.backup.store.ObjectStore;
import io.varve.engine.DamagedException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/// The files of an open repository. Thread-safe. Damage is a [DamagedException] with the code
/// `CORRUPT_IMAGE`.
public final class ResticRepository {
  public static final String CONFIG = "config";
  public static final String SNAPSHOTS = "snapshots";
  public static final String INDEX = "index";
  static final String LOCKS = "locks";
  static final int COMPRESSION_LEVEL = 3;

  private static final int VERSION = 2;
  private static final byte COMPRESSED = 2;
  private static final int PARALLEL_READS = 4;
  private static final int ABSENCE_PROBES = 16;

  private final ObjectStore store;
  private final Key key;
  private final String location;
  private final FileCache cache;
  private final Map<Id, Long> uploads = new ConcurrentHashMap<>();
  private final Set<Id> damagedFiles = ConcurrentHashMap.newKeySet();

  /// @param location for messages
  public ResticRepository(ObjectStore store, Key key, String location, FileCache cache) {
    this.store = store;
    this.key = key;
    this.location = location;
    this.cache = cache;
  }

  public static boolean exists(ObjectStore store) {
    return store.get(CONFIG) != null;
  }

  /// Creates a repository, and returns its master key. It refuses a leftover key file, which restic
  /// might take for the real one.
  public static Key create(
      ObjectStore store, String location, String password, String host, Instant now) {
    if (Stream.of(SNAPSHOTS, INDEX, "data").anyMatch(each -> !store.list(each).isEmpty())) {
      throw new DamagedException(
          ProblemCode.CORRUPT_IMAGE,
          location + " has the data of a repository, but its file 'config' is missing",
          "If the bucket keeps versions, read an earlier state with --as-of TIME.");
    }
    if (!store.list("keys").isEmpty()) {
      throw new RefusedException(
          ProblemCode.FILE_EXISTS,
          location + " has a key but no repository; its creation is running or was interrupted",
          "Retry. If that fails, delete the directory 'keys' there.");
    }
    Key key = Key.generate();
    byte[] keyFile = key.toKeyFile(password, host, now);
    store.put("keys/" + Id.of(keyFile), keyFile);
    ObjectNode config =
        Json.object()
            .put("version", VERSION)
            .put("id", HexFormat.of().formatHex(Key.random(Id.LENGTH)))
            .put("chunker_polynomial", Long.toHexString(ChunkerPolynomial.random()));
    store.put(CONFIG, key.seal(Json.bytes(config)));
    return key;
  }

  /// Finds the master key of an existing repository.
  public static Key unlock(ObjectStore store, String location, String password) {
    byte[] config = Objects.requireNonNullElse(store.get(CONFIG), new byte[0]);
    List<String> damaged = new ArrayList<>();
    Set<String> keyFiles = store.list("keys").keySet();
    for (String name : keyFiles) {
      byte[] file = store.get(name);
      try {
        if (file == null || !Id.of(file).equals(Id.ofKey(name))) {
          throw new IllegalArgumentException("it does not match its name");
        }
        Key key = Key.fromKeyFile(file, password);
        if (key != null && key.open(config, 0, config.length) != null) {
          return key;
        }
        if (key != null) {
          damaged.add("the file 'config' is damaged");
        }
      } catch (IllegalArgumentException | JacksonException e) {
        damaged.add("%s is damaged: %s".formatted(name, e.getMessage()));
      }
    }
    if (keyFiles.isEmpty() || !damaged.isEmpty()) {
      throw new DamagedException(
          ProblemCode.CORRUPT_IMAGE,
          "the password opens no key of %s; %s"
              .formatted(location, damaged.isEmpty() ? "it has no key file" : damaged.getFirst()),
          "If the bucket keeps versions, read an earlier state with --as-of TIME.");
    }
    throw new RefusedException(
        ProblemCode.WRONG_PASSWORD,
        "the password is wrong for " + location,
        "Give the password that the repository was created with.");
  }

  /// Checks that the key fits and the version is supported, and returns the repository's id.
  public String readConfig() {
    byte[] sealed = store.get(CONFIG);
    byte[] plain = sealed == null ? null : key.open(sealed, 0, sealed.length);
    if (plain == null) {
      throw new RefusedException(
          ProblemCode.REPOSITORY_NOT_FOUND,
          "the file 'config' of %s is %s"
              .formatted(
                  location, sealed == null ? "missing" : "damaged, or that of another repository"),
          "If objects were deleted or overwritten, read an earlier state with --as-of TIME.");
    }
    JsonNode config = parse(CONFIG, () -> Json.MAPPER.readTree(plain));
    long version = parse(CONFIG, () -> Json.number(config, "version", Integer.MAX_VALUE));
    if (version != VERSION) {
      throw new RefusedException(
          ProblemCode.NOT_ALLOWED_HERE,
          "%s has repository version %d, and Varve needs 2".formatted(location, version),
          version < VERSION ? "Upgrade it: restic migrate upgrade_repo_v2" : "Upgrade Varve.");
    }
    return parse(CONFIG, () -> Id.parse(Json.text(config, "id")).toString());
  }

  /// True if the master key authenticates this file.
  public boolean isAuthentic(byte[] sealed) {
    return key.open(sealed, 0, sealed.length) != null;
  }

  /// Reports what a decoder throws as damage.
  public <T> T parse(String what, Supplier<T> decoder) {
    try {
      return decoder.get();
    } catch (IllegalArgumentException | JacksonException e) {
      throw damaged(what + " is not valid: " + e.getMessage());
    }
  }

  public DamagedException damaged(String what) {
    return new DamagedException(
        ProblemCode.CORRUPT_IMAGE,
        location + ": " + what.replaceAll("\\p{Cntrl}", " "),
        "Find the affected backups: varve backup check REPO --read-data");
  }

  public String location() {
    return location;
  }

  public ObjectStore store() {
    return store;
  }

  Key key() {
    return key;
  }

  /// The sizes of the files in a directory.
  public Map<Id, Long> list(String directory) {
    Map<Id, Long> sizes = new LinkedHashMap<>();
    store
        .list(directory)
        .forEach((name, size) -> {
          Id id = Id.ofKey(name);
          if (id != null) {
            sizes.put(id, size);
          }
        });
    return sizes;
  }

  public static String packKey(Id pack) {
    return "data/" + pack.toString().substring(0, 2) + "/" + pack;
  }

  /// Writes an index, a snapshot or a lock.
  public Id write(String directory, byte[] json) {
    byte[] compressed = Zstd.compress(json, COMPRESSION_LEVEL);
    byte[] sealed =
        key.seal(
            ByteBuffer.allocate(1 + compressed.length).put(COMPRESSED).put(compressed).array());
    Id id = Id.of(sealed);
    store.put(directory + "/" + id, sealed);
    if (directory.equals(INDEX)) {
      uploads.put(id, (long) sealed.length);
    }
    if (!directory.equals(LOCKS)) {
      cache.put(directory, id, sealed);
    }
    return id;
  }

  void writePack(Id id, ByteBuffer content) {
    long size = content.remaining();
    store.put(packKey(id), content);
    uploads.put(id, size);
  }

  /// The sizes of the packs and index files that were written since the last call.
  public Map<Id, Long> drainUploads() {
    Map<Id, Long> drained = Map.copyOf(uploads);
    uploads.keySet().removeAll(drained.keySet());
    return drained;
  }

  /// The files other than packs that were read and found damaged.
  public Set<Id> damagedFiles() {
    return Set.copyOf(damagedFiles);
  }

  /// Replaces those of these index and snapshot files that are damaged by their cached copies.
  ///
  /// @return true if it replaced any
  public boolean repairFromCache(Set<Id> suspects) {
    boolean repaired = false;
    for (String directory : List.of(INDEX, SNAPSHOTS)) {
      for (Id id : suspects) {
        byte[] cached = cache.get(directory, id);
        byte[] stored = cached == null ? null : store.get(directory + "/" + id);
        if (cached != null && stored != null && !Id.of(stored).equals(id)) {
          store.put(directory + "/" + id, cached);
          repaired = true;
        }
      }
    }
    return repaired;
  }

  public void delete(String directory, Id id) {
    store.delete(directory + "/" + id);
  }

  /// The JSON document of an index, a snapshot or a lock; null if it has just been deleted.
  ///
  /// @param size from the listing
  byte @Nullable [] read(String directory, Id id, long size) {
    String name = directory + "/" + id.abbreviated();
    byte[] cached = cache.get(directory, id);
    boolean hit = cached != null && cached.length == size;
    byte[] sealed = hit ? cached : store.get(directory + "/" + id);
    if (sealed == null) {
      return null;
    }
    // The cache has verified its copy.
    byte[] plain = hit || Id.of(sealed).equals(id) ? key.open(sealed, 0, sealed.length) : null;
    if (plain == null || plain.length == 0) {
      damagedFiles.add(id);
      throw damaged(name + " is damaged");
    }
    if (!hit && !directory.equals(LOCKS)) {
      cache.put(directory, id, sealed);
    }
    if (plain[0] != COMPRESSED) {
      return plain;
    }
    try (InputStream in =
        new ZstdInputStreamNoFinalizer(new ByteArrayInputStream(plain, 1, plain.length - 1))) {
      return in.readNBytes(ObjectStore.LARGEST_OBJECT);
    } catch (IOException e) {
      throw damaged(name + " cannot be decompressed: " + e.getMessage());
    }
  }

  /// Passes the JSON document of each index or snapshot to `reader`, in the caller's thread.
  ///
  /// @param damage receives the message for each file that is left out
  public void readAll(
      String directory,
      Map<Id, Long> files,
      BiConsumer<Id, byte[]> reader,
      Consumer<String> damage) {
    readAll(directory, files, Set.of(), reader, damage);
  }

  /// The same without the files that the caller has read before.
  public void readAll(
      String directory,
      Map<Id, Long> files,
      Set<Id> known,
      BiConsumer<Id, byte[]> reader,
      Consumer<String> damage) {
    if (known.isEmpty()) {
      cache.retain(directory, files.keySet());
    }
    Map<Id, Long> unread = new LinkedHashMap<>();
    files.forEach((id, size) -> {
      if (!known.contains(id)) {
        unread.put(id, size);
      }
    });
    try (Tasks<Runnable> tasks =
        new Tasks<>("repository", PARALLEL_READS, PARALLEL_READS, Runnable::run, () -> {})) {
      unread.forEach((id, size) ->
          tasks.submit(() -> {
            try {
              byte[] json = read(directory, id, size);
              return json == null ? () -> {} : () -> deliver(directory, id, json, reader, damage);
            } catch (DamagedException e) {
              return () -> damage.accept(e.reason());
            }
          }));
      tasks.finish();
    }
  }

  private void deliver(
      String directory,
      Id id,
      byte[] json,
      BiConsumer<Id, byte[]> reader,
      Consumer<String> damage) {
    try {
      parse(
          directory + "/" + id.abbreviated(),
          () -> {
            reader.accept(id, json);
            return true;
          });
    } catch (DamagedException e) {
      damage.accept(e.reason());
    }
  }

  /// Passes on the entries of the index, and keeps none. Those of one pack are consecutive.
  ///
  /// @param damage receives the message for each index file that is left out
  public void scanIndex(Map<Id, Long> files, Consumer<Blob> sink, Consumer<String> damage) {
    IndexBundles bundles = new IndexBundles(cache, files, sink);
    readAll(INDEX, files, bundles.read(), bundles::decode, damage);
  }

  /// The sizes of the index files and of the packs.
  public record Listing(Map<Id, Long> index, Map<Id, Long> packs) {
    /// False if its pack is missing or truncated.
    public boolean has(Blob blob) {
      return packs.getOrDefault(blob.pack(), 0L) >= blob.end();
    }

    public long packBytes() {
      return packs.values().stream().mapToLong(Long::longValue).sum();
    }
  }

  public Listing listObjects() {
    // In this order, because another backup may write a pack and then its index meanwhile.
    return new Listing(list(INDEX), list("data"));
  }

  /// Reads a sample of the objects that a listing should have had, and fails if one exists. An
  /// incomplete listing must not pass for a loss.
  public void requireAbsent(Stream<String> unlisted) {
    unlisted
        .limit(ABSENCE_PROBES)
        .forEach(name -> {
          if (store.get(name, 0, 1) != null) {
            throw ObjectStore.incompleteListing(location, name + " exists and is not listed");
          }
        });
  }

  /// The keys that a pack or an index file of this id would have.
  public static Stream<String> keysOf(Id object) {
    return Stream.of(packKey(object), INDEX + "/" + object);
  }

  /// Like [#requireAbsent], for those of these packs that are not listed.
  public void requireLost(Set<Id> packs, Listing listing) {
    requireAbsent(
        packs.stream()
            .filter(pack -> !listing.packs.containsKey(pack))
            .map(ResticRepository::packKey));
  }

  /// Identifies the repository and the home that has opened it.
  List<Object> identity() {
    return List.of(location, key.encode(), Optional.ofNullable(cache.root()));
  }
}
