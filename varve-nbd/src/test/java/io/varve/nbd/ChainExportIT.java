// SPDX-License-Identifier: Apache-2.0
package io.varve.nbd;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.image.LayerFormat;
import io.varve.nbd.protocol.Command;
import io.varve.nbd.protocol.ErrorNumber;
import io.varve.testkit.QemuTools;
import io.varve.testkit.ToolRun;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Tag;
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
}
