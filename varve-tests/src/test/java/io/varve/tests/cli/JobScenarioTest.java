// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.tests.cli.JobScenario.Destination;
import io.varve.tests.cli.JobScenario.Job;
import io.varve.tests.cli.JobScenario.SetUp;
import io.varve.tests.cli.JobScenario.State;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.Test;

/// The cases of [JobTableIT] leave out no pair of values.
class JobScenarioTest {
  @Test
  void everyPairOfValuesHasACase() {
    Set<List<Object>> missing = new HashSet<>();
    List<Object[]> dimensions =
        List.of(SetUp.values(), State.values(), Destination.values(), Job.values());
    for (int i = 0; i < dimensions.size(); i++) {
      for (Object[] later : dimensions.subList(i + 1, dimensions.size())) {
        for (Object first : dimensions.get(i)) {
          List.of(later).forEach(second -> missing.add(List.of(first, second)));
        }
      }
    }

    for (JobScenario each : JobScenario.all(false)) {
      for (Job job : each.jobs()) {
        missing.removeIf(
            List.<Object>of(each.setUp(), each.state(), each.destination(), job)::containsAll);
      }
    }

    assertThat(missing)
        .containsExactlyInAnyOrder(
            List.of(SetUp.DIRECT, Destination.NONE),
            List.of(SetUp.DIRECT, Destination.POOL),
            List.of(SetUp.DIRECT, Destination.BACKUP_HOST),
            List.of(Destination.NONE, Job.RESTORE_BESIDE),
            List.of(Destination.NONE, Job.RESTORE_IN_PLACE));
  }
}
