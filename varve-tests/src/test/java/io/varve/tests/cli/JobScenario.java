// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.EnumSet;
import java.util.List;
import java.util.stream.Stream;

/// One VM of [JobTableIT], and the jobs that run on it in order.
record JobScenario(SetUp setUp, State state, Destination destination, List<Job> jobs) {
  enum SetUp {
    ADOPTED("Adopted"),
    IN_PLACE("Mirrors"),
    SERVED("Served"),
    EXTERNAL("External storage"),
    TWO_HOSTS("Two hosts, no witness"),
    DIRECT("Direct backups");

    final String title;

    SetUp(String title) {
      this.title = title;
    }
  }

  enum State {
    RUNNING,
    OFF,
    SAVED
  }

  enum Destination {
    POOL,
    BACKUP_HOST,
    DIRECTORY,
    BUCKET,
    NONE
  }

  enum Job {
    PROTECT("`vm protect`"),
    SNAPSHOT("`vm snapshot`"),
    STATUS("`status`"),
    SHOW("`vm show`"),
    WHERE("`where`"),
    FILES("`snapshot files`"),
    CLONE("`vm clone --adopt`"),
    DELETE("`vm delete VM@NAME`"),
    REVERT("`vm revert`"),
    RESTORE_BESIDE("`vm restore --as`"),
    RESTORE_IN_PLACE("`vm restore --replace`"),
    END("`vm protect --off`");

    final String title;

    Job(String title) {
      this.title = title;
    }
  }

  /// One VM for each set-up and destination, with jobs that cover every pair of values.
  ///
  /// @param complete also run every job in every state of every set-up
  static List<JobScenario> all(boolean complete) {
    List<JobScenario> all = new ArrayList<>();
    for (SetUp setUp : EnumSet.complementOf(EnumSet.of(SetUp.DIRECT))) {
      for (Destination destination : Destination.values()) {
        int states = State.values().length;
        State state = State.values()[(setUp.ordinal() + destination.ordinal()) % states];
        List<Job> jobs =
            Stream.of(Job.values())
                .filter(job ->
                    (complete && destination.ordinal() < states) || isDue(job, setUp, destination))
                .toList();
        all.add(new JobScenario(setUp, state, destination, jobs));
      }
    }
    // Direct backups have only two kinds of destination, so each state gets a VM.
    for (State state : State.values()) {
      int states = State.values().length;
      List<Job> jobs =
          Stream.of(Job.values())
              .filter(job ->
                  complete
                      || job.compareTo(Job.SNAPSHOT) <= 0
                      || job.ordinal() % states == state.ordinal())
              // A clone adopts the VM.
              .sorted(Comparator.comparing(job -> job == Job.CLONE))
              .toList();
      all.add(
          new JobScenario(
              SetUp.DIRECT,
              state,
              state == State.OFF ? Destination.BUCKET : Destination.DIRECTORY,
              jobs));
    }
    return all;
  }

  private static boolean isDue(Job job, SetUp setUp, Destination destination) {
    int turn = setUp.ordinal() + job.ordinal();
    return switch (job) {
      // The other jobs build on these.
      case PROTECT, SNAPSHOT -> true;
      case RESTORE_BESIDE, RESTORE_IN_PLACE ->
          destination.ordinal() == turn % Destination.NONE.ordinal();
      default -> destination.ordinal() == turn % Destination.values().length;
    };
  }

  @Override
  public String toString() {
    return setUp + " " + state + " " + destination;
  }
}
