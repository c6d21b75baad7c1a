// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.file;

import io.varve.image.words.ShellWord;
import java.nio.file.Files;
import java.nio.file.Path;

/// Recognizes the directory of a backup repository, which is no place for a pool.
public final class RepositoryFolder {
  private RepositoryFolder() {}

  public static boolean isAt(Path folder) {
    return Files.isRegularFile(folder.resolve("config"))
        && Files.isDirectory(folder.resolve("keys"));
  }

  /// The command that adds it, as a sentence.
  public static String advice(Path folder) {
    return "It is a backup repository. Add it, and name it as repo::NAME: varve repo add NAME %s --password-file FILE"
        .formatted(ShellWord.of(folder));
  }
}
