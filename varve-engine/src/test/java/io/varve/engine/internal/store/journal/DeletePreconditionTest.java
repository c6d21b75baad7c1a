// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.journal;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.DiskAddress;
import io.varve.engine.EngineConfig;
import io.varve.engine.Varve;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.store.metadata.MemoryCatalog;
import io.varve.engine.internal.store.metadata.MetadataLogs;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.DomainNeeds;
import io.varve.engine.internal.store.pool.JobWaitException;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.NodeRole;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.image.storage.FileAccess;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import io.varve.testkit.MemoryFolder;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.FileSystem;
import java.nio.file.FileSystems;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// A disk with one snapshot.
class DeletePreconditionTest {
  private static final int CLUSTER_BITS_FIELD = 20;

  @TempDir(factory = MemoryFolder.class)
  Path root;

  private Varve varve;
  private Context context;
  private PoolDirectory poolDir;
  private LayerRow active;
  private LayerRow frozen;

  @BeforeEach
  void open() throws IOException {
    EngineConfig config =
        EngineConfig.of(Files.createDirectory(root.resolve("home")), new MemoryCatalog());
    varve = Varve.open(config);
    varve.pools().create(PoolSpec.virtual("p", root.resolve("pool")));
    varve.disks().create("p", "a", DiskSpec.of(1 << 20));
    varve.snapshots().create(DiskAddress.parse("a"), "s", SnapshotKindChoice.AUTO);
    context = MetadataLogs.context(config);
    poolDir = new PoolDirectory(context.read(tx -> tx.pool("p")).orElseThrow());
    active =
        context.read(tx -> tx.layer(tx.disksNamed("a").getFirst().activeLayer())).orElseThrow();
    frozen = context.read(tx -> tx.layer(active.parent())).orElseThrow();
  }

  @AfterEach
  void close() {
    varve.close();
  }

  private DeletePrecondition check(boolean late) {
    return new DeletePrecondition(context, poolDir, late);
  }

  private void punch(LayerRow layer) throws IOException {
    DeletePrecondition.requirePunchable(context, poolDir, List.of(frozen, active), layer);
  }

  private void damageHeader(LayerRow layer) throws IOException {
    try (FileStorage file =
        FileStorage.open(poolDir.file(layer), FileAccess.READ_WRITE, LockMode.NONE)) {
      file.write(CLUSTER_BITS_FIELD, ByteBuffer.allocate(Integer.BYTES));
    }
  }

  private void assertNotPunched(LayerRow layer) {
    assertThatThrownBy(() -> punch(layer))
        .isInstanceOfSatisfying(JobWaitException.class, e -> assertThat(e.isBlocked()).isTrue());
  }

  @Test
  void aFileMustBeTheExpectedLayerInTheExpectedRole() throws IOException {
    Path file = poolDir.file(frozen);

    assertThat(check(true).mayDelete(file, frozen.id(), false)).isTrue();
    assertThat(check(true).mayDelete(file, frozen.id(), true)).isFalse();
    assertThat(check(true).mayDelete(file, active.id(), false)).isFalse();
    assertThat(check(true).mayDelete(poolDir.file(active), active.id(), true)).isTrue();
    assertThat(DeletePrecondition.isLayer(file, frozen.id())).isTrue();
    assertThat(DeletePrecondition.isLayer(file, active.id())).isFalse();
    punch(frozen);
    assertNotPunched(active);
  }

  @Test
  void aMissingOrDamagedLayerMayBeDeletedButAFileOfAnotherFormatMayNot() throws IOException {
    Path foreign = Files.writeString(root.resolve("foreign"), "x".repeat(4096));
    assertThat(check(false).mayDelete(foreign, frozen.id(), false)).isFalse();
    assertThat(DeletePrecondition.isLayer(foreign, frozen.id())).isFalse();

    damageHeader(active);
    assertThat(check(false).mayDelete(poolDir.file(active), active.id(), true)).isTrue();

    Files.delete(poolDir.file(frozen));
    assertThat(check(false).mayDelete(poolDir.file(frozen), frozen.id(), false)).isTrue();
    assertNotPunched(frozen);
  }

  /// A block device needs root. Instead, the path belongs to a zip file system, where it is not a
  /// regular file. Native calls use only its text, and open the damaged layer.
  @Test
  void aDamagedLayerThatIsNotARegularFileMayNotBeDeleted() throws IOException {
    damageHeader(active);
    try (FileSystem zip = FileSystems.newFileSystem(root.resolve("zip"), Map.of("create", true))) {
      Path device = Files.createDirectories(zip.getPath(poolDir.file(active).toString()));

      assertThat(check(false).mayDelete(device, active.id(), true)).isFalse();
    }
  }

  @Test
  void aLayerThatAnUnlistedOverlayReadsIsNeitherPunchedNorDeletedLate() throws IOException {
    Files.copy(poolDir.file(active), poolDir.file("unlisted.qcow2"));

    assertNotPunched(frozen);
    assertThat(check(true).mayDelete(poolDir.file(frozen), frozen.id(), false)).isFalse();
    assertThat(check(false).isUsed(poolDir.file(frozen), frozen.id())).isTrue();
  }

  @Test
  void aLayerWithAWriterIsInUse() throws IOException {
    Path file = poolDir.file(active);
    try (FileStorage _ = FileStorage.open(file, FileAccess.READ_WRITE, LockMode.WRITER)) {
      assertThat(check(false).isUsed(file, active.id())).isTrue();
    }
    assertThat(check(false).isUsed(file, active.id())).isFalse();
  }

  @Test
  void aDomainThatNeedsARetiredLayerPreventsPunching() throws IOException {
    context =
        context.withDomains((_, _) -> Map.of(frozen.id(), new DomainNeeds.Need("needed", "")));
    punch(frozen);
    frozen = frozen.withRole(NodeRole.RETIRED, frozen.frozenMillis());
    assertNotPunched(frozen);
  }
}
