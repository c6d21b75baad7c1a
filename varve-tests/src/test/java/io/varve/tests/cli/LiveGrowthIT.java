// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.catalog.SqliteCatalog;
import io.varve.engine.Copies;
import io.varve.engine.DiskAddress;
import io.varve.engine.EngineConfig;
import io.varve.engine.ProblemCode;
import io.varve.engine.Varve;
import io.varve.engine.VarveException;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.model.VmRevertSpec;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.QemuTools;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/// The disk of a running VM grows.
@Tag("interop")
@Tag("slow")
class LiveGrowthIT {
  private static final long SMALL = 16 << 20;
  private static final long LARGE = 1 << 30;
  private static final String VM = "web";
  private static final DiskAddress DISK = DiskAddress.disk("main", "web");
  private static final String WRITE = "write -P 3 900M 64k";

  @TempDir Path folder;
  private Varve varve;
  private boolean memory;
  private String crashAt = "";

  private void create(Path parent, boolean virtual) throws IOException {
    Path home = Files.createDirectory(folder.resolve("home"));
    varve =
        Varve.open(
            EngineConfig.of(home, SqliteCatalog.ofHome(home))
                .withSteps((_, step) -> {
                  if (step.equals(crashAt)) {
                    crashAt = "";
                    throw new InternalError("crash");
                  }
                }));
    Path pool = Files.createDirectory(parent.resolve("main"));
    varve
        .pools()
        .create(virtual ? PoolSpec.virtual("main", pool) : PoolSpec.external("main", pool));
    varve.pools().create(PoolSpec.virtual("backup", folder.resolve("backup")));
    varve.disks().create("main", DISK.disk(), DiskSpec.of(SMALL));
  }

  @AfterEach
  void close() {
    if (varve != null) {
      varve.close();
    }
  }

  private Path file() {
    return varve.disks().show(DISK).file();
  }

  private long size() {
    return varve.disks().show(DISK).size();
  }

  private BareQemu start(String drive) throws IOException {
    Path monitor = folder.resolve("vm.qmp");
    return new BareQemu(
        folder,
        "-qmp unix:%s,server=on,wait=off %s"
            .formatted(monitor, drive.replace("DISK", "" + file())));
  }

  private void register() {
    varve.vms().add(VM, "qmp:" + folder.resolve("vm.qmp"));
  }

  /// An image on external storage cannot be replicated while its VM runs.
  private void snapshot(String name) {
    varve.vms().snapshot(VM, name, new VmSnapshotSpec(false, memory));
    if (varve.disks().show(DISK).depth() > 1) {
      replicate();
    } else {
      assertThatThrownBy(this::replicate)
          .isInstanceOfSatisfying(
              VarveException.class, e -> assertThat(e.cure()).contains("virtual storage"));
    }
  }

  private void replicate() {
    try (Copies.Connection connection = varve.copies().connect("backup", null)) {
      connection.send(DISK, "copy", "backup", false);
    }
  }

  private void checkReplica() throws IOException {
    replicate();
    DiskAddress copy = DiskAddress.disk("backup", "copy");
    assertSnapshotSizes(copy);
    QemuTools.require()
        .io(varve.disks().show(copy).file(), List.of("read -P 3 900M 64k", "read -P 0 16M 1M"));
  }

  private void assertSnapshotSizes(DiskAddress disk) {
    assertThat(varve.snapshots().list(disk).stream().map(each -> each.size()))
        .containsExactly(SMALL, LARGE);
  }

  private void checkSnapshotsAndRevert() {
    snapshot("large");
    assertSnapshotSizes(DISK);
    revert("small", SMALL);
    revert("large", LARGE);
  }

  private void revert(String snapshot, long size) {
    assertThat(varve.vms().revert(VM, snapshot, new VmRevertSpec(null, !memory)).problem())
        .isNull();
    assertThat(size()).isEqualTo(size);
  }

  private void crash(String step) {
    crashAt = step;
    assertThatThrownBy(() -> varve.disks().resize(DISK, LARGE, false))
        .isInstanceOf(InternalError.class);
  }

  private void assertRefused(long size, ProblemCode code) {
    assertThatThrownBy(() -> varve.disks().resize(DISK, size, true))
        .isInstanceOfSatisfying(VarveException.class, e -> assertThat(e.code()).isEqualTo(code));
  }

  @ParameterizedTest
  @CsvSource(
      delimiter = '|',
      textBlock =
          """
          true  | false | -drive file=DISK,if=virtio
          false | false | -drive file=DISK,if=virtio
          false | true  | -drive file=DISK,if=virtio
          true  | false | -object iothread,id=io -drive file=DISK,if=none,id=d -device virtio-blk-pci,iothread=io,drive=d
          true  | false | -object throttle-group,id=g -drive driver=throttle,throttle-group=g,file.driver=qcow2,file.file.filename=DISK,if=virtio
          """)
  void growsUnderPlainQemu(boolean virtual, boolean withMemory, String drive) throws IOException {
    memory = withMemory;
    create(folder, virtual);
    try (BareQemu qemu = start(drive)) {
      register();
      snapshot("small");
      assertThat(varve.disks().resize(DISK, LARGE, false).size()).isEqualTo(LARGE);
      qemu.io(WRITE);
      checkSnapshotsAndRevert();
      qemu.quit();
      checkReplica();
      QemuTools.require().io(file(), List.of("read -P 3 900M 64k"));
    }
  }

  @ParameterizedTest
  @ValueSource(booleans = {true, false})
  @Tag("libvirt")
  void growsUnderLibvirtWithACheckpointAndACrash(boolean virtual) throws IOException {
    try (LibvirtDaemon daemon = LibvirtDaemon.start()) {
      create(daemon.images(), virtual);
      memory = !virtual;
      LibvirtDaemon.give(file());
      daemon.define(VM, file());
      varve.vms().add(VM, "libvirt:" + daemon.uri() + "#" + VM);
      daemon.virsh("start", VM).ok();
      daemon.virsh("checkpoint-create-as", VM, "monday").ok();
      snapshot("small");
      // The restart stores the bitmap, at the old size.
      daemon.virsh("destroy", VM).ok();
      daemon.virsh("start", VM).ok();
      assertThat(varve.disks().resize(DISK, 2 * SMALL, false).size()).isEqualTo(2 * SMALL);
      crash("commit");
      String write = "qemu-io -d /machine/peripheral/virtio-disk0/virtio-backend \"" + WRITE + '"';
      daemon.virsh("qemu-monitor-command", VM, "--hmp", write).ok();
      checkSnapshotsAndRevert();
      daemon.virsh("destroy", VM).ok();
      checkReplica();
    }
  }

  @ParameterizedTest
  @CsvSource({"resize, false", "commit, false", "commit, true"})
  void recoveryTakesTheSizeFromTheFile(String step, boolean vmEnds) throws IOException {
    create(folder, true);
    try (BareQemu qemu = start("-drive file=DISK,if=virtio")) {
      register();
      crash(step);
      if (vmEnds) {
        qemu.quit();
      }
      varve.snapshots().create(DISK, "after", SnapshotKindChoice.AUTO);
      assertThat(size()).isEqualTo(step.equals("commit") ? LARGE : SMALL);
    }
  }

  @Test
  void neverShrinksEvenIfTheRecordedSizeIsStale() throws IOException {
    create(folder, true);
    try (BareQemu qemu = start("-drive file=DISK,if=virtio,id=d")) {
      assertRefused(LARGE, ProblemCode.BUSY);
      register();
      qemu.ask("block_resize", "{'device': 'd', 'size': %d}".formatted(LARGE));
      assertRefused(2 * SMALL, ProblemCode.VM_RUNS);
      assertThat(varve.disks().resize(DISK, LARGE, false).size()).isEqualTo(LARGE);
    }
  }

  @ParameterizedTest
  @ValueSource(booleans = {true, false})
  void refusesToResetAnIdeDiskToAnotherSize(boolean virtual) throws IOException {
    create(folder, virtual);
    try (BareQemu _ = start("-drive file=DISK,if=ide")) {
      register();
      snapshot("small");
      varve.disks().resize(DISK, LARGE, false);
      assertThatThrownBy(() -> revert("small", SMALL))
          .isInstanceOfSatisfying(
              VarveException.class, e -> assertThat(e.code()).isEqualTo(ProblemCode.VM_RUNS));
    }
  }

  @Test
  void refusesAnImageThatIsOpenAsRaw() throws IOException {
    create(folder, true);
    try (BareQemu _ = start("-drive file=DISK,format=raw,if=virtio")) {
      register();
      assertRefused(LARGE, ProblemCode.VM_REFUSED);
      assertThat(Files.size(file())).isLessThan(SMALL);
    }
  }
}
