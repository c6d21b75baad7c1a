// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.disk.ConfiguredDisk;
import io.varve.api.disk.DiskOperations;
import io.varve.api.disk.ServeSettings;
import io.varve.api.disk.SetDisk;
import io.varve.api.pool.IoMode;
import io.varve.engine.DiskAddress;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/// `varve disk set`.
@Command(
    name = "set",
    description = {
      "Changes the settings of a disk, such as limits on IOPS and bandwidth.",
      "",
      "The settings apply while 'varve serve' serves the disk, on any host. A running guest gets",
      "new limits within a second. Requests above a limit are delayed, and never fail. If QEMU",
      "opens the disk's file itself, use 'virsh blkdeviotune' instead.",
      "",
      "With --io-mode direct, the disk bypasses the host's page cache. A new mode applies when",
      "the disk is next opened, after its VM has stopped or the server has restarted.",
    },
    footerHeading = "%nExamples:%n",
    footer = {
      "  varve disk set shop --iops 2000 --bandwidth 100M",
      "  varve disk set shop --iops 0 --bandwidth 0",
      "  varve disk set shop --io-mode direct",
    })
final class DiskSet extends Action {
  @Parameters(paramLabel = "DISK")
  String disk = "";

  @Option(
      names = "--iops",
      paramLabel = "N",
      description = "requests per second, at least 10; 0 for no limit")
  @Nullable Long iops;

  @Option(
      names = "--bandwidth",
      paramLabel = "SIZE",
      description = "bytes read and written per second, at least 1M; 0 for no limit")
  @Nullable String bandwidth;

  @Option(
      names = "--io-mode",
      paramLabel = "MODE",
      description = "buffered, direct, or default for the mode of its pool")
  @Nullable IoMode ioMode;

  @Override
  void run(Session session) {
    DiskAddress address = DiskAddress.parseDisk(disk);
    ConfiguredDisk result =
        session.call(
            DiskOperations.SET,
            new SetDisk(address.pool(), address.disk(), iops, bandwidth, ioMode));
    String limits = limits(session, result.settings());
    session.answer(
        result,
        "disk %s: %s%s"
            .formatted(
                result.disk(),
                limits == null ? "no limits" : "limited to " + limits,
                ioMode == null
                    ? ""
                    : "; I/O mode: " + PoolText.ioMode(result.settings().ioMode())));
    if (ioMode != null && result.served()) {
      session.note("the disk is open; a new I/O mode applies when it is next opened");
    }
    if (limits != null && !result.served()) {
      session.note("limits apply only while 'varve serve' serves the disk; it does not at present");
    }
  }

  /// Null if there are none.
  static @Nullable String limits(Session session, ServeSettings settings) {
    List<String> limits = new ArrayList<>();
    if (settings.iops() > 0) {
      limits.add(settings.iops() + " IOPS");
    }
    if (settings.bytesPerSecond() > 0) {
      limits.add(session.size(settings.bytesPerSecond()) + "/s");
    }
    return limits.isEmpty() ? null : String.join(" and ", limits);
  }
}
