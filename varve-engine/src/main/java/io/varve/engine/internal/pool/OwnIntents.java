// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.pool;

import io.varve.image.storage.Directories;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// What the verbs that this home began are to do beyond their pool: to files of other places, and
/// to VMs that the home knows by name. The books of a pool may come from a stranger, who could name
/// any file of this host there, so that recovery takes such things from here alone.
public final class OwnIntents {
  private final Path folder;

  public OwnIntents(Path home) {
    this.folder = home.resolve("intents");
  }

  private Path file(UUID intent) {
    return folder.resolve(intent.toString());
  }

  /// Called before the intent itself is written.
  ///
  /// @param durable whether it is still needed after the host has crashed
  public void note(UUID intent, String args, boolean durable) throws IOException {
    if (!Files.isDirectory(folder)) {
      Files.createDirectories(folder);
    }
    // Of a note that need not be durable, recovery asks only whether it is there.
    Path written = durable ? folder.resolve(intent + PoolSite.UNFINISHED) : file(intent);
    try (FileChannel channel =
        FileChannel.open(
            written,
            StandardOpenOption.CREATE,
            StandardOpenOption.TRUNCATE_EXISTING,
            StandardOpenOption.WRITE)) {
      ByteBuffer bytes = StandardCharsets.UTF_8.encode(args);
      while (bytes.hasRemaining()) {
        channel.write(bytes);
      }
      if (durable) {
        channel.force(true);
      }
    }
    if (durable) {
      Directories.replace(written, file(intent));
    }
  }

  /// The arguments of an intent that this home wrote, else null.
  public @Nullable String args(UUID intent) throws IOException {
    try {
      return Files.readString(file(intent), StandardCharsets.UTF_8);
    } catch (NoSuchFileException _) {
      return null;
    }
  }

  public void forget(UUID intent) {
    try {
      Files.deleteIfExists(file(intent));
    } catch (IOException _) {
      // Nothing asks for it again.
    }
  }
}
