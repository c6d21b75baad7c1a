// SPDX-License-Identifier: Apache-2.0
package io.varve.ops;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.DirectoryIteratorException;
import java.nio.file.FileSystemException;
import org.junit.jupiter.api.Test;

class ProblemsTest {
  @Test
  void aWrappedErrorOfTheFileSystemIsNotAnInternalError() {
    IOException cause = new FileSystemException("/pool", null, "Input/output error");

    assertThat(Problems.of(new DirectoryIteratorException(cause)).code()).isEqualTo("file-system");
    assertThat(Problems.of(new UncheckedIOException(cause)).code()).isEqualTo("file-system");
  }
}
