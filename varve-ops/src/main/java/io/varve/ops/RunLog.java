// SPDX-License-Identifier: Apache-2.0
package io.varve.ops;

import io.varve.api.run.Run;
import io.varve.engine.model.Consistency;
import io.varve.engine.model.EventSubject;
import io.varve.engine.model.UpkeepEvent;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/// Receives what a request does for each VM. The first work or failure makes the request a run.
/// Thread-safe.
public interface RunLog {
  /// The progress and the warnings of the thread that has opened it belong to its subject.
  interface Work extends AutoCloseable {
    @Override
    void close();
  }

  /// The subject is due.
  void expect(EventSubject subject);

  /// Begins the work on a subject.
  ///
  /// @throws java.util.concurrent.CancellationException if the run was cancelled
  Work work(EventSubject subject);

  /// Like [#work], for a transfer of disks that may turn out to be up to date.
  Work transfer(List<String> disks);

  /// Forgets which disks the VMs have.
  void refreshVms();

  /// From now on, only an [#event] is a failure: upkeep repeats or excuses the others.
  void leaveFailuresToEvents();

  /// Reports an event of a schedule or of upkeep.
  void event(UpkeepEvent event);

  /// The subject's present state was saved.
  ///
  /// @param consistency null to look it up
  void taken(EventSubject subject, String snapshot, @Nullable Consistency consistency);

  /// The bytes that the current thread's work has read, in place of those from its progress.
  void read(long bytes);

  /// A disk's snapshot has arrived at a destination. Idempotent.
  void stored(String disk, String to, String snapshot, long bytes);

  /// The transfer of a disk has ended, in whichever way.
  void finished(String disk);

  void note(EventSubject subject, String text);

  /// @param to null unless it concerns only that destination
  void failed(EventSubject subject, @Nullable String to, String reason, @Nullable String cure);

  /// The run so far, as if it ended now; empty if the request is none.
  Optional<Run> soFar();
}
