// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.engine.model.PoolKind;
import io.varve.engine.model.PoolView;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.model.VmDiskView;
import io.varve.engine.model.VmView;
import java.util.ArrayList;
import java.util.List;

/// The limits of libvirt that will keep a new schedule from taking snapshots.
final class ScheduleWarnings {
  private ScheduleWarnings() {}

  static List<String> of(Session session, ScheduleSubject subject) {
    List<String> warnings = new ArrayList<>(LayerLimitWarnings.of(session, subject));
    List<String> external =
        session.varve().pools().list().stream()
            .filter(pool -> pool.kind() == PoolKind.EXTERNAL)
            .map(PoolView::name)
            .toList();
    for (VmView vm : external.isEmpty() ? List.<VmView>of() : session.varve().vms().list()) {
      if (vm.address().startsWith("libvirt:") && isScheduledOn(external, vm, subject)) {
        warnings.add(
            "This schedule fails while VM "
                + vm.name()
                + " runs: on external storage, libvirt snapshots a running VM only with its"
                + " memory. Move its disks to virtual storage.");
      }
    }
    return warnings;
  }

  private static boolean isScheduledOn(List<String> pools, VmView vm, ScheduleSubject subject) {
    for (VmDiskView each : vm.disks()) {
      String disk = each.disk();
      if (disk != null) {
        String pool = disk.substring(0, disk.indexOf('/'));
        String name =
            switch (subject.kind()) {
              case POOL -> pool;
              case DISK -> disk;
              case VM -> vm.name();
            };
        if (pools.contains(pool) && name.equals(subject.name())) {
          return true;
        }
      }
    }
    return false;
  }
}
