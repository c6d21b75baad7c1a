// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.metadata;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatExceptionOfType;

import io.varve.engine.ProblemCode;
import io.varve.engine.StepHook;
import io.varve.engine.StoreException;
import io.varve.engine.catalog.MemberRow;
import io.varve.engine.internal.store.pool.Fence;
import io.varve.ffi.Fd;
import io.varve.ffi.FileLocks;
import io.varve.ffi.OpenFlag;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicBoolean;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// A writer that has lost a lock, or has locked a replaced file, cannot damage the log.
class LogFencingTest {
  private static final UUID POOL = new UUID(1, 1);

  /// Runs an action once, at a position where a process may be suspended.
  private static final class Suspension implements StepHook, Fence.Observer {
    private String position = "";
    private Fence.Action action = () -> {};

    void at(String where, Fence.Action what) {
      position = where;
      action = what;
    }

    @Override
    public void before(String verb, String step) {}

    @Override
    public void unchecked(String where) {
      if (where.equals(position)) {
        position = "";
        try {
          action.run();
        } catch (IOException e) {
          throw new UncheckedIOException(e);
        }
      }
    }
  }

  @TempDir Path root;
  private final Suspension suspension = new Suspension();
  private TestLog mine;
  private TestLog theirs;

  @BeforeEach
  void begin() throws IOException {
    theirs = TestLog.create(root.resolve("pool"), POOL);
    mine = new TestLog(root.resolve("pool"), POOL, suspension);
  }

  private static void add(TestLog log, String host) throws IOException {
    Tables rows = log.begin();
    rows.addMember(new MemberRow(POOL, host, MemberRow.Role.HOST));
    log.commit(rows);
  }

  private List<String> hosts() throws IOException {
    return theirs.again().begin().members(POOL).stream().map(MemberRow::name).toList();
  }

  /// Stands for a family lock that this thread holds.
  private Fence outerLock(Fence.Lock lock) throws IOException {
    return mine.locks.fenceLog(
        TestLog.create(root.resolve("outer"), new UUID(2, 2)).log.poolDir(), lock);
  }

  @Test
  void theLockIsOnTheLogItself() throws IOException {
    try (Fd other = Fd.open(mine.path(), 0, OpenFlag.WRITE)) {
      assertThat(new FileLocks(other).tryExclusive(LogFile.WRITER_BYTE, 1)).isTrue();
      assertThat(mine.log.lock(false)).isNull();
    }
    try (LogWriter writer = mine.log.lock(false)) {
      assertThat(writer).isNotNull();
      assertThat(theirs.log.lock(false)).isNull();
    }
  }

  @Test
  void aWriterWhoseOuterLockIsLostWritesNothing() throws IOException {
    AtomicBoolean held = new AtomicBoolean(true);
    try (Fence _ = outerLock(held::get)) {
      add(mine, "before");
      held.set(false);
      assertThatExceptionOfType(StoreException.class)
          .isThrownBy(() -> add(mine, "after"))
          .satisfies(e -> assertThat(e.code()).isEqualTo(ProblemCode.LOCK_LOST));
    }
    assertThat(hosts()).containsExactly("before");
  }

  /// A stale compaction renames its file after this writer has locked the old one.
  @Test
  void aWriterThatLockedAReplacedFileStartsOver() throws IOException {
    Path compacted = Files.copy(mine.path(), root.resolve("compacted"));
    try (Fence _ = outerLock(() -> true)) {
      suspension.at(
          "confirmed", () -> Files.move(compacted, mine.path(), StandardCopyOption.ATOMIC_MOVE));
      add(mine, "mine");
    }
    assertThat(compacted).doesNotExist();
    assertThat(hosts()).containsExactly("mine");
  }

  @Test
  void aStaleCompactionDoesNotReplaceTheLog() throws IOException {
    // It believes that it still has the lock.
    try (LogFile file = LogFile.open(mine.path(), true);
        Fence fence = mine.locks.fenceLog(mine.log.poolDir(), () -> true)) {
      LogWriter stale = new LogWriter(mine.log, file, fence);
      LogState state = stale.read();
      suspension.at("publish", () -> add(theirs, "theirs"));
      assertThatExceptionOfType(StoreException.class)
          .isThrownBy(
              () -> stale.replace(state.tables(), state.format(), state.last().number() + 1));
    }
    assertThat(hosts()).containsExactly("theirs");
  }
}
