// SPDX-License-Identifier: Apache-2.0
package io.varve.fuzz;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.net.StandardProtocolFamily;
import java.net.UnixDomainSocketAddress;
import java.nio.ByteBuffer;
import java.nio.channels.ServerSocketChannel;
import java.nio.channels.SocketChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;

/// Passes one connection on to a Unix socket, and records both directions.
public final class Relay {
  /// The bytes that each side sent.
  public record Conversation(byte[] client, byte[] server) {}

  private Relay() {}

  /// @param front the socket to which `client` connects
  /// @param back the socket of the server
  public static Conversation record(Path front, Path back, Trial.Step client) throws IOException {
    try (ExecutorService threads = Executors.newCachedThreadPool();
        ServerSocketChannel listener = ServerSocketChannel.open(StandardProtocolFamily.UNIX)) {
      listener.bind(UnixDomainSocketAddress.of(front));
      Future<Conversation> recorded =
          threads.submit(() -> {
            try (SocketChannel near = listener.accept();
                SocketChannel far = SocketChannel.open(UnixDomainSocketAddress.of(back))) {
              Future<byte[]> replies = threads.submit(() -> pump(far, near));
              return new Conversation(pump(near, far), await(replies));
            }
          });
      client.run();
      return await(recorded);
    } finally {
      Files.deleteIfExists(front);
    }
  }

  private static byte[] pump(SocketChannel from, SocketChannel to) {
    ByteArrayOutputStream copy = new ByteArrayOutputStream();
    ByteBuffer buffer = ByteBuffer.allocate(1 << 16);
    try {
      while (from.read(buffer.clear()) >= 0) {
        copy.write(buffer.array(), 0, buffer.position());
        to.write(buffer.flip());
      }
      to.shutdownOutput();
    } catch (IOException _) {
      // A peer may leave without reading the last message. The replay checks the recording.
    }
    return copy.toByteArray();
  }

  /// Waits for a task, and passes on its failure.
  public static <T> T await(Future<T> task) {
    try {
      return task.get();
    } catch (InterruptedException | ExecutionException e) {
      throw new IllegalStateException(e);
    }
  }
}
