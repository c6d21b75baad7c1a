// SPDX-License-Identifier: Apache-2.0
package io.varve.server.takeover;

import io.varve.api.ApiException;
import io.varve.api.Problem;
import io.varve.ops.OperationContext;
import io.varve.ops.cluster.Member;
import io.varve.ops.io.Tool;
import io.varve.server.takeover.TakeoverRecords.HostReport;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// Makes a failed host's locks pass on sooner. The safety of the data never depends on it.
final class HostFence {
  /// An optional program in the home that powers a host off. It gets the host's name and address.
  static final String POWER_COMMAND = "fence";

  private static final Duration POWER_TIMEOUT = Duration.ofMinutes(2);

  /// `ceph` hangs if it asks a monitor on the failed host, so it is started again.
  private static final List<Duration> EVICT_TIMEOUTS =
      List.of(Duration.ofSeconds(15), Duration.ofSeconds(30), Duration.ofSeconds(60));

  private final OperationContext context;
  private final Member host;
  private final HostReport report;
  private final boolean hostnameIsUnique;

  HostFence(OperationContext context, Member host, HostReport report, boolean hostnameIsUnique) {
    this.context = context;
    this.host = host;
    this.report = report;
    this.hostnameIsUnique = hostnameIsUnique;
  }

  private Path powerCommand() {
    return context.home().resolve(POWER_COMMAND);
  }

  private boolean hasPowerCommand() {
    return Files.exists(powerCommand(), LinkOption.NOFOLLOW_LINKS);
  }

  private List<String> metadataServers() {
    return report.pools().stream()
        .flatMap(pool -> Stream.ofNullable(pool.metadataServer()))
        .distinct()
        .toList();
  }

  /// What [#run] would try.
  List<String> plan() {
    List<String> steps = new ArrayList<>();
    if (hasPowerCommand()) {
      steps.add("run " + powerCommand());
    }
    if (!metadataServers().isEmpty() && hostnameIsUnique) {
      steps.add("evict it from CephFS");
    }
    steps.add("wait for its locks");
    return steps;
  }

  /// Returns the steps that succeeded. A failed eviction is a warning, because the file system has
  /// a time-out of its own.
  ///
  /// @throws ApiException if the power command fails
  List<String> run() throws IOException {
    List<String> done = new ArrayList<>();
    if (hasPowerCommand()) {
      powerOff();
      done.add("powered off");
    }
    boolean evicted = false;
    for (String server : metadataServers()) {
      String failure = evict(server);
      if (failure != null) {
        context.warn(
            "cannot evict %s from CephFS, waiting for its locks instead: %s"
                .formatted(host.name(), failure));
      }
      evicted |= failure == null;
    }
    if (evicted) {
      done.add("evicted from CephFS");
    }
    return done;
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
              "Repair that program, or move it away to rely on the file system's locks alone."));
    }
  }

  /// Returns why it failed, or null.
  private @Nullable String evict(String server) throws IOException {
    // The filter would match other hosts too.
    if (!hostnameIsUnique) {
      return "another host also has the host name '" + report.hostname() + "'";
    }
    Tool ceph = Tool.find("ceph", context.environment().getOrDefault("PATH", "")).orElse(null);
    if (ceph == null) {
      return "the ceph command is not installed";
    }
    String failure = null;
    for (Duration timeout : EVICT_TIMEOUTS) {
      context.progress("evicting " + host.name(), 0, 0);
      Tool.Result result =
          ceph.runWithin(
              timeout,
              "tell",
              server,
              "client",
              "evict",
              "client_metadata.hostname=" + report.hostname());
      if (result.ok()) {
        return null;
      }
      failure = result.firstLine();
    }
    return failure;
  }
}
