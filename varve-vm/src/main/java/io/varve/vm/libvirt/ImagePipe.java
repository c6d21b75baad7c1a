// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.nio.file.StandardOpenOption.READ;
import static java.nio.file.StandardOpenOption.WRITE;

import java.io.Closeable;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.channels.ClosedChannelException;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;

/// A FIFO that delivers a save image with another header, so that the image is not copied.
final class ImagePipe implements Closeable {

  private final Path path;
  private final FileChannel pipe;
  private final CompletableFuture<Void> feeding;

  /// @param headers how often libvirt reads the header before it passes the stream to QEMU
  ImagePipe(Path path, Path image, SavedImage.Header header, int headers) throws IOException {
    this.path = path;
    Process mkfifo =
        new ProcessBuilder("mkfifo", "-m", "600", path.toString())
            .redirectErrorStream(true)
            .start();
    String output = new String(mkfifo.getInputStream().readAllBytes(), UTF_8);
    if (mkfifo.onExit().join().exitValue() != 0) {
      throw new IOException(output.strip());
    }
    // Open for reading too, the pipe keeps its contents while libvirt reopens it.
    pipe = FileChannel.open(path, READ, WRITE);
    feeding = CompletableFuture.runAsync(() -> feed(image, header, headers), Daemon.THREADS);
  }

  private void feed(Path image, SavedImage.Header header, int headers) {
    try (pipe;
        FileChannel source = FileChannel.open(image)) {
      ByteBuffer buffer = ByteBuffer.allocateDirect(1 << 20);
      for (int i = 0; i < headers; i++) {
        write(ByteBuffer.wrap(header.encode(0)));
      }
      source.position(header.streamOffset());
      while (source.read(buffer.clear()) >= 0) {
        write(buffer.flip());
      }
    } catch (ClosedChannelException _) {
      // The restore has ended without reading everything, and reports its own result.
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  private void write(ByteBuffer bytes) throws IOException {
    while (bytes.hasRemaining()) {
      pipe.write(bytes);
    }
  }

  /// @throws IOException if the image could not be read
  @Override
  public void close() throws IOException {
    pipe.close();
    Files.delete(path);
    try {
      feeding.join();
    } catch (CompletionException e) {
      throw new IOException("cannot read the saved memory: " + e.getMessage(), e);
    }
  }
}
