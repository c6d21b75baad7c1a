// SPDX-License-Identifier: Apache-2.0
package io.varve.server.takeover;

import io.varve.engine.shared.PortableVm;
import io.varve.engine.shared.TakeoverPolicy;
import io.varve.ops.cluster.ClusterStore;
import io.varve.ops.cluster.ClusterStore.Lifetime;
import io.varve.ops.json.ApiJson;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// What a takeover keeps in the cluster's store. It must start without reading a pool, because
/// CephFS blocks every host until the failed one is evicted. Thread-safe.
final class TakeoverRecords {
  private static final String HOSTS = "takeover/hosts/";
  private static final String VMS = "takeover/vms/";

  /// What a host has reported about itself.
  ///
  /// @param hostname by which CephFS knows its mounts
  /// @param armed its server has neither stopped in order nor been taken over since
  record HostReport(String hostname, boolean armed, List<PoolReport> pools) {
    HostReport disarmed() {
      return new HostReport(hostname, false, pools);
    }
  }

  /// @param metadataServer see [Takeovers#metadataServer]
  record PoolReport(
      String name, TakeoverPolicy.Mode mode, long delaySeconds, @Nullable String metadataServer) {}

  enum VmState {
    /// Its host keeps the record up to date.
    AT_HOME,
    /// Another host has a disk of it, so its host must stop it.
    TAKEN,
    /// Another host also has its definition, so its host must remove it.
    MOVED
  }

  /// @param vm null if its host has reported no definition
  /// @param wasRunning when it was taken
  record VmReport(String name, @Nullable PortableVm vm, VmState state, boolean wasRunning) {}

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

  List<Stored<VmReport>> vms(UUID host) {
    return store.list(key(host, "")).stream().map(entry -> decode(entry, VmReport.class)).toList();
  }

  /// Returns false if the record no longer has this revision.
  boolean replaceVm(UUID host, long revision, VmReport report) {
    return store.compareAndSet(
        key(host, report.name()), revision, ApiJson.compact(report), Lifetime.PERMANENT);
  }

  void deleteVm(UUID host, Stored<VmReport> report) {
    store.compareAndDelete(key(host, report.value().name()), report.revision());
  }

  private static String key(UUID host, String vm) {
    return VMS + host + "/" + vm;
  }
}
