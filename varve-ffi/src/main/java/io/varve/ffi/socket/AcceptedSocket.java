// SPDX-License-Identifier: Apache-2.0
package io.varve.ffi.socket;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashSet;
import java.util.Set;

/// A connection that this process has accepted on a unix socket. The JDK has the user at the other
/// end, but not the process.
///
/// @param id differs from that of every other socket
/// @param process that has connected; 0 if it runs outside of this PID namespace
public record AcceptedSocket(long id, long process) {
  private static final int SO_PEERCRED = 17;
  private static final int SO_ACCEPTCONN = 30;
  private static final int SO_COOKIE = 57;

  /// Those that are open now. Costs a system call for each descriptor of this process.
  ///
  /// @param socket as it was bound
  public static Set<AcceptedSocket> on(Path socket) throws IOException {
    Set<AcceptedSocket> found = new HashSet<>();
    try (SocketCalls calls = new SocketCalls();
        var descriptors = Files.newDirectoryStream(Path.of("/proc/self/fd"))) {
      for (Path each : descriptors) {
        int fd = Integer.parseInt(each.getFileName().toString());
        if (calls.name(fd).equals(socket.toString())
            && calls.option(fd, SO_ACCEPTCONN).getInt(0) == 0) {
          long process = calls.option(fd, SO_PEERCRED).getInt(0);
          found.add(new AcceptedSocket(calls.option(fd, SO_COOKIE).getLong(0), process));
        }
      }
    }
    return found;
  }
}
