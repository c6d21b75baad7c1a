// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.backup;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.api.copy.CopyOperations;
import io.varve.api.copy.ReplicaComparison;
import io.varve.api.copy.SendDisks;
import io.varve.api.copy.VerifyReplicas;
import io.varve.api.schedule.UpkeepEventKind;
import io.varve.api.schedule.UpkeepReport;
import io.varve.api.scrub.AcceptDamage;
import io.varve.api.scrub.Scrub;
import io.varve.api.scrub.ScrubOperations;
import io.varve.api.scrub.ScrubReport;
import io.varve.api.scrub.SetScrubSchedule;
import io.varve.engine.DiskAddress;
import io.varve.engine.integrity.ScrubSpec;
import io.varve.engine.model.DoctorSpec;
import io.varve.engine.view.Internals;
import io.varve.testkit.QemuTools;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// `qemu-img commit` moves a disk's newest writes into a snapshot that its replica and its backup
/// already have.
@Tag("interop")
class OutsideChangeIT {
  private static final int MIB = 1 << 20;
  private static final DiskAddress SHOP = DiskAddress.parse("main/shop");

  @TempDir Path folder;
  private final QemuTools qemu = QemuTools.require();
  private BackupBed bed;
  private Path monday;
  private String original;

  @BeforeEach
  void protect() throws IOException {
    bed = new BackupBed(folder);
    bed.ops.pool("usb");
    bed.add(folder.resolve("repository"));
    bed.createDisk("shop", 8 * MIB);
    bed.write("shop", 0, MIB);
    monday = bed.ops.varve().disks().path(SHOP);
    bed.snapshot("shop", "monday");
    original = read("main/shop");
    bed.ops.call(
        CopyOperations.SEND, new SendDisks("main/shop", "usb", true, false, null, false, false));
    bed.backUp("shop", null, null, true);
    for (String pool : List.of("main", "usb")) {
      assertThat(Internals.of(bed.ops.varve()).integrity().update(ScrubSpec.of(pool)).readBytes())
          .isZero();
    }
  }

  @AfterEach
  void close() {
    bed.close();
  }

  private void commit() throws IOException {
    assertThat(monday.toFile().setWritable(true)).isTrue();
    qemu.img("commit", bed.ops.varve().disks().path(SHOP).toString()).ok();
    assertThat(monday.toFile().setWritable(false)).isTrue();
  }

  /// The hash of what QEMU reads.
  private String read(String address) throws IOException {
    DiskAddress source = DiskAddress.parse(address);
    return read(
        source.snapshot() == null
            ? bed.ops.varve().disks().path(source)
            : bed.ops.varve().snapshots().show(source).file());
  }

  private String read(Path image) throws IOException {
    Path raw = folder.resolve("read.raw");
    qemu.img("convert", "-O", "raw", image.toString(), raw.toString()).ok();
    return BackupBed.hash(raw);
  }

  private ScrubReport repair(boolean discard) {
    return bed.ops.call(
        ScrubOperations.SCRUB, new Scrub("main", "shop", "0", true, true, null, false, discard));
  }

  private ReplicaComparison verifyMonday() {
    return bed.ops
        .call(CopyOperations.VERIFY, new VerifyReplicas("main/shop", "usb", true))
        .comparisons()
        .getFirst();
  }

  private void assertHealthy() {
    assertThat(bed.upkeep().ok()).isTrue();
    assertThat(bed.status().ok()).isTrue();
    assertThat(bed.ops.varve().upkeep().doctor("main", new DoctorSpec(false, true)).ailments())
        .isEmpty();
  }

  @ParameterizedTest
  @ValueSource(strings = {"new cluster", "overwrite", "later writes", "resize"})
  @Tag("slow")
  void upkeepFailsUntilTheChangeIsAcceptedAndThenReplicatesIt(String kind) throws IOException {
    if (kind.equals("resize")) {
      bed.ops.varve().disks().resize(SHOP, 12 * MIB, false);
    }
    bed.write(
        "shop", kind.equals("overwrite") ? 0 : kind.equals("resize") ? 9 * MIB : 2 * MIB, 512);
    commit();
    if (kind.equals("later writes")) {
      bed.write("shop", 4 * MIB, 512);
      bed.snapshot("shop", "tuesday");
    }
    String guest = read("main/shop");
    bed.ops.call(ScrubOperations.SCHEDULE, new SetScrubSchedule("main", "30d", "0", true));

    UpkeepReport report = bed.upkeep();
    assertThat(report.ok()).isFalse();
    assertThat(report.events())
        .anyMatch(event ->
            event.text().contains("changed by another program")
                && event.cure().contains("varve scrub main/shop --accept"));
    assertThat(bed.status().ok()).isFalse();
    assertThat(bed.list()).hasSize(1);
    assertThat(bed.ops.varve().snapshots().list(DiskAddress.parse("usb/shop"))).hasSize(1);
    assertThat(verifyMonday().cure()).contains("--accept");
    assertThat(repair(false).ok()).isFalse();
    assertThat(read("main/shop")).isEqualTo(guest);

    assertThat(bed.ops.call(ScrubOperations.ACCEPT, new AcceptDamage("main", "shop")).remaining())
        .isEmpty();
    assertHealthy();
    assertThat(read("usb/shop")).isEqualTo(guest);
    bed.restore("shop", null, "drill", false, null);
    assertThat(read("main/drill")).isEqualTo(guest);
    assertThat(read("usb/shop@monday")).isEqualTo(original);
    assertThat(verifyMonday().cure()).contains("was accepted");
    assertThat(bed.upkeep().events()).allMatch(event -> event.kind() == UpkeepEventKind.UNCHANGED);
  }

  @ParameterizedTest
  @ValueSource(ints = {8, 12})
  @Tag("slow")
  void aChangeThatIsAcceptedWithDamagedChecksumsIsReplicated(int mebibytes) throws IOException {
    if (mebibytes > 8) {
      bed.ops.varve().disks().resize(SHOP, (long) mebibytes * MIB, false);
    }
    bed.write("shop", (mebibytes - 1L) * MIB, 512);
    commit();
    String layer = monday.getFileName().toString().replace(".qcow2", "");
    Files.writeString(monday.getParent().resolveSibling("checksums").resolve(layer), "damaged");
    String guest = read("main/shop");
    assertThat(Internals.of(bed.ops.varve()).integrity().scrub(ScrubSpec.of("main")).damage())
        .hasSize(1);

    bed.ops.call(ScrubOperations.ACCEPT, new AcceptDamage("main", "shop"));

    assertHealthy();
    assertThat(read("usb/shop")).isEqualTo(guest);
    bed.restore("shop", null, "drill", false, null);
    assertThat(read("main/drill")).isEqualTo(guest);
  }

  @Test
  void aTransferByHandNoticesItToo() throws IOException {
    bed.write("shop", 2 * MIB, 512);
    commit();
    assertThatThrownBy(() ->
            bed.ops.call(
                CopyOperations.SEND,
                new SendDisks("main/shop", "usb", false, false, null, false, false)))
        .hasMessageContaining("changed by another program");
  }

  @Test
  void upkeepNoticesItWithoutReplicationOrAScheduledScrub() throws IOException {
    bed.createDisk("lone", MIB);
    Path frozen = bed.ops.varve().disks().path(DiskAddress.parse("main/lone"));
    bed.snapshot("lone", "monday");
    assertHealthy();
    assertThat(frozen.toFile().setWritable(true)).isTrue();
    qemu.io(frozen, List.of("write -P 1 0 512"));
    assertThat(frozen.toFile().setWritable(false)).isTrue();
    assertThat(bed.upkeep().ok()).isFalse();

    bed.ops.call(ScrubOperations.ACCEPT, new AcceptDamage("main", "lone"));
    assertHealthy();
  }

  /// The commit empties that snapshot, which still matches its checksums until the discard.
  @Test
  @Tag("slow")
  void discardingTheCommitOfASnapshotKeepsThatSnapshotsWrites() throws IOException {
    bed.write("shop", 0, 512);
    bed.write("shop", 2 * MIB, 512);
    Path tuesday = bed.ops.varve().disks().path(SHOP);
    bed.snapshot("shop", "tuesday");
    String guest = read("main/shop");
    assertHealthy();
    List<Path> files = List.of(monday, tuesday);
    files.forEach(file -> assertThat(file.toFile().setWritable(true)).isTrue());
    qemu.img("commit", tuesday.toString()).ok();
    files.forEach(file -> assertThat(file.toFile().setWritable(false)).isTrue());
    assertThat(bed.upkeep().ok()).isFalse();

    assertThat(repair(true).ok()).isTrue();
    assertThat(read("main/shop@monday")).isEqualTo(original);
    assertThat(read("main/shop")).isEqualTo(guest);
    assertHealthy();
  }

  @Test
  void discardingItKeepsTheOverwrittenBlocks() throws IOException {
    bed.write("shop", 0, 512);
    bed.write("shop", 2 * MIB, 512);
    commit();
    String guest = read("main/shop");

    assertThat(repair(true).ok()).isTrue();
    assertThat(read("main/shop")).isEqualTo(original);
    assertHealthy();

    Path kept = folder.resolve("main/set-aside/" + monday.getFileName() + ".overwritten");
    Path copy = Files.copy(kept, folder.resolve("changed.qcow2"));
    qemu.img("rebase", "-u", "-b", monday.toString(), "-F", "qcow2", copy.toString()).ok();
    assertThat(read(copy)).isEqualTo(guest);
  }
}
