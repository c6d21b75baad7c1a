// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.BLOCK;
import static io.varve.engine.TestBed.MIB;
import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.internal.admin.upgrade.LegacyWrites;
import io.varve.engine.internal.store.metadata.MetadataLogs;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.view.Internals;
import io.varve.image.GuestOffset;
import io.varve.image.LayerFormat;
import io.varve.image.chain.Chain;
import io.varve.image.chain.ChainOptions;
import io.varve.image.chain.OpenGate;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.util.Arrays;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// The migration replays the writes of a killed server of the previous release. The files are
/// generated as that server left them: 3 at 0 and at 1 MiB, then zeros in the first 512 bytes.
class LegacyWritesTest {
  private static final long HEARTBEAT = 1_700_000_000_000L;

  @TempDir Path root;

  private TestBed bed;
  private Path sockets;
  private Path layer;
  private String key;
  private String boot;

  @BeforeEach
  void killAnOldServer() throws IOException {
    bed = new TestBed(root).withPool().withDisk("a", 4 * MIB);
    bed.write("a", 2 * MIB, 1, BLOCK);
    layer = bed.varve.disks().path(at("a"));
    key = bed.varve.disks().show(at("a")).id().toString();
    sockets = Files.createDirectory(root.resolve("run"));
    boot = Files.readString(Path.of("/proc/sys/kernel/random/boot_id"));
    Files.writeString(
        bed.config.home().resolve("server"), "serve:" + sockets + "/varve-api.sock\n");
    Files.writeString(beside(".about"), boot + layer + "\n");

    // Two halves of four records. The second half is the older one, and has a stale record.
    ByteBuffer notes = ByteBuffer.allocate(64 + 8 * 48).putLong(3).putLong(2).putLong(HEARTBEAT);
    byte[] killed;
    try (Chain chain =
        Chain.open(layer, LayerFormat.QCOW2, ChainOptions.readWrite(OpenGate.closed()))) {
      byte[] data = new byte[BLOCK];
      Arrays.fill(data, (byte) 3);
      // In this order, a replay without a copy would overwrite data that it has yet to read.
      for (int offset : new int[] {MIB, 0}) {
        chain.write(GuestOffset.of(offset), ByteBuffer.wrap(data));
        long host = chain.where(GuestOffset.of(offset), BLOCK).hostOffset();
        record(notes, offset == 0 ? 5 : 4, 2, offset, BLOCK, host);
      }
      killed = Files.readAllBytes(layer);
    }
    record(notes, 6, 0, 2 * MIB, BLOCK, -1);
    record(notes, 0, 3, 0, 512, -1);
    Files.write(beside(".notes"), notes.array());
    Files.write(layer, killed);
    touch(HEARTBEAT);
  }

  private static void record(
      ByteBuffer notes, int slot, long stamp, long offset, long length, long host) {
    notes.position(64 + slot * 48).putLong(stamp).putLong(offset).putLong(length).putLong(host);
  }

  @AfterEach
  void close() {
    bed.close();
  }

  private Path beside(String suffix) {
    return sockets.resolve(key + suffix);
  }

  private void touch(long millis) throws IOException {
    Files.setLastModifiedTime(layer, FileTime.fromMillis(millis));
  }

  private void migrate(StepHook hook) throws IOException {
    Context context = MetadataLogs.context(bed.config.withSteps(hook));
    PoolDirectory poolDir = new PoolDirectory(context.read(tx -> tx.pools()).getFirst());
    new LegacyWrites().migrateHome(context, poolDir);
  }

  private void assertReplayed() throws IOException {
    migrate(StepHook.NONE);
    assertThat(List.of(0, 512, MIB, 2 * MIB).stream().map(offset -> bed.read("a", offset)))
        .containsExactly(0, 3, 3, 1);
    assertThat(TestBed.files(sockets)).containsExactly(beside(".about"));
    assertThat(beside(".about")).hasContent(boot);
    assertThat(bed.config.home()).isDirectoryNotContaining("glob:**" + key + "*");
  }

  private void assertRefused(String why, String fix) throws IOException {
    byte[] before = Files.readAllBytes(layer);
    assertThatThrownBy(() -> migrate(StepHook.NONE))
        .isInstanceOfSatisfying(RefusedException.class, e -> assertThat(e.cure()).contains(fix))
        .hasMessageContaining(why);
    assertThat(layer).hasBinaryContent(before);
    assertThat(beside(".notes")).exists();
  }

  @Test
  void writesAreReplayedOnce() throws IOException {
    assertThat(bed.read("a", MIB)).isZero();
    assertReplayed();
    bed.write("a", MIB, 7, 512);
    migrate(StepHook.NONE);
    assertThat(bed.read("a", MIB)).isEqualTo(7);
  }

  @ParameterizedTest
  @ValueSource(strings = {"copied", "replayed"})
  void aKilledMigrationIsRepeated(String last) throws IOException {
    StepHook kills =
        (_, step) -> {
          if (step.equals(last)) {
            throw new InternalError("killed");
          }
        };
    assertThatThrownBy(() -> migrate(kills)).isInstanceOf(InternalError.class);
    assertReplayed();
  }

  @Test
  void aLaterTimeStampRefusesAndLeavesTheDecisionToTheUser() throws IOException {
    touch(HEARTBEAT + 9000);
    assertRefused("was modified after the crash", "touch -d @1700000000 " + layer);
    touch(HEARTBEAT);
    assertReplayed();
  }

  @Test
  void aForeignWriteIsFoundWhateverTheTimeStamp() throws IOException {
    bed.write("a", 3 * MIB, 5, BLOCK);
    touch(HEARTBEAT);
    assertRefused("has overwritten them", "rm " + beside(".about"));

    Files.delete(beside(".about"));
    migrate(StepHook.NONE);
    assertThat(bed.read("a", 3 * MIB)).isEqualTo(5);
    assertThat(sockets).isEmptyDirectory();
  }

  @Test
  void aLayerThatWasFrozenSinceIsNotWritten() throws IOException {
    bed.varve.snapshots().create(at("a"), "s", SnapshotKindChoice.AUTO);
    touch(HEARTBEAT);
    assertRefused("a snapshot was taken", "rm ");
  }

  @Test
  void theCopyOfASecondOldServerIsUsed() throws IOException {
    ByteBuffer copy = ByteBuffer.allocate(25).putLong(MIB).putLong(1).putLong(1).put((byte) 9);
    Files.write(beside(".copied"), copy.array());
    touch(HEARTBEAT + 9000);
    migrate(StepHook.NONE);
    assertThat(bed.read("a", MIB)).isEqualTo(9);
    assertThat(beside(".copied")).doesNotExist();
  }

  @Test
  void aNewServerThatStopsBeforeTheMigrationKeepsTheWrites() throws IOException {
    Internals.of(bed.varve).diskHost().announce(null);
    assertReplayed();
  }

  @Test
  void nothingIsReplayedAfterAReboot() throws IOException {
    Files.writeString(beside(".about"), "an earlier boot\n" + layer + "\n");
    migrate(StepHook.NONE);
    assertThat(bed.read("a", MIB)).isZero();
  }
}
