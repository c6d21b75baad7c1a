// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.schedule;

import io.varve.engine.DiskAddress;
import io.varve.engine.InvalidRequestException;
import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import io.varve.engine.VarveException;
import io.varve.engine.internal.access.machine.RegisteredVm;
import io.varve.engine.internal.access.machine.VmCatalog;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.internal.vm.mirror.InPlaceDriver;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.model.ScheduleSubject.Kind;
import io.varve.engine.model.VmDiskView;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.stream.Collectors;

/// Finds the pool, disk or VM that a name means.
final class SubjectResolver {
  private final Resolver resolver;
  private final EngineServices services;
  private final VmCatalog vms;

  SubjectResolver(Context context, EngineServices services) {
    this.resolver = new Resolver(context);
    this.services = services;
    this.vms = new VmCatalog(context);
  }

  ScheduleSubject find(String text) {
    if (text.indexOf(':') > 0) {
      ScheduleSubject named = ScheduleSubject.parse(text).orElseThrow(() -> none(text));
      return switch (named.kind()) {
        case POOL -> pool(named.name());
        case DISK -> disk(named.name());
        case VM -> vmOrSchedule(named.name());
      };
    }
    if (text.endsWith("/")) {
      return pool(text.substring(0, text.length() - 1));
    }
    List<ScheduleSubject> found = new ArrayList<>();
    for (Kind kind : Kind.values()) {
      try {
        found.add(
            switch (kind) {
              case POOL -> pool(text);
              case DISK -> disk(text);
              case VM -> vm(text);
            });
      } catch (NotFoundException _) {
        // Try the next kind.
      }
    }
    if (found.isEmpty()) {
      throw none(text);
    }
    if (found.size() == 2 && isRecordOf(found.getFirst(), found.getLast())) {
      return found.getLast();
    }
    if (found.size() == 2 && isAllOf(found.getFirst(), found.getLast())) {
      return found.getFirst();
    }
    if (found.size() > 1) {
      throw new InvalidRequestException(
          ProblemCode.INVALID_REQUEST,
          "'%s' is the name of %s"
              .formatted(
                  text,
                  found.stream()
                      .map(each -> "a " + word(each))
                      .collect(Collectors.joining(" and "))),
          "Specify which one: "
              + found.stream()
                  .map(each -> new ScheduleSubject(each.kind(), text).argument())
                  .collect(Collectors.joining(" or "))
              + ".");
    }
    return found.getFirst();
  }

  /// The disks of a VM with direct backups have no data of their own.
  private boolean isRecordOf(ScheduleSubject disk, ScheduleSubject vm) {
    if (disk.kind() != Kind.DISK || vm.kind() != Kind.VM) {
      return false;
    }
    RegisteredVm entry = Problems.guard(() -> vms.require(vm.name()));
    return entry.isMirrored()
        && InPlaceDriver.of(entry)
            .records(() -> services.vms().show(vm.name()))
            .contains(disk.name());
  }

  /// Most VMs have one disk, and both have one name: the disk is meant then.
  private boolean isAllOf(ScheduleSubject disk, ScheduleSubject vm) {
    return disk.kind() == Kind.DISK
        && vm.kind() == Kind.VM
        && services.vms().show(vm.name()).disks().stream()
            .map(VmDiskView::disk)
            .filter(Objects::nonNull)
            .toList()
            .equals(List.of(disk.name()));
  }

  private static String word(ScheduleSubject subject) {
    return subject.toString().substring(0, subject.toString().indexOf(' '));
  }

  private ScheduleSubject pool(String name) {
    return new ScheduleSubject(Kind.POOL, resolver.pool(name).row().name());
  }

  private ScheduleSubject disk(String name) {
    return new ScheduleSubject(Kind.DISK, resolver.disk(DiskAddress.parseDisk(name)).address());
  }

  /// The schedule of a VM that is no longer registered can still be removed.
  private ScheduleSubject vmOrSchedule(String name) {
    try {
      return vm(name);
    } catch (NotFoundException e) {
      if (!Problems.guard(() -> vms.hasSchedule(name))) {
        throw e;
      }
      return new ScheduleSubject(Kind.VM, name);
    }
  }

  private ScheduleSubject vm(String name) {
    if (name.indexOf('/') >= 0) {
      throw none(name);
    }
    return new ScheduleSubject(Kind.VM, services.vms().show(name).name());
  }

  private static VarveException none(String text) {
    return new NotFoundException(
        ProblemCode.INVALID_REQUEST,
        "there is no pool, disk or VM '" + text + "'",
        "List them: varve pool list, varve disk list, varve vm list.");
  }
}
