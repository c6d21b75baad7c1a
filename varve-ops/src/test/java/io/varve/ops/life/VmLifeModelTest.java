// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.life;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.testkit.MemoryFolder;
import io.varve.testkit.Seed;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/// The lives of several VMs that share names, on two hosts with one backup host. After each step:
///
/// - A restore yields the newest completely replicated state of the requested VM, with its
///   definition. It may fail only if the replica is damaged.
/// - Upkeep exits with 0 only if each VM of its host can be restored to its present state, apart
///   from damage that no scrub has read. Without a fault, it must exit with 0.
/// - If the status is clean after an upkeep, each VM of the host is defined on its own disks, and a
///   new home restores its present state with its firmware. A [HostFault] gives one finding, whose
///   first fix makes the status clean again.
///
/// `-Dvarve.iterations=N` runs random seeds for N minutes, and reports all that fail.
@Tag("slow")
final class VmLifeModelTest {
  private static final int SHORT_LIFE = 50;
  private static final int LONG_LIFE = 120;

  @TempDir(factory = MemoryFolder.class)
  Path root;

  @Test
  void aRestoreBringsBackTheRightVmWithTheRightBytes() throws IOException {
    long minutes = Long.getLong("varve.iterations", 0);
    long end = System.nanoTime() + Duration.ofMinutes(minutes).toNanos();
    int steps = minutes > 0 || Long.getLong("varve.seed", 0) > 0 ? LONG_LIFE : SHORT_LIFE;
    long first = Seed.forTest("life").value();
    List<Seed> failed = new ArrayList<>();
    int lives = 0;
    while (lives == 0 || System.nanoTime() - end < 0) {
      Seed seed = new Seed(first + lives++);
      try {
        live(seed, steps);
      } catch (AssertionError e) {
        if (minutes == 0) {
          throw e;
        }
        e.printStackTrace(System.out);
        failed.add(seed);
      }
    }
    System.out.printf("%d lives of %d steps from %s%n", lives, steps, new Seed(first));
    assertThat(failed).isEmpty();
  }

  @ParameterizedTest
  @EnumSource
  void eachFaultIsFoundAndFixed(HostFault fault) throws IOException {
    try (Site site = new Site(root, 1)) {
      VmLife life = new VmLife(site, new Seed(1).random(1), new ArrayList<>());
      assertThat(life.breakAndFix(site.kvm1, fault)).isTrue();
    }
  }

  private void live(Seed seed, int steps) throws IOException {
    Path folder = root.resolve(Long.toString(seed.value()));
    List<String> log = new ArrayList<>();
    try (Site site = new Site(folder, seed.value())) {
      VmLife life = new VmLife(site, seed.random(1), log);
      for (int i = 0; i < steps; i++) {
        life.step();
      }
    } catch (IOException | RuntimeException | AssertionError e) {
      throw new AssertionError(String.join("\n", log) + "\nreproduce with " + seed + ": " + e, e);
    } finally {
      try (Stream<Path> files = Files.walk(folder)) {
        for (Path file : files.sorted(Comparator.reverseOrder()).toList()) {
          Files.delete(file);
        }
      }
    }
  }
}
