// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.schedule;

import io.varve.engine.Varve;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.view.Internals;
import io.varve.ops.Addresses;
import io.varve.ops.machine.VmResults;
import java.util.List;

/// Finds the pools that a schedule's subject is in, for the audit log.
final class SubjectPools {
  private SubjectPools() {}

  static List<String> of(Varve varve, ScheduleSubject subject) {
    return switch (subject.kind()) {
      case POOL, DISK -> List.of(Addresses.pool(subject.name()));
      case VM ->
          Internals.of(varve).vmDirectory().list().stream()
              .filter(vm -> vm.name().equals(subject.name()))
              .flatMap(vm -> VmResults.pools(varve.vms().show(vm.name())).stream())
              .toList();
    };
  }
}
