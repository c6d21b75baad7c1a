// SPDX-License-Identifier: Apache-2.0
package io.varve.image.storage.internal;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.ffi.FileSystemStat;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class FileSystemKindTest {
  private static final FileSystemStat XFS = new FileSystemStat(FileSystemStat.XFS, 4096, 1, 1);

  @TempDir Path folder;

  @Test
  void isCalledAsItIsMounted() throws IOException {
    assertThat(FileSystemKind.of(folder)).isEqualTo(Files.getFileStore(folder).type());
    assertThat(FileSystemKind.of(folder, XFS, _ -> "fuse.sshfs")).isEqualTo("fuse.sshfs");
  }

  /// What Java says in a chroot whose root is no mount.
  @Test
  void hasANameWhereTheListOfMountsHasNone() {
    FileSystemKind.Mounts none =
        _ -> {
          throw new IOException("Mount point not found");
        };

    assertThat(FileSystemKind.of(folder, XFS, none)).isEqualTo("xfs");
  }

  @Test
  void tellsAFolderThatCanBeWrittenTo() throws IOException {
    assertThat(FileSystemKind.readOnly(folder)).isFalse();
  }

  @Test
  void namesTheFolderThatIsMissing() {
    Path missing = folder.resolve("missing");
    assertThatThrownBy(() -> FileSystemKind.readOnly(missing))
        .isInstanceOf(NoSuchFileException.class)
        .hasMessageStartingWith(missing.toString());
  }
}
