// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.cli.UsageException;
import io.varve.engine.model.VmSnapshotSpec;
import java.time.Duration;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Option;

/// The option `--freeze-timeout`.
final class FreezeTimeout {
  @Option(
      names = "--freeze-timeout",
      paramLabel = "TIME",
      converter = SpanConverter.class,
      description =
          "how long --quiesce waits for the guest to freeze (default: 60s; with libvirt, its agent"
              + " timeout)")
  @Nullable Duration given;

  /// The option as a request field.
  @Nullable String text() {
    return SpanConverter.text(given);
  }

  /// The option's value, or null if it was not given.
  @Nullable Duration checked(boolean quiesce) {
    if (given != null && !quiesce) {
      throw new UsageException("--freeze-timeout requires --quiesce", "add --quiesce");
    }
    try {
      return new VmSnapshotSpec(quiesce, false, given).freezeTimeout();
    } catch (IllegalArgumentException e) {
      throw new UsageException(String.valueOf(e.getMessage()), "write: --freeze-timeout 2min");
    }
  }
}
