// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.vm;

import io.varve.api.ApiException;
import io.varve.api.Permission;
import io.varve.api.Problem;
import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import io.varve.engine.VarveException;
import io.varve.image.words.ShellWord;
import io.varve.ops.OperationContext;
import io.varve.ops.json.RecordFields;
import io.varve.ops.machine.LibvirtDomains;
import java.util.List;
import java.util.Set;
import java.util.stream.Stream;

/// Rewrites the refusal of a request that names a libvirt domain which is not registered. Its code
/// stays, because scripts depend on it.
public final class DomainRefusals {
  /// The fields of requests that may name a VM of this host.
  private static final List<String> FIELDS = List.of("vm", "vms", "what", "disk", "match");

  private static final Set<String> CODES = Set.of("vm-not-found", "disk-not-found");

  private DomainRefusals() {}

  /// Returns the same failure if it has another cause.
  public static ApiException explain(
      ApiException failure, Record request, OperationContext context) {
    Problem problem = failure.problem();
    // A name that may be a pool, a disk or a VM has no code of its own.
    boolean unknown =
        CODES.contains(problem.code())
            || (failure.getCause() instanceof NotFoundException cause
                && cause.code() == ProblemCode.INVALID_REQUEST
                && RecordFields.value(request, "what") != null);
    if (!unknown
        || !context.caller().has(Permission.ADMINISTER)
        || RecordFields.value(request, "repository") != null
        || RecordFields.value(request, "pool") != null) {
      return failure;
    }
    try {
      for (String name : names(request)) {
        List<String> found =
            context.internals().vmDirectory().find(name).isPresent()
                ? List.of()
                : new LibvirtDomains(context).search(name);
        if (!found.isEmpty()) {
          return new ApiException(problem(problem, name, found), failure);
        }
      }
    } catch (VarveException e) {
      failure.addSuppressed(e);
    }
    return failure;
  }

  private static List<String> names(Record request) {
    return FIELDS.stream()
        .flatMap(field -> Stream.ofNullable(RecordFields.value(request, field)))
        .flatMap(value -> value instanceof List<?> list ? list.stream() : Stream.of(value))
        .map(value -> value.toString().replaceFirst("^vm:", ""))
        .filter(name -> !name.contains("/") || name.contains("://"))
        .toList();
  }

  private static Problem problem(Problem original, String name, List<String> addresses) {
    String domain = addresses.size() == 1 ? name : VmAddresses.domain(addresses.getFirst());
    return Problem.of(
        original.status(),
        original.code(),
        "'%s' is a libvirt domain that is not registered in Varve".formatted(name),
        ("To move its disks into a pool and take a snapshot: varve vm snapshot %s --adopt. To leave"
                + " them where they are, see: varve vm protect --help")
            .formatted(ShellWord.of(domain)),
        original.exitCode());
  }
}
