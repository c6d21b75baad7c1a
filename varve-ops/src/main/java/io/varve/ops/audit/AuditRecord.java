// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.audit;

import com.fasterxml.jackson.annotation.JsonInclude;
import io.varve.api.Doc;
import io.varve.api.Problem;
import io.varve.ops.Caller;
import java.time.Instant;
import java.util.List;
import org.jspecify.annotations.Nullable;
import tools.jackson.databind.JsonNode;

/// One line of the audit log.
@Doc("Who did what, when, and with which result.")
public record AuditRecord(
    @Doc("The position in the log. Later records have higher IDs.") long id,
    Instant time,
    @Doc("The same in the records of a request's start and outcome.") String requestId,
    @Doc("The name of a user, a token or a schedule.") String actor,
    Caller.Channel channel,
    @Doc("The ID of the operation, such as `createSnapshot`.") String operation,
    @Doc("What the request named, such as `main/web@monday`; may be empty.") String subject,
    @Doc("The pools that were affected.") List<String> pools,
    Outcome outcome,
    @Doc("The fields of the request.") @JsonInclude(JsonInclude.Include.NON_NULL)
        @Nullable JsonNode request,
    @JsonInclude(JsonInclude.Include.NON_NULL) @Nullable Problem problem) {

  public enum Outcome {
    STARTED,
    SUCCEEDED,
    FAILED,
    DENIED;

    public static Outcome of(@Nullable Problem problem) {
      return problem == null ? SUCCEEDED : problem.status() == 403 ? DENIED : FAILED;
    }
  }

  /// A caller who is limited to pools sees a record only if it affects those pools alone, or if it
  /// is of the caller's own request.
  public boolean isVisibleTo(Caller caller) {
    return !caller.isLimitedToPools()
        || (channel == caller.channel() && actor.equals(caller.name()))
        || (!pools.isEmpty() && caller.pools().containsAll(pools));
  }
}
