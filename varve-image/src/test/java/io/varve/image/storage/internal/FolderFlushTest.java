// SPDX-License-Identifier: Apache-2.0
package io.varve.image.storage.internal;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.nio.channels.ClosedChannelException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class FolderFlushTest {
  @TempDir Path folder;

  @Test
  void flushesWhatWasWrittenSinceItWasOpened() throws IOException {
    Path one = folder.resolve("one");
    try (FolderFlush flush = FolderFlush.open(folder)) {
      Files.writeString(one, "1");
      flush.files();
      Files.move(one, folder.resolve("two"));
      flush.names();
    }
    assertThat(folder.resolve("two")).hasContent("1");
  }

  /// A missing file is noticed where each is flushed, and only there.
  @Test
  void flushesEachFileByItselfWhereTheFileSystemHasNoFlush() throws IOException {
    List<Path> files = new ArrayList<>();
    for (int i = 0; i < 40; i++) {
      files.add(Files.writeString(folder.resolve("f" + i), "1"));
    }
    Path last = files.getLast();
    try (FolderFlush one = FolderFlush.open(folder, true);
        FolderFlush each = FolderFlush.open(folder, false)) {
      each.files(files);
      each.files();
      Files.delete(last);

      one.files(files);
      assertThatThrownBy(() -> each.files(files))
          .isInstanceOf(NoSuchFileException.class)
          .hasMessageStartingWith(last.toString());
    }
  }

  @Test
  void flushesAFewFilesByThemselves() throws IOException {
    Path missing = folder.resolve("missing");
    try (FolderFlush flush = FolderFlush.open(folder, true)) {
      assertThatThrownBy(() -> flush.files(List.of(missing)))
          .isInstanceOf(NoSuchFileException.class);
    }
  }

  @Test
  void saysWhichFolderIsMissing() {
    Path none = folder.resolve("none");
    assertThatThrownBy(() -> FolderFlush.open(none))
        .isInstanceOf(NoSuchFileException.class)
        .hasMessageStartingWith(none.toString());
  }

  @Test
  void flushesNothingOnceItIsClosed() throws IOException {
    FolderFlush flush = FolderFlush.open(folder);
    flush.close();
    assertThatThrownBy(flush::files).isInstanceOf(ClosedChannelException.class);
    assertThatThrownBy(flush::names).isInstanceOf(ClosedChannelException.class);
  }
}
