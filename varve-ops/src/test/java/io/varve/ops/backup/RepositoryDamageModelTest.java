// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.backup;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.api.ApiException;
import io.varve.api.backup.StoredBackup;
import io.varve.backup.Repositories;
import io.varve.backup.store.DirectoryStore;
import io.varve.backup.store.ObjectStore;
import io.varve.backup.store.OutageRetry;
import io.varve.backup.store.S3Store;
import io.varve.engine.ProgressListener;
import io.varve.image.threads.Throttle;
import io.varve.testkit.MemoryFolder;
import io.varve.testkit.S3Server;
import io.varve.testkit.Seed;
import java.io.IOException;
import java.nio.file.Path;
import java.time.InstantSource;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.random.RandomGenerator;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// Damages, deletes and replaces each kind of object, in random order and on a random history.
/// After each step, a new home restores every listed backup, or the writer's check and status fail.
/// `-Dvarve.iterations=N` runs N histories, and `-Dvarve.s3` puts them into a bucket.
@Tag("slow")
class RepositoryDamageModelTest {
  private enum Kind {
    CONFIG,
    KEYS,
    SNAPSHOTS,
    INDEX,
    DATA,
    TREES
  }

  private enum Fault {
    FLIP,
    TRUNCATE,
    DELETE,
    /// It gets the content of another repository's object.
    OVERWRITE,
    /// Another repository's object takes its place, under its own name.
    REPLACE
  }

  private record Step(Kind kind, Fault fault) {}

  /// Larger than a pack with a tree, and the least that a pack with data has.
  private static final int WRITE_BYTES = 8192;

  @TempDir(factory = MemoryFolder.class)
  Path root;

  private S3Server server;
  private int serial;

  /// By the name of the snapshot.
  private final Map<String, String> contents = new HashMap<>();

  @Test
  void aNewHomeRestoresEveryBackupOrTheCheckAndTheStatusFail() throws IOException {
    long first = Seed.forTest("repository damage").value();
    try (S3Server started =
        System.getProperty("varve.s3") == null ? null : new S3Server(root.resolve("s3"))) {
      server = started;
      for (long life = 0; life < Long.getLong("varve.iterations", 1); life++) {
        run(new Seed(first + life));
      }
    }
  }

  private void run(Seed seed) throws IOException {
    RandomGenerator random = seed.random(1);
    List<Step> steps = new ArrayList<>();
    for (Kind kind : Kind.values()) {
      for (Fault fault : Fault.values()) {
        steps.add(new Step(kind, fault));
      }
    }
    Collections.shuffle(steps, random);
    try (Writer own = new Writer(random);
        Writer foreign = new Writer(random)) {
      for (Step step : steps) {
        try {
          apply(step, own, foreign, random);
        } catch (IOException | RuntimeException | AssertionError e) {
          throw new AssertionError("%s; reproduce with %s: %s".formatted(step, seed, e), e);
        }
      }
    }
  }

  private void apply(Step step, Writer own, Writer foreign, RandomGenerator random)
      throws IOException {
    String key = own.pick(step.kind);
    byte[] original = own.store().get(key);
    String other = foreign.pick(step.kind);
    switch (step.fault) {
      case FLIP -> {
        byte[] changed = original.clone();
        changed[random.nextInt(changed.length)] ^= 1;
        own.store().put(key, changed);
      }
      case TRUNCATE ->
          own.store().put(key, Arrays.copyOf(original, random.nextInt(original.length)));
      case DELETE -> own.store().delete(key);
      case OVERWRITE -> own.store().put(key, foreign.store().get(other));
      case REPLACE -> {
        own.store().delete(key);
        own.store().put(other, foreign.store().get(other));
      }
    }
    if (own.passesCheck()) {
      assertNewHomeRestores(own, true);
      assertThat(own.bed.status().ok())
          .as("a lost backup is a finding")
          .isEqualTo(step.kind != Kind.SNAPSHOTS);
    } else {
      assertThat(own.bed.status().ok()).as("the status after a failed check").isFalse();
      // A key that was replaced may have been revoked, and is not uploaded again.
      if (!step.equals(new Step(Kind.KEYS, Fault.REPLACE))) {
        own.backUp();
        assertNewHomeRestores(own, false);
      }
    }

    own.store().delete(other);
    // The retention may have deleted that backup meanwhile.
    if (step.kind == Kind.SNAPSHOTS) {
      own.store().delete(key);
      own.backUp();
    } else {
      own.store().put(key, original);
    }
    own.passesCheck();
    if (!own.bed.losses().isEmpty()) {
      own.bed.acceptLoss();
    }
    assertThat(own.bed.check(true).problems()).isEmpty();
    assertThat(own.bed.status().ok()).isTrue();
  }

  private void assertNewHomeRestores(Writer writer, boolean all) throws IOException {
    try (BackupBed home = open(writer.location)) {
      List<StoredBackup> backups = home.list();
      for (StoredBackup backup : all ? backups : List.of(backups.getLast())) {
        home.restore("shop", backup.id(), backup.snapshot(), false, null);
        assertThat(home.content(backup.snapshot())).isEqualTo(contents.get(backup.snapshot()));
      }
    }
  }

  private BackupBed open(String location) throws IOException {
    BackupBed bed = new BackupBed(root.resolve("home" + ++serial));
    if (server == null) {
      bed.add(Path.of(location));
    } else {
      bed.add(server, location, null, null);
    }
    return bed;
  }

  /// A home with a repository of its own.
  private final class Writer implements AutoCloseable {
    private final RandomGenerator random;
    private final String location;
    private final BackupBed bed;
    private final ObjectStore bucket;

    /// The objects that the newest backup has added, and their sizes.
    private final Map<String, Long> added = new TreeMap<>();

    /// A directory store refuses to continue once the file `config` that it has read is damaged.
    ObjectStore store() {
      return bucket != null ? bucket : new DirectoryStore(Path.of(location), Throttle.NONE);
    }

    Writer(RandomGenerator random) throws IOException {
      this.random = random;
      String name = "repository" + ++serial;
      location = server == null ? root.resolve(name).toString() : server.bucket(name, false);
      bed = open(location);
      bucket =
          server == null
              ? null
              : new S3Store(
                  new Repositories(bed.folder.resolve("home")).get(BackupBed.REPO).settings().s3(),
                  null,
                  Throttle.NONE,
                  new OutageRetry(InstantSource.system(), ProgressListener.NONE, _ -> {}));
      bed.createDisk("shop", 1 << 20);
      backUp();
      backUp();
    }

    private Map<String, Long> objects() {
      Map<String, Long> all = new HashMap<>(store().list("index"));
      all.putAll(store().list("data"));
      return all;
    }

    void backUp() throws IOException {
      String name = "s" + ++serial;
      bed.write("shop", random.nextLong(128) * WRITE_BYTES, WRITE_BYTES);
      bed.snapshot("shop", name);
      contents.put(name, bed.content("shop"));
      Set<String> before = objects().keySet();
      bed.backUp("shop", "3", null, false);
      added.clear();
      added.putAll(objects());
      added.keySet().removeAll(before);
    }

    /// An object that a backup needs.
    String pick(Kind kind) {
      List<String> keys =
          switch (kind) {
            case CONFIG -> List.of("config");
            case KEYS -> List.copyOf(store().list("keys").keySet());
            case SNAPSHOTS -> bed.list().stream().map(each -> "snapshots/" + each.id()).toList();
            case INDEX -> added.keySet().stream().filter(key -> key.startsWith("index/")).toList();
            case DATA, TREES ->
                added.keySet().stream()
                    .filter(key ->
                        key.startsWith("data/")
                            && (added.get(key) < WRITE_BYTES) == (kind == Kind.TREES))
                    .toList();
          };
      return keys.get(random.nextInt(keys.size()));
    }

    boolean passesCheck() {
      try {
        return bed.check(true).ok();
      } catch (ApiException e) {
        assertThat(e).hasMessageContaining("'config'");
        return false;
      }
    }

    @Override
    public void close() {
      store().close();
      bed.close();
    }
  }
}
