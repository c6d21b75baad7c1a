// SPDX-License-Identifier: Apache-2.0
package io.varve.server.frontend;

import io.varve.image.device.BlockDevice;
import io.varve.testkit.vhost.BlockDriver;
import io.varve.testkit.vhost.VhostFrontEnd;
import io.varve.vhost.VhostExport;
import io.varve.vhost.VhostServer;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.Arrays;
import org.junit.jupiter.api.AfterEach;

class VhostFrontEndTest extends FrontEndContract {
  private VhostServer server;
  private VhostFrontEnd vm;

  @Override
  BlockDevice connect(BlockDevice served) throws IOException {
    Path socket = folder.resolve("s");
    server = VhostServer.start(_ -> {});
    server.listen(socket, _ -> {}, _ -> new VhostExport.Opened(served, "d", () -> {}));
    vm = VhostFrontEnd.start(socket);
    return new Remote(vm.size(), vm.isReadOnly(), vm.disk(), served);
  }

  @AfterEach
  void disconnect() throws IOException {
    try (VhostServer _ = server) {
      vm.close();
    }
  }

  private record Remote(long size, boolean readOnly, BlockDriver driver, BlockDevice served)
      implements BlockDevice {
    private static byte[] await(BlockDriver.Request request) throws IOException {
      if (request.await() != BlockDriver.OK) {
        throw new IOException("status " + request.await());
      }
      return request.data();
    }

    @Override
    public void read(long offset, ByteBuffer... targets) throws IOException {
      BlockDriver.Buffer[] buffers =
          Arrays.stream(targets)
              .map(target -> driver.target(target.remaining()))
              .toArray(BlockDriver.Buffer[]::new);
      byte[] data = await(driver.submit(BlockDriver.READ, offset / 512, buffers));
      int at = 0;
      for (int i = 0; i < targets.length; at += buffers[i++].length()) {
        targets[i].put(data, at, buffers[i].length());
      }
    }

    private static byte[] remaining(ByteBuffer buffer) {
      byte[] bytes = new byte[buffer.remaining()];
      buffer.get(bytes);
      return bytes;
    }

    @Override
    public void write(long offset, ByteBuffer... sources) throws IOException {
      BlockDriver.Buffer[] buffers =
          Arrays.stream(sources)
              .map(source -> driver.source(remaining(source)))
              .toArray(BlockDriver.Buffer[]::new);
      await(driver.submit(BlockDriver.WRITE, offset / 512, buffers));
    }

    @Override
    public void flush() throws IOException {
      await(driver.submit(BlockDriver.FLUSH, 0));
    }

    @Override
    public boolean zero(long offset, long length, boolean mayUnmap, boolean onlyFast)
        throws IOException {
      await(
          driver.range(
              BlockDriver.WRITE_ZEROES, offset / 512, (int) length / 512, mayUnmap ? 1 : 0));
      return true;
    }

    @Override
    public void discard(long offset, long length) throws IOException {
      await(driver.range(BlockDriver.DISCARD, offset / 512, (int) length / 512, 0));
    }

    /// virtio-blk has no such request. The served device shows what the others have allocated.
    @Override
    public Extent status(long offset, long maxLength) throws IOException {
      return served.status(offset, maxLength);
    }
  }
}
