// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.pool;

import io.varve.engine.file.AtomicFile;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// What the verbs that this home began are to do beyond their pool: to files of other places, and
/// to VMs that the home knows by name. The books of a pool may come from a stranger, who could name
/// any file of this host there, so that recovery takes such things from here alone.
public final class OwnIntents {
  private final Path folder;
  private final Path empty;

  public OwnIntents(Path home) {
    this.folder = home.resolve("intents");
    this.empty = folder.resolve("empty");
  }

  private Path file(UUID intent) {
    return folder.resolve(intent.toString());
  }

  /// Keeps the arguments, also over a crash of the host. Called before the intent is written.
  public void note(UUID intent, String args) throws IOException {
    AtomicFile.createFolder(folder);
    AtomicFile.singleWriter(file(intent)).write(args);
  }

  /// Notes only that this home began the intent, and not durably. The note is a link to an empty
  /// file: a file of its own would cost an inode for each disk and verb.
  public void mark(UUID intent) throws IOException {
    try {
      Files.createLink(file(intent), empty);
    } catch (FileSystemException | UnsupportedOperationException _) {
      // The first note of this home, or a file system without links.
      AtomicFile.createFolder(folder);
      Files.writeString(file(intent), "");
      if (Files.notExists(empty)) {
        Files.writeString(empty, "");
      }
    }
  }

  /// The arguments of an intent that this home wrote, else null. Empty after [#mark].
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
