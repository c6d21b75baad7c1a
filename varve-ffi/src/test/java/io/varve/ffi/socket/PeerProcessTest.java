// SPDX-License-Identifier: Apache-2.0
package io.varve.ffi.socket;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.net.StandardProtocolFamily;
import java.net.StandardSocketOptions;
import java.net.UnixDomainSocketAddress;
import java.nio.channels.ServerSocketChannel;
import java.nio.channels.SocketChannel;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class PeerProcessTest {
  @Test
  void findsThePeerAndRemovesItsMark(@TempDir Path folder) throws IOException {
    var address = UnixDomainSocketAddress.of(folder.resolve("s"));
    try (var server = ServerSocketChannel.open(StandardProtocolFamily.UNIX).bind(address);
        var _ = SocketChannel.open(address);
        SocketChannel accepted = server.accept()) {
      assertThat(PeerProcess.of(accepted)).isEqualTo(ProcessHandle.current().pid());
      assertThat(accepted.getOption(StandardSocketOptions.SO_LINGER)).isNegative();
    }
  }
}
