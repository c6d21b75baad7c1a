// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Option;

/// The option `--freeze-timeout`.
final class FreezeTimeout {
  @Option(
      names = "--freeze-timeout",
      paramLabel = "TIME",
      converter = SpanConverter.class,
      description =
          "how long the guest may take to freeze (default with --quiesce: 60s; with libvirt, its"
              + " agent timeout)")
  @Nullable String given;

  /// The option as a request field.
  @Nullable String text() {
    return given;
  }
}
