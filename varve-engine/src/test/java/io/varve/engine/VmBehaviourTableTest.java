// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.TestMachine.Writers;
import io.varve.engine.model.VmRevertSpec;
import io.varve.engine.model.VmSnapshotOutcome;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.engine.model.VmStatus;
import io.varve.engine.view.Internals;
import io.varve.engine.vm.VmRollbacks;
import io.varve.testkit.MemoryFolder;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/// Snapshots and reverts of a VM, by writer, state, pool kind and option. Snapshot `one` has the
/// content 1 and memory, and the guest has written 2 since.
class VmBehaviourTableTest {
  private static final Set<String> EVENTS =
      Set.of("power", "boot", "define", "restart", "reset", "go", "start");

  @TempDir(factory = MemoryFolder.class)
  Path root;

  /// The result is the refusal's code or the consistency of the snapshot, the VM's state, the
  /// content of its disk, and the first word of what its guest was told.
  @ParameterizedTest(name = "{0} {1} {2} {3}")
  @CsvSource(
      delimiter = '|',
      textBlock =
          """
          FILES  | RUNNING | virtual  | snapshot   | CRASH RUNNING 2 []
          FILES  | RUNNING | virtual  | memory     | MEMORY RUNNING 2 []
          FILES  | RUNNING | virtual  | revert     | VM_RUNS RUNNING 2 []
          FILES  | RUNNING | virtual  | restart    | ok RUNNING 1 [restart]
          FILES  | RUNNING | virtual  | resume     | ok RUNNING 1 [power, go]
          FILES  | RUNNING | virtual  | definition | ok RUNNING 1 [power, define, boot]
          FILES  | PAUSED  | virtual  | snapshot   | CRASH PAUSED 2 []
          FILES  | PAUSED  | virtual  | memory     | MEMORY PAUSED 2 []
          FILES  | PAUSED  | virtual  | revert     | VM_RUNS PAUSED 2 []
          FILES  | PAUSED  | virtual  | restart    | ok RUNNING 1 [restart]
          FILES  | PAUSED  | virtual  | resume     | ok RUNNING 1 [power, go]
          FILES  | PAUSED  | virtual  | definition | ok RUNNING 1 [power, define, boot]
          FILES  | OFF     | virtual  | snapshot   | OFF OFF 2 []
          FILES  | OFF     | virtual  | memory     | OFF OFF 2 []
          FILES  | OFF     | virtual  | revert     | ok OFF 1 []
          FILES  | OFF     | virtual  | restart    | ok OFF 1 []
          FILES  | OFF     | virtual  | resume     | ok RUNNING 1 [go]
          FILES  | OFF     | virtual  | definition | ok OFF 1 [define]
          SERVED | RUNNING | virtual  | snapshot   | CRASH RUNNING 2 []
          SERVED | RUNNING | virtual  | memory     | MEMORY RUNNING 2 []
          SERVED | RUNNING | virtual  | revert     | VM_RUNS RUNNING 2 []
          SERVED | RUNNING | virtual  | restart    | ok RUNNING 2 [reset]
          SERVED | RUNNING | virtual  | resume     | ok RUNNING 1 [power, go]
          SERVED | PAUSED  | virtual  | snapshot   | CRASH PAUSED 2 []
          SERVED | PAUSED  | virtual  | memory     | MEMORY PAUSED 2 []
          SERVED | PAUSED  | virtual  | revert     | VM_RUNS PAUSED 2 []
          SERVED | PAUSED  | virtual  | restart    | ok PAUSED 2 [reset]
          SERVED | PAUSED  | virtual  | resume     | ok RUNNING 1 [power, go]
          SERVED | OFF     | virtual  | snapshot   | OFF OFF 2 []
          SERVED | OFF     | virtual  | memory     | OFF OFF 2 []
          SERVED | OFF     | virtual  | revert     | ok OFF 1 []
          SERVED | OFF     | virtual  | restart    | ok OFF 1 []
          SERVED | OFF     | virtual  | resume     | ok RUNNING 1 [go]
          MIXED  | RUNNING | virtual  | snapshot   | CRASH RUNNING 2 []
          MIXED  | RUNNING | virtual  | memory     | MEMORY RUNNING 2 []
          MIXED  | RUNNING | virtual  | revert     | VM_RUNS RUNNING 2 []
          MIXED  | RUNNING | virtual  | restart    | ok RUNNING 1 [power, boot]
          MIXED  | RUNNING | virtual  | resume     | ok RUNNING 1 [power, go]
          MIXED  | PAUSED  | virtual  | snapshot   | CRASH PAUSED 2 []
          MIXED  | PAUSED  | virtual  | memory     | MEMORY PAUSED 2 []
          MIXED  | PAUSED  | virtual  | revert     | VM_RUNS PAUSED 2 []
          MIXED  | PAUSED  | virtual  | restart    | ok RUNNING 1 [power, boot]
          MIXED  | PAUSED  | virtual  | resume     | ok RUNNING 1 [power, go]
          MIXED  | OFF     | virtual  | snapshot   | OFF OFF 2 []
          MIXED  | OFF     | virtual  | memory     | OFF OFF 2 []
          MIXED  | OFF     | virtual  | revert     | ok OFF 1 []
          MIXED  | OFF     | virtual  | restart    | ok OFF 1 []
          MIXED  | OFF     | virtual  | resume     | ok RUNNING 1 [go]
          FILES  | RUNNING | external | snapshot   | CRASH RUNNING 2 []
          FILES  | RUNNING | external | memory     | MEMORY RUNNING 2 []
          FILES  | RUNNING | external | revert     | ok RUNNING 1 []
          FILES  | RUNNING | external | restart    | ok RUNNING 1 [start]
          FILES  | RUNNING | external | definition | ok RUNNING 1 [power, define, boot]
          FILES  | PAUSED  | external | snapshot   | CRASH PAUSED 2 []
          FILES  | PAUSED  | external | memory     | MEMORY PAUSED 2 []
          FILES  | PAUSED  | external | revert     | ok PAUSED 1 []
          FILES  | PAUSED  | external | restart    | ok PAUSED 1 [start]
          FILES  | PAUSED  | external | definition | ok RUNNING 1 [power, define, boot]
          FILES  | OFF     | external | snapshot   | OFF OFF 2 []
          FILES  | OFF     | external | memory     | OFF OFF 2 []
          FILES  | OFF     | external | revert     | ok OFF 1 []
          FILES  | OFF     | external | restart    | ok OFF 1 []
          FILES  | OFF     | external | resume     | VM_REFUSED OFF 2 []
          FILES  | OFF     | external | definition | ok OFF 1 [define]
          """)
  void behavesAsRecorded(Writers writers, VmStatus state, String pool, String option, String result)
      throws IOException {
    try (TestMachine machine = new TestMachine(root, writers, pool.equals("virtual"))) {
      machine.write(1);
      machine.bed.varve.vms().snapshot("shop", "one", new VmSnapshotSpec(false, true));
      machine.write(2);
      if (state == VmStatus.PAUSED) {
        machine.vm.stand();
      } else if (state == VmStatus.OFF) {
        machine.vm.shutDown();
      }
      int before = machine.vm.told().size();

      String outcome = run(machine.bed.varve, option);

      List<String> events =
          machine.vm.told().stream()
              .skip(before)
              .map(event -> event.split(" ", -1)[0])
              .filter(EVENTS::contains)
              .toList();
      String found = "%s %s %d %s".formatted(outcome, machine.status(), machine.content(), events);
      assertThat(found).isEqualTo(result);
    }
  }

  private static String run(Varve varve, String option) {
    try {
      switch (option) {
        case "snapshot", "memory" -> {
          VmSnapshotSpec spec = new VmSnapshotSpec(false, option.equals("memory"));
          VmSnapshotOutcome taken = varve.vms().snapshot("shop", "two", spec);
          assertThat(taken.disks()).hasSize(2);
          assertThat(taken.excluded()).isEmpty();
          return taken.reached().name();
        }
        case "revert" -> varve.vms().revert("shop", "one", VmRevertSpec.DISCARD);
        case "restart" -> varve.vms().revert("shop", "one", new VmRevertSpec(null, true, true));
        case "resume" -> rollBack(varve, new VmRollbacks.Spec(null, true, false, false, false));
        case "definition" -> rollBack(varve, new VmRollbacks.Spec(null, false, true, true, false));
        default -> throw new IllegalArgumentException(option);
      }
      return "ok";
    } catch (VarveException e) {
      return e.code().name();
    }
  }

  private static void rollBack(Varve varve, VmRollbacks.Spec spec) {
    Internals.of(varve).rollbacks().run("shop", "one", spec);
  }
}
