// SPDX-License-Identifier: Apache-2.0
package io.varve.api.audit;

import com.fasterxml.jackson.annotation.JsonInclude;
import io.varve.api.Channel;
import io.varve.api.Doc;
import io.varve.api.Problem;
import java.time.Instant;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// One line of the audit log.
@Doc("Who did what, when, and with which result.")
@JsonInclude(JsonInclude.Include.NON_NULL)
public record AuditRecord(
    @Doc("The position in the log. Later records have higher IDs.") long id,
    Instant time,
    @Doc("The same in the records of a request's start and outcome.") String requestId,
    @Doc("The name of a user, a token or a schedule; empty for a failed login.") String actor,
    Channel channel,
    @Doc("The ID of the operation, such as `createSnapshot`.") String operation,
    @Doc("What the request named, such as `main/web@monday`; may be empty.") String subject,
    @Doc("The pools that were affected.") List<String> pools,
    Outcome outcome,
    @Doc("The fields of the request, if the caller may read them. Long ones are shortened.")
        @Nullable Object request,
    @Doc("Also if the result has a failed part.") @Nullable Problem problem,
    @Doc("What it has left out, or done differently.") @JsonInclude(JsonInclude.Include.NON_EMPTY)
        List<String> warnings) {
  public enum Outcome {
    STARTED,
    SUCCEEDED,
    FAILED,
    DENIED;

    public static Outcome of(@Nullable Problem problem) {
      return problem == null ? SUCCEEDED : problem.status() == 403 ? DENIED : FAILED;
    }
  }
}
