// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.files;

import io.varve.engine.DiskAddress;
import io.varve.engine.Varve;
import io.varve.engine.integrity.ReadVerifier;
import io.varve.engine.serve.HeldDisk;
import io.varve.engine.view.Internals;
import io.varve.nbd.ChainExport;
import io.varve.nbd.Export;
import io.varve.nbd.Exports;
import io.varve.nbd.NbdServer;
import io.varve.nbd.ServerOptions;
import io.varve.nbd.part.PartOfDisk;
import java.io.Closeable;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;

/// Exports a snapshot over NBD for the duration of one command, without `varve serve`. Clients may
/// write; their writes go to a [ScratchOverlay] and never reach the snapshot. Not thread-safe.
public final class SnapshotWindow implements Closeable {
  private final Closeable snapshot;
  private final long size;
  private final Export readOnly;
  private final List<ScratchOverlay> overlays = new ArrayList<>();
  private final Resources exports = new Resources();

  /// @param snapshot closed with the window
  SnapshotWindow(Export readOnly, long size, Closeable snapshot) {
    this.snapshot = snapshot;
    this.size = size;
    this.readOnly = readOnly;
  }

  public static SnapshotWindow open(Varve varve, DiskAddress snapshot) throws IOException {
    ReadVerifier verifier = Internals.of(varve).integrity().verifier(snapshot);
    HeldDisk held = Internals.of(varve).diskHost().open(snapshot);
    return new SnapshotWindow(
        new IntactExport(ChainExport.shared(held.chain(), true), verifier),
        held.chain().size(),
        () -> {
          try (held) {
            verifier.close();
          }
        });
  }

  public long size() {
    return size;
  }

  /// Reads the snapshot itself, without the writes of clients.
  public void read(long offset, ByteBuffer into) throws IOException {
    readOnly.read(offset, into);
  }

  /// Exports the snapshot from byte `start` on, with an empty overlay of its own.
  public void export(long start, Path socket) throws IOException {
    ScratchOverlay overlay = new ScratchOverlay(new PartOfDisk(readOnly, start, false));
    overlays.add(overlay);
    exports.add(overlay);
    exports.add(NbdServer.start(ServerOptions.unix(socket), Exports.one("", overlay)));
  }

  /// Throws the first failure of a client's write, which the client may have ignored.
  public void requireNoError() throws IOException {
    for (ScratchOverlay overlay : overlays) {
      overlay.requireNoError();
    }
  }

  /// Throws if a client has tried to read a block that is damaged.
  void requireNoDamage() {
    if (readOnly instanceof IntactExport export) {
      export.requireNoFailure();
    } else if (readOnly instanceof BackupExport export) {
      export.requireNoFailure();
    }
  }

  @Override
  public void close() throws IOException {
    try (snapshot) {
      exports.close();
    }
  }
}
