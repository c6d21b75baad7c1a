// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.MIB;
import static io.varve.engine.TestBed.POOL;
import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatExceptionOfType;

import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.internal.store.metadata.MetadataLogs;
import io.varve.engine.internal.store.metadata.MigrationStep;
import io.varve.engine.internal.store.metadata.OldPools;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.PoolFile;
import io.varve.engine.internal.store.row.FieldReader;
import io.varve.engine.internal.store.row.RowType;
import io.varve.engine.model.DiskView;
import io.varve.engine.model.DoctorSpec;
import io.varve.engine.model.RescanSpec;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.ffi.Fd;
import io.varve.ffi.FileLocks;
import io.varve.ffi.OpenFlag;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// The migration of a format 2 pool, with a step that converts a file of the pool and of each home.
class PoolMigrationTest {
  private static final RowType<String> CONVERTED =
      RowType.of("converted", text -> text, (text, out) -> out.text(text), FieldReader::text);

  private static final class Conversion implements MigrationStep {
    @Override
    public String name() {
      return "test";
    }

    @Override
    public void migratePool(Context context, PoolDirectory poolDir) throws IOException {
      convert(context, poolDir, poolDir.root().resolve("old"));
    }

    @Override
    public void migrateHome(Context context, PoolDirectory poolDir) throws IOException {
      convert(context, poolDir, context.config().home().resolve("old"));
    }

    private static void convert(Context context, PoolDirectory poolDir, Path file)
        throws IOException {
      if (Files.exists(file)) {
        String text = Files.readString(file);
        context.write(tx -> CONVERTED.in(tx, poolDir.row().id()).put(text));
        context.step("migrate", "delete");
        Files.delete(file);
      }
    }
  }

  private static final class Killed extends Error {
    private static final long serialVersionUID = 1L;
  }

  @TempDir Path root;
  private TestBed bed;
  private UUID pool = new UUID(0, 0);

  @BeforeEach
  void createOldPool() throws IOException {
    createOldPool(root);
  }

  private void createOldPool(Path folder) throws IOException {
    bed = new TestBed(folder).withPool().withDisk("d", MIB);
    pool = bed.varve.pools().show(POOL).id();
    bed.close();
    OldPools.toFormat2(bed.folder, bed.config.home());
    Files.writeString(bed.folder.resolve("old"), "pool");
    Files.writeString(bed.config.home().resolve("old"), "home");
  }

  private List<String> converted(EngineConfig config) {
    return MetadataLogs.context(config, List.of(new Conversion()))
        .read(tx -> CONVERTED.in(tx, pool).list());
  }

  @Test
  void resumesAfterAKillAtEachStep() throws IOException {
    int cut = 0;
    for (boolean killed = true; killed; cut++) {
      createOldPool(root.resolve("cut" + cut));
      AtomicInteger left = new AtomicInteger(cut);
      try {
        converted(
            bed.config.withSteps((_, _) -> {
              if (left.getAndDecrement() == 0) {
                throw new Killed();
              }
            }));
        killed = false;
      } catch (Killed _) {
        // An older program reads the log whenever the pool file lets it.
        if (!PoolFile.read(bed.folder).isCurrent()) {
          assertThat(bed.books())
              .content()
              .startsWith("varve-books\t1\t")
              .doesNotContain("converted");
        }
      }
      assertThat(converted(bed.config)).as("killed at %d", cut).containsExactly("home", "pool");
      assertThat(bed.folder.resolve("varve-pool.json")).content().contains("\"varve-pool\": 3");
      assertThat(bed.books()).content().startsWith("varve-books\t3\t");
      try (Varve varve = bed.again(StepHook.NONE)) {
        varve.snapshots().create(at("d"), "s", SnapshotKindChoice.AUTO);
        assertThat(varve.upkeep().doctor(POOL, new DoctorSpec(false, true)).ailments()).isEmpty();
      }
    }
    assertThat(cut).isGreaterThan(8);
  }

  @Test
  void aSecondHomeConvertsItsFilesWhenItFirstUsesThePool() throws IOException {
    assertThat(converted(bed.config)).hasSize(2);
    Path home = Files.createDirectories(root.resolve("second"));
    Files.writeString(home.resolve("old"), "second");
    assertThat(converted(EngineConfig.of(home, bed.config.catalog())))
        .containsExactly("home", "pool", "second");
  }

  /// A directory in place of the lock file stands for a pool that this user cannot write.
  @Test
  void aSecondHomeNeedsNoLockInAMigratedPool() throws IOException {
    converted(bed.config);
    Files.delete(bed.folder.resolve("varve-pool.lock"));
    Files.createDirectory(bed.folder.resolve("varve-pool.lock"));
    List<String> warnings = new ArrayList<>();
    Path home = Files.createDirectories(root.resolve("second"));
    assertThat(
            converted(
                EngineConfig.of(home, bed.config.catalog())
                    .withProgress(TestBed.collecting(warnings))))
        .hasSize(2);
    assertThat(warnings).isEmpty();
  }

  /// The bytes of the pool, of a job or an open chain, and of the old log's writer.
  @ParameterizedTest
  @ValueSource(longs = {0, 123_456_789, (1L << 62) + 1})
  void waitsForAnOldProgramThatHoldsALock(long position) throws IOException {
    try (Fd old = Fd.open(bed.folder.resolve("varve-pool.lock"), 0, OpenFlag.WRITE)) {
      assertThat(new FileLocks(old).tryShared(position, 1)).isTrue();
      assertReadOnly("older release is using it");
    }
    assertThat(converted(bed.config)).hasSize(2);
  }

  @Test
  void waitsForAnOldServerOfThisHomeButNotForANewOne() throws IOException {
    try (Fd server =
        Fd.open(bed.config.home().resolve("serve.lock"), 0644, OpenFlag.WRITE, OpenFlag.CREATE)) {
      FileLocks locks = new FileLocks(server);
      assertThat(locks.tryExclusive(0, 0)).isTrue();
      assertReadOnly("varve serve of an older release is running in this home");
      locks.unlock(1, 0);
      assertThat(converted(bed.config)).hasSize(2);
    }
  }

  @Test
  void waitsForAnOldServerOfAnotherHomeThatHasALayerOpen() throws IOException {
    try (Fd server = Fd.open(root.resolve("serve.lock"), 0644, OpenFlag.WRITE, OpenFlag.CREATE)) {
      assertThat(new FileLocks(server).tryExclusive(0, 0)).isTrue();
      try (Fd _ = Fd.open(bed.layerFiles().getFirst(), 0)) {
        assertReadOnly("as process " + ProcessHandle.current().pid());
      }
      assertThat(converted(bed.config)).hasSize(2);
    }
  }

  private void assertReadOnly(String reason) throws IOException {
    byte[] log = Files.readAllBytes(bed.books());
    try (Varve varve = bed.again(StepHook.NONE)) {
      assertThat(varve.disks().list(null)).extracting(DiskView::name).containsExactly("d");
      assertThat(varve.snapshots().list(at("d"))).isEmpty();
      try (DiskSession session = varve.data().open(at("d"), false)) {
        session.read(0, ByteBuffer.allocate(1));
      }
      for (Runnable change :
          List.<Runnable>of(
              () -> varve.snapshots().create(at("d"), "s", SnapshotKindChoice.AUTO),
              () -> varve.data().open(at("d"), true),
              () -> varve.pools().addHost(POOL, "h"),
              () -> varve.pools().setExtendedL2(POOL, false),
              () -> varve.pools().rescan(POOL, RescanSpec.REFUSE))) {
        assertThatExceptionOfType(BusyException.class)
            .isThrownBy(change::run)
            .withMessageContaining(reason);
      }
    }
    assertThat(bed.books()).hasBinaryContent(log);
    assertThat(PoolFile.read(bed.folder).version()).isEqualTo(2);
  }

  @Test
  void aStepThatFailsLeavesThePoolReadableAndUnchangeable() {
    MigrationStep failing =
        new MigrationStep() {
          @Override
          public String name() {
            return "failing";
          }

          @Override
          public void migratePool(Context context, PoolDirectory poolDir) throws IOException {
            throw new IOException("the old file is unreadable");
          }
        };
    Context context = MetadataLogs.context(bed.config, List.of(failing));
    assertThat(context.read(CatalogTx::disks)).hasSize(1);
    assertThatExceptionOfType(StoreException.class)
        .isThrownBy(() -> context.write(tx -> CONVERTED.in(tx, pool).put("early")))
        .withMessageContaining("the old file is unreadable");
    assertThat(converted(bed.config)).containsExactly("home", "pool");
  }

  @Test
  void aRescanMigratesAPoolWhoseOldLogIsLost() throws IOException {
    Files.delete(bed.books());
    try (Varve varve = bed.again(StepHook.NONE)) {
      assertThat(varve.pools().rescan(POOL, RescanSpec.REFUSE).disks()).isEqualTo(1);
      varve.snapshots().create(at("d"), "s", SnapshotKindChoice.AUTO);
    }
    assertThat(PoolFile.read(bed.folder).isCurrent()).isTrue();
  }
}
