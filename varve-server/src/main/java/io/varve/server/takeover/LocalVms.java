// SPDX-License-Identifier: Apache-2.0
package io.varve.server.takeover;

import io.varve.engine.Varve;
import io.varve.engine.shared.DiskOwner;
import io.varve.engine.shared.Guests;
import io.varve.engine.shared.PortableVm;
import io.varve.engine.shared.SharedPools;
import io.varve.engine.shared.TakeoverPolicy;
import io.varve.engine.shared.Takeovers;
import io.varve.engine.view.Internals;
import io.varve.engine.vm.VmState;
import io.varve.ops.failover.VmRecord;
import io.varve.ops.io.Tool;
import io.varve.server.runtime.ServerLog;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Map;

/// What [VmReconciler] does to this host. Thread-safe.
///
/// @param environment the server's environment variables
record LocalVms(Varve varve, Map<String, String> environment, ServerLog log) {
  private static final Duration SYSTEMD_TIMEOUT = Duration.ofSeconds(10);

  Takeovers engine() {
    return Internals.of(varve).takeovers();
  }

  /// Defines and registers a VM. It may be repeated.
  void install(VmRecord record) throws IOException {
    PortableVm vm = record.vm().withAddress(address(record));
    // A domain that has only lost its registration may have newer files than the copy.
    boolean current =
        Internals.of(varve)
            .migratingGuests()
            .call(
                vm.address(), false, guest -> !record.isArriving() || guest.state() != VmState.OFF);
    engine()
        .define(vm)
        .forEach(change ->
            log.warning("VM %s: %s: %s".formatted(vm.name(), change.item(), change.detail())));
    if (record.firmware() != null && !current) {
      engine().restoreFirmware(record.id(), vm, record.firmware());
    }
    for (String disk : vm.exports()) {
      Internals.of(varve).diskHost().exports().attach(disk);
    }
    engine().register(vm);
  }

  /// A VM that returns before this host has given it up keeps its address.
  private String address(VmRecord record) {
    String name = engine().registered().get(record.id());
    Guests.Registration known =
        name == null ? null : Internals.of(varve).migratingGuests().find(name);
    String own = known == null ? null : known.guest();
    if (own != null) {
      return own;
    }
    String address = record.vm().address();
    return record.isArriving() ? addressHere(address, environment) : address;
  }

  /// As in a migration, `LIBVIRT_DEFAULT_URI` selects the daemon that receives VMs. Without it, the
  /// former host's URI is kept only if it names neither a host nor a socket.
  static String addressHere(String address, Map<String, String> environment) {
    String uri = environment.get("LIBVIRT_DEFAULT_URI");
    if (uri == null && address.matches("libvirt:qemu:///(system|session)#.*")) {
      return address;
    }
    String domain = address.substring(address.indexOf(address.contains("://") ? '#' : ':') + 1);
    return "libvirt:" + (uri == null ? "" : uri + "#") + domain;
  }

  /// True while systemd shuts the host down. `libvirt-guests` then stops the guests as an
  /// administrator would, before this server stops.
  boolean isShuttingDown() throws IOException {
    Tool systemctl = Tool.find("systemctl", environment.getOrDefault("PATH", "")).orElse(null);
    return systemctl != null
        && systemctl.runWithin(SYSTEMD_TIMEOUT, "is-system-running").firstLine().equals("stopping");
  }

  /// True if this host has all these pools, and can read them now.
  boolean hasPools(List<String> names) {
    SharedPools shared = Internals.of(varve).sharedPools();
    return shared.list().stream().map(SharedPools.SharedPool::name).toList().containsAll(names)
        && names.stream().allMatch(pool -> shared.unavailable(pool) == null);
  }

  /// True if the pool's setting restarts VMs.
  boolean restarts(String pool) {
    return hasPools(List.of(pool)) && engine().policy(pool).mode() == TakeoverPolicy.Mode.RESTART;
  }

  /// The current owners of a VM's disks.
  List<DiskOwner> owners(PortableVm vm) {
    return Internals.of(varve).owners().list().stream()
        .filter(each -> vm.disks().contains(each.disk()))
        .toList();
  }
}
