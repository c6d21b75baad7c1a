// SPDX-License-Identifier: Apache-2.0
package io.varve.ffi.socket;

import static java.lang.foreign.ValueLayout.JAVA_INT;

import java.io.Closeable;
import java.io.IOException;
import java.lang.invoke.MethodHandle;
import java.nio.channels.ServerSocketChannel;

/// The listening socket that a service manager passes as descriptor 3 (`sd_listen_fds`).
///
/// The JDK adopts only descriptor 0, so the socket replaces standard input. When that channel is
/// closed, the JDK redirects standard error to `/dev/null`; [#close] restores it.
public final class ActivatedSocket implements Closeable {
  private static final int STDIN = 0;
  private static final int STDERR = 2;
  private static final int FIRST_PASSED = 3;

  // int dup(int fd);
  private static final MethodHandle DUP = SocketCalls.link("dup", JAVA_INT);

  // int dup2(int from, int to);
  private static final MethodHandle DUP2 = SocketCalls.link("dup2", JAVA_INT, JAVA_INT);

  private final ServerSocketChannel channel;
  private final int savedStderr;

  private ActivatedSocket(ServerSocketChannel channel, int savedStderr) {
    this.channel = channel;
    this.savedStderr = savedStderr;
  }

  /// Makes the passed socket this process's standard input, which a child can inherit.
  public static void moveToStandardInput() throws IOException {
    if (dup2(FIRST_PASSED, STDIN) < 0) {
      throw new IOException("invalid file descriptor fd = " + FIRST_PASSED);
    }
  }

  /// Adopts the socket on standard input. Once for each process.
  public static ActivatedSocket ofStandardInput() throws IOException {
    if (!(System.inheritedChannel() instanceof ServerSocketChannel channel)) {
      throw new IOException("the passed descriptor is not a listening stream socket");
    }
    try {
      return new ActivatedSocket(channel, (int) DUP.invokeExact(STDERR));
    } catch (Throwable impossible) {
      throw new LinkageError("dup", impossible);
    }
  }

  public ServerSocketChannel channel() {
    return channel;
  }

  @Override
  public void close() throws IOException {
    try {
      channel.close();
    } finally {
      // Fails only if the process was started without standard error.
      int _ = dup2(savedStderr, STDERR);
    }
  }

  private static int dup2(int from, int to) {
    try {
      return (int) DUP2.invokeExact(from, to);
    } catch (Throwable impossible) {
      throw new LinkageError("dup2", impossible);
    }
  }
}
