// SPDX-License-Identifier: Apache-2.0
package io.varve.backup.restic;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.backup.store.DirectoryStore;
import io.varve.image.threads.Throttle;
import io.varve.testkit.Restic;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class SharedLockTest {
  @TempDir Path folder;
  private Instant now = Instant.now();
  private ResticRepository repository;

  @BeforeEach
  void create() {
    DirectoryStore store = new DirectoryStore(folder, Throttle.NONE);
    store.prepare();
    Key key = ResticRepository.create(store, "test", Restic.PASSWORD, "host", now);
    repository = new ResticRepository(store, key, "test", new FileCache(null, _ -> {}));
  }

  private SharedLock acquire() {
    return SharedLock.acquire(repository, () -> now, "elsewhere", _ -> {});
  }

  private Set<Id> locks() {
    return repository.list(ResticRepository.LOCKS).keySet();
  }

  @Test
  void itKeepsAPruneAwayUntilItIsRemoved() throws IOException {
    Restic restic = new Restic(folder.toString());
    try (SharedLock lock = acquire()) {
      assertThat(restic.run("prune").err()).contains("already locked", "elsewhere");
      lock.confirm();
      restic.run("unlock", "--remove-all").ok();
      assertThatThrownBy(lock::confirm).hasMessageContaining("was removed");
    }
  }

  @Test
  void anExclusiveLockIsObserved() {
    String lock =
        "{\"time\": \"%s\", \"exclusive\": true, \"hostname\": \"nas\", \"pid\": 7}".formatted(now);
    Id exclusive = repository.write(ResticRepository.LOCKS, lock.getBytes(UTF_8));
    assertThatThrownBy(this::acquire).hasMessageContaining("exclusively by process 7 on nas");
    assertThat(locks()).containsExactly(exclusive);
  }

  @Test
  void aLateRefreshDoesNotRestoreIt() {
    try (SharedLock lock = acquire()) {
      for (int i = 0; i < 3; i++) {
        now = now.plus(Duration.ofMinutes(20));
        lock.refreshIfDue();
        lock.confirm();
        assertThat(locks()).hasSize(1);
      }
      now = now.plus(Duration.ofMinutes(25));
      assertThatThrownBy(lock::refreshIfDue).hasMessageContaining("not refreshed in time");
      assertThatThrownBy(lock::confirm).hasMessageContaining("not refreshed in time");
    }
    assertThat(locks()).isEmpty();
  }

  @Test
  void aReaderWithoutALockFindsABlobThatWasMoved() throws IOException {
    byte[] data = "data".getBytes(UTF_8);
    store(data);
    BlobReader reader = new BlobReader(repository, null, _ -> {});
    assertThat(reader.read(Id.of(data))).isEqualTo(data);
    for (String directory : List.of("data", ResticRepository.INDEX)) {
      repository.store().list(directory).keySet().forEach(repository.store()::delete);
    }
    store(data);
    assertThat(reader.read(Id.of(data))).isEqualTo(data);
  }

  private void store(byte[] data) throws IOException {
    try (SharedLock lock = acquire();
        BlobWriter writer = new BlobWriter(repository, new BlobIndex(), lock, () -> {})) {
      writer.add(data, _ -> {});
      writer.finish(new Tree(Map.of()), now);
    }
  }

  private Id leave(String host, long pid, int minutes, String field, String value) {
    return repository.write(
        ResticRepository.LOCKS,
        Json.bytes(
            LockOwners.describe(host, "ended")
                .put("pid", pid)
                .put("exclusive", false)
                .put("time", now.minus(Duration.ofMinutes(minutes)).toString())
                .put(field, value)));
  }

  @Test
  void onlyTheLocksOfThisHostsEndedProcessesAreRemoved() throws IOException {
    long ended = new ProcessBuilder("true").start().onExit().join().pid();
    long running = ProcessHandle.current().parent().orElseThrow().pid();
    try (SharedLock held = acquire()) {
      leave("elsewhere", running, 0, "username", "varve");
      leave("nas", ended, 31, "username", "varve");
      leave("elsewhere", ended, 31, "username", "root");
      leave("elsewhere", ended, 29, "varve-scope", "another boot");
      Set<Id> kept = locks();
      leave("elsewhere", ended, 0, "username", "varve");
      leave("elsewhere", ProcessHandle.current().pid(), 0, "username", "varve");
      leave("elsewhere", running, 31, "varve-scope", "another boot");
      acquire().close();
      assertThat(locks()).isEqualTo(kept);
      held.confirm();
    }
  }
}
