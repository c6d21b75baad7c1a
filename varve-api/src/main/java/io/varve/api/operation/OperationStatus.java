// SPDX-License-Identifier: Apache-2.0
package io.varve.api.operation;

import com.fasterxml.jackson.annotation.JsonInclude;
import io.varve.api.Doc;
import io.varve.api.Problem;
import java.time.Instant;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc("The progress and outcome of a request.")
@JsonInclude(JsonInclude.Include.NON_NULL)
public record OperationStatus(
    @Doc("Also the `requestId` of its audit records.") String id,
    @Doc("The `operationId`, followed by the names in the request's path.") List<String> command,
    State state,
    String phase,
    long doneBytes,
    @Doc("0 if unknown.") long totalBytes,
    Instant started,
    @Nullable Instant ended,
    @Doc("The response of the request, if the state is `done`.") @Nullable Object result,
    @Nullable Failure problem,
    @Doc("If the state is `done`: the part of the result that has failed.")
        @Nullable Failure failedPart,
    List<String> warnings) {

  @Doc("`interrupted`: the server stopped, and the request may or may not have taken effect.")
  public enum State {
    RUNNING,
    STOPPING,
    DONE,
    FAILED,
    CANCELLED,
    INTERRUPTED
  }

  @Doc("An error, as the command line prints it with `--json`.")
  @JsonInclude(JsonInclude.Include.NON_NULL)
  public record Failure(
      String code, String message, @Nullable String cure, int status, int exitCode) {

    public static Failure of(Problem problem) {
      return new Failure(
          problem.code(), problem.detail(), problem.cure(), problem.status(), problem.exitCode());
    }

    public Problem toProblem() {
      return Problem.of(status, code, message, cure, exitCode);
    }
  }
}
