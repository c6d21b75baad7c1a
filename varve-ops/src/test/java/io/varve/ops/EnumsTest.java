// SPDX-License-Identifier: Apache-2.0
package io.varve.ops;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.api.doctor.CheckVerdict;
import io.varve.api.doctor.FindingKind;
import io.varve.api.job.JobState;
import io.varve.api.pool.IoMode;
import io.varve.api.pool.PoolKind;
import io.varve.api.pool.QuorumProfile;
import io.varve.api.schedule.ScheduleScope;
import io.varve.api.schedule.UpkeepEventKind;
import io.varve.api.vm.Consistency;
import io.varve.api.vm.DefinitionChangeKind;
import io.varve.api.vm.VmStatus;
import io.varve.api.vm.WithheldEffect;
import io.varve.engine.model.DoctorReport;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.model.VmCloneChange;
import io.varve.image.qcow2.check.CheckReport;
import java.util.Arrays;
import java.util.EnumSet;
import org.junit.jupiter.api.Test;

/// A constant that the engine gains must be added to the API, or its conversion fails at run time.
class EnumsTest {
  private static void assertSameConstants(Enum<?>[] engine, Enum<?>[] api) {
    assertThat(Arrays.stream(api).map(Enum::name))
        .containsExactlyElementsOf(Arrays.stream(engine).map(Enum::name).toList());
  }

  @Test
  void theApiHasTheConstantsOfTheEngine() {
    assertSameConstants(io.varve.engine.model.JobState.values(), JobState.values());
    assertSameConstants(io.varve.engine.model.PoolKind.values(), PoolKind.values());
    assertSameConstants(io.varve.engine.model.QuorumProfile.values(), QuorumProfile.values());
    assertSameConstants(io.varve.engine.model.VmStatus.values(), VmStatus.values());
    assertSameConstants(io.varve.engine.model.Consistency.values(), Consistency.values());
    assertSameConstants(io.varve.engine.model.UpkeepEvent.Kind.values(), UpkeepEventKind.values());
    assertSameConstants(ScheduleSubject.Kind.values(), ScheduleScope.values());
    assertSameConstants(VmCloneChange.Kind.values(), DefinitionChangeKind.values());
    assertSameConstants(VmCloneChange.Effect.values(), WithheldEffect.values());
    assertSameConstants(io.varve.engine.serve.IoMode.values(), IoMode.values());
    // The engine does not know the cluster.
    assertSameConstants(
        DoctorReport.Kind.values(),
        EnumSet.complementOf(EnumSet.of(FindingKind.CLUSTER)).toArray(FindingKind[]::new));
    assertSameConstants(CheckReport.Verdict.values(), CheckVerdict.values());
  }
}
