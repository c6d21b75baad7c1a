// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.json;

import io.varve.api.Judged;
import io.varve.api.Problem;
import io.varve.api.Response;
import io.varve.api.job.Job;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// How a request has ended.
///
/// @param problem null if it has succeeded
/// @param warnings what it has left out, or done differently
public record Outcome(@Nullable Problem problem, List<String> warnings) {
  /// The fields in which a result names its omissions.
  private static final List<String> OMISSIONS = List.of("warnings", "leftOut", "notInPool");

  public static Outcome of(Record request, Response<?> response) {
    Set<String> warnings = new LinkedHashSet<>(response.warnings());
    if (response.result() instanceof Record result) {
      for (String field : OMISSIONS) {
        if (RecordFields.value(result, field) instanceof List<?> all) {
          all.forEach(each -> warnings.add((field.equals("warnings") ? "" : "left out: ") + each));
        }
      }
    }
    Problem problem =
        response.result() instanceof Judged result ? result.failedPart(request) : null;
    if (problem == null) {
      Stream.ofNullable(Job.failures(jobs(response.result())))
          .map(Problem::detail)
          .forEach(warnings::add);
    }
    return new Outcome(problem, List.copyOf(warnings));
  }

  /// The jobs that follow the request's own work.
  private static Stream<Job> jobs(Object result) {
    return result instanceof Record fields
        ? Stream.of("jobs", "jobResults", "jobsRun")
            .map(name -> RecordFields.value(fields, name))
            .flatMap(value -> value instanceof List<?> all ? all.stream() : Stream.empty())
            .filter(Job.class::isInstance)
            .map(Job.class::cast)
        : Stream.empty();
  }

  public static boolean isDryRun(Record request) {
    return Boolean.TRUE.equals(RecordFields.value(request, "dryRun"));
  }
}
