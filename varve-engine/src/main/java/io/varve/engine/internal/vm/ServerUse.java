// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm;

import io.varve.image.storage.ImageUse;
import java.io.IOException;
import java.nio.file.Path;

/// Finds out whether Varve's own server is the program that has a file. It searches all processes,
/// and the answer may be old: no safety rests on it.
public final class ServerUse {
  private ServerUse() {}

  /// True if the server has this layer open as a disk.
  public static boolean writes(Path file) throws IOException {
    return ImageUse.of(file).written()
        && ImageUse.holders(file).stream().anyMatch(ServerUse::isServer);
  }

  private static boolean isServer(long process) {
    return VmLinks.addressesOf(process).stream().anyMatch(OwnServer::is);
  }
}
