// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.catalog.PoolRow;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.DoctorReport.Ailment;
import io.varve.engine.model.DoctorReport.Kind;
import io.varve.engine.model.DoctorSpec;
import io.varve.engine.model.PoolKind;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.model.QuorumProfile;
import io.varve.engine.model.RescanSpec;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.testkit.LoopDevice;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.UUID;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// Two loop devices and a link stand in for logical volumes.
class DevicePoolTest {
  private static final DiskSpec FORMAT = DiskSpec.of(1 << 20).withFormatDevice(true);

  @TempDir Path root;
  private LoopDevice first;
  private LoopDevice second;
  private TestBed bed;
  private Path link;

  @BeforeEach
  void attach() throws IOException {
    first = LoopDevice.require(root.resolve("first"), 4 << 20);
    second = LoopDevice.require(root.resolve("second"), 4 << 20);
    link = Files.createSymbolicLink(root.resolve("db"), first.path());
    bed = new TestBed(root);
  }

  @AfterEach
  void detach() throws IOException {
    try (LoopDevice _ = first;
        LoopDevice _ = second;
        TestBed _ = bed) {
      Files.deleteIfExists(root.resolve("db"));
    }
  }

  /// The volumes exchange their kernel names, and the link follows its volume.
  private void reboot() throws IOException {
    byte[] content = Files.readAllBytes(first.path());
    Files.write(first.path(), Files.readAllBytes(second.path()));
    Files.write(second.path(), content);
    Path next = Files.isSameFile(link, first.path()) ? second.path() : first.path();
    Files.delete(link);
    Files.createSymbolicLink(link, next);
  }

  private void createDisk(Path device) {
    bed.varve.pools().create(PoolSpec.external("lun", device));
    bed.varve.disks().create("lun", "db", FORMAT);
    bed.write("db", 0, 7, 512);
  }

  private List<Kind> doctor() {
    return bed.varve.upkeep().doctor("lun", new DoctorSpec(true, true)).ailments().stream()
        .map(Ailment::kind)
        .toList();
  }

  private static void assertRefused(ProblemCode code, Runnable operation) {
    assertThatThrownBy(operation::run)
        .isInstanceOfSatisfying(VarveException.class, e -> assertThat(e.code()).isEqualTo(code));
  }

  @Test
  void followsTheGivenName() throws IOException {
    bed.varve.pools().create(PoolSpec.external("lun", link));
    reboot();
    bed.varve.disks().create("lun", "db", FORMAT);
    assertThat(bed.varve.disks().path(at("db"))).isEqualTo(link);
    assertThat(Files.readAllBytes(first.path())).isEqualTo(new byte[4 << 20]);
    bed.write("db", 0, 7, 512);
    reboot();
    bed.varve.snapshots().create(at("db"), "s", SnapshotKindChoice.AUTO);
    assertThat(bed.read("db@s", 0)).isEqualTo(7);
    assertThat(doctor()).isEmpty();
    bed.varve.disks().unregister(at("db"));
    assertThat(bed.varve.disks().register("lun", "db", first.path()).file()).isEqualTo(link);
  }

  @Test
  void doesNotWipeAnImageThatItCannotIdentify() throws IOException {
    createDisk(link);
    byte[] other = Files.readAllBytes(first.path());
    // An unknown incompatible feature.
    other[72] = 1;
    Files.write(first.path(), other);

    assertRefused(ProblemCode.FOREIGN_FILE, () -> bed.varve.disks().delete(at("db"), true));

    assertThat(first.path()).hasBinaryContent(other);
  }

  @Test
  void refusesASecondNameOfADevice() {
    createDisk(link);
    assertRefused(
        ProblemCode.POOL_EXISTS,
        () -> bed.varve.pools().create(PoolSpec.external("again", first.path())));
    assertRefused(
        ProblemCode.DISK_EXISTS, () -> bed.varve.disks().register("lun", "again", first.path()));
  }

  @Test
  void aPoolWithAKernelNameFindsItsDeviceAgain() throws IOException {
    createDisk(first.path());
    bed.varve.snapshots().create(at("db"), "s", SnapshotKindChoice.AUTO);
    reboot();
    assertRefused(ProblemCode.FOREIGN_FILE, () -> bed.varve.disks().path(at("db")));
    assertRefused(
        ProblemCode.FOREIGN_FILE, () -> bed.varve.pools().rescan("lun", RescanSpec.REFUSE));
    assertRefused(ProblemCode.INVALID_REQUEST, () -> bed.varve.pools().rescan(first.path()));
    assertThat(doctor()).containsExactly(Kind.DEVICE_NAME);
    bed.varve.pools().rescan(link);
    assertThat(bed.varve.disks().path(at("db"))).isEqualTo(link);
    assertThat(bed.read("db@s", 0)).isEqualTo(7);
    assertThat(doctor()).isEmpty();
  }

  @Test
  void doesNotSwitchToACopyOfItsDevice() throws IOException {
    createDisk(link);
    Files.write(second.path(), Files.readAllBytes(first.path()));
    assertRefused(ProblemCode.POOL_EXISTS, () -> bed.varve.pools().rescan(second.path()));
  }

  @Test
  void doesNotFormatANameThatAnEarlierReleaseResolved() {
    bed.changeRows(tx ->
        tx.insert(
            new PoolRow(
                new UUID(1, 1),
                "lun",
                first.path().toString(),
                PoolKind.EXTERNAL,
                QuorumProfile.QUORUM,
                0)));
    assertRefused(
        ProblemCode.NOT_ALLOWED_HERE, () -> bed.varve.disks().create("lun", "db", FORMAT));
    assertThat(doctor()).containsExactly(Kind.DEVICE_NAME);
    bed.varve.pools().forget("lun", false);
    createDisk(first.path());
    assertThat(doctor()).isEmpty();
  }
}
