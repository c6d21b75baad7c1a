// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.engine;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.catalog.SqliteCatalog;
import io.varve.engine.EngineConfig;
import io.varve.engine.StepHook;
import io.varve.engine.Varve;
import io.varve.engine.model.Consistency;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.SnapshotRemark;
import io.varve.engine.model.VmSnapshotOutcome;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.engine.model.VmStatus;
import io.varve.engine.model.VmView;
import io.varve.engine.view.Internals;
import io.varve.engine.view.VmGroups;
import io.varve.engine.vm.RunningVm;
import io.varve.testkit.Effort;
import io.varve.testkit.GuestNumbers;
import io.varve.testkit.GuestSetup;
import io.varve.testkit.QemuGuest;
import io.varve.testkit.SeededTest;
import io.varve.testkit.ToolRun;
import io.varve.vm.qmp.QmpLink;
import java.nio.file.Path;
import java.time.InstantSource;
import java.util.List;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.random.RandomGenerator;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.io.TempDir;

/// Two guests write a counter in turn, each after the other's flush, while group snapshots are
/// taken and killed. `-Dvarve.effort=25` takes 100 snapshots.
@Tag("interop")
@Tag("guest")
@Tag("slow")
class GroupSnapshotIT {
  private static final List<String> VMS = List.of("first", "second");
  private static final int KILLED = 9;

  /// The steps from the first freeze until the commit, which is the last.
  private static final int STEPS = 17;

  @TempDir Path root;
  private Varve varve;

  @SeededTest(1)
  void theCountersNeverDifferByMoreThanOne(RandomGenerator random) throws Exception {
    try (PoolBed bed = PoolBed.onDisk(root, true, InstantSource.system());
        QemuGuest first = QemuGuest.start(setup(bed, "first", ",server=on,wait=off"));
        QemuGuest second = QemuGuest.start(setup(bed, "second", ""))) {
      varve.vms().add("first", "qmp:" + first.monitor(0));
      varve.vms().add("second", "qmp:" + second.monitor(0));
      first.awaitLine("writing after ");
      second.awaitLine("writing after ");
      second.awaitProgress();
      long counter = 0;
      for (int round = 0; round < Effort.scale(12); round++) {
        String name = "s" + round;
        boolean quiesce = round % 3 == 0;
        if (round % 4 == 0) {
          // The first kill falls between the two switches of frozen guests.
          kill(name, quiesce, round == 0 ? 5 : random.nextInt(quiesce ? STEPS : STEPS - 2));
          // No command has run since, so this is the watchdog's work.
          awaitTurns(first, second);
        }
        // The name is free only if recovery has removed it from both VMs.
        assertThat(take(varve, name, quiesce).members())
            .extracting(VmSnapshotOutcome::reached)
            .containsOnly(quiesce ? Consistency.QUIESCED : Consistency.CRASH);
        long now = GuestNumbers.requireWhole(root, file("first", name), file("second", name));
        assertThat(now).as(name).isGreaterThan(counter);
        counter = now;
        awaitTurns(first, second);
      }

      try (RunningVm paused = new QmpLink().connect(second.monitor(0).toString())) {
        paused.suspend();
      }
      kill("paused", false, 3);
      take(varve, "paused", false);
      assertThat(varve.vms().list())
          .extracting(VmView::status)
          .containsExactly(VmStatus.RUNNING, VmStatus.PAUSED);
    }
  }

  private GuestSetup setup(PoolBed bed, String turn, String socketOptions) {
    varve = bed.varve();
    return GuestSetup.on(varve.disks().create(PoolBed.POOL, turn, DiskSpec.of(16 << 20)).file())
        .withAgent()
        .withWords(LiveRounds.LIFE, "ring=256", "turn=" + turn)
        .withArguments("-serial", "unix:" + root.resolve("wire") + socketOptions);
  }

  /// Twice, because a line may still have been on its way from before the pause.
  private static void awaitTurns(QemuGuest first, QemuGuest second) {
    first.awaitProgress();
    second.awaitProgress();
    first.awaitProgress();
  }

  private Path file(String disk, String snapshot) {
    return varve.snapshots().show(PoolBed.at(disk).at(snapshot)).file();
  }

  private static VmGroups.Outcome take(Varve varve, String name, boolean quiesce) {
    return Internals.of(varve)
        .groups()
        .snapshot(VMS, name, new VmSnapshotSpec(quiesce, false), SnapshotRemark.NONE);
  }

  private void kill(String name, boolean quiesce, int steps) throws Exception {
    ToolRun run =
        ToolRun.of(
            List.of(
                Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                "-XX:+UseSerialGC",
                "-XX:TieredStopAtLevel=1",
                "--enable-native-access=ALL-UNNAMED",
                "-cp",
                System.getProperty("java.class.path"),
                Killed.class.getName(),
                root.resolve("home").toString(),
                name,
                Boolean.toString(quiesce),
                Integer.toString(steps)));
    assertThat(run.exit()).as("killed at step %d: %s", steps, run.err()).isEqualTo(KILLED);
  }

  /// Takes a snapshot, and ends without any cleanup at a step after its preparation.
  static final class Killed {
    private Killed() {}

    public static void main(String[] words) {
      Path home = Path.of(words[0]);
      AtomicBoolean prepared = new AtomicBoolean();
      AtomicInteger left = new AtomicInteger(Integer.parseInt(words[3]));
      StepHook hook =
          (operation, step) -> {
            boolean own = operation.equals("vm-group-snapshot");
            if (own) {
              prepared.set(true);
            }
            if (prepared.get() && (left.getAndDecrement() == 0 || (own && step.equals("commit")))) {
              Runtime.getRuntime().halt(KILLED);
            }
          };
      EngineConfig config = EngineConfig.of(home, SqliteCatalog.open(home.resolve("catalog.db")));
      try (Varve varve = Varve.open(config.withSteps(hook))) {
        take(varve, words[1], Boolean.parseBoolean(words[2]));
      }
    }
  }
}
