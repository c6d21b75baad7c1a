// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.ApiException;
import io.varve.api.Problem;
import io.varve.api.vm.CloneOrigin;
import io.varve.api.vm.ListVms;
import io.varve.api.vm.Vm;
import io.varve.api.vm.VmOperations;
import io.varve.cli.UsageException;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/// Resolves an argument that names VMs with commas between them, in which a pattern selects only
/// clones.
final class CloneSelection {
  private CloneSelection() {}

  static boolean hasPattern(String text) {
    return text.contains("*") || text.contains("?");
  }

  /// A match is returned as `NAME#ID`, so that a later VM of that name is not affected.
  ///
  /// @param filter the clones that a pattern may match
  /// @throws UsageException if a pattern matches no clone
  static List<String> of(Session session, String text, Predicate<CloneOrigin> filter) {
    if (!hasPattern(text)) {
      return VmListArgument.of(session, text).vms();
    }
    Map<String, String> selected = new LinkedHashMap<>();
    for (String part : text.split(",", -1)) {
      List<Vm> clones = hasPattern(part) ? clones(session, part, filter) : List.of();
      if (!hasPattern(part)) {
        selected.putIfAbsent(part, part);
      } else if (clones.isEmpty()) {
        throw new UsageException(
            "no clone matches '%s'".formatted(part),
            "see the clones with varve vm list; name a full clone or any other VM in full");
      }
      clones.forEach(vm -> selected.put(vm.name(), withId(vm)));
    }
    return List.copyOf(selected.values());
  }

  static List<Vm> clones(Session session, @Nullable String pattern, Predicate<CloneOrigin> filter) {
    return session.call(VmOperations.LIST, new ListVms(pattern, null, null, null)).vms().stream()
        .filter(vm -> vm.origin() != null && filter.test(vm.origin()))
        .toList();
  }

  static String withId(Vm vm) {
    return vm.id() == null ? vm.name() : vm.name() + "#" + vm.id();
  }

  /// Runs a request for each VM, and names those that are left if one fails.
  ///
  /// @param done receives each result at once
  static <R> List<R> forEach(
      Session session,
      List<String> vms,
      String participle,
      Function<String, R> request,
      Consumer<R> done) {
    return session.callForEach(
        vms,
        vm -> {
          R result;
          try {
            result = request.apply(vm);
          } catch (ApiException e) {
            throw vms.size() == 1
                ? e
                : naming(e, participle, vms.subList(vms.indexOf(vm), vms.size()));
          }
          done.accept(result);
          return result;
        });
  }

  private static ApiException naming(ApiException failure, String participle, List<String> left) {
    Problem problem = failure.problem();
    String names =
        left.stream().map(vm -> vm.replaceFirst("#.*", "")).collect(Collectors.joining(", "));
    return new ApiException(
        Problem.of(
            problem.status(),
            problem.code(),
            "%s; not %s: %s".formatted(problem.detail(), participle, names),
            problem.cure()),
        failure);
  }
}
