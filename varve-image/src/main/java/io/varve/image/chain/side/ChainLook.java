// SPDX-License-Identifier: Apache-2.0
package io.varve.image.chain.side;

import java.io.IOException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ForkJoinPool;
import java.util.concurrent.FutureTask;

/// A look whether the files of a chain of frozen layers are there. For a long chain it goes on
/// beside what its caller does; see [FamilyMap#look].
///
/// **Threads.** One.
public final class ChainLook {
  /// From so many layers on the folder is listed: that costs a tenth of a look at each file.
  private static final int MANY = 64;

  /// Files of others in the folder, for each layer of the chain, before the listing is given up.
  private static final int OTHERS = 8;

  private final Path layers;
  private final List<LayerRecord> chain;
  private final FutureTask<Boolean> look = new FutureTask<>(this::areThere);

  ChainLook(Path layers, List<LayerRecord> chain) {
    this.layers = layers;
    this.chain = chain;
    if (chain.size() >= MANY) {
      ForkJoinPool.commonPool().execute(look);
    }
  }

  /// True if every file is there. Looks itself if no thread has begun to.
  public boolean stands() {
    look.run();
    try {
      return look.get();
    } catch (ExecutionException _) {
      return false;
    } catch (InterruptedException _) {
      Thread.currentThread().interrupt();
      return false;
    }
  }

  private boolean areThere() throws IOException {
    if (chain.size() >= MANY && areListed()) {
      return true;
    }
    try (LayerFolder folder = LayerFolder.open(layers)) {
      // The first look is the cheaper one, but fails for a file that was changed.
      return folder.deviceOfAll(chain) != -1
          || chain.stream().allMatch(each -> Files.exists(folder.file(each.layer())));
    }
  }

  private boolean areListed() throws IOException {
    Set<String> missing = HashSet.newHashSet(chain.size());
    chain.forEach(each -> missing.add(LayerFolder.name(each.layer())));
    long others = (long) OTHERS * chain.size();
    try (DirectoryStream<Path> files = Files.newDirectoryStream(layers)) {
      for (Path file : files) {
        if (!missing.remove(file.getFileName().toString())) {
          others--;
        }
        if (missing.isEmpty() || others < 0) {
          break;
        }
      }
    }
    return missing.isEmpty();
  }
}
