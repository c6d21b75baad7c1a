// SPDX-License-Identifier: Apache-2.0
package io.varve.api.run;

import io.varve.api.Channel;
import io.varve.api.Doc;
import java.time.Instant;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc("An upkeep or another request that has taken scheduled snapshots, backed up or replicated.")
public record Run(
    @Doc("Also the `requestId` of its audit records.") String id,
    @Doc("The ID of the operation, such as `keepUp`.") String operation,
    @Doc("The name of the user or the token.") String actor,
    Channel channel,
    RunState state,
    Instant started,
    @Doc("For an interrupted run, its last sign of life.") @Nullable Instant ended,
    @Doc("Those that concern no single VM.") List<RunMessage> messages,
    @Doc("By name.") List<RunVm> vms) {

  public Run with(
      RunState changed, @Nullable Instant end, List<RunMessage> texts, List<RunVm> parts) {
    return new Run(id, operation, actor, channel, changed, started, end, texts, parts);
  }
}
