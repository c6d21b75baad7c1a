// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.pool;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import io.varve.engine.StoreException;
import io.varve.testkit.ToolRun;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// A change of owner fails for any user but root, and for root if the file is immutable.
class OwnershipTest {
  private static final int VM_USER = 64055;
  private static final int VM_GROUP = 64056;

  @TempDir Path folder;
  private Path file;
  private Ownership own;

  @BeforeEach
  void createFile() throws IOException {
    file = Files.createFile(folder.resolve("layer"));
    own = Ownership.of(file);
    assumeTrue(own.user() != 0 || chattr("+i").exit() == 0, "needs immutable files");
  }

  @AfterEach
  void allowDeletion() throws IOException {
    chattr("-i");
  }

  private ToolRun chattr(String change) throws IOException {
    return ToolRun.of(List.of("chattr", change, file.toString()));
  }

  private void give(int user, int group, String mode) throws IOException {
    new Ownership(user, group, PosixFilePermissions.fromString(mode)).giveOwnerTo(file);
  }

  @Test
  void aFailureThatLocksOutTheOwnerIsAnError() {
    assertThatThrownBy(() -> give(VM_USER, own.group(), "rw-r--r--"))
        .isInstanceOf(StoreException.class)
        .hasMessageContaining("cannot be given to uid " + VM_USER);
  }

  @Test
  void aFailureThatLocksOutTheGroupIsAnError() {
    assertThatThrownBy(() -> give(own.user(), VM_GROUP, "rw-rw----"))
        .isInstanceOf(StoreException.class)
        .hasMessageContaining("cannot be given to gid " + VM_GROUP);
  }

  @Test
  void theUsersOfASharedPoolRelyOnTheMode() throws IOException {
    give(VM_USER, own.group(), "rw-rw----");
    give(VM_USER, VM_GROUP, "rw-rw-rw-");
    assertThat(Ownership.of(file)).isEqualTo(own);
  }
}
