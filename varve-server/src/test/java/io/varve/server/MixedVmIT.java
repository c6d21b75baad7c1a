// SPDX-License-Identifier: Apache-2.0
package io.varve.server;

import static io.varve.server.ServerBed.at;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.catalog.SqliteCatalog;
import io.varve.engine.EngineConfig;
import io.varve.engine.RefusedException;
import io.varve.engine.Varve;
import io.varve.engine.model.Consistency;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.VmRevertSpec;
import io.varve.engine.model.VmSnapshotOutcome;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.engine.model.VmSnapshotView;
import io.varve.testkit.GuestNumbers;
import io.varve.testkit.GuestSetup;
import io.varve.testkit.QemuGuest;
import java.io.IOException;
import java.nio.file.Path;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// One guest of plain QEMU writes in turn to the file of disk `a` and to the NBD export of `b`.
@Tag("interop")
@Tag("guest")
class MixedVmIT {
  private static final VmSnapshotSpec MEMORY = new VmSnapshotSpec(false, true);
  private static final int KILLED = 137;

  @TempDir static Path folder;
  private static ServerBed bed;
  private static QemuGuest guest;

  @BeforeAll
  static void boot() throws IOException {
    bed = new ServerBed(folder).withDisk("b", 64 << 20);
    bed.verbs.disks().create("p", "a", DiskSpec.of(64 << 20));
    guest = QemuGuest.boot(setup());
    register();
    guest.awaitProgress();
  }

  private static GuestSetup setup() {
    return ServedGuestIT.setup(bed.server.socket(), "b")
        .withDisks(bed.verbs.disks().path(at("a")))
        .withNodes()
        .withWords("disks=2")
        .withAgent();
  }

  private static void register() {
    bed.verbs.vms().add("vm", "hooked:qmp:" + guest.monitor(0));
  }

  @AfterAll
  static void end() throws IOException {
    try (ServerBed _ = bed) {
      if (guest != null) {
        guest.close();
      }
    }
  }

  @AfterEach
  void theGuestContinues() {
    guest.awaitProgress();
  }

  /// Takes a snapshot, and returns its last number.
  private static long snapshot(String name, VmSnapshotSpec spec, Consistency expected)
      throws IOException {
    long before = guest.awaitProgress();
    VmSnapshotOutcome taken = bed.verbs.vms().snapshot("vm", name, spec);
    assertThat(taken.troubles()).isEmpty();
    assertThat(taken.excluded()).isEmpty();
    assertThat(taken.reached()).isEqualTo(expected);
    long last =
        GuestNumbers.requireWhole(
            folder,
            bed.verbs.snapshots().show(at("a@" + name)).file(),
            bed.verbs.snapshots().show(at("b@" + name)).file());
    assertThat(last).isGreaterThanOrEqualTo(before);
    return last;
  }

  @Test
  void bothKindsOfDiskAreSnapshottedAtomically() throws IOException {
    snapshot("plain", VmSnapshotSpec.PLAIN, Consistency.CRASH);
    snapshot("quiet", new VmSnapshotSpec(true, false), Consistency.QUIESCED);
    snapshot("default", VmSnapshotSpec.AUTO, Consistency.QUIESCED);

    assertThatThrownBy(
            () -> bed.verbs.vms().revert("vm", "plain", new VmRevertSpec(null, true, true)))
        .isInstanceOfSatisfying(
            RefusedException.class, e -> assertThat(e.cure()).contains("Shut the VM down"));
  }

  @Test
  void theGuestResumesFromItsMemory() throws IOException {
    long saved = snapshot("memory", MEMORY, Consistency.MEMORY);
    guest.awaitProgress();
    guest.close();
    ServerBed.await(() -> bed.states("b").isEmpty());

    bed.verbs.vms().revert("vm", "memory", new VmRevertSpec(null, false, true));
    guest = QemuGuest.start(setup().withArguments("-incoming", "defer"));
    bed.verbs.vms().remove("vm");
    register();
    bed.verbs.vms().resume("vm");

    // Its first line may report a write from before the snapshot.
    guest.awaitProgress();
    assertThat(snapshot("resumed", VmSnapshotSpec.PLAIN, Consistency.CRASH)).isGreaterThan(saved);
  }

  /// A command that is killed when only the file has switched.
  static final class Killed {
    private Killed() {}

    public static void main(String[] arguments) {
      Path home = Path.of(arguments[0]);
      HookedLink.betweenWriters(() -> Runtime.getRuntime().halt(KILLED));
      try (Varve varve =
          Varve.open(EngineConfig.of(home, SqliteCatalog.open(home.resolve("catalog.db"))))) {
        varve.vms().snapshot("vm", "half", VmSnapshotSpec.PLAIN);
      }
    }
  }

  @Test
  void aKillBetweenTheWritersLeavesARunningGuestAndNoVmSnapshot() throws Exception {
    assertThat(ServerProcess.java(Killed.class, bed.home.toString()).waitFor()).isEqualTo(KILLED);

    // The console may still have a line from before the pause.
    guest.awaitProgress();
    snapshot("whole", VmSnapshotSpec.PLAIN, Consistency.CRASH);
    assertThat(bed.verbs.vms().show("vm").snapshots())
        .extracting(VmSnapshotView::name)
        .contains("whole")
        .doesNotContain("half");
  }
}
