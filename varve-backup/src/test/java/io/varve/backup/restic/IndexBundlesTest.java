// SPDX-License-Identifier: Apache-2.0
package io.varve.backup.restic;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.backup.store.DirectoryStore;
import io.varve.image.threads.Throttle;
import io.varve.testkit.MemoryFolder;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Supplier;
import org.junit.jupiter.api.Assertions;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class IndexBundlesTest {
  @TempDir(factory = MemoryFolder.class)
  Path folder;

  @Test
  void aBundleStandsForItsFilesOnlyWhileAllAreListed() throws IOException {
    DirectoryStore store = new DirectoryStore(folder.resolve("repository"), Throttle.NONE);
    store.prepare();
    FileCache cache = new FileCache(folder.resolve("cache"), Assertions::fail);
    ResticRepository repository = new ResticRepository(store, Key.generate(), "test", cache);
    Map<Id, Blob> blobs = new HashMap<>();
    for (int i = 0; i < 128; i++) {
      Blob blob =
          new Blob(new Id(i, 1, 2, 3), i % 2 == 0, new Id(4, 5, 6, i), (3L << 30) + i, 99, i);
      blobs.put(
          repository.write(ResticRepository.INDEX, IndexFile.encode(List.of(List.of(blob)))), blob);
    }
    Map<Id, Long> listing = repository.list(ResticRepository.INDEX);
    Supplier<List<Blob>> indexed =
        () -> {
          BlobIndex index = new BlobIndex();
          repository.scanIndex(listing, index::add, Assertions::fail);
          return blobs.values().stream()
              .flatMap(blob -> index.find(blob.id(), blob.tree()).stream())
              .toList();
        };
    assertThat(indexed.get()).containsExactlyElementsOf(blobs.values());

    cache.retain(ResticRepository.INDEX, Set.of());
    assertThat(indexed.get()).containsExactlyElementsOf(blobs.values());
    assertThat(cache.list(ResticRepository.INDEX)).as("files that were read").isEmpty();

    Files.writeString(
        folder.resolve("cache/index-bundles/" + cache.list("index-bundles").iterator().next()),
        "damaged");
    assertThat(indexed.get()).containsExactlyElementsOf(blobs.values());

    Id lost = listing.keySet().iterator().next();
    listing.remove(lost);
    assertThat(indexed.get()).hasSize(127).doesNotContain(blobs.get(lost));
    assertThat(cache.list("index-bundles")).hasSize(1);
  }
}
