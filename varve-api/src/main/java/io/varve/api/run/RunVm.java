// SPDX-License-Identifier: Apache-2.0
package io.varve.api.run;

import io.varve.api.Doc;
import io.varve.api.operation.OperationProgress;
import io.varve.api.vm.Consistency;
import java.time.Instant;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc("What a run has done for one VM, or for a disk without a VM.")
public record RunVm(
    @Doc("The VM's name, or the disk's address.") String name,
    @Doc("The pools of its disks.") List<String> pools,
    RunState state,
    Instant started,
    @Nullable Instant ended,
    @Doc("The last snapshot or backup that was taken or sent.") @Nullable String snapshot,
    @Doc("The run has saved its present state.") boolean taken,
    @Doc("That of `snapshot`; null for a disk.") @Nullable Consistency consistency,
    @Doc("The destinations that have received it.") List<String> destinations,
    @Doc("Read from its disks and snapshots.") long readBytes,
    @Doc("Written to its mirrors and destinations.") long storedBytes,
    @Doc("Only while it is running.") @Nullable OperationProgress progress,
    @Doc("Errors first.") List<RunMessage> messages) {

  /// This VM after its run has ended before it.
  public RunVm endedAs(RunState changed, Instant time) {
    return new RunVm(
        name,
        pools,
        changed,
        started,
        time,
        snapshot,
        taken,
        consistency,
        destinations,
        readBytes,
        storedBytes,
        null,
        messages);
  }

  public RunVm withMessages(List<RunMessage> changed) {
    return new RunVm(
        name,
        pools,
        state,
        started,
        ended,
        snapshot,
        taken,
        consistency,
        destinations,
        readBytes,
        storedBytes,
        progress,
        changed);
  }
}
