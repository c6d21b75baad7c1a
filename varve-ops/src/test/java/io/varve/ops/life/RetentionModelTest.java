// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.life;

import io.varve.ops.io.Folders;
import io.varve.ops.life.RetentionPromises.Rule;
import io.varve.testkit.Effort;
import io.varve.testkit.MemoryFolder;
import io.varve.testkit.Seed;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.random.RandomGenerator;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// Three VMs live through nights, manual backups, changes of their retention, restores, take-overs,
/// old drives and clock jumps. After each step, every state that the commands have promised to keep
/// can be restored. `-Dvarve.iterations=N` runs N lives.
@Tag("slow")
final class RetentionModelTest {
  private static final int STEPS = Effort.scale(24);
  private static final List<Rule> RULES =
      List.of(new Rule(2, 0), new Rule(4, 0), new Rule(2, 3), new Rule(12, 0));
  private static final List<List<String>> CONNECTIONS =
      List.of(List.of("repo::a"), List.of("repo::b"), RetentionSite.DRIVES);
  private static final List<Duration> SKEWS =
      List.of(Duration.ofDays(365), Duration.ofDays(9), Duration.ofDays(-1_000));

  private interface Steps {
    void run(RetentionLife life, RetentionSite site) throws IOException;
  }

  @TempDir(factory = MemoryFolder.class)
  Path root;

  @Test
  void everyPromisedStateCanBeRestored() throws IOException {
    long first = Seed.forTest("retention").value();
    for (long i = 0; i < Long.getLong("varve.iterations", 1); i++) {
      Seed seed = new Seed(first + i);
      RandomGenerator random = seed.random(1);
      live(
          seed.toString(),
          pick(random, RULES),
          (life, site) -> {
            for (int step = 0; step < STEPS; step++) {
              step(life, site, random);
            }
          });
    }
  }

  /// A short random life may lack some kinds of step.
  @Test
  void aVmWithALongerRetentionKeepsItsHistoryThroughEveryKindOfStep() throws IOException {
    live(
        "fixed steps",
        new Rule(2, 0),
        (life, _) -> {
          life.setOwn("db", new Rule(12, 0));
          life.night();
          life.night();
          life.night();
          life.connect(List.of("repo::b"));
          life.restoreHost("repo::b");
          life.setRule(new Rule(4, 0));
          life.connect(RetentionSite.DRIVES);
          life.backUpNow("db", "repo::a");
          life.backUpNow("db", "repo::a");
          life.jump(SKEWS.getFirst());
          life.restoreVm("db", "repo::a");
        });
  }

  @Test
  void theRetentionThatIsShownAppliesToIdleVmsAndSparesNamedBackups() throws IOException {
    Seed seed = Seed.forTest("shown retention");
    RandomGenerator random = seed.random(1);
    Path folder = root.resolve("site");
    List<String> log = new ArrayList<>();
    try (RetentionSite site = new RetentionSite(folder)) {
      ShownRetentionLife life = new ShownRetentionLife(site, folder.resolve("web.qcow2"), log);
      life.name("web");
      life.name("app");
      life.keep(3);
      life.night(List.of());
      for (int i = 0; i < 4; i++) {
        life.night(ShownRetentionLife.VMS);
      }
      for (int step = 0; step < STEPS / 2; step++) {
        switch (random.nextInt(6)) {
          case 0 -> life.keep(random.nextInt(2, 7));
          case 1 -> life.name(pick(random, ShownRetentionLife.VMS));
          case 2, 3 -> life.night(List.of(pick(random, ShownRetentionLife.VMS)));
          default -> life.night(List.of());
        }
      }
    } catch (IOException | RuntimeException | AssertionError e) {
      throw new AssertionError(String.join("\n", log) + "\n" + seed + ": " + e, e);
    }
  }

  private void live(String name, Rule rule, Steps steps) throws IOException {
    Path folder = root.resolve("site");
    List<String> log = new ArrayList<>(List.of("the rule keeps " + rule));
    try (RetentionSite site = new RetentionSite(folder)) {
      RetentionLife life = new RetentionLife(site, folder.resolve("web.qcow2"), rule, log);
      steps.run(life, site);
      life.finish();
    } catch (IOException | RuntimeException | AssertionError e) {
      throw new AssertionError(String.join("\n", log) + "\n" + name + ": " + e, e);
    }
    Folders.delete(folder);
  }

  private static void step(RetentionLife life, RetentionSite site, RandomGenerator random)
      throws IOException {
    String vm = pick(random, RetentionLife.VMS);
    String destination = pick(random, site.reachable());
    switch (random.nextInt(16)) {
      case 0, 1 -> {
        for (int i = random.nextInt(3); i >= 0; i--) {
          life.backUpNow(vm, destination);
        }
      }
      case 2 -> life.setRule(pick(random, RULES));
      case 3, 4 -> life.setOwn(vm, pick(random, RULES));
      case 5 -> life.followRule(vm);
      case 6, 7 -> life.connect(pick(random, CONNECTIONS));
      case 8 -> life.jump(pick(random, SKEWS));
      case 9 -> life.restoreVm(vm, destination);
      case 10 -> life.restoreHost(destination);
      default -> life.night();
    }
  }

  private static <T> T pick(RandomGenerator random, List<T> all) {
    return all.get(random.nextInt(all.size()));
  }
}
