// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.pool;

/// A job cannot continue now; the next run retries. The message states what it waits for.
public final class JobWaitException extends RuntimeException {
  private static final long serialVersionUID = 1L;

  private enum Awaited {
    TIME,
    PERSON,
    SERVER,
    READERS
  }

  private final Awaited awaited;

  public JobWaitException(String reason) {
    this(reason, Awaited.TIME);
  }

  private JobWaitException(String reason, Awaited awaited) {
    super(reason);
    this.awaited = awaited;
  }

  /// The job needs a user action, which the message describes.
  public static JobWaitException blocked(String reason) {
    return new JobWaitException(reason, Awaited.PERSON);
  }

  /// A server will run the job.
  public static JobWaitException forServer(String reason) {
    return new JobWaitException(reason, Awaited.SERVER);
  }

  /// Another process reads layers of the job.
  public static JobWaitException forReaders(String reason) {
    return new JobWaitException(reason, Awaited.READERS);
  }

  public boolean isForServer() {
    return awaited == Awaited.SERVER;
  }

  public boolean isForReaders() {
    return awaited == Awaited.READERS;
  }

  public boolean isBlocked() {
    return awaited == Awaited.PERSON;
  }
}
