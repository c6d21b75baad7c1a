// SPDX-License-Identifier: Apache-2.0
package io.varve.nbd;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.image.LayerFormat;
import io.varve.image.chain.Chain;
import io.varve.image.chain.ChainOptions;
import io.varve.image.chain.OpenGate;
import io.varve.image.storage.internal.ForwardingStorage;
import io.varve.nbd.protocol.Command;
import io.varve.nbd.protocol.ErrorNumber;
import io.varve.testkit.QemuTools;
import io.varve.testkit.ToolRun;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// Requests that are about speed.
@Tag("interop")
class ChainExportIT {
  private static final int MIB = 1 << 20;

  @TempDir Path folder;

  /// An overlay on a backing file whose first MiB has fives.
  private Path overlay(String compat) throws IOException {
    String base = folder.resolve("base").toString();
    Path top = folder.resolve("top");
    QemuTools.require().img("create", "-f", "qcow2", base, "8M").ok();
    ToolRun.of(List.of("qemu-io", "-c", "write -P 5 0 1M", base)).ok();
    QemuTools.require()
        .img("create", "-fqcow2", "-Fqcow2", "-b", base, "-ocompat=" + compat, top.toString())
        .ok();
    return top;
  }

  @ParameterizedTest
  @ValueSource(booleans = {true, false})
  void fastZerosNeedAnIndexWithZeroFlags(boolean flags) throws IOException {
    try (ServedDisk disk = ServedDisk.of(overlay(flags ? "1.1" : "0.10"), LayerFormat.QCOW2);
        RawPeer peer = RawPeer.withDisk(disk.socket, "disk")) {
      assertThat(peer.error(Command.WRITE_ZEROES, Command.FAST_ZERO, 0, MIB))
          .isEqualTo(flags ? 0 : ErrorNumber.ENOTSUP);

      assertThat(peer.error(Command.READ, 0, 0, 1)).isZero();
      assertThat(peer.receive(1).get()).isEqualTo((byte) (flags ? 0 : 5));
    }
  }

  @Test
  void cacheReadsTheDataOfItsRange() throws IOException {
    // Read-ahead may read a sector a second time.
    Set<Long> sectors = ConcurrentHashMap.newKeySet();
    ChainOptions counting =
        ChainOptions.readOnly(OpenGate.anyPlainFile())
            .withWrap(file ->
                new ForwardingStorage(file) {
                  @Override
                  public void read(long position, ByteBuffer dst) throws IOException {
                    LongStream.range(position / 512, (position + dst.remaining()) / 512)
                        .forEach(sectors::add);
                    super.read(position, dst);
                  }
                });
    Path socket = folder.resolve("s");
    try (Chain chain = Chain.open(overlay("1.1"), LayerFormat.QCOW2, counting);
        NbdServer _ =
            NbdServer.start(
                ServerOptions.unix(socket), Exports.one("", ChainExport.shared(chain, true)));
        RawPeer peer = RawPeer.withDisk(socket, "")) {
      sectors.clear();

      assertThat(peer.error(Command.CACHE, 0, MIB / 2, 7 * MIB)).isZero();

      assertThat(sectors.size() * 512L).isBetween(MIB / 2L, MIB - 1L);
    }
  }
}
