// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.core;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.PoolRow;
import io.varve.engine.internal.access.machine.Machine;
import io.varve.engine.internal.access.machine.MachineDisk;
import io.varve.engine.internal.access.machine.MachineDisk.Writer;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.model.ExcludedDisk;
import io.varve.engine.model.PoolKind;
import io.varve.engine.model.QuorumProfile;
import io.varve.engine.vm.ManagedSave;
import io.varve.engine.vm.VmReversion;
import io.varve.engine.vm.VmRollbacks.Effect;
import io.varve.engine.vm.VmRollbacks.Spec;
import io.varve.engine.vm.VmState;
import java.util.List;
import java.util.Set;
import java.util.UUID;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/// By default, a defined VM runs on the files `a` and `b` of a virtual pool. The snapshot has both
/// disks, memory and a definition. A row names the differences:
///
/// - `served`, `mixed`: a server writes both disks, or only `b`;
/// - `added`: `b` is newer than the snapshot; `omitted`: only its definition has `b`;
/// - `detached`: the snapshot has a third disk; `unmanaged`: the VM writes to one in no pool;
/// - `edited`: its definition differs; `returning`: it also gets a detached disk back;
/// - `uefi`: the snapshot has firmware state; `genid`: the guest has a generation ID.
class RevertPlanTest {
  @ParameterizedTest(name = "{0}: {1}")
  @CsvSource(
      delimiter = '|',
      textBlock =
          """
          off                | keep                    | NONE [REVERT]
          off                | definition keep         | NONE [REVERT, DEFINE]
          off                | resume                  | RESUME [REVERT, RESUME]
          off external       | restart                 | NONE [REVERT]
          running            | restart                 | RESTART [SWITCH]
          added              | restart                 | RESTART [SWITCH]
          added              | restart keep            | RESTART [POWER_OFF, REVERT, START]
          served             | restart                 | RESTART [SERVER_RESET]
          uefi               | restart keep            | RESTART [POWER_OFF, REVERT, START]
          uefi served        | restart                 | RESTART [POWER_OFF, REVERT, START]
          uefi external      | restart                 | RESTART [POWER_OFF, REVERT, START]
          uefi transient     | restart                 | RESTART [SWITCH]
          genid              | restart                 | RESTART [SWITCH]
          genid served       | restart                 | RESTART [POWER_OFF, REVERT, START]
          genid external     | resume                  | RESUME [LOAD]
          external           | restart keep            | RESTART [POWER_OFF, REVERT, START]
          served added       | restart                 | RESTART [POWER_OFF, REVERT, START]
          mixed              | restart keep            | RESTART [KEEP, POWER_OFF, REVERT, START]
          mixed added        | restart                 | RESTART [SWITCH]
          mixed external     | restart                 | RESTART [SWITCH]
          running            | resume keep             | RESUME [KEEP, POWER_OFF, REVERT, RESUME]
          unmanaged          | definition restart      | RESTART [POWER_OFF, REVERT, DEFINE, START]
          added              | definition resume       | RESUME [POWER_OFF, REVERT, DEFINE, RESUME]
          external           | keep                    | RESUME [LOAD]
          external           | resume                  | RESUME [LOAD]
          off edited         | keep                    | NONE [REVERT, DEFINE]
          edited             | restart keep            | RESTART [KEEP, POWER_OFF, REVERT, DEFINE, START]
          edited served      | restart                 | RESTART [POWER_OFF, REVERT, DEFINE, START]
          edited added       | resume                  | RESUME [POWER_OFF, REVERT, DEFINE, RESUME]
          edited omitted     | restart                 | RESTART [POWER_OFF, REVERT, DEFINE, START]
          edited external    | restart keep            | RESTART [POWER_OFF, REVERT, DEFINE, START]
          returning          | restart keep            | RESTART [POWER_OFF, REVERT, DEFINE, START]
          """)
  void plans(String facts, String options, String expected) {
    RevertPlan plan = plan(facts, options);

    plan.requireAllowed();
    assertThat(plan.effect() + " " + plan.steps()).isEqualTo(expected);
  }

  @ParameterizedTest(name = "{0}: {1}")
  @CsvSource(
      delimiter = '|',
      textBlock =
          """
          running            | keep               | VM_RUNS
          running            | definition         | VM_RUNS
          off saved          | restart            | VM_RUNS
          mixed transient    | restart            | VM_RUNS
          genid transient    | restart            | VM_RUNS
          external no-memory | keep               | VM_RUNS
          external no-memory | resume             | VM_REFUSED
          external off       | resume             | VM_REFUSED
          edited             | keep               | VM_RUNS
          external edited    | keep               | VM_REFUSED
          external unmanaged | keep               | VM_REFUSED
          external added     | keep               | VM_REFUSED
          external detached  | keep               | VM_REFUSED
          transient          | resume             | VM_REFUSED
          no-memory          | resume             | VM_REFUSED
          unmanaged          | resume             | VM_REFUSED
          added              | resume             | VM_REFUSED
          edited omitted     | resume             | VM_REFUSED
          detached           | resume             | VM_REFUSED
          no-definition      | resume             | FILE_NOT_FOUND
          """)
  void refuses(String facts, String options, String code) {
    RevertPlan plan = plan(facts, options);

    assertThat(plan.refusal().code().name()).isEqualTo(code);
    assertThat(plan.steps()).isEmpty();
    assertThat(plan.effect()).isEqualTo(Effect.REFUSED);
    assertThatThrownBy(plan::requireAllowed).isSameAs(plan.refusal());
  }

  @Test
  void aPlanCoversOnlyTheDisksOfTheSnapshotAndReportsTheOthers() {
    Machine covered = plan("added detached", "restart").machine();

    assertThat(covered.found()).extracting(ResolvedDisk::address).containsExactly("p/a");
    assertThat(covered.excluded()).hasSize(2);
  }

  private static RevertPlan plan(String vm, String request) {
    Set<String> facts = Set.of(vm.split(" ", -1));
    Set<String> options = Set.of(request.split(" ", -1));
    PoolKind kind = facts.contains("external") ? PoolKind.EXTERNAL : PoolKind.VIRTUAL;
    ResolvedDisk a = disk("a", kind);
    ResolvedDisk b = disk("b", kind);
    boolean partial = facts.contains("added") || facts.contains("omitted");
    return RevertPlan.of(
        machine(facts, a, b),
        new RevertPlan.Target(
            "s",
            partial ? List.of(a) : List.of(a, b),
            partial ? List.of(b) : List.of(),
            facts.contains("detached") ? List.of("p/c") : List.of(),
            !facts.contains("no-memory"),
            !facts.contains("no-definition"),
            facts.contains("uefi"),
            facts.contains("genid"),
            facts.contains("external"),
            definition(facts, options),
            partial ? new KeptDisks(List.of(b), List.of()) : KeptDisks.NONE),
        new Spec(
            options.contains("keep") ? "kept" : null,
            options.contains("resume"),
            options.contains("restart"),
            options.contains("definition"),
            false));
  }

  private static DefinitionRevert.Planned definition(Set<String> facts, Set<String> options) {
    boolean differs = facts.contains("edited") || facts.contains("returning");
    List<String> unreverted = facts.contains("omitted") ? List.of("vdb") : List.of();
    return differs || options.contains("definition")
        ? new DefinitionRevert.Planned(
            null,
            new VmReversion.Preview(differs, List.of(), unreverted),
            facts.contains("returning") ? List.of(disk("c", PoolKind.VIRTUAL)) : List.of(),
            true)
        : null;
  }

  private static Machine machine(Set<String> facts, ResolvedDisk a, ResolvedDisk b) {
    boolean served = facts.contains("served");
    return new Machine(
        "shop",
        null,
        served ? "serve:api.sock#p/a,p/b" : "fake:shop",
        facts.contains("off") ? VmState.OFF : VmState.RUNNING,
        facts.contains("saved") ? new ManagedSave("start", "discard") : null,
        !facts.contains("transient"),
        List.of(
            new MachineDisk("vda", a, served ? Writer.SERVER : Writer.HYPERVISOR),
            new MachineDisk(
                "vdb", b, served || facts.contains("mixed") ? Writer.SERVER : Writer.HYPERVISOR)),
        facts.contains("unmanaged") ? List.of(new ExcludedDisk("vdc", "raw", true)) : List.of(),
        List.of(),
        List.of());
  }

  private static ResolvedDisk disk(String name, PoolKind kind) {
    UUID pool = new UUID(0, 0);
    UUID id = new UUID(1, name.hashCode());
    return new ResolvedDisk(
        new PoolDirectory(new PoolRow(pool, "p", "pool", kind, QuorumProfile.QUORUM, 0)),
        new DiskRow(id, pool, id, name, 0, id, null, 0, 0));
  }
}
