// SPDX-License-Identifier: Apache-2.0
package io.varve.server.takeover;

import io.varve.api.ApiException;
import io.varve.api.Problem;
import io.varve.engine.view.Internals;
import io.varve.ops.OperationContext;
import io.varve.ops.cluster.Member;
import io.varve.ops.io.Tool;
import io.varve.ops.sharing.CephAdmin;
import io.varve.ops.sharing.CephAdmin.Client;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.stream.Stream;

/// Stops a failed host from writing, before its disks are taken.
final class HostFence {
  /// An optional program in the home that powers a host off. It gets the host's name and address.
  static final String POWER_COMMAND = "fence";

  private static final Duration POWER_TIMEOUT = Duration.ofMinutes(2);
  private static final long LOCK_WAIT_SECONDS = 120;
  private static final long LEASE_MARGIN_SECONDS = 30;

  private final OperationContext context;
  private final TakeoverRecords records;
  private final Member host;
  private final CephFence ceph;

  /// The longest lease among the NFS servers of this host's shared pools; zero without one.
  private final Duration lease;

  HostFence(OperationContext context, TakeoverRecords records, Member host, CephFence ceph) {
    this.context = context;
    this.records = records;
    this.host = host;
    this.ceph = ceph;
    this.lease =
        Internals.of(context.varve()).sharedPools().list().stream()
            .flatMap(pool ->
                Stream.ofNullable(Internals.of(context.varve()).takeovers().lockLease(pool.name())))
            .reduce(Duration.ZERO, (a, b) -> a.compareTo(b) > 0 ? a : b);
  }

  /// How long a takeover waits for the host's locks by default.
  Duration lockWait() {
    return Duration.ofSeconds(
        Math.max(LOCK_WAIT_SECONDS, lease.toSeconds() + LEASE_MARGIN_SECONDS));
  }

  private Path powerCommand() {
    return context.home().resolve(POWER_COMMAND);
  }

  private boolean hasPowerCommand() {
    return Files.exists(powerCommand(), LinkOption.NOFOLLOW_LINKS);
  }

  /// What [#run] would try.
  List<String> plan() {
    List<String> steps = new ArrayList<>();
    if (hasPowerCommand()) {
      steps.add("run " + powerCommand());
    }
    if (ceph.applies()) {
      steps.add("evict it from CephFS");
    }
    steps.add(
        lease.isZero()
            ? "wait for its locks"
            : "wait for its locks, which the NFS server releases after %d s without contact"
                .formatted(lease.toSeconds()));
    return steps;
  }

  /// Returns the steps that succeeded.
  ///
  /// @param requireFailed throws if the host has come back
  /// @throws ApiException `fence-failed` if the host might still write
  List<String> run(Runnable requireFailed) throws IOException {
    List<String> done = new ArrayList<>();
    boolean poweredOff = hasPowerCommand();
    if (poweredOff) {
      powerOff();
      done.add("powered off");
    }
    if (!ceph.applies()) {
      return done;
    }
    try {
      if (evict(poweredOff ? () -> {} : requireFailed)) {
        done.add("evicted from CephFS");
      } else if (!poweredOff) {
        throw new ApiException(
            notFenced(
                "Ceph has no session and no recent blocklist entry for it, so its old mount may"
                    + " still write",
                "Power it off, and confirm that for one takeover: ln -s /bin/true %s (remove the link afterwards)."
                    .formatted(powerCommand())));
      }
    } catch (IOException e) {
      if (!poweredOff) {
        throw new ApiException(notFenced(String.valueOf(e.getMessage()), CephAdmin.PERMISSIONS), e);
      }
      context.warn(
          "cannot evict %s from CephFS, waiting for its locks instead: %s"
              .formatted(host.name(), e.getMessage()));
    }
    return done;
  }

  private Problem notFenced(String reason, String cure) {
    return Problem.of(
        503,
        "fence-failed",
        "cannot evict %s from CephFS: %s".formatted(host.name(), reason),
        "%s Or install a program that powers a host off as %s.".formatted(cure, powerCommand()));
  }

  private void powerOff() throws IOException {
    context.progress("powering off " + host.name(), 0, 0);
    Tool.Result result =
        Tool.at(powerCommand()).runWithin(POWER_TIMEOUT, host.name(), host.address());
    if (!result.ok()) {
      throw new ApiException(
          Problem.of(
              503,
              "fence-failed",
              "%s did not power off %s: exit status %d: %s"
                  .formatted(powerCommand(), host.name(), result.exit(), result.firstLine()),
              "Repair that program, or move it away to rely on the file system's fencing alone."));
    }
  }

  /// Returns false if no mount of the host is known. They are recorded first, so that an
  /// interrupted takeover can be repeated.
  private boolean evict(Runnable beforeChange) throws IOException {
    Set<Client> mounts = new HashSet<>(ceph.findMounts());
    mounts.addAll(records.fencedMounts(host.id()));
    if (mounts.isEmpty()) {
      return false;
    }
    beforeChange.run();
    records.putFencedMounts(host.id(), mounts);
    ceph.block(mounts);
    return true;
  }
}
