// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.engine;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.DiskAddress;
import io.varve.engine.Varve;
import io.varve.engine.model.DoctorSpec;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.model.VmRevertSpec;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.testkit.GuestNumbers;
import io.varve.testkit.QemuTools;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.random.RandomGenerator;

/// Snapshots, merges, clones and reverts beside a guest that writes numbers to the disks `a` and
/// `b`, and the verdict on all that is left.
final class LiveRounds {
  static final DiskAddress A = PoolBed.at("a");
  static final DiskAddress B = PoolBed.at("b");

  private static final boolean LONG = !System.getProperty("varve.iterations", "").isBlank();

  /// Tells a guest when to switch itself off, should its test have died.
  static final String LIFE = LONG ? "life=10000" : "life=900";

  /// The most at a time.
  private static final int CLONES = 5;

  /// The guest, as these rounds need it.
  interface Guest {
    /// Returns once it has written more.
    void awaitProgress() throws IOException;

    /// Starts anew, and returns once it writes again.
    void awaitBoot(Restart restart) throws IOException;
  }

  interface Restart {
    void run();
  }

  private final Varve varve;
  private final String vm;
  private final Guest guest;
  private final RandomGenerator random;

  /// Names that both disks have.
  private final List<String> states = new ArrayList<>();

  private final Deque<DiskAddress> clones = new ArrayDeque<>();
  private int taken;

  LiveRounds(Varve varve, String vm, Guest guest, RandomGenerator random) {
    this.varve = varve;
    this.vm = vm;
    this.guest = guest;
    this.random = random;
  }

  static Path file(Varve varve, DiskAddress disk) {
    return varve.disks().show(disk).file();
  }

  /// Some six, or 200 where `varve.iterations` asks for a long run.
  static int snapshots() {
    return LONG ? 200 : 6;
  }

  /// Goes on until the VM was snapshotted so often.
  void run(int snapshots) throws IOException {
    for (int round = 0; taken < snapshots; round++) {
      guest.awaitProgress();
      step("s" + round);
    }
    guest.awaitProgress();
  }

  private void step(String name) throws IOException {
    switch (random.nextInt(14)) {
      case 0, 1 -> {
        varve.snapshots().create(A, "alone-" + name, SnapshotKindChoice.AUTO);
        taken++;
      }
      case 2, 3, 4 -> {
        if (!states.isEmpty()) {
          String gone = states.remove(random.nextInt(states.size()));
          varve.snapshots().delete(A.at(gone));
          varve.snapshots().delete(B.at(gone));
          varve.jobs().runAll(PoolBed.POOL);
        }
      }
      case 5 -> {
        if (!states.isEmpty()) {
          String back = states.get(random.nextInt(states.size()));
          guest.awaitBoot(() -> varve.vms().revert(vm, back, new VmRevertSpec(null, true, true)));
        }
      }
      case 6 -> {
        if (!states.isEmpty()) {
          varve.clones().fast(B.at(states.getLast()), "clone-" + name);
          clones.add(PoolBed.at("clone-" + name));
        }
        if (clones.size() > CLONES) {
          varve.disks().delete(clones.remove(), false);
        }
      }
      default -> {
        varve.vms().snapshot(vm, name, VmSnapshotSpec.PLAIN);
        states.add(name);
        taken++;
      }
    }
  }

  /// Every state is whole and of one instant, and every file is sound. The VM is off.
  void judge(Path scratch) throws IOException {
    judge(varve, states, scratch);
    for (DiskAddress clone : clones) {
      GuestNumbers.requireWhole(scratch, file(varve, clone));
    }
  }

  /// @param states snapshots that both disks have
  static void judge(Varve varve, List<String> states, Path scratch) throws IOException {
    varve.jobs().runAll(PoolBed.POOL);
    Files.createDirectories(scratch);
    for (String state : states) {
      GuestNumbers.requireWhole(
          scratch,
          varve.snapshots().show(A.at(state)).file(),
          varve.snapshots().show(B.at(state)).file());
    }
    GuestNumbers.requireWhole(scratch, file(varve, A), file(varve, B));
    assertThat(varve.upkeep().doctor(PoolBed.POOL, DoctorSpec.LOOK).ailments()).isEmpty();
    try (var layers = Files.newDirectoryStream(file(varve, A).getParent())) {
      for (Path layer : layers) {
        QemuTools.require().checkAlone(layer).assertLeaksAtMost();
      }
    }
  }
}
