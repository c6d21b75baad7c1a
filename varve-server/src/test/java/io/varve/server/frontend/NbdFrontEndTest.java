// SPDX-License-Identifier: Apache-2.0
package io.varve.server.frontend;

import io.varve.image.device.BlockDevice;
import io.varve.nbd.ClientOptions;
import io.varve.nbd.Export;
import io.varve.nbd.Exports;
import io.varve.nbd.NbdAddress;
import io.varve.nbd.NbdClient;
import io.varve.nbd.NbdServer;
import io.varve.nbd.ServerOptions;
import io.varve.nbd.part.DeviceExport;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.AfterEach;

class NbdFrontEndTest extends FrontEndContract {
  private NbdServer server;
  private NbdClient client;

  @Override
  BlockDevice connect(BlockDevice served) throws IOException {
    Path socket = folder.resolve("s");
    server =
        NbdServer.start(
            ServerOptions.unix(socket), Exports.one("d", new DeviceExport(served, "", () -> {})));
    client =
        NbdClient.open(
            NbdAddress.parse("nbd+unix:///d?socket=" + socket),
            (served.readOnly() ? ClientOptions.readOnly() : ClientOptions.readWrite())
                .withContexts(List.of(Export.ALLOCATION, Export.DEPTH)));
    return new Remote(served.size(), client);
  }

  @AfterEach
  void disconnect() throws IOException {
    try (NbdServer _ = server) {
      client.close();
    }
  }

  private record Remote(long size, NbdClient client) implements BlockDevice {
    @Override
    public boolean readOnly() {
      return client.readOnly();
    }

    @Override
    public void read(long offset, ByteBuffer... targets) throws IOException {
      long at = offset;
      for (ByteBuffer target : targets) {
        at += target.remaining();
        client.read(at - target.remaining(), target);
      }
    }

    @Override
    public void write(long offset, ByteBuffer... sources) throws IOException {
      long at = offset;
      for (ByteBuffer source : sources) {
        at += source.remaining();
        client.write(at - source.remaining(), source);
      }
    }

    @Override
    public void flush() throws IOException {
      client.flush();
    }

    @Override
    public boolean zero(long offset, long length, boolean mayUnmap, boolean onlyFast)
        throws IOException {
      client.zero(offset, length);
      return true;
    }

    @Override
    public void discard(long offset, long length) throws IOException {
      client.punch(offset, length);
    }

    @Override
    public Extent status(long offset, long maxLength) throws IOException {
      long[] allocation = first(Export.ALLOCATION, offset, maxLength);
      long[] depth = first(Export.DEPTH, offset, maxLength);
      return new Extent(allocation[0], (allocation[1] & Export.ZERO) != 0, (int) depth[1]);
    }

    private long[] first(String context, long offset, long maxLength) throws IOException {
      List<long[]> extents = new ArrayList<>();
      client.status(
          context, offset, maxLength, (length, flags) -> !extents.add(new long[] {length, flags}));
      return extents.getFirst();
    }
  }
}
