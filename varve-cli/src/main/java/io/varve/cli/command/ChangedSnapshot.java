// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import java.time.Instant;

/// Tells of a snapshot that is not what it was: another program has worked with its file since,
/// such as a VM that was started with an old path.
final class ChangedSnapshot {
  private ChangedSnapshot() {}

  static String words(Session session, Instant last) {
    return "modified by another program after it was taken, last on " + session.time(last);
  }

  static String line(Session session, Instant last, String pool) {
    return words(session, last) + "; for the fix, run: varve doctor " + pool;
  }
}
