// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.pool;

import io.varve.engine.file.AtomicFile;
import io.varve.engine.file.PrivateFiles;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// The home's record of the intents that it started and that refer to files outside the pool, or to
/// VMs. A pool's metadata is untrusted and could name any file on this host, so recovery takes such
/// arguments only from here.
public final class LocalIntents {
  private final Path folder;
  private final Path empty;

  public LocalIntents(Path home) {
    this.folder = home.resolve("intents");
    this.empty = folder.resolve("empty");
  }

  private Path file(UUID intent) {
    return folder.resolve(intent.toString());
  }

  /// Stores the arguments durably. Called before the intent is journaled.
  public void note(UUID intent, String args) throws IOException {
    PrivateFiles.createFolder(folder);
    AtomicFile.singleWriter(file(intent)).write(args);
  }

  /// Records only that this home started the intent, without a flush. The record is a hard link to
  /// an empty file, which saves an inode per disk and operation.
  public void mark(UUID intent) throws IOException {
    try {
      Files.createLink(file(intent), empty);
    } catch (FileSystemException | UnsupportedOperationException _) {
      // The home's first record, or a file system without hard links.
      PrivateFiles.createFolder(folder);
      Files.writeString(file(intent), "");
      if (Files.notExists(empty)) {
        Files.writeString(empty, "");
      }
    }
  }

  /// Returns the arguments of an intent that this home started, or null. Empty after [#mark].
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
      // A leftover record is never read.
    }
  }
}
