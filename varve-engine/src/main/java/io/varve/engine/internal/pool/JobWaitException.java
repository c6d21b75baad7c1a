// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.pool;

/// A job cannot go on now; the next run tries again. The message says what it waits for.
public final class JobWaitException extends RuntimeException {
  private static final long serialVersionUID = 1L;

  private final boolean blocked;
  private final boolean forServer;

  public JobWaitException(String reason) {
    this(reason, false, false);
  }

  private JobWaitException(String reason, boolean blocked, boolean forServer) {
    super(reason);
    this.blocked = blocked;
    this.forServer = forServer;
  }

  /// Time alone does not help: a person has to do something, which the message names.
  public static JobWaitException blocked(String reason) {
    return new JobWaitException(reason, true, false);
  }

  /// Varve's own server ends the wait, and the message has the cure.
  public static JobWaitException forServer(String reason) {
    return new JobWaitException(reason, false, true);
  }

  public boolean isForServer() {
    return forServer;
  }

  public boolean isBlocked() {
    return blocked;
  }
}
