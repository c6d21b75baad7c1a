// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.protection;

import io.varve.api.ApiException;
import io.varve.api.Problem;
import io.varve.api.protection.ProtectionPart;
import io.varve.api.protection.ProtectionReport;
import io.varve.api.protection.ProtectionStep;
import io.varve.api.protection.RetentionEffect;
import io.varve.api.protection.SettingChange;
import io.varve.api.relocate.RelocationReport;
import io.varve.engine.CancelledException;
import io.varve.engine.VarveException;
import io.varve.ops.Problems;
import java.io.IOException;
import java.util.ArrayList;
import java.util.EnumSet;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/// The steps that change a VM's protection. Each is idempotent, so an interrupted request needs no
/// recovery: repeating it does the rest.
final class ProtectionPlan {
  /// Performs a step, and returns what it has done.
  interface Action {
    String run() throws IOException;
  }

  /// @param essential its failure is that of the request, and no later step runs
  private record Step(
      ProtectionPart part, @Nullable String to, String text, boolean essential, Action action) {
    ProtectionStep result(String text, @Nullable String problem, @Nullable String cure) {
      return new ProtectionStep(part, text, problem, cure, to);
    }
  }

  private final String vm;
  private final List<Step> steps = new ArrayList<>();

  /// By the position of the step.
  private final Map<Integer, ProtectionStep> predicted = new HashMap<>();

  private final Set<ProtectionPart> failed = EnumSet.noneOf(ProtectionPart.class);

  final List<String> notes = new ArrayList<>();
  final List<String> authorizedKeys = new ArrayList<>();
  final List<SettingChange> changes = new ArrayList<>();
  final List<RetentionEffect> retention = new ArrayList<>();

  /// The dry run of the adoption that it begins with, if any.
  @Nullable RelocationReport adoption;

  /// Runs when the schedule is stored, before it takes a snapshot.
  Runnable beforeSnapshot = () -> {};

  ProtectionPlan(String vm) {
    this.vm = vm;
  }

  String vm() {
    return vm;
  }

  /// Adds a step that all later ones need.
  void require(ProtectionPart part, String text, Action action) {
    steps.add(new Step(part, null, text, true, action));
  }

  /// Makes an action a part of the step that was added last.
  void extendLastStep(Runnable more) {
    Step last = steps.removeLast();
    Action both =
        () -> {
          String result = last.action.run();
          more.run();
          return result;
        };
    steps.add(new Step(last.part, last.to, last.text, last.essential, both));
  }

  /// Adds a step whose failure is reported in the result.
  void attempt(ProtectionPart part, String text, Action action) {
    steps.add(new Step(part, null, text, false, action));
  }

  /// Adds a step that starts or ends the replication to a destination.
  ///
  /// @param essential as for [#require]; otherwise as for [#attempt]
  void replica(String to, boolean essential, String text, Action action) {
    steps.add(new Step(ProtectionPart.REPLICA, to, text, essential, action));
  }

  /// True if an earlier step of this part has failed.
  boolean hasFailed(ProtectionPart part) {
    return failed.contains(part);
  }

  /// Makes a dry run report that the step which was added last will fail.
  void predictFailure(String reason, String cure) {
    Step last = steps.getLast();
    predicted.putIfAbsent(steps.size() - 1, last.result(last.text, reason, cure));
  }

  ProtectionReport run(boolean dryRun) throws IOException {
    List<ProtectionStep> results = new ArrayList<>();
    for (Step step : steps) {
      if (!dryRun && step.part == ProtectionPart.SNAPSHOT) {
        beforeSnapshot.run();
      }
      results.add(
          dryRun
              ? predicted.getOrDefault(results.size(), step.result(step.text, null, null))
              : run(step));
      if (results.getLast().problem() != null) {
        failed.add(step.part);
      }
    }
    boolean ok = results.stream().allMatch(each -> each.problem() == null);
    return new ProtectionReport(
        vm,
        !dryRun,
        ok,
        results,
        notes.stream().distinct().toList(),
        authorizedKeys,
        changes,
        retention);
  }

  private static ProtectionStep run(Step step) throws IOException {
    try {
      return step.result(step.action.run(), null, null);
    } catch (VarveException | ApiException e) {
      if (step.essential || e instanceof CancelledException) {
        throw e;
      }
      Problem problem = Problems.of(e);
      return step.result(step.text, problem.detail(), problem.cure());
    }
  }

  /// Throws the problem of the first step that has failed.
  static void requireOk(ProtectionReport report) {
    for (ProtectionStep step : report.steps()) {
      if (step.problem() != null) {
        throw failure(
            step.text() + ": " + step.problem(), Objects.requireNonNullElse(step.cure(), ""));
      }
    }
  }

  static ApiException failure(String reason, String cure) {
    return new ApiException(Problem.of(422, "vm-refused", reason, cure.isEmpty() ? null : cure));
  }
}
