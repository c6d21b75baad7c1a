// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.qmp;

import io.varve.engine.model.VmSnapshotSpec;
import io.varve.engine.vm.Freeze;
import io.varve.engine.vm.NoAnswerException;
import io.varve.engine.vm.VmException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import java.util.random.RandomGenerator;

/// Freezes a guest's file systems for a switch. Its programs block when they write, so each phase
/// has a time limit:
///
/// ```
/// | freeze timeout | 3/4 of Patience.frozen   | 1/4  |
/// | guest freezes  | host flush, disks switch | thaw |
/// ```
final class GuestFreeze implements Freeze, AutoCloseable {
  private static final String THAW = "guest-fsfreeze-thaw";

  private final Path socket;
  private final Patience patience;
  private final RandomGenerator chance;
  private final GuestAgent agent;
  private long start;
  private int frozen;
  private boolean lapsed;

  /// Connects, and learns that the agent answers.
  ///
  /// @param chance for numbers that no earlier client has sent
  GuestFreeze(Path socket, Patience patience, RandomGenerator chance) throws VmException {
    this.socket = socket;
    this.patience = patience;
    this.chance = chance;
    long number = number();
    agent = GuestAgent.connect(socket, number, patience.agent());
    try {
      agent.awaitNumber(number, patience.agent());
      if (!agent.ask("guest-fsfreeze-status", patience.agent()).text("return").equals("thawed")) {
        throw new VmException(
            "the guest's file systems are frozen already",
            "Another program froze them. Wait for it, or send guest-fsfreeze-thaw to the agent.");
      }
    } catch (VmException e) {
      agent.close();
      throw e;
    }
  }

  boolean isWindows() throws VmException {
    return agent
        .ask("guest-get-osinfo", patience.agent())
        .part("return")
        .textOrNone("id")
        .equals(WINDOWS);
  }

  private long number() {
    return chance.nextLong(1, 1L << 52);
  }

  /// Freezes them and returns how many there are. [#end] must follow, whatever comes of it.
  @Override
  public int begin() throws VmException {
    return begin(VmSnapshotSpec.DEFAULT_FREEZE_TIMEOUT);
  }

  @Override
  public int begin(Duration timeout) throws VmException {
    try {
      Answer answer = agent.ask("guest-fsfreeze-freeze", timeout);
      frozen = Math.toIntExact(answer.number("return"));
      return frozen;
    } catch (NoAnswerException e) {
      // The answer may still come, and would be taken for that to the thaw.
      agent.close();
      throw new VmException(
          "the guest did not freeze its file systems within " + timeout.toSeconds() + " s",
          "Try again with a longer --freeze-timeout, or omit --quiesce.",
          e);
    } finally {
      start = System.nanoTime();
    }
  }

  @Override
  public Duration left() {
    return until(patience.frozen().multipliedBy(3).dividedBy(4));
  }

  private Duration until(Duration end) {
    Duration left = end.minusNanos(System.nanoTime() - start);
    return left.isNegative() ? Duration.ZERO : left;
  }

  /// Thaws them. False if the agent did not answer; then it has the order in its pipe.
  @Override
  public boolean end() {
    try (GuestAgent first = agent) {
      Answer thawed = first.ask(THAW, until(patience.frozen()).dividedBy(2));
      lapsed = frozen > 0 && thawed.numberOrNone("return") == 0;
      return true;
    } catch (VmException e) {
      lapsed = e instanceof RefusalException;
      return thaw(socket, number(), patience.agent(), until(patience.frozen()));
    }
  }

  @Override
  public boolean hasLapsed() {
    return lapsed;
  }

  /// Frees the agent's socket, also if nothing was frozen.
  @Override
  public void close() {
    agent.close();
  }

  /// Thaws the guest over a connection of its own. False if no answer came; an agent that is busy,
  /// or in a guest that stands, carries out the order later.
  static boolean thaw(Path socket, long number, Duration patience, Duration longest) {
    try (GuestAgent agent = GuestAgent.connect(socket, number, patience)) {
      agent.send(THAW, Map.of());
      agent.awaitNumber(number, longest);
      return agent.await(THAW, longest).has("return");
    } catch (VmException _) {
      return false;
    }
  }
}
