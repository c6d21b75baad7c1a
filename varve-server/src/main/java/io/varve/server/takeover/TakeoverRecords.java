// SPDX-License-Identifier: Apache-2.0
package io.varve.server.takeover;

import io.varve.engine.shared.PortableVm;
import io.varve.engine.shared.TakeoverPolicy;
import io.varve.ops.cluster.ClusterStore;
import io.varve.ops.cluster.ClusterStore.Lifetime;
import io.varve.ops.failover.VmRecord;
import io.varve.ops.json.ApiJson;
import io.varve.ops.sharing.CephAdmin.Client;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// What a takeover keeps in the cluster's store. It must start without reading a pool, because
/// CephFS blocks every host until the failed one is evicted. Thread-safe.
final class TakeoverRecords {
  private static final String HOSTS = "takeover/hosts/";
  private static final String VMS = "takeover/vms/";
  private static final String FENCES = "takeover/fences/";

  /// What a host has reported about itself.
  ///
  /// @param hostname by which CephFS knows its mounts
  /// @param addresses its IP addresses; the report of an older version has none
  /// @param armed its server has neither stopped in order nor been taken over since
  /// @param run identifies the run of its server; null in the report of an older version
  record HostReport(
      String hostname,
      List<String> addresses,
      boolean armed,
      List<PoolReport> pools,
      @Nullable UUID run) {
    HostReport(String hostname, List<String> addresses, boolean armed, List<PoolReport> pools) {
      this(hostname, addresses, armed, pools, null);
    }

    HostReport disarmed() {
      return new HostReport(hostname, addresses, false, pools, run);
    }

    HostReport withPools(List<PoolReport> others) {
      return new HostReport(hostname, addresses, armed, others, run);
    }

    HostReport withAddress(String address) {
      return new HostReport(
          hostname,
          Stream.concat(addresses.stream(), Stream.of(address)).toList(),
          armed,
          pools,
          run);
    }

    List<String> metadataServers() {
      return pools.stream()
          .flatMap(pool -> Stream.ofNullable(pool.metadataServer()))
          .distinct()
          .toList();
    }
  }

  /// @param metadataServer see [Takeovers#metadataServer]
  record PoolReport(
      String name, TakeoverPolicy.Mode mode, long delaySeconds, @Nullable String metadataServer) {}

  enum VmState {
    /// A copy of its definition that an earlier release has stored; see [LegacyCopies].
    AT_HOME,
    /// Another host has a disk of it, so its host must stop it.
    TAKEN,
    /// Another host has defined it, so its host must remove it.
    MOVED
  }

  /// Tells a host to give a VM up, unless it is [VmState#AT_HOME].
  ///
  /// @param vm what its new host has got if it has moved; otherwise one of the [LegacyCopies]
  /// @param wasRunning tells the record that is made of such a copy whether to start the VM
  /// @param id limits it to the VM that has this ID; null for any VM of that name
  /// @param digest the [VmRecord#digest] that its new host has got
  record VmReport(
      String name,
      @Nullable PortableVm vm,
      VmState state,
      boolean wasRunning,
      @Nullable UUID id,
      @Nullable String digest) {
    VmReport(
        String name,
        @Nullable PortableVm vm,
        VmState state,
        boolean wasRunning,
        @Nullable UUID id) {
      this(name, vm, state, wasRunning, id, null);
    }

    static VmReport of(VmRecord vm, VmState state) {
      PortableVm moved = state == VmState.MOVED ? vm.vm() : null;
      return new VmReport(vm.name(), moved, state, false, vm.id(), vm.digest());
    }
  }

  record Stored<T>(T value, long revision) {}

  private final ClusterStore store;

  TakeoverRecords(ClusterStore store) {
    this.store = store;
  }

  private static <T> Stored<T> decode(ClusterStore.Entry entry, Class<T> type) {
    return new Stored<>(ApiJson.read(entry.value(), type), entry.revision());
  }

  Optional<HostReport> host(UUID host) {
    return store.get(HOSTS + host).map(entry -> decode(entry, HostReport.class).value());
  }

  void putHost(UUID host, HostReport report) {
    store.put(HOSTS + host, ApiJson.compact(report), Lifetime.PERMANENT);
  }

  void disarm(UUID host) {
    host(host).ifPresent(report -> putHost(host, report.disarmed()));
  }

  /// The mounts that takeovers have found since the host last used CephFS.
  List<Client> fencedMounts(UUID host) {
    return store.get(FENCES + host).stream()
        .flatMap(entry -> entry.value().lines())
        .map(line -> Client.parse(line).orElseThrow())
        .toList();
  }

  void putFencedMounts(UUID host, Set<Client> mounts) {
    store.put(
        FENCES + host,
        String.join("\n", mounts.stream().map(Client::toString).toList()),
        Lifetime.PERMANENT);
  }

  void forgetFencedMounts(UUID host) {
    store
        .get(FENCES + host)
        .ifPresent(entry -> store.compareAndDelete(entry.key(), entry.revision()));
  }

  List<Stored<VmReport>> vms(UUID host) {
    return store.list(key(host, "")).stream().map(entry -> decode(entry, VmReport.class)).toList();
  }

  /// Returns false if the record no longer has this revision.
  boolean replaceVm(UUID host, long revision, VmReport report) {
    return store.compareAndSet(
        key(host, report.name()), revision, ApiJson.compact(report), Lifetime.PERMANENT);
  }

  void putVm(UUID host, VmReport report) {
    store.put(key(host, report.name()), ApiJson.compact(report), Lifetime.PERMANENT);
  }

  void deleteVm(UUID host, Stored<VmReport> report) {
    store.compareAndDelete(key(host, report.value().name()), report.revision());
  }

  private static String key(UUID host, String vm) {
    return VMS + host + "/" + vm;
  }
}
