// SPDX-License-Identifier: Apache-2.0
package io.varve.testkit;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;

/// The QEMU of the distribution's release, such as 7.2 on Debian 12. Other tests use a newer one.
final class StockQemu {
  private StockQemu() {}

  /// Copies it to a directory that a daemon's user can read, and returns a program that starts it.
  static Path copyTo(Path folder) throws IOException {
    Path root = folder.resolve("stock-qemu");
    Path cached = ToolCache.require("stock-qemu", "dev/test-stock-qemu");
    ToolRun.of(List.of("cp", "-R", cached.toString(), root.toString())).ok();
    Path program =
        Files.writeString(
            root.resolve("start"),
            """
            #!/bin/sh
            exec %s/usr/bin/qemu-system-x86_64 -L %<s/usr/share/qemu -L /usr/share/seabios "$@"
            """
                .formatted(root));
    return Files.setPosixFilePermissions(program, PosixFilePermissions.fromString("rwxr-xr-x"));
  }
}
