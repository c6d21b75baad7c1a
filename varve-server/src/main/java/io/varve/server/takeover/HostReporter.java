// SPDX-License-Identifier: Apache-2.0
package io.varve.server.takeover;

import io.varve.api.ApiException;
import io.varve.engine.DiskAddress;
import io.varve.engine.Varve;
import io.varve.engine.VarveException;
import io.varve.engine.shared.LockMonitor;
import io.varve.engine.shared.SharedPools;
import io.varve.engine.shared.TakeoverPolicy;
import io.varve.engine.shared.Takeovers;
import io.varve.engine.view.Internals;
import io.varve.ops.cluster.Cluster;
import io.varve.ops.failover.HostStatus;
import io.varve.server.takeover.TakeoverRecords.HostReport;
import io.varve.server.takeover.TakeoverRecords.PoolReport;
import java.io.IOException;
import java.net.NetworkInterface;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/// Keeps the cluster's store up to date with what another host needs to take this one over.
final class HostReporter {
  private final Varve varve;
  private final TakeoverRecords records;
  private final UUID self;
  private final Cluster cluster;
  private final UUID run = UUID.randomUUID();
  private @Nullable HostReport reported;
  private boolean leased;
  private boolean stopped;

  HostReporter(Varve varve, TakeoverRecords records, Cluster cluster) {
    this.varve = varve;
    this.records = records;
    this.cluster = cluster;
    this.self = cluster.hostId();
  }

  /// The shared pools of this host.
  static List<PoolReport> pools(Varve varve) {
    Takeovers engine = Internals.of(varve).takeovers();
    List<PoolReport> pools = new ArrayList<>();
    for (SharedPools.SharedPool pool : Internals.of(varve).sharedPools().list()) {
      TakeoverPolicy policy = engine.policy(pool.name());
      pools.add(
          new PoolReport(
              pool.name(),
              policy.mode(),
              policy.delay().toSeconds(),
              engine.metadataServer(pool.name())));
    }
    return pools;
  }

  private static String hostname() throws IOException {
    return Files.readAllLines(Path.of("/proc/sys/kernel/hostname")).getFirst();
  }

  /// Ceph may use another network than the cluster does.
  private static List<String> addresses() throws IOException {
    return NetworkInterface.networkInterfaces()
        .flatMap(NetworkInterface::inetAddresses)
        .filter(address -> !address.isLoopbackAddress() && !address.isLinkLocalAddress())
        .map(address -> address.getHostAddress().replaceFirst("%.*", ""))
        .sorted()
        .toList();
  }

  /// Makes the first report without waiting for the next period.
  void reportOnceLeased() throws IOException {
    if (!leased && cluster.holdsLease()) {
      leased = true;
      reportHost();
    }
  }

  /// Does nothing without a lease, because an armed host without one counts as failed.
  void reportHost() throws IOException {
    if (!cluster.holdsLease()) {
      return;
    }
    HostReport report = new HostReport(hostname(), addresses(), true, pools(varve), run);
    synchronized (this) {
      if (!stopped && records.host(self).filter(report::equals).isEmpty()) {
        reported = report;
        records.putHost(self, report);
      }
    }
    if (!report.metadataServers().isEmpty()) {
      records.forgetFencedMounts(self);
    }
  }

  /// Reports this host's memory, and the pools in which it can run VMs.
  ///
  /// @param failedDisks see [LockMonitor#failedDisks]
  void reportStatus(List<DiskAddress> failedDisks) throws IOException {
    SharedPools shared = Internals.of(varve).sharedPools();
    List<String> pools = new ArrayList<>();
    Map<String, String> unavailable = new HashMap<>();
    for (SharedPools.SharedPool pool : shared.list()) {
      VarveException why = shared.unavailable(pool.name());
      if (why == null) {
        pools.add(pool.name());
        List<DiskAddress> failed =
            failedDisks.stream().filter(disk -> pool.name().equals(disk.pool())).toList();
        if (!failed.isEmpty()) {
          unavailable.put(pool.name(), lostLocks(failed));
        }
      } else {
        unavailable.put(pool.name(), why.reason());
      }
    }
    List<String> memory = Files.readAllLines(Path.of("/proc/meminfo"));
    new HostStatus(bytes(memory, "MemTotal:"), bytes(memory, "MemAvailable:"), pools, unavailable)
        .report(cluster.store(), self);
  }

  static String lostLocks(List<DiskAddress> disks) {
    return ("the NFS server has revoked this host's locks. All I/O on %s fails until each VM is"
            + " powered off and started again")
        .formatted(disks.stream().map(DiskAddress::toString).collect(Collectors.joining(", ")));
  }

  private static long bytes(List<String> meminfo, String key) throws IOException {
    return meminfo.stream()
        .filter(line -> line.startsWith(key))
        .map(line -> Long.parseLong(line.replaceAll("\\D", "")) << 10)
        .findFirst()
        .orElseThrow(() -> new IOException("/proc/meminfo lacks " + key));
  }

  /// An orderly stop, as for an upgrade, must not cost the guests their disks.
  synchronized void stop(StopNotices notices) {
    stopped = true;
    try {
      records.disarm(self);
    } catch (ApiException e) {
      if (reported == null || !notices.write(reported)) {
        throw e;
      }
    }
  }
}
