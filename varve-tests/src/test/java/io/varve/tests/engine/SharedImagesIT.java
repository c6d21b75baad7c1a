// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.engine;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.NotFoundException;
import io.varve.engine.StepHook;
import io.varve.engine.Varve;
import io.varve.engine.model.DiskView;
import io.varve.engine.model.RescanSpec;
import io.varve.testkit.MemoryFolder;
import io.varve.testkit.QemuTools;
import io.varve.testkit.SeededTest;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.random.RandomGenerator;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.io.TempDir;

/// Users with homes of their own share images on external storage, which have their snapshots
/// inside. One user's program dies in the midst of a command, and another goes on with the disk
/// first; a home comes back from a backup; QEMU's tools change the images too. Whatever no command
/// has changed reads as it did.
class SharedImagesIT {
  private static final boolean LONG = !System.getProperty("varve.iterations", "").isBlank();
  private static final int STEPS = LONG ? 300 : 40;
  private static final int HOMES = 3;
  private static final int MOST_DISKS = 4;
  private static final int MOST_SNAPSHOTS = 6;
  private static final int MOST_BLOCKS = 16;

  /// One command of so many is the program's last.
  private static final int LIFE = 3;

  /// Steps that a command has at most.
  private static final int MOST_STEPS = 4;

  private final Map<String, PoolStates> disks = new TreeMap<>();

  /// Snapshots of which a delete was cut short: they may go as soon as its home is used again.
  private final Set<String> doomed = new HashSet<>();

  private final List<String> log = new ArrayList<>();
  private RandomGenerator random;
  private Path root;
  private Path place;
  private Varve judge;
  private int number;

  @SeededTest(1)
  void noStateIsLostOrSilentlyDifferent(
      RandomGenerator generator, @TempDir(factory = MemoryFolder.class) Path folder)
      throws IOException {
    random = generator;
    root = folder;
    place = Files.createDirectories(root.resolve("place"));
    judge = open("judge");
    try {
      for (int i = 0; i < STEPS; i++) {
        step();
        judge();
      }
    } catch (Exception | AssertionError e) {
      throw new AssertionError(String.join("\n", log) + "\n" + e, e);
    } finally {
      judge.close();
    }
  }

  private Varve open(String home) throws IOException {
    return PoolProgram.open(Files.createDirectories(root.resolve(home)), place, StepHook.NONE);
  }

  private void step() throws IOException {
    String home = "home" + random.nextInt(HOMES);
    int draw = random.nextInt(20);
    if (disks.isEmpty() || (draw == 0 && disks.size() < MOST_DISKS)) {
      int blocks = random.nextInt(1, MOST_BLOCKS + 1);
      String name = "d" + ++number;
      give(home, "create " + name + " " + blocks + " 4096", name, PoolStates.empty(blocks));
    } else if (draw == 1) {
      oldHome(home);
    } else if (draw < 5) {
      meddle(pick(disks.keySet()));
    } else {
      command(home, pick(disks.keySet()), draw);
    }
  }

  private void command(String home, String disk, int draw) throws IOException {
    PoolStates states = disks.get(disk);
    int blocks = states.now().size();
    Set<String> snapshots = states.snapshots().keySet();
    if (draw < 9) {
      int at = random.nextInt(blocks);
      int count = random.nextInt(1, blocks - at + 1);
      int value = ++number;
      give(
          home,
          "write " + disk + " " + at + " " + count + " " + value,
          disk,
          states.written(at, count, value));
    } else if (draw < 13 && snapshots.size() < MOST_SNAPSHOTS) {
      String name = "s" + ++number;
      give(home, "snapshot " + disk + " " + name, disk, states.with(name, states.now()));
    } else if (draw < 16 && !snapshots.isEmpty()) {
      String name = pick(snapshots);
      PoolStates back = states.holding(states.snapshots().get(name));
      String keep = "s" + ++number;
      boolean keeps = random.nextBoolean();
      give(
          home,
          "revert " + disk + " " + name + (keeps ? " " + keep : ""),
          disk,
          keeps ? back.with(keep, states.now()) : back);
    } else if (draw < 18 && !snapshots.isEmpty()) {
      String name = pick(snapshots);
      give(home, "unsnapshot " + disk + " " + name, disk, states.without(List.of(name)));
    } else if (draw == 18) {
      int size = random.nextInt(1, MOST_BLOCKS + 1);
      give(home, "resize " + disk + " " + size, disk, states.resized(size));
    } else if (disks.size() > 1) {
      give(home, "delete " + disk, disk, null);
    }
  }

  /// Gives a command to a program, which may die before its end.
  private void give(String home, String command, String disk, @Nullable PoolStates after)
      throws IOException {
    Optional<PoolStates> before = Optional.ofNullable(disks.get(disk));
    int steps = random.nextInt(LIFE) == 0 ? random.nextInt(MOST_STEPS) : SharedProgram.NEVER;
    String answer = ask(home, command, steps);
    log.add(home + ": " + command + " -> " + answer);
    if (answer != null
        && answer.startsWith("no SNAPSHOT_NOT_FOUND")
        && Stream.of(command.split(" ")).anyMatch(doomed::contains)) {
      return;
    }
    if (answer != null) {
      assertThat(answer).as(command).startsWith("ok");
      set(disk, Optional.ofNullable(after));
      return;
    }
    if (random.nextBoolean()) {
      keepHome(home);
    }
    String next =
        before.isPresent() && random.nextBoolean() ? "home" + random.nextInt(HOMES) : home;
    if (next.equals(home)) {
      ask(home, "look", SharedProgram.NEVER);
      finish(home, disk);
      Optional<PoolStates> found = look(disk);
      log.add(home + " finished it: " + found);
      assertThat(withoutDoomed(found))
          .as(command)
          .isIn(
              possible(command, before, Optional.ofNullable(after)).stream()
                  .map(this::withoutDoomed)
                  .toList());
      set(disk, found);
    } else {
      goOn(next, command, disk, before.orElseThrow(), Optional.ofNullable(after));
    }
  }

  private Optional<PoolStates> withoutDoomed(Optional<PoolStates> disk) {
    return disk.map(states -> states.without(List.copyOf(doomed)));
  }

  /// A revert that keeps a snapshot takes that first.
  private static List<Optional<PoolStates>> possible(
      String command, Optional<PoolStates> before, Optional<PoolStates> after) {
    List<Optional<PoolStates>> all = new ArrayList<>(List.of(before, after));
    if (command.startsWith("revert") && after.isPresent()) {
      all.add(after.map(states -> states.holding(before.orElseThrow().now())));
    }
    return all;
  }

  /// Another user works on a disk on which a command was cut short. From then on it is what that
  /// user has seen, whatever the first one's program finds in its journal.
  private void goOn(
      String home, String command, String disk, PoolStates before, Optional<PoolStates> after)
      throws IOException {
    Optional<PoolStates> found = look(disk);
    log.add(home + " goes on with " + found);
    if (found.isEmpty()) {
      assertThat(after).as(command).isEmpty();
      set(disk, found);
      return;
    }
    PoolStates now = found.get();
    List<List<Integer>> possible = new ArrayList<>(List.of(before.now()));
    after.ifPresent(states -> possible.add(states.now()));
    assertThat(now.now()).as(command).isIn(possible);
    Map<String, List<Integer>> all = new TreeMap<>(before.snapshots());
    after.ifPresent(states -> all.putAll(states.snapshots()));
    assertThat(all.entrySet()).as(command).containsAll(now.snapshots().entrySet());
    if (command.startsWith("unsnapshot")) {
      doomed.add(command.substring(command.lastIndexOf(' ') + 1));
    }
    int value = ++number;
    String answer = ask(home, "write " + disk + " 0 1 " + value, SharedProgram.NEVER);
    log.add(home + ": write " + disk + " 0 1 " + value + " -> " + answer);
    assertThat(answer).startsWith("ok");
    set(disk, Optional.of(now.written(0, 1, value)));
  }

  private void set(String disk, Optional<PoolStates> states) {
    states.ifPresentOrElse(now -> disks.put(disk, now), () -> disks.remove(disk));
  }

  /// What a home does not know yet, it finds.
  private @Nullable String ask(String home, String command, int steps) throws IOException {
    try (SharedThread program =
        new SharedThread(Files.createDirectories(root.resolve(home)), place)) {
      String answer = program.ask(command, steps, SharedProgram.NEVER);
      if (answer != null && answer.matches("no (\\w+_NOT_FOUND|POOL_GONE) .*")) {
        program.ask("rescan", SharedProgram.NEVER, SharedProgram.NEVER);
        return program.ask(command, steps, SharedProgram.NEVER);
      }
      return answer;
    }
  }

  private void finish(String home, String disk) throws IOException {
    try (Varve varve = open(home)) {
      varve.disks().finish(SharedPool.at(disk));
    } catch (NotFoundException _) {
      // It is not there yet, or was to go.
    }
  }

  /// Snapshots that others make, delete and go back to.
  private void meddle(String disk) throws IOException {
    PoolStates states = disks.get(disk);
    Path image = judge.disks().show(SharedPool.at(disk)).file();
    QemuTools qemu = QemuTools.require();
    if (states.snapshots().isEmpty()) {
      String name = "q" + ++number;
      log.add("qemu-img snapshot -c " + name + " " + disk);
      qemu.snapshot(image, "-c", name);
      set(disk, Optional.of(states.with(name, states.now())));
      return;
    }
    String name = pick(states.snapshots().keySet());
    boolean back = random.nextBoolean();
    log.add("qemu-img snapshot " + (back ? "-a " : "-d ") + name + " " + disk);
    qemu.snapshot(image, back ? "-a" : "-d", name);
    set(
        disk,
        Optional.of(
            back ? states.holding(states.snapshots().get(name)) : states.without(List.of(name))));
  }

  private Path backup(String home) {
    return root.resolve("backup-of-" + home);
  }

  private void keepHome(String home) throws IOException {
    log.add("backup of " + home);
    if (Files.exists(backup(home))) {
      SharedTroubles.delete(backup(home));
    }
    SharedTroubles.copy(root.resolve(home), backup(home));
  }

  private void oldHome(String home) throws IOException {
    if (Files.exists(backup(home))) {
      log.add(home + " comes back from its backup");
      SharedTroubles.delete(root.resolve(home));
      SharedTroubles.copy(backup(home), root.resolve(home));
    } else if (Files.exists(root.resolve(home))) {
      keepHome(home);
    }
  }

  private Optional<PoolStates> look(String disk) {
    judge.pools().rescan(PoolProgram.POOL, RescanSpec.REFUSE);
    return judge.disks().list(PoolProgram.POOL).stream()
        .filter(each -> each.name().equals(disk) && each.problem() == null)
        .findFirst()
        .map(each -> PoolStates.of(judge, SharedPool.at(each.name())));
  }

  private void judge() {
    judge.pools().rescan(PoolProgram.POOL, RescanSpec.REFUSE);
    Set<String> there = new HashSet<>();
    for (DiskView disk : judge.disks().list(PoolProgram.POOL)) {
      if (disk.problem() == null) {
        there.add(disk.name());
      }
    }
    assertThat(there).isEqualTo(disks.keySet());
    for (String name : there) {
      PoolStates found = PoolStates.of(judge, SharedPool.at(name));
      List<String> gone = new ArrayList<>(disks.get(name).snapshots().keySet());
      gone.removeAll(found.snapshots().keySet());
      gone.retainAll(doomed);
      disks.put(name, disks.get(name).without(gone));
      assertThat(found).as(name).isEqualTo(disks.get(name));
    }
  }

  private <T> T pick(Collection<T> from) {
    return new ArrayList<>(from).get(random.nextInt(from.size()));
  }
}
