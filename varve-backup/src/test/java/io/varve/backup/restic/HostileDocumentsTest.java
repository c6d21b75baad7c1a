// SPDX-License-Identifier: Apache-2.0
package io.varve.backup.restic;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.github.luben.zstd.Zstd;
import io.varve.backup.store.DirectoryStore;
import io.varve.image.threads.Throttle;
import java.io.ByteArrayInputStream;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// Documents that someone with access to the repository has made up.
@Timeout(value = 60, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
class HostileDocumentsTest {
  private static final Id ID = new Id(1, 1, 1, 1);

  /// Enough entries for a quadratic algorithm to exceed the time limit.
  private static final int MANY = 500_000;

  @TempDir Path folder;

  private ResticRepository repository() {
    DirectoryStore store = new DirectoryStore(folder, Throttle.NONE);
    store.prepare();
    return new ResticRepository(store, Key.generate(), "repository", new FileCache(null, _ -> {}));
  }

  @ParameterizedTest
  @ValueSource(strings = {"{\"nodes\":[1]}", "{\"nodes\":[[]]}"})
  void aTreeWhoseNodeIsNoObject(String tree) {
    assertThatThrownBy(() -> Tree.decode(new ByteArrayInputStream(tree.getBytes(UTF_8)), Set.of()))
        .isInstanceOf(IllegalArgumentException.class);
  }

  @Test
  void aKeyFileThatAsksForHoursOfWork() {
    byte[] file =
        "{\"kdf\":\"scrypt\",\"N\":65536,\"r\":32,\"p\":1024,\"salt\":\"\",\"data\":\"\"}"
            .getBytes(UTF_8);

    assertThatThrownBy(() -> Key.fromKeyFile(file, "password"))
        .isInstanceOf(IllegalArgumentException.class);
  }

  @Test
  void anIndexWhoseAdjacentBlobsSpanGigabytes() {
    ResticRepository repository = repository();
    BlobIndex index = new BlobIndex();
    List<Id> ids = new ArrayList<>();
    for (int i = 0; i < 6; i++) {
      ids.add(new Id(i, 0, 0, 0));
      index.add(new Blob(ids.getLast(), false, ID, (long) i << 29, 1 << 29, 0));
    }

    assertThat(new BlobReader(repository, index, _ -> {}).readAvailable(ids)).isEmpty();
  }

  @Test
  void anIndexWhoseIdsDifferOnlyInAFewBits() {
    BlobIndex index = new BlobIndex();
    for (long i = 0; i < MANY; i++) {
      index.add(new Blob(new Id(0, 0, 0, i << 40), false, ID, i, 1, 0));
    }

    for (long i = 0; i < MANY; i++) {
      assertThat(index.find(new Id(0, 0, 0, i << 40), false).getFirst().offset()).isEqualTo(i);
    }
  }

  @Test
  void anIndexThatRepeatsOneBlob() {
    BlobIndex index = new BlobIndex();
    for (long i = 0; i < MANY; i++) {
      index.add(new Blob(ID, false, ID, i, 1, 0));
    }

    assertThat(index.find(ID, false).stream().mapToLong(Blob::offset).toArray())
        .hasSize(MANY)
        .isSorted();
    assertThat(index.contains(ID, true)).isFalse();
  }

  /// A backup and a check collect the ids of missing packs in hash sets.
  @Test
  void packIdsWithTheSameHashCode() {
    Set<Id> packs = new HashSet<>();
    for (long i = 0; i < MANY / 2; i++) {
      packs.add(new Id(0, 0, 0, i << 32 | i));
    }

    assertThat(packs.size()).isEqualTo(MANY / 2);
  }

  @Test
  void anIndexThatOverstatesTheLengthOfABlob() {
    ResticRepository repository = repository();
    byte[] sealed = repository.key().seal(Zstd.compress(new byte[1]));
    Blob blob = new Blob(ID, false, ID, 0, sealed.length, Integer.MAX_VALUE);

    assertThat(new BlobDecoder(repository.key()).decode(blob, sealed, 0)).isNull();
  }
}
