// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.engine;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.DiskAddress;
import io.varve.engine.Varve;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.SnapshotView;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.testkit.Extended;
import io.varve.testkit.GuestConsole;
import io.varve.testkit.GuestSetup;
import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.QemuGuest;
import io.varve.testkit.SeededTest;
import io.varve.tests.engine.LiveKillProgram.Verb;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Path;
import java.time.InstantSource;
import java.util.List;
import java.util.random.RandomGenerator;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.condition.EnabledIfSystemProperty;
import org.junit.jupiter.api.io.TempDir;

/// Varve is killed at a step of a verb on a VM whose guest writes all the time, or QEMU or libvirtd
/// is killed beside it. The next verb puts things right: the guest writes on, each snapshot is on
/// both disks or on none, and every state is whole. Some steps by chance; each one of each verb
/// with `-Dvarve.iterations=1`.
@Tag("interop")
@Tag("libvirt")
@Tag("guest")
class LiveKillIT {
  private static final String VM = "guest";
  private static final String PAST = "past";
  private static final boolean ALL = !System.getProperty("varve.iterations", "").isBlank();
  private static final int STEPS = 9;
  private static final int KILLS = 3;

  @TempDir Path root;

  /// The longest time that a verb is under way before something else is killed.
  private static final int LONGEST_MILLIS = 2500;

  private interface Progress {
    void await() throws IOException;
  }

  private interface Kill {
    void run() throws IOException;
  }

  private Varve varve;
  private Path home;
  private Progress guest;
  private int round;

  @SeededTest(1)
  @Extended
  void aVmOfPlainQemuGoesOn(RandomGenerator random) throws IOException {
    try (PoolBed bed = PoolBed.onDisk(root, true, InstantSource.system())) {
      begin(bed);
      GuestSetup setup = GuestSetup.on(disk("a"), disk("b")).withAgent().withWords(LiveRounds.LIFE);
      try (QemuGuest qemu = QemuGuest.boot(setup)) {
        varve.vms().add(VM, "qmp:" + qemu.monitor(0));
        guest =
            () -> {
              qemu.forgetLines();
              qemu.awaitProgress();
              qemu.awaitProgress();
            };
        killAll(random);
      }
      LiveRounds.judge(varve, states(LiveRounds.A), root.resolve("judged"));
    }
  }

  @SeededTest(1)
  void theDisksOfAKilledQemuAreWhole(RandomGenerator random) throws IOException {
    try (PoolBed bed = PoolBed.onDisk(root, true, InstantSource.system())) {
      begin(bed);
      try (QemuGuest qemu = QemuGuest.boot(GuestSetup.on(disk("a"), disk("b")).withAgent())) {
        varve.vms().add(VM, "qmp:" + qemu.monitor(0));
        varve.vms().snapshot(VM, PAST, VmSnapshotSpec.PLAIN);
        qemu.awaitProgress();
        long process = qemu.pid();
        killBeside(
            any(random),
            random,
            () -> ProcessHandle.of(process).ifPresent(ProcessHandle::destroyForcibly));
      }
      varve.vms().snapshot(VM, "after", VmSnapshotSpec.PLAIN);
      LiveRounds.judge(varve, common(), root.resolve("judged"));
    }
  }

  @EnabledIfSystemProperty(named = "varve.iterations", matches = "[1-9]\\d*")
  @SeededTest(1)
  void aDomainGoesOn(RandomGenerator random) throws IOException {
    onDomain(_ -> killAll(random));
  }

  @EnabledIfSystemProperty(named = "varve.iterations", matches = "[1-9]\\d*")
  @SeededTest(1)
  void aDomainGoesOnWhenItsLibvirtdIsKilled(RandomGenerator random) throws IOException {
    onDomain(daemon -> {
      for (Verb verb : Verb.values()) {
        for (int i = 0; i < KILLS; i++) {
          requirePast();
          killBeside(verb, random, daemon::restart);
          requireRight(verb + " lost its libvirtd", verb);
        }
      }
    });
  }

  private interface Kills {
    void run(LibvirtDaemon daemon) throws IOException;
  }

  private void onDomain(Kills kills) throws IOException {
    try (LibvirtDaemon daemon = LibvirtDaemon.start();
        PoolBed bed = PoolBed.onDisk(daemon.images(), true, InstantSource.system())) {
      begin(bed);
      Path a = disk("a");
      Path b = disk("b");
      LibvirtDaemon.give(a);
      LibvirtDaemon.give(b);
      daemon.defineGuest(VM, LiveRounds.LIFE, a, b);
      varve.vms().add(VM, "libvirt:" + daemon.uri() + "#" + VM);
      daemon.virsh("start", VM).ok();
      GuestConsole console = daemon.console(VM);
      console.awaitLine("writing after ");
      guest = console::awaitProgress;
      kills.run(daemon);
      daemon.virsh("destroy", VM).ok();
      LiveRounds.judge(varve, states(LiveRounds.A), root.resolve("judged"));
    }
  }

  private void begin(PoolBed bed) {
    varve = bed.varve();
    home = bed.root().resolve("home");
  }

  private Path disk(String name) {
    return varve.disks().create(PoolBed.POOL, name, DiskSpec.of(32 << 20)).file();
  }

  private void killAll(RandomGenerator random) throws IOException {
    guest.await();
    for (int i = 0; i < KILLS && !ALL; i++) {
      kill(any(random), random.nextInt(STEPS));
    }
    for (Verb verb : ALL ? Verb.values() : new Verb[0]) {
      for (int steps = 0; kill(verb, steps); steps++) {}
    }
  }

  private static Verb any(RandomGenerator random) {
    return Verb.values()[random.nextInt(Verb.values().length)];
  }

  /// Returns false if the verb had no more steps than that.
  private boolean kill(Verb verb, int steps) throws IOException {
    requirePast();
    boolean killed = LiveKillProgram.dies(home, VM, verb, PAST, "next-" + ++round, steps);
    requireRight(verb + " was killed at step " + steps, verb);
    return killed;
  }

  private void requirePast() {
    if (!states(LiveRounds.A).contains(PAST)) {
      varve.vms().snapshot(VM, PAST, VmSnapshotSpec.PLAIN);
    }
  }

  /// Kills another program while the verb is under way, which may fail then.
  private void killBeside(Verb verb, RandomGenerator random, Kill other) throws IOException {
    String next = "next-" + ++round;
    Thread work =
        Thread.ofPlatform()
            .start(() -> {
              try {
                LiveKillProgram.run(home, VM, verb, PAST, next, Integer.MAX_VALUE);
              } catch (IOException e) {
                throw new UncheckedIOException(e);
              }
            });
    try {
      Thread.sleep(random.nextInt(LONGEST_MILLIS));
      other.run();
      work.join();
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new IOException("interrupted", e);
    }
  }

  private void requireRight(String after, Verb verb) throws IOException {
    try {
      varve.vms().snapshot(VM, "after-" + round, VmSnapshotSpec.PLAIN);
      guest.await();
      if (verb == Verb.DELETE && states(LiveRounds.B).contains(PAST)) {
        // The disks lose it one after the other; the same order deletes what is left.
        varve.vms().delete(VM, PAST, null);
      }
      if (verb == Verb.DELETE) {
        // Else the next delete has the merges of this one to do, too.
        varve.jobs().runAll(PoolBed.POOL);
      }
      assertThat(states(LiveRounds.A)).containsExactlyElementsOf(states(LiveRounds.B));
      assertThat(varve.vms().show(VM).problem()).isNull();
    } catch (IOException | RuntimeException | AssertionError e) {
      throw new AssertionError("after " + after + ": " + e, e);
    }
  }

  private List<String> common() {
    List<String> others = states(LiveRounds.B);
    return states(LiveRounds.A).stream().filter(others::contains).toList();
  }

  private List<String> states(DiskAddress disk) {
    return varve.snapshots().list(disk).stream().map(SnapshotView::name).toList();
  }
}
