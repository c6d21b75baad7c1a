// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.ffi.ipc.UnixSocket;
import java.io.IOException;
import java.net.URLDecoder;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/// Finds the environment and the file system of a libvirt daemon.
final class DaemonProcess {
  private static final Pattern SOCKET = Pattern.compile("[?&]socket=([^&]+)");

  private DaemonProcess() {}

  /// The daemon's directory in `/proc` if the URI names its socket. Any other daemon is taken to
  /// share both with this process.
  static Path folder(String uri) throws IOException {
    Matcher path = SOCKET.matcher(uri);
    if (!path.find()) {
      return Path.of("/proc/self");
    }
    try (UnixSocket socket = UnixSocket.create()) {
      socket.connect(Path.of(URLDecoder.decode(path.group(1), StandardCharsets.UTF_8)));
      return Path.of("/proc", Long.toString(socket.peerProcess()));
    }
  }
}
