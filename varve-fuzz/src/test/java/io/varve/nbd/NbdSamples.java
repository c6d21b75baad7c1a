// SPDX-License-Identifier: Apache-2.0
package io.varve.nbd;

import io.varve.fuzz.Layers;
import io.varve.fuzz.Relay;
import io.varve.fuzz.SparseFiles;
import io.varve.fuzz.Trial;
import io.varve.image.Layer;
import io.varve.image.chain.Chain;
import io.varve.image.qcow2.Qcow2Create;
import io.varve.image.qcow2.Qcow2CreateOptions;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.qcow2.Qcow2Options;
import io.varve.image.storage.Storage;
import io.varve.image.storage.internal.MemoryStorage;
import java.io.IOException;
import java.net.UnixDomainSocketAddress;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.List;
import java.util.Objects;

/// The disk and the client's requests of the NBD targets.
final class NbdSamples {
  static final String EXPORT = "disk";

  private NbdSamples() {}

  /// A qcow2 image with some data and a dirty bitmap.
  static MemoryStorage image() throws IOException {
    MemoryStorage file = SparseFiles.empty("image");
    Qcow2Create.create(file, Qcow2CreateOptions.ofSize(1 << 20).withClusterBits(12));
    try (Qcow2Layer layer = Qcow2Layer.open(file.reopen(false), Qcow2Options.readWrite())) {
      layer.bitmaps().add("changes", 4096, true);
      Layers.mark(layer, 8192);
    }
    return file;
  }

  /// Exports a copy of the image.
  static Export export(MemoryStorage image) throws IOException {
    Layer layer = Qcow2Layer.open(image.copy("disk"), Qcow2Options.readWrite());
    return ChainExport.of(Chain.of(List.of(layer))).resizableUpTo(4 << 20, true);
  }

  static NbdAddress address(Path socket) {
    return new NbdAddress(UnixDomainSocketAddress.of(socket), EXPORT, false);
  }

  static void list(Path socket) throws IOException {
    NbdClient.list(address(socket), ClientOptions.readOnly());
  }

  /// Sends each kind of request.
  static void use(Path socket) throws IOException {
    try (NbdClient disk =
        NbdClient.open(address(socket), ClientOptions.readWrite().withConnections(1))) {
      disk.read(8190, ByteBuffer.allocate(4));
      for (long from : new long[] {0, 12_288}) {
        Storage.DataRange data = disk.nextData(from);
        if (data != null) {
          Objects.checkFromIndexSize(data.position() - from, data.length(), disk.size() - from);
        }
      }
      disk.write(1, ByteBuffer.allocate(3));
      disk.zero(4096, 512);
      disk.flush();
      if (disk.resizable()) {
        disk.resize(2 << 20);
      }
    }
  }

  /// Records a client's conversation with Varve's server.
  static Relay.Conversation record(Path front, Trial.Step client) throws IOException {
    Path back = front.resolveSibling("server");
    try (Export export = export(image());
        NbdServer _ = NbdServer.start(ServerOptions.unix(back), Exports.one(EXPORT, export))) {
      return Relay.record(front, back, client);
    }
  }
}
