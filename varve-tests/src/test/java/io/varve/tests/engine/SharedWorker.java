// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.engine;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.tests.engine.SharedPool.Cut;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.random.RandomGenerator;
import org.jspecify.annotations.Nullable;

/// Gives random commands to one of the programs that share a pool, and kills it now and then. It
/// changes its own disks; it clones those of others too. **Threads:** one at a time.
final class SharedWorker implements AutoCloseable {
  private static final int MOST_BLOCKS = 24;
  private static final int MOST_DELETED = 3;

  /// One command of so many is the program's last.
  private static final int LIFE = 25;

  /// Draws below that write or make something.
  private static final int MAKES = 72;

  private final SharedPool pool;
  private final Path home;
  private final RandomGenerator random;
  private final List<String> own = new ArrayList<>();
  private final List<String> log = new ArrayList<>();
  private final List<Cut> cuts = new ArrayList<>();

  /// Disks that it deleted and that can come back.
  private final Map<String, PoolStates> withdrawn = new HashMap<>();

  /// Snapshots that it deleted and that can come back, by disk: name and blocks.
  private final Map<String, Map.Entry<String, List<Integer>>> forgotten = new HashMap<>();

  private final int mostNodes;
  private final boolean processes;
  private @Nullable SharedProgram program;

  /// While it fills the pool.
  private @Nullable PoolProgram inside;

  /// Whether a refusal is what is expected: something is missing in the pool.
  private boolean disturbed;

  SharedWorker(
      SharedPool pool, Path home, RandomGenerator random, int mostNodes, boolean processes) {
    this.pool = pool;
    this.home = home;
    this.random = random;
    this.mostNodes = mostNodes;
    this.processes = processes;
  }

  Path home() {
    return home;
  }

  /// The commands so far, with their answers.
  List<String> log() {
    return log;
  }

  /// Takes these disks over from the home that had them.
  void take(List<String> disks, boolean somethingIsMissing) {
    own.clear();
    own.addAll(disks);
    withdrawn.clear();
    forgotten.clear();
    disturbed = somethingIsMissing;
  }

  /// Fills the pool with so many disks and snapshots, through a program that is not killed.
  void fill(PoolProgram from, int nodes) throws IOException {
    inside = from;
    create();
    while (pool.nodes() < nodes) {
      draw(pick(own), random.nextInt(MAKES));
    }
    inside = null;
  }

  void work(int commands) throws IOException {
    for (int i = 0; i < commands; i++) {
      if (own.isEmpty()) {
        create();
      } else {
        draw(pick(own), random.nextInt(100));
      }
    }
  }

  /// Finds out what became of the commands in whose midst the program was killed.
  void settle() {
    cuts.forEach(pool::settle);
    cuts.clear();
  }

  private void draw(String disk, int draw) throws IOException {
    boolean room = pool.nodes() < mostNodes;
    PoolStates states = pool.disks().get(disk);
    String snapshot = states.snapshots().isEmpty() ? null : pick(states.snapshots().keySet());
    if (draw < 30) {
      write(disk, states);
    } else if (draw < 60 && room) {
      String name = "s" + pool.next();
      change("snapshot " + disk + " " + name, disk, states.with(name, states.now()));
    } else if (draw < MAKES && room) {
      cloneAny(draw);
    } else if (draw < 78 && snapshot != null) {
      revert(disk, states, snapshot, room);
    } else if (draw < 83 && snapshot != null) {
      delete(disk, states);
    } else if (draw < 84 && snapshot != null) {
      forget(disk, states, snapshot);
    } else if (draw < 85) {
      int blocks = random.nextInt(1, MOST_BLOCKS + 1);
      change("resize " + disk + " " + blocks, disk, states.resized(blocks));
    } else if (draw < 86) {
      promote(disk, states);
    } else if (draw < 89 && own.size() > 1) {
      take("delete " + disk, Map.of(disk, Optional.empty()));
    } else if (draw < 90) {
      withdraw(disk, states);
    } else if (draw < 91) {
      String name = "d" + pool.next();
      take(
          "rename " + disk + " " + name, Map.of(disk, Optional.empty(), name, Optional.of(states)));
    } else if (draw < 92) {
      create();
    } else if (draw < 97) {
      take(pick(List.of("jobs", "jobs", "jobs", "collect", "compact", "look")), Map.of());
    } else {
      // A rescan would forget a missing layer that nothing depends on.
      take(pick(List.of("flatten " + disk, disturbed ? "look" : "rescan", "doctor")), Map.of());
    }
  }

  private void create() throws IOException {
    String name = "d" + pool.next();
    int blocks = random.nextInt(1, MOST_BLOCKS + 1);
    int cluster = PoolStates.BLOCK << random.nextInt(5);
    change("create " + name + " " + blocks + " " + cluster, name, PoolStates.empty(blocks));
  }

  private void write(String disk, PoolStates states) throws IOException {
    int blocks = states.now().size();
    int at = random.nextInt(blocks);
    int count = random.nextInt(1, blocks - at + 1);
    int number = pool.next();
    change(
        "write " + disk + " " + at + " " + count + " " + number,
        disk,
        states.written(at, count, number));
  }

  /// Of any disk in the pool, which its owner may delete meanwhile.
  private void cloneAny(int draw) throws IOException {
    String source = pick(List.copyOf(pool.disks().keySet()));
    PoolStates states = pool.disks().get(source);
    if (states == null || states.snapshots().isEmpty()) {
      return;
    }
    String snapshot = pick(states.snapshots().keySet());
    String made = "d" + pool.next();
    PoolStates clone = PoolStates.empty(1).holding(states.snapshots().get(snapshot));
    String verb = draw < 70 ? "clone " : "copy ";
    change(verb + source + " " + snapshot + " " + made, made, clone);
  }

  private void revert(String disk, PoolStates states, String snapshot, boolean room)
      throws IOException {
    PoolStates back = states.holding(states.snapshots().get(snapshot));
    String command = "revert " + disk + " " + snapshot;
    if (room && random.nextBoolean()) {
      String keep = "s" + pool.next();
      change(command + " " + keep, disk, back.with(keep, states.now()));
    } else {
      change(command, disk, back);
    }
  }

  private void delete(String disk, PoolStates states) throws IOException {
    List<String> gone =
        states.snapshots().keySet().stream()
            .filter(_ -> random.nextInt(4) == 0)
            .limit(MOST_DELETED)
            .toList();
    if (!gone.isEmpty()) {
      change("unsnapshot " + disk + " " + String.join(" ", gone), disk, states.without(gone));
    }
  }

  /// Deletes a disk that can come back, or brings one back.
  private void withdraw(String disk, PoolStates states) throws IOException {
    if (withdrawn.isEmpty()) {
      take("withdraw " + disk, Map.of(disk, Optional.empty()));
      if (!pool.disks().containsKey(disk)) {
        withdrawn.put(disk, states);
      }
    } else {
      String back = withdrawn.keySet().iterator().next();
      change("restore " + back, back, withdrawn.remove(back));
    }
  }

  /// Deletes a snapshot that can come back, or brings back the one before.
  private void forget(String disk, PoolStates states, String snapshot) throws IOException {
    Map.Entry<String, List<Integer>> back = forgotten.remove(disk);
    if (back == null) {
      change("forget " + disk + " " + snapshot, disk, states.without(List.of(snapshot)));
      PoolStates now = pool.disks().get(disk);
      if (now != null && !now.snapshots().containsKey(snapshot)) {
        forgotten.put(disk, Map.entry(snapshot, states.snapshots().get(snapshot)));
      }
    } else {
      PoolStates after = states.with(back.getKey(), back.getValue());
      change("remember " + disk + " " + back.getKey(), disk, after);
    }
  }

  /// Gives a clone the snapshots that it shares with the disk it was made from, if both are its
  /// own.
  private void promote(String disk, PoolStates states) throws IOException {
    if (disturbed) {
      return;
    }
    String base =
        String.valueOf(program().ask("base " + disk, SharedProgram.NEVER, SharedProgram.NEVER));
    String from = base.substring(base.indexOf(' ') + 1).replaceFirst("@.*", "");
    if (base.startsWith("ok") && own.contains(from) && !from.equals(disk)) {
      Map<String, Optional<PoolStates>> both = new HashMap<>();
      both.put(disk, Optional.of(states));
      both.put(from, Optional.of(pool.disks().get(from)));
      forgotten.keySet().removeAll(both.keySet());
      take("promote " + disk, both);
    }
  }

  private void change(String command, String disk, PoolStates after) throws IOException {
    take(command, Map.of(disk, Optional.of(after)));
  }

  /// Gives a command that makes of some disks what `after` has.
  private void take(String command, Map<String, Optional<PoolStates>> after) throws IOException {
    Map<String, Optional<PoolStates>> before = new HashMap<>();
    after.keySet().forEach(name -> before.put(name, Optional.ofNullable(pool.disks().get(name))));
    if (inside != null) {
      String answer = inside.answerTo(command);
      assertThat(answer).as(command).startsWith("ok");
      done(after);
      return;
    }
    boolean last = random.nextInt(LIFE) == 0;
    boolean byStep = !processes || random.nextInt(3) > 0;
    String answer =
        program()
            .ask(
                command,
                last && byStep ? random.nextInt(14) : SharedProgram.NEVER,
                last && !byStep ? random.nextInt(60_000) : SharedProgram.NEVER);
    log.add(command + " -> " + answer);
    if (program().isDead()) {
      program = null;
    }
    if (answer == null) {
      own.removeAll(after.keySet());
      cuts.add(new Cut(command, before, after));
      if (!disturbed && random.nextBoolean()) {
        settle();
        after.keySet().stream().filter(pool.disks()::containsKey).forEach(own::add);
      }
    } else if (answer.startsWith("ok")) {
      done(command.startsWith("promote") ? pool.promoted(after) : after);
    } else if (!disturbed && !mayBeRefused(command, answer)) {
      throw new AssertionError(command + " -> " + answer);
    }
  }

  private void done(Map<String, Optional<PoolStates>> after) {
    pool.take(after);
    own.removeAll(after.keySet());
    forgotten.keySet().removeIf(disk -> !pool.disks().containsKey(disk));
    after.keySet().stream().filter(pool.disks()::containsKey).forEach(own::add);
  }

  /// Another program may read or merge a file, or a foreign overlay may stand on it. What was to be
  /// cloned may be gone by then. A disk that is to be flattened may stand alone, or have snapshots
  /// on another branch.
  private static boolean mayBeRefused(String command, String answer) {
    if (answer.startsWith("no BUSY") || answer.startsWith("no CONFLICT")) {
      return true;
    }
    return answer.startsWith("no INVALID_REQUEST") || answer.startsWith("no NOT_ALLOWED_HERE")
        ? command.startsWith("flatten")
        : answer.contains("_NOT_FOUND")
            && (command.startsWith("clone") || command.startsWith("copy"));
  }

  private SharedProgram program() throws IOException {
    SharedProgram running = program;
    if (running == null) {
      Files.createDirectories(home);
      running =
          processes
              ? SharedProcess.start(home, pool.place())
              : new SharedThread(home, pool.place());
      program = running;
    }
    return running;
  }

  private <T> T pick(Collection<T> from) {
    return new ArrayList<>(from).get(random.nextInt(from.size()));
  }

  /// Ends the program; the next command starts another.
  @Override
  public void close() throws IOException {
    if (program != null) {
      program.close();
      program = null;
    }
  }
}
