// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.qmp;

import io.varve.engine.vm.Freeze;
import io.varve.engine.vm.NoAnswerException;
import io.varve.engine.vm.VmException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import java.util.random.RandomGenerator;

/// The file systems of a guest, flushed and frozen for the moment of a switch. The guest's programs
/// stand as soon as they write, so all of it ends in a bounded time:
///
/// ```
/// 0          1/2               3/4               1   of Patience.frozen
/// | freezes   | host flushes,   | thaws           |
/// |           | disks switch    |                 |
/// ```
final class GuestFreeze implements Freeze, AutoCloseable {
  private static final String THAW = "guest-fsfreeze-thaw";

  private final Path socket;
  private final Patience patience;
  private final RandomGenerator chance;
  private final GuestAgent agent;
  private long start;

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
            "Another program does that. Wait for it, or thaw them: guest-fsfreeze-thaw.");
      }
    } catch (VmException e) {
      agent.close();
      throw e;
    }
  }

  private long number() {
    return chance.nextLong(1, 1L << 52);
  }

  /// Freezes them and returns how many there are. [#end] must follow, whatever comes of it.
  @Override
  public int begin() throws VmException {
    start = System.nanoTime();
    try {
      Answer answer = agent.ask("guest-fsfreeze-freeze", patience.frozen().dividedBy(2));
      return Math.toIntExact(answer.number("return"));
    } catch (NoAnswerException e) {
      // The answer may still come, and would be taken for that to the thaw.
      agent.close();
      throw new VmException(
          "the guest did not flush and freeze its file systems in time",
          "Try again when it writes less, or leave the file systems as they are.",
          e);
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
      first.ask(THAW, until(patience.frozen()).dividedBy(2));
      return true;
    } catch (VmException _) {
      return thaw(socket, number(), patience.agent(), until(patience.frozen()));
    }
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
