// SPDX-License-Identifier: Apache-2.0
package io.varve.server.disk;

import io.varve.engine.serve.HeldDisk;
import io.varve.image.ExtentKind;
import io.varve.image.GuestOffset;
import io.varve.image.chain.Chain;
import io.varve.image.chain.ChainExtent;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;

/// The layers that a killed server wrote to, as the text file of a disk lists them.
///
/// @param layers by the numbers that the notes have
/// @param from the first of them that was not durable
record NotedLayers(List<Path> layers, int from) {
  /// Begins a line: the number of the first layer that counts.
  static final String FROM = "from ";

  /// No request goes on for longer after the server has told that it lives.
  private static final long ALIVE_MILLIS = 500;

  /// @param lines of the text file; the first is the boot of the host
  static NotedLayers read(List<String> lines) {
    List<Path> layers = new ArrayList<>();
    int from = 0;
    for (String line : lines.subList(1, lines.size())) {
      if (line.startsWith(FROM)) {
        from = Integer.parseInt(line, FROM.length(), line.length(), 10);
      } else {
        layers.add(Path.of(line));
      }
    }
    return new NotedLayers(layers, from);
  }

  Path last() {
    return layers.getLast();
  }

  /// True if nobody has written to the layers since: where the data of a client lay, there may be
  /// anything after a merge, or a VM that was started without the server.
  boolean isUntouchedSince(long alive) throws IOException {
    for (Path layer : layers.subList(from, layers.size())) {
      if (!Files.exists(layer) || isWrittenSince(layer, alive)) {
        return false;
      }
    }
    return true;
  }

  boolean isLastWrittenSince(long alive) throws IOException {
    return Files.exists(last()) && isWrittenSince(last(), alive);
  }

  private static boolean isWrittenSince(Path layer, long alive) throws IOException {
    return Files.getLastModifiedTime(layer).toMillis() > alive + ALIVE_MILLIS;
  }

  /// True if the disk still writes to the last layer.
  boolean endsWith(HeldDisk held) {
    return isLast(held.file());
  }

  /// True if the disk has an empty layer on the last one. A snapshot that the kill cut short leaves
  /// it so.
  boolean endsBeneath(HeldDisk held) throws IOException {
    Chain chain = held.chain();
    return chain.depth() > 1 && isLast(Path.of(chain.layer(1).name())) && isEmpty(chain);
  }

  private boolean isLast(Path file) {
    return file.toAbsolutePath().normalize().equals(last().toAbsolutePath().normalize());
  }

  /// True if the active layer holds nothing.
  private static boolean isEmpty(Chain chain) throws IOException {
    for (long at = 0; at < chain.size(); ) {
      ChainExtent extent = chain.where(GuestOffset.of(at), chain.size() - at);
      if (extent.depth() == 0 && extent.kind() != ExtentKind.NONE) {
        return false;
      }
      at = extent.end();
    }
    return true;
  }
}
