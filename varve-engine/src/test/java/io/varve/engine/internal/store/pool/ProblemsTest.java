// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.pool;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.ProblemCode;
import io.varve.image.BackingChainException;
import java.nio.file.AccessDeniedException;
import java.nio.file.DirectoryIteratorException;
import java.nio.file.FileSystemException;
import org.junit.jupiter.api.Test;

class ProblemsTest {
  @Test
  void theNameOfAFileDoesNotMakeItMissing() {
    BackingChainException loop = new BackingChainException("/srv/missing/a.qcow2: the chain loops");

    assertThat(Problems.of(loop).code()).isEqualTo(ProblemCode.FOREIGN_FILE);
  }

  @Test
  void aReadOnlyFileSystemIsToldFromAFolderWithoutPermission() {
    assertThat(cureOf("open: the file system is read-only (EROFS)")).contains("read-write");
    assertThat(cureOf("open: permission denied (EACCES)")).contains("writable for the user");
  }

  @Test
  void anErrorOfTheStorageComesWithWhatHelps() {
    assertThat(cureOfOther("open: too many open files in this process (EMFILE)"))
        .contains("ulimit -n");
    assertThat(cureOfOther("write 4096 bytes at 0: larger than the file system allows (EFBIG)"))
        .contains("ext4");
    assertThat(cureOfOther("read 4096 bytes at 0: input/output error (EIO)")).contains("dmesg");
  }

  @Test
  void anEvictionWhileAFolderIsListedIsAnErrorOfTheStorage() {
    var cause =
        new FileSystemException("work", null, "Cannot send after transport endpoint shutdown");

    assertThat(Problems.of(new DirectoryIteratorException(cause)).cure())
        .isEqualTo(Problems.REMOUNT);
  }

  private static String cureOfOther(String reason) {
    return Problems.of(new FileSystemException("disk.qcow2", null, reason)).cure();
  }

  private static String cureOf(String reason) {
    return Problems.of(new AccessDeniedException("pool.lock", null, reason)).cure();
  }
}
