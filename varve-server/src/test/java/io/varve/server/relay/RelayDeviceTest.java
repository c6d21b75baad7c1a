// SPDX-License-Identifier: Apache-2.0
package io.varve.server.relay;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.image.device.BlockDevice;
import io.varve.image.storage.NoSpaceException;
import io.varve.ops.cluster.PeerStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.Random;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

class RelayDeviceTest {
  private static final int SIZE = 4 << 20;
  private static final RelayHello HELLO =
      new RelayHello(new UUID(0, 1), new UUID(0, 2), new UUID(0, 3), new UUID(0, 4));

  private final List<String> calls = Collections.synchronizedList(new ArrayList<>());
  private final AtomicInteger transfers = new AtomicInteger();
  private RelayDevice relay;
  private volatile boolean refuseChanges;

  private record SocketStream(UUID peer, Socket socket, InputStream input, OutputStream output)
      implements PeerStream {
    SocketStream(Socket socket) throws IOException {
      this(new UUID(0, 0), socket, socket.getInputStream(), socket.getOutputStream());
      socket.setTcpNoDelay(true);
    }

    @Override
    public void close() throws IOException {
      socket.close();
    }
  }

  private final class Memory implements BlockDevice {
    private final ByteBuffer bytes = ByteBuffer.allocate(SIZE);

    @Override
    public long size() {
      return SIZE;
    }

    @Override
    public boolean readOnly() {
      return false;
    }

    @Override
    public void read(long offset, ByteBuffer... targets) {
      transfers.incrementAndGet();
      targets[0].put(bytes.slice((int) offset, targets[0].remaining()));
    }

    @Override
    public void write(long offset, ByteBuffer... sources) {
      transfers.incrementAndGet();
      bytes.slice((int) offset, sources[0].remaining()).put(sources[0]);
    }

    @Override
    public void flush() throws IOException {
      throw new NoSpaceException("full");
    }

    @Override
    public boolean zero(long offset, long length, boolean mayUnmap, boolean onlyFast) {
      calls.add("zero %d %d %s".formatted(offset, length, mayUnmap));
      return !onlyFast;
    }

    @Override
    public void discard(long offset, long length) {
      calls.add("discard %d %d".formatted(offset, length));
    }

    @Override
    public Extent status(long offset, long maxLength) {
      return new Extent(maxLength / 2, true, 3);
    }
  }

  @BeforeEach
  void connect() throws IOException {
    try (ServerSocket listener = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
      relay =
          new RelayDevice(
              new SocketStream(new Socket(listener.getInetAddress(), listener.getLocalPort())));
      SocketStream owner = new SocketStream(listener.accept());
      Thread.ofPlatform().daemon().start(() -> serve(owner));
    }
    relay.open(HELLO);
  }

  private void serve(SocketStream stream) {
    try (stream) {
      RelaySession session = new RelaySession(stream);
      assertThat(session.hello()).isEqualTo(HELLO);
      session.serve(
          new Memory(),
          () -> {
            if (refuseChanges) {
              throw new IllegalStateException();
            }
            calls.add("first change");
          });
    } catch (IOException | IllegalStateException _) {
      // The relay sees the stream end.
    }
  }

  @AfterEach
  void close() throws IOException {
    relay.close();
  }

  @Test
  void splitsLargeAndScatteredRequests() throws IOException {
    byte[] data = new byte[(3 << 20) + 17];
    new Random(1).nextBytes(data);
    ByteBuffer read = ByteBuffer.allocateDirect(data.length);

    relay.write(5, ByteBuffer.wrap(data, 0, 100), ByteBuffer.wrap(data, 100, data.length - 100));
    relay.read(5, read);

    assertThat(relay.size()).isEqualTo(SIZE);
    assertThat(read.flip()).isEqualTo(ByteBuffer.wrap(data));
  }

  @Test
  void gathersSmallBuffersIntoOneMessage() throws IOException {
    ByteBuffer[] pages = new ByteBuffer[64];
    Arrays.setAll(pages, i -> ByteBuffer.allocate(4096).put(0, (byte) i));

    relay.write(0, pages);
    ByteBuffer[] read = {ByteBuffer.allocate(4096), ByteBuffer.allocate(4096)};
    relay.read(62 * 4096, read);

    assertThat(transfers).hasValue(2);
    assertThat(new byte[] {read[0].get(0), read[1].get(0)}).containsExactly(62, 63);
  }

  @Test
  void passesOnTheOtherRequestsAndTheirErrors() throws IOException {
    assertThat(relay.status(0, 100)).isEqualTo(new BlockDevice.Extent(50, true, 3));
    assertThatThrownBy(relay::flush).isInstanceOf(NoSpaceException.class);
    assertThat(calls).isEmpty();

    assertThat(relay.zero(1, 2, true, false)).isTrue();
    assertThat(relay.zero(3, 4, false, true)).isFalse();
    relay.discard(5, 6);

    assertThat(calls)
        .containsExactly("first change", "zero 1 2 true", "zero 3 4 false", "discard 5 6");
  }

  @Test
  void aLostWriteCanBeRepeated() {
    refuseChanges = true;
    ByteBuffer data = ByteBuffer.allocate(512);

    assertThatThrownBy(() -> relay.write(0, data)).isInstanceOf(RelayLostException.class);

    assertThat(data.remaining()).isEqualTo(512);
  }

  @Test
  void aRequestOutsideTheDiskEndsTheStream() {
    assertThatThrownBy(() -> relay.discard(SIZE - 1, 2)).isInstanceOf(RelayLostException.class);
    assertThat(calls).isEmpty();
  }
}
