// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.files;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.catchThrowableOfType;

import io.varve.api.ApiException;
import java.io.IOException;
import java.net.StandardProtocolFamily;
import java.net.UnixDomainSocketAddress;
import java.nio.channels.ServerSocketChannel;
import java.nio.channels.SocketChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.concurrent.FutureTask;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// The errors of a helper that does not start. `ServiceFilesIT` runs the real one.
final class MountHelperTest {
  @TempDir Path folder;

  @Test
  void aSocketThatNobodyListensAtNamesItsUnit() {
    assertThat(refusal()).contains("systemctl restart varve-mount.socket");
  }

  @Test
  void aHostWithoutUserNamespacesGetsTheSetting() throws Exception {
    assertThat(refusalAfter("unshare: unshare failed: No space left on device\n"))
        .contains("No space left on device", "user.max_user_namespaces");
  }

  @Test
  void aClosedConnectionPointsToTheJournal() throws Exception {
    assertThat(refusalAfter("")).contains("no message", "journalctl");
  }

  @Test
  void refusesADirectoryOutsideTheHelpersTemporaryOne() throws Exception {
    assertThat(refusalAfter("/proc/%d/root/etc\n".formatted(ProcessHandle.current().pid())))
        .contains("did not start");
  }

  private String refusalAfter(String greeting) throws Exception {
    try (ServerSocketChannel listener = ServerSocketChannel.open(StandardProtocolFamily.UNIX)) {
      listener.bind(UnixDomainSocketAddress.of(folder.resolve("socket")));
      FutureTask<Integer> helper = new FutureTask<>(() -> greet(listener, greeting));
      Thread.ofPlatform().daemon().start(helper);
      String refusal = refusal();
      helper.get();
      return refusal;
    }
  }

  private static int greet(ServerSocketChannel listener, String greeting) throws IOException {
    try (SocketChannel connection = listener.accept()) {
      return connection.write(StandardCharsets.UTF_8.encode(greeting));
    }
  }

  private String refusal() {
    return catchThrowableOfType(
            ApiException.class, () -> MountHelper.connect(folder.resolve("socket")))
        .problem()
        .toString();
  }
}
