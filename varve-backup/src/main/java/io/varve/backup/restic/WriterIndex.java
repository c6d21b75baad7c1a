// SPDX-License-Identifier: Apache-2.0
package io.varve.backup.restic;

import java.util.Set;
import java.util.function.Consumer;

/// The blobs that one writer need not upload: those of the [SharedIndex], and its own. Other
/// writers must not rely on these before an index file has them. It is valid while the writer has
/// its [SharedLock]. Thread-safe.
public final class WriterIndex implements KnownBlobs, AutoCloseable {
  private final ResticRepository repository;
  private final SharedIndex shared;
  private final BlobIndex trees = new BlobIndex();
  private final IdSet uploaded = new IdSet();
  private volatile boolean replaced;

  /// @param listing from under the writer's lock
  /// @param damaged packs whose blobs count as missing
  public WriterIndex(
      ResticRepository repository,
      ResticRepository.Listing listing,
      Set<Id> damaged,
      Consumer<String> warnings) {
    this.repository = repository;
    this.shared = SharedIndex.acquire(repository, listing, damaged, warnings);
    shared.trees().forEach(trees::add);
  }

  @Override
  public boolean contains(Id id, boolean tree) {
    return tree ? trees.contains(id, true) : shared.data.contains(id) || uploaded.contains(id);
  }

  @Override
  public void add(Blob blob) {
    if (blob.tree()) {
      trees.add(blob);
    } else {
      uploaded.add(blob.id());
    }
    if (shared.unusable.contains(blob.id())) {
      replaced = true;
    }
  }

  public BlobReader treeReader(Consumer<String> warnings) {
    return new BlobReader(repository, trees, warnings);
  }

  /// The number of packs that are missing, truncated or damaged.
  public int lostPacks() {
    return shared.lostPacks();
  }

  /// True if the writer has stored a blob of such a pack again.
  public boolean hasReplacedBlobs() {
    return replaced;
  }

  /// Call it once.
  @Override
  public void close() {
    SharedIndex.release(repository);
  }
}
