// SPDX-License-Identifier: Apache-2.0
package io.varve.nbd;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.image.LayerFormat;
import io.varve.image.chain.Chain;
import io.varve.image.chain.ChainOptions;
import io.varve.image.chain.OpenGate;
import io.varve.image.qcow2.Qcow2Create;
import io.varve.image.qcow2.Qcow2CreateOptions;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import io.varve.image.storage.NoSpaceException;
import io.varve.image.storage.ReadOnlyStorageException;
import io.varve.nbd.protocol.Command;
import io.varve.nbd.protocol.ErrorNumber;
import io.varve.nbd.protocol.ExportFlag;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/// The sizes that a client can give an image, and those that it cannot.
@Timeout(60)
class ResizeTest {
  private static final long MIB = 1 << 20;

  @TempDir Path folder;
  private Path socket;
  private Chain chain;
  private NbdServer server;

  @BeforeEach
  void makesAnImage() throws IOException {
    socket = folder.resolve("s");
    Path image = folder.resolve("disk.qcow2");
    try (FileStorage file = FileStorage.create(image, LockMode.WRITER)) {
      Qcow2Create.create(file, Qcow2CreateOptions.ofSize(MIB));
    }
    chain = Chain.open(image, LayerFormat.QCOW2, ChainOptions.readWrite(OpenGate.anyPlainFile()));
  }

  @AfterEach
  void ends() throws IOException {
    server.close();
    chain.close();
  }

  private void serve(Export export) throws IOException {
    server = NbdServer.start(ServerOptions.unix(socket), Exports.one("disk", export));
  }

  private ChainExport writable() {
    return ChainExport.shared(chain, false);
  }

  private NbdClient client(ClientOptions options) throws IOException {
    return NbdClient.open(NbdAddress.parse("nbd+unix:///disk?socket=" + socket), options);
  }

  private static byte byteAt(NbdClient client, long at) throws IOException {
    ByteBuffer one = ByteBuffer.allocate(1);
    client.read(at, one);
    return one.get(0);
  }

  @Test
  void aClientGrowsADiskAndShrinksIt() throws IOException {
    long large = 5L << 30;
    serve(writable().resizableUpTo(large, true).describedAs("a disk").offering(_ -> true));
    try (NbdClient client = client(ClientOptions.readWrite())) {
      assertThat(client.resizable()).isTrue();
      client.resize(large);
      client.write(large - 1, ByteBuffer.wrap(new byte[] {7}));
      try (NbdClient later = client(ClientOptions.readOnly())) {
        assertThat(later.size()).isEqualTo(large);
        assertThat(byteAt(later, large - 1)).isEqualTo((byte) 7);
      }

      client.resize(512);
      assertThat(client.size()).isEqualTo(512).isEqualTo(chain.size());
      client.resize(large);
      assertThat(byteAt(client, large - 1)).isZero();
    }
  }

  /// Images cut their storage to the length that they need.
  @Test
  void asAStorageTheDiskKeepsItsSize() throws IOException {
    serve(writable().resizableUpTo(4 * MIB, true));
    try (NbdClient client = client(ClientOptions.readWrite())) {
      client.truncate(512);
      assertThatThrownBy(() -> client.write(MIB, ByteBuffer.allocate(1)))
          .isInstanceOf(NoSpaceException.class);
      assertThat(chain.size()).isEqualTo(MIB);
    }
  }

  @Test
  void aRefusalHasItsReasonAndChangesNothing() throws IOException {
    serve(writable().resizableUpTo(1L << 62, false));
    try (NbdClient client = client(ClientOptions.readWrite());
        NbdClient reader = client(ClientOptions.readOnly())) {
      assertThatThrownBy(() -> client.resize(MIB + 1)).hasMessageContaining("multiple of 512");
      assertThatThrownBy(() -> client.resize(0)).hasMessageContaining("may not shrink");
      assertThatThrownBy(() -> client.resize(1L << 62))
          .hasMessageEndingWith(": the image cannot have that size");
      assertThatThrownBy(() -> client.resize(Long.MAX_VALUE - 511))
          .isInstanceOf(NoSpaceException.class)
          .hasMessageContaining("at most");
      assertThatThrownBy(() -> reader.resize(2 * MIB)).isInstanceOf(ReadOnlyStorageException.class);
      assertThat(client.size()).isEqualTo(MIB).isEqualTo(chain.size());
    }
  }

  @Test
  void aDiskKeepsItsSizeUnlessItsExportOptsIn() throws IOException {
    serve(writable());
    try (NbdClient client = client(ClientOptions.readWrite());
        RawPeer peer = RawPeer.withDisk(socket, "disk")) {
      assertThat(client.resizable()).isFalse();
      assertThatThrownBy(() -> client.resize(2 * MIB))
          .hasMessageContaining("does not support resizing");
      assertThat(peer.error(Command.RESIZE, 0, 2 * MIB, 0)).isEqualTo(ErrorNumber.EINVAL);
    }
  }

  @Test
  void aReadOnlyExportOffersNone() throws IOException {
    serve(ChainExport.shared(chain, true).resizableUpTo(4 * MIB, true));
    try (NbdClient client = client(ClientOptions.readOnly());
        RawPeer peer = RawPeer.withDisk(socket, "disk")) {
      assertThat(client.details().flags() & ExportFlag.RESIZE).isZero();
      assertThat(peer.error(Command.RESIZE, 0, 2 * MIB, 0)).isEqualTo(ErrorNumber.EPERM);
    }
  }

  @Test
  void aMalformedRequestFailsAlone() throws IOException {
    serve(writable().resizableUpTo(4 * MIB, true));
    try (RawPeer peer = RawPeer.withDisk(socket, "disk")) {
      assertThat(peer.error(Command.RESIZE, 0, Long.MIN_VALUE, 0)).isEqualTo(ErrorNumber.EINVAL);
      assertThat(peer.error(Command.RESIZE, 0, 0, 512)).isEqualTo(ErrorNumber.EINVAL);
      assertThat(peer.error(Command.RESIZE, Command.NO_HOLE, 0, 0)).isEqualTo(ErrorNumber.EINVAL);
      assertThat(chain.size()).isEqualTo(MIB);
      assertThat(peer.error(Command.RESIZE, Command.FUA, 2 * MIB, 0)).isZero();
      assertThat(chain.size()).isEqualTo(2 * MIB);
    }
  }
}
