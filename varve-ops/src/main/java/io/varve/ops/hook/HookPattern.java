// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.hook;

import io.varve.engine.model.EventSubject;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.model.ScheduleSubject.Kind;
import io.varve.engine.view.VmDirectory;
import io.varve.ops.Glob;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// What a hook applies to, spelled like the subject of a schedule: `NAME`, `POOL/DISK`, `POOL/`, or
/// with `vm:`, `disk:` or `pool:` in front. Names may have wildcards.
///
/// @param kind null for any
record HookPattern(@Nullable Kind kind, String name) {

  static HookPattern parse(@Nullable String text) {
    if (text == null) {
      return new HookPattern(null, "*");
    }
    // Stored hooks may have a space for the colon, as in `VM web`.
    ScheduleSubject named =
        ScheduleSubject.parse(text)
            .or(() -> ScheduleSubject.parse(text.replaceFirst(" ", ":")))
            .orElse(null);
    if (named != null) {
      return new HookPattern(named.kind(), named.name());
    }
    return text.endsWith("/")
        ? new HookPattern(Kind.POOL, text.substring(0, text.length() - 1))
        : new HookPattern(null, text);
  }

  private boolean matches(Kind wanted, String text) {
    return (kind == null || kind == wanted) && Glob.of(name).matcher(text).matches();
  }

  boolean matchesVm(@Nullable String vm) {
    return vm != null && matches(Kind.VM, vm);
  }

  /// @param address of a disk, or the name of a pool
  boolean matchesStorage(String address) {
    int slash = address.indexOf('/');
    return slash < 0
        ? matches(Kind.POOL, address)
        : matches(Kind.POOL, address.substring(0, slash))
            || matches(Kind.DISK, address)
            || matches(Kind.DISK, address.substring(slash + 1));
  }

  /// The failure of a VM concerns its disks, and that of a disk its VM.
  boolean matchesFailure(EventSubject subject, List<VmDirectory.Listing> vms) {
    String failed = subject.name();
    if (subject.isVm()) {
      // The boot test of a replica names its pool too.
      return matchesVm(failed.substring(failed.indexOf('/') + 1))
          || (failed.contains("/") && matchesStorage(failed))
          || vms.stream()
              .filter(vm -> vm.name().equals(failed))
              .flatMap(vm -> vm.disks().stream())
              .anyMatch(this::matchesStorage);
    }
    String address = failed.replaceFirst("@.*", "");
    return matchesStorage(failed)
        || matchesStorage(address)
        || vms.stream().anyMatch(vm -> vm.disks().contains(address) && matchesVm(vm.name()));
  }
}
