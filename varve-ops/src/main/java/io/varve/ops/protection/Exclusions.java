// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.protection;

import io.varve.api.ApiException;
import io.varve.api.protection.ProtectVm;
import io.varve.api.protection.ProtectionPart;
import io.varve.engine.model.VmView;
import io.varve.ops.OperationContext;
import io.varve.ops.machine.UncoveredDisks;
import io.varve.ops.policy.RequestSettings;
import io.varve.ops.policy.Setting;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// The `exclude` field of a request.
///
/// @param devices whose present disks are left out from now on
/// @param replace the earlier exclusions end
record Exclusions(List<String> devices, boolean replace) {
  static Exclusions of(List<String> words) {
    return new Exclusions(
        words.stream().filter(word -> !word.equals(Setting.NONE)).distinct().toList(),
        words.contains(Setting.NONE));
  }

  boolean isEmpty() {
    return devices.isEmpty() && !replace;
  }

  /// All devices that are left out afterwards, for a VM whose disks are in pools.
  List<String> after(@Nullable VmView vm) {
    List<String> earlier = vm == null || replace ? List.of() : UncoveredDisks.excluded(vm);
    return Stream.concat(earlier.stream(), devices.stream()).distinct().toList();
  }

  /// The devices that an adoption must leave alone.
  List<String> notAdopted(@Nullable VmView vm) {
    List<String> files = vm == null ? List.of() : UncoveredDisks.withPaths(vm, after(vm));
    return Stream.concat(files.stream(), devices.stream()).distinct().toList();
  }

  /// Adds the step that stores them.
  void add(OperationContext context, ProtectionPlan plan) {
    if (isEmpty()) {
      return;
    }
    String text =
        devices.isEmpty()
            ? "end all exclusions"
            : "leave out " + (replace ? "only " : "") + String.join(", ", devices);
    plan.require(
        ProtectionPart.DISKS,
        text,
        () -> {
          UncoveredDisks.exclude(context, plan.vm(), devices, replace);
          return text;
        });
  }

  /// Without an adoption, each disk that a replica would lack needs a decision.
  ///
  /// @param typed the request that a fix repeats
  void check(VmView vm, boolean replicated, ProtectVm typed) {
    for (String device : devices) {
      if (vm.excluded().stream().noneMatch(disk -> disk.device().equals(device))) {
        throw ApiException.usage(
            "`exclude`: VM '%s' has no disk %s outside the pools".formatted(vm.name(), device),
            "list its disks: varve vm show " + vm.name());
      }
    }
    List<String> lacking = new ArrayList<>(UncoveredDisks.notExcluded(vm));
    lacking.addAll(UncoveredDisks.withPaths(vm, UncoveredDisks.excluded(vm)));
    lacking.removeAll(after(vm));
    if (replicated && !lacking.isEmpty()) {
      throw ProtectionPlan.failure(
          "VM '%s': %s".formatted(vm.name(), UncoveredDisks.problem(String.join(", ", lacking))),
          UncoveredDisks.cure(RequestSettings.command(typed), vm, lacking));
    }
  }
}
