// SPDX-License-Identifier: Apache-2.0
package io.varve.server;

import io.varve.engine.DiskAddress;
import io.varve.engine.Varve;
import io.varve.engine.serve.DiskHost;
import io.varve.engine.serve.HeldDisk;
import io.varve.nbd.ChainExport;
import io.varve.nbd.Exports;
import io.varve.nbd.NbdServer;
import io.varve.nbd.ServerOptions;
import io.varve.nbd.part.PartOfDisk;
import java.io.Closeable;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;

/// A snapshot over NBD for one command, on a socket of its own. It can be read, and nothing else.
/// No server need run for it.
public final class SnapshotWindow implements Closeable {
  private final HeldDisk snapshot;
  private final NbdServer server;
  private final Path folder;

  private SnapshotWindow(HeldDisk snapshot, NbdServer server, Path folder) {
    this.snapshot = snapshot;
    this.server = server;
    this.folder = folder;
  }

  /// Exports the snapshot from the byte `start` on.
  public static SnapshotWindow open(Varve varve, DiskAddress snapshot, long start)
      throws IOException {
    HeldDisk held = DiskHost.of(varve).open(snapshot);
    try {
      Path folder = Files.createTempDirectory("varve");
      return new SnapshotWindow(
          held,
          NbdServer.start(
              ServerOptions.unix(folder.resolve("nbd")),
              Exports.one(
                  "", new PartOfDisk(ChainExport.shared(held.chain(), true), start, false))),
          folder);
    } catch (IOException | RuntimeException e) {
      held.close();
      throw e;
    }
  }

  /// The address for NBD clients.
  public String uri() {
    return "nbd+unix:///?socket=" + folder.resolve("nbd");
  }

  @Override
  public void close() throws IOException {
    try (snapshot) {
      server.close();
    }
    Files.deleteIfExists(folder.resolve("nbd"));
    Files.delete(folder);
  }
}
