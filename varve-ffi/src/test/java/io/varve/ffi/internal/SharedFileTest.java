// SPDX-License-Identifier: Apache-2.0
package io.varve.ffi.internal;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.ffi.Errno;
import io.varve.ffi.OpenFlag;
import io.varve.ffi.SystemCallException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// Against a folder with the rules of `fs.protected_regular`, where another user owns the file.
class SharedFileTest {
  @TempDir Path folder;

  private boolean exists;
  private boolean appears;
  private boolean closed;

  private String open(Path path, int mode, OpenFlag... flags) throws SystemCallException {
    boolean creates = Arrays.asList(flags).contains(OpenFlag.CREATE);
    if (closed || (creates && (exists || appears))) {
      exists = true;
      throw new SystemCallException("open", Errno.EACCES.number());
    }
    if (!creates && !exists) {
      throw new SystemCallException("open", Errno.ENOENT.number());
    }
    return creates ? "made with mode " + Integer.toOctalString(mode) : "opened";
  }

  private String shared() throws SystemCallException {
    return SharedFile.open(this::open, Path.of("f"), 0666, OpenFlag.WRITE);
  }

  @Test
  void opensAFileOfAnotherUser() throws IOException {
    exists = true;
    assertThat(shared()).isEqualTo("opened");
  }

  @Test
  void makesAMissingOne() throws IOException {
    assertThat(shared()).isEqualTo("made with mode 666");
  }

  @Test
  void opensOneThatAnotherUserMadeMeanwhile() throws IOException {
    appears = true;
    assertThat(shared()).isEqualTo("opened");
  }

  @Test
  void saysWhatForbidsIt() {
    closed = true;
    assertThatThrownBy(this::shared).hasMessage("open: permission denied (EACCES)");
  }

  @Test
  void goesByTheUmaskAndKeepsWhatIsThere() throws IOException {
    Path file = folder.resolve("f");
    SharedFile.open(file, 0600, OpenFlag.WRITE).close();
    assertThat(file).isEmptyFile();
    Files.writeString(file, "kept");

    SharedFile.open(file, 0600, OpenFlag.WRITE).close();
    assertThat(file).hasContent("kept");
  }
}
