// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.internal.store.host.LocalHost;
import io.varve.engine.internal.store.metadata.MemoryCatalog;
import io.varve.engine.internal.store.pool.Rows;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.DoctorSpec;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.serve.Attachment;
import io.varve.engine.serve.ClientProcess;
import io.varve.engine.serve.DiskHost;
import io.varve.engine.serve.HeldDisk;
import io.varve.engine.shared.DiskOwner;
import io.varve.engine.shared.TakeoverPolicy;
import io.varve.engine.shared.Takeovers;
import io.varve.engine.view.Internals;
import io.varve.image.GuestOffset;
import io.varve.image.LayerFormat;
import io.varve.image.chain.Chain;
import io.varve.image.chain.ChainOptions;
import io.varve.image.chain.OpenGate;
import io.varve.image.qcow2.RedoLogs;
import io.varve.image.storage.FileAccess;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicBoolean;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// A second host takes a disk from a first one, which has left a redo log that nobody can read.
class TakeoversTest {
  private static final DiskAddress DISK = DiskAddress.parse("main/a");
  private static final DiskHost.Claim CLIENT =
      new DiskHost.Claim("serve:/s", "nbd", ClientProcess.UNKNOWN);
  private static final int L1_OFFSET_FIELD = 40;
  private static final int FAR = 1 << 19;

  @TempDir Path folder;
  private Varve first;
  private Varve second;

  private Varve host(String name) throws IOException {
    Path home = folder.resolve(name);
    Files.createDirectories(home.resolve(LocalHost.CLUSTER_FILE).getParent());
    Files.writeString(home.resolve(LocalHost.NAME_FILE), name);
    Files.writeString(home.resolve(LocalHost.CLUSTER_FILE), new UUID(1, 1).toString());
    return Varve.open(EngineConfig.of(home, new MemoryCatalog()));
  }

  @BeforeEach
  void share() throws IOException {
    first = host("h1");
    second = host("h2");
    first.pools().create(PoolSpec.virtual("main", folder.resolve("main")));
    first.disks().create("main", "a", DiskSpec.of(1 << 20));
    Internals.of(first).sharedPools().share("main");
    second.pools().rescan(folder.resolve("main"));
  }

  @AfterEach
  void close() {
    first.close();
    second.close();
  }

  private static ByteBuffer block(int value) {
    byte[] bytes = new byte[4096];
    Arrays.fill(bytes, (byte) value);
    return ByteBuffer.wrap(bytes);
  }

  /// Leaves the first host's attachment, and the layer as its power failure would.
  private DiskOwner loseFirstHost() throws IOException {
    Internals.of(first).diskHost().open(DISK, CLIENT).close();
    Path file = first.disks().path(DISK);
    RedoLogs logs = new RedoLogs(Files.createDirectory(folder.resolve("shm")), "h1", "boot", 16);
    byte[] atFailure;
    ChainOptions options =
        ChainOptions.readWrite(OpenGate.anyPlainFile())
            .withRedoLogs(logs)
            .withTop(top -> top.withRedoLog(UUID.randomUUID(), UUID::randomUUID));
    try (Chain chain = Chain.open(file, LayerFormat.QCOW2, options)) {
      chain.write(GuestOffset.of(0), block(1));
      chain.flush();
      chain.write(GuestOffset.of(FAR), block(2));
      atFailure = Files.readAllBytes(file);
    }
    Files.write(file, atFailure);
    assertThatThrownBy(() ->
            Chain.open(file, LayerFormat.QCOW2, ChainOptions.readWrite(OpenGate.anyPlainFile())))
        .hasMessageContaining("its redo log is on another host");
    return Internals.of(second).owners().of(DISK);
  }

  @Test
  void aLayerWhoseRedoLogDiedWithItsHostOpensWithItsFlushedWrites() throws IOException {
    DiskOwner owner = loseFirstHost();
    Takeovers takeovers = Internals.of(second).takeovers();
    assertThat(takeovers.ownedBy(owner.pool(), owner.host().id())).containsExactly(owner);

    assertThat(takeovers.seize(owner, () -> {})).isTrue();
    takeovers.recover(DISK);

    assertThat(second.upkeep().doctor("main", new DoctorSpec(false, true)).ailments()).isEmpty();
    try (HeldDisk held = Internals.of(second).diskHost().open(DISK, CLIENT)) {
      ByteBuffer read = ByteBuffer.allocate(4096);
      held.chain().read(GuestOffset.of(0), read);
      assertThat(read.flip()).isEqualTo(block(1));
    }
    assertThat(Internals.of(first).diskHost().attachments().local(null))
        .singleElement()
        .matches(row -> row.isRevoked() && row.hasLostWrites());
    Attachment taken = Internals.of(first).diskHost().attachments().local(null).getFirst();
    Internals.of(first).diskHost().attachments().forget(taken, taken.clients());
    assertThat(Internals.of(first).diskHost().attachments().local(null))
        .as("until its logs are deleted")
        .hasSize(1);
    Internals.of(first).diskHost().attachments().acknowledgeTakeover(taken);
    Internals.of(first).diskHost().attachments().forget(taken, taken.clients());
    assertThat(Internals.of(first).diskHost().attachments().local(null)).isEmpty();
    assertThatThrownBy(() -> Internals.of(first).diskHost().open(DISK, CLIENT))
        .hasMessageContaining("h2");
    assertThat(takeovers.seize(owner, () -> {})).isFalse();
    assertThat(Internals.of(second).diskHost().attachments().isAttached(DISK)).isTrue();
  }

  @Test
  void aSnapshotThatWaitedForTheTakeoverFreezesNoLeaks() throws IOException {
    Takeovers takeovers = Internals.of(second).takeovers();
    assertThat(takeovers.seize(loseFirstHost(), () -> {})).isTrue();
    second.snapshots().create(DISK, "s", SnapshotKindChoice.AUTO);
    takeovers.recover(DISK);

    assertThat(second.upkeep().doctor("main", new DoctorSpec(false, true)).ailments()).isEmpty();
  }

  @Test
  void aTakeoverThatIsRepeatedFreesTheLeaks() throws IOException {
    DiskOwner owner = loseFirstHost();
    Runnable interruption =
        () -> {
          throw new IllegalStateException("interrupted");
        };
    assertThatThrownBy(() -> Internals.of(second).takeovers().seize(owner, interruption))
        .hasMessageContaining("interrupted");
    assertThat(Internals.of(second).owners().of(DISK)).isEqualTo(owner);

    assertThat(Internals.of(second).takeovers().seize(owner, () -> {})).isTrue();

    assertThat(second.upkeep().doctor("main", new DoctorSpec(false, true)).ailments()).isEmpty();
  }

  /// As when the host has failed during a merge, which can be recovered only after the takeover.
  @Test
  void aLayerThatIsListedButDeletedDoesNotBlockTheTakeover() throws IOException {
    Path lower = first.disks().path(DISK);
    first.snapshots().create(DISK, "s", SnapshotKindChoice.AUTO);
    Internals.of(first).diskHost().open(DISK, CLIENT).close();
    Files.delete(lower);

    assertThat(
            Internals.of(second)
                .takeovers()
                .seize(Internals.of(second).owners().of(DISK), () -> {}))
        .isTrue();
  }

  @Test
  void aHostThatCannotReadTheLogDoesNotReportWhatIsNewAsMissing() throws IOException {
    first.snapshots().create(DISK, "s", SnapshotKindChoice.AUTO);
    first.disks().create("main", "b", DiskSpec.of(1 << 20));
    Internals.of(first).diskHost().open(DISK, CLIENT).close();
    DiskOwner owner = Internals.of(first).owners().of(DISK);
    Path log = folder.resolve("main").resolve(Rows.FILE_NAME);
    Path away = Files.move(log, folder.resolve("away"));

    assertThatThrownBy(() -> second.snapshots().show(DISK.at("s")))
        .isInstanceOf(DamagedException.class);
    assertThatThrownBy(() -> second.disks().show(DiskAddress.parse("main/b")))
        .isInstanceOf(DamagedException.class);
    assertThatThrownBy(
            () -> Internals.of(second).takeovers().ownedBy(owner.pool(), owner.host().id()))
        .isInstanceOf(DamagedException.class);
    assertThat(second.disks().show(DISK).name()).isEqualTo("a");

    Files.move(away, log);
    assertThat(second.snapshots().show(DISK.at("s")).name()).isEqualTo("s");
    assertThatThrownBy(() -> second.snapshots().show(DISK.at("t")))
        .isInstanceOf(NotFoundException.class);
  }

  @Test
  void aFailedRepairIsReportedAndTheDiskIsStillTaken() throws IOException {
    DiskOwner owner = loseFirstHost();
    Path file = second.disks().path(DISK);
    ByteBuffer image = ByteBuffer.wrap(Files.readAllBytes(file));
    int table = (int) image.getLong((int) image.getLong(L1_OFFSET_FIELD));
    // The first guest cluster now points to the table that maps it.
    Files.write(file, image.putLong(table, Long.MIN_VALUE | table).array());
    List<String> warnings = new ArrayList<>();
    ProgressListener listener =
        new ProgressListener() {
          @Override
          public void progress(String phase, long done, long total) {}

          @Override
          public void warning(String message) {
            warnings.add(message);
          }
        };

    Varve view = Internals.of(second).view(listener, Set.of());
    assertThat(Internals.of(view).takeovers().seize(owner, () -> {})).isTrue();

    assertThat(warnings).anyMatch(text -> text.startsWith("cannot free the leaked clusters of"));
    assertThat(Internals.of(second).owners().of(DISK)).isNull();
  }

  @Test
  void aReaderDoesNotPreventTheRepair() throws IOException {
    DiskOwner owner = loseFirstHost();
    Path file = second.disks().path(DISK);
    try (FileStorage _ = FileStorage.open(file, FileAccess.READ_ONLY, LockMode.SHARED_READER)) {
      assertThat(Internals.of(second).takeovers().seize(owner, () -> {})).isTrue();
    }

    assertThat(second.upkeep().doctor("main", new DoctorSpec(false, true)).ailments()).isEmpty();
  }

  @Test
  void aForcedDetachLeavesNoLeaks() throws IOException {
    loseFirstHost();
    Internals.of(second).diskHost().attachments().revoke(DISK);

    assertThat(second.upkeep().doctor("main", new DoctorSpec(false, true)).ailments()).isEmpty();
  }

  @Test
  void aLockIsNeverBroken() {
    try (HeldDisk _ = Internals.of(first).diskHost().open(DISK, CLIENT)) {
      DiskOwner owner = Internals.of(second).owners().of(DISK);
      AtomicBoolean announced = new AtomicBoolean();
      assertThatThrownBy(
              () -> Internals.of(second).takeovers().seize(owner, () -> announced.set(true)))
          .isInstanceOf(BusyException.class)
          .hasMessageContaining("host 'h1' still has disk 'main/a' locked");
      assertThat(announced).isFalse();
      assertThat(Internals.of(second).owners().of(DISK)).isEqualTo(owner);
    }
  }

  @Test
  void onlyASharedPoolHasAPolicyAndAllHostsSeeIt() {
    TakeoverPolicy policy = new TakeoverPolicy(TakeoverPolicy.Mode.RESTART, Duration.ofSeconds(9));
    assertThat(Internals.of(second).takeovers().policy("main")).isEqualTo(TakeoverPolicy.DEFAULT);
    Internals.of(first).takeovers().setPolicy("main", policy);
    assertThat(Internals.of(second).takeovers().policy("main")).isEqualTo(policy);

    first.pools().create(PoolSpec.virtual("own", folder.resolve("own")));
    assertThatThrownBy(() -> Internals.of(first).takeovers().setPolicy("own", policy))
        .hasMessageContaining("not shared");
  }
}
