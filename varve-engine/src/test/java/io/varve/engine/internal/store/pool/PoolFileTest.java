// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.pool;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.DamagedException;
import io.varve.engine.model.StoreReserve;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.UUID;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

final class PoolFileTest {
  @TempDir Path folder;

  @Test
  void readsWhatItWrote() throws IOException {
    PoolFile file = new PoolFile(new UUID(3, 4), "main", false);
    assertThat(PoolFile.isIn(folder)).isFalse();
    TestPools.write(file, folder);
    assertThat(PoolFile.isIn(folder)).isTrue();
    assertThat(PoolFile.read(folder)).isEqualTo(file);
    PoolFile careful = file.withReserve(new StoreReserve(100, 20L << 30));
    TestPools.write(careful, folder);
    assertThat(PoolFile.read(folder)).isEqualTo(careful);
    assertThat(folder).isDirectoryNotContaining(p -> p.toString().endsWith(".new"));
  }

  @Test
  void takesThePlaceOfWhatAKilledProgramLeft() throws IOException {
    Path elsewhere = folder.resolve("elsewhere");
    Files.createSymbolicLink(folder.resolve(PoolFile.FILE_NAME + ".new"), elsewhere);
    TestPools.write(new PoolFile(new UUID(3, 4), "main", true), folder);

    assertThat(elsewhere).doesNotExist();
    assertThat(folder.resolve(PoolFile.FILE_NAME)).isRegularFile();
  }

  @Test
  void leavesNothingBehindWhereItCannotBeWritten() throws IOException {
    Files.createDirectories(folder.resolve(PoolFile.FILE_NAME).resolve("in the way"));
    assertThatThrownBy(() -> TestPools.write(new PoolFile(new UUID(3, 4), "main", true), folder))
        .isInstanceOf(IOException.class);
    assertThat(folder).isDirectoryNotContaining(p -> p.toString().endsWith(".new"));
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "",
        "{",
        "[]",
        "{}",
        "{\"varve-pool\": 1}",
        "{\"varve-pool\": 2, \"id\": \"00000000-0000-0003-0000-000000000004\", \"name\": \"x\"}",
        "{\"varve-pool\": 1, \"kind\": \"external\", \"id\":"
            + " \"00000000-0000-0003-0000-000000000004\", \"name\": \"x\"}",
        "{\"varve-pool\": 1, \"kind\": \"virtual\", \"id\": \"zzz\", \"name\": \"x\"}",
        "{\"varve-pool\": 1, \"id\": {}, \"name\": \"x\"}",
        "{\"varve-pool\": 1 \"id\": \"a\"}"
      })
  void refusesWhatItDidNotWrite(String text) throws IOException {
    Files.writeString(folder.resolve(PoolFile.FILE_NAME), text);
    assertThatThrownBy(() -> PoolFile.read(folder))
        .isInstanceOf(DamagedException.class)
        .hasMessageContaining(PoolFile.FILE_NAME);
  }

  @Test
  void refusesALongFile() throws IOException {
    Files.writeString(folder.resolve(PoolFile.FILE_NAME), " ".repeat(5000));
    assertThatThrownBy(() -> PoolFile.read(folder)).isInstanceOf(DamagedException.class);
  }
}
