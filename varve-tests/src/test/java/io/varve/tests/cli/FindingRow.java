// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.api.system.FindingCode;
import io.varve.api.system.Fix;
import java.util.List;
import java.util.Set;

/// One cause of a finding, and how a user follows each of its fixes.
///
/// @param ways for the fix, and then for each alternative
record FindingRow(FindingCode code, String cause, Step damage, List<Way> ways, Set<Trait> traits) {
  /// Runs the printed command.
  static final Way RUN = FindingBed::follow;

  interface Step {
    void run(FindingBed bed) throws Exception;
  }

  interface Way {
    void follow(FindingBed bed, Fix fix) throws Exception;

    default Way then(Step step) {
      return (bed, fix) -> {
        follow(bed, fix);
        step.run(bed);
      };
    }

    /// The fix must declare that it discards data.
    default Way discarding(Step expectation) {
      return (bed, fix) -> {
        assertThat(fix.discards()).isNotBlank();
        then(expectation).follow(bed, fix);
      };
    }
  }

  enum Trait {
    ADVICE,
    /// Upkeep removes the cause, so neither it nor a hook reports the finding.
    CLEARED_BY_UPKEEP,
    OVERVIEW_ONLY,
    /// It needs a libvirtd that runs as root.
    SYSTEM_DAEMON
  }

  static FindingRow row(FindingCode code, String cause, Step damage, Way... ways) {
    return new FindingRow(code, cause, damage, List.of(ways), Set.of());
  }

  FindingRow with(Trait... all) {
    return new FindingRow(code, cause, damage, ways, Set.of(all));
  }

  boolean is(Trait trait) {
    return traits.contains(trait);
  }

  /// Does what the description asks for first, and then runs the command.
  static Way after(Step step) {
    return (bed, fix) -> {
      step.run(bed);
      bed.follow(fix);
    };
  }

  /// For a fix without a command.
  static Way byHand(Step step) {
    return (bed, fix) -> {
      assertThat(fix.command()).isNull();
      step.run(bed);
    };
  }
}
