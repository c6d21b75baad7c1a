// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import java.nio.file.Path;

/// Paths in requests.
final class HostPaths {
  private HostPaths() {}

  static String of(Session session, Path path) {
    return path.toAbsolutePath().toString();
  }
}
