// SPDX-License-Identifier: Apache-2.0
package io.varve.image.storage;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.image.storage.internal.FolderFlush;
import io.varve.testkit.ScratchFileSystem;
import io.varve.testkit.ToolRun;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Assumptions;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// On a file system whose program is not asked by `syncfs`.
class FuseStoreTest {
  private static final int FILES = 40;

  @TempDir Path folder;
  private ScratchFileSystem system;

  @BeforeEach
  void mount() throws IOException {
    system = ScratchFileSystem.fuse(folder);
  }

  @AfterEach
  void unmount() throws IOException {
    if (system != null) {
      system.close();
    }
  }

  @Test
  void makesManyFilesDurable() throws IOException {
    List<Path> files = new ArrayList<>();
    try (FolderFlush flush = FolderFlush.open(system.root())) {
      for (int i = 0; i < FILES; i++) {
        Path file = system.root().resolve("f" + i);
        try (FileStorage storage = FileStorage.create(file, LockMode.NONE)) {
          storage.write(0, ByteBuffer.allocate(100_000));
        }
        files.add(file);
      }
      Assumptions.assumeTrue(
          waiting(files.getLast()), "the disk gives out no space before it must write");

      flush.files(files);
    }
    assertThat(files).noneMatch(FuseStoreTest::waiting);
  }

  /// True if the file beneath has data that has no place on the disk yet.
  private static boolean waiting(Path file) {
    Path beneath = file.resolveSibling("../beneath").resolve(file.getFileName());
    try {
      return ToolRun.of(List.of("filefrag", "-v", beneath.toString())).out().contains("delalloc");
    } catch (IOException e) {
      throw new AssertionError("filefrag cannot be run", e);
    }
  }
}
