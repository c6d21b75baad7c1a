// SPDX-License-Identifier: Apache-2.0
package io.varve.backup.restic;

import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/// Caches the decoded entries of small index files, [#FILES] in each bundle. Every backup adds such
/// a file, and only a prune may merge them in the repository: restic fails if an index file
/// disappears under a shared lock. For one thread.
///
/// A bundle has the id and the size of each index file, and then their blobs.
final class IndexBundles {
  private static final String DIRECTORY = "index-bundles";
  private static final int FILES = 64;
  private static final int LARGEST_FILE_BLOBS = 1024;
  private static final int FILE_BYTES = Id.LENGTH + Long.BYTES;
  private static final int BLOB_BYTES = 2 * Id.LENGTH + 1 + 3 * Integer.BYTES;

  private final FileCache cache;
  private final Map<Id, Long> listing;
  private final Consumer<Blob> sink;
  private final List<Id> pendingFiles = new ArrayList<>();
  private final List<Blob> pendingBlobs = new ArrayList<>();

  /// @param listing the sizes of the repository's index files
  IndexBundles(FileCache cache, Map<Id, Long> listing, Consumer<Blob> sink) {
    this.cache = cache;
    this.listing = listing;
    this.sink = sink;
  }

  /// Reads the bundles whose files are all still listed, and deletes the others.
  ///
  /// @return the index files that they cover
  Set<Id> read() {
    Set<Id> covered = new HashSet<>();
    Set<Id> bundles = cache.list(DIRECTORY);
    if (bundles.removeIf(bundle -> !read(cache.get(DIRECTORY, bundle), covered))) {
      cache.retain(DIRECTORY, bundles);
      cache.retain(ResticRepository.INDEX, listing.keySet());
    }
    return covered;
  }

  private boolean read(byte @Nullable [] bundle, Set<Id> covered) {
    if (bundle == null) {
      return false;
    }
    ByteBuffer in = ByteBuffer.wrap(bundle);
    List<Id> files = new ArrayList<>();
    while (files.size() < FILES) {
      Id file = Id.read(in);
      if (listing.getOrDefault(file, -1L) != in.getLong() || covered.contains(file)) {
        return false;
      }
      files.add(file);
    }
    covered.addAll(files);
    while (in.hasRemaining()) {
      sink.accept(
          new Blob(
              Id.read(in),
              in.get() == 1,
              Id.read(in),
              Integer.toUnsignedLong(in.getInt()),
              in.getInt(),
              in.getInt()));
    }
    return true;
  }

  /// Decodes an index file that no bundle covers.
  void decode(Id file, byte[] json) {
    List<Blob> blobs = new ArrayList<>();
    IndexFile.decode(
        json,
        blob -> {
          sink.accept(blob);
          if (blobs.size() <= LARGEST_FILE_BLOBS) {
            blobs.add(blob);
          }
        });
    if (blobs.size() <= LARGEST_FILE_BLOBS && cache.root() != null) {
      pendingFiles.add(file);
      pendingBlobs.addAll(blobs);
      if (pendingFiles.size() == FILES) {
        write();
      }
    }
  }

  private void write() {
    byte[] bundle = new byte[FILES * FILE_BYTES + pendingBlobs.size() * BLOB_BYTES];
    ByteBuffer out = ByteBuffer.wrap(bundle);
    for (Id file : pendingFiles) {
      out.put(file.bytes()).putLong(Objects.requireNonNull(listing.get(file)));
    }
    for (Blob blob : pendingBlobs) {
      out.put(blob.id().bytes()).put((byte) (blob.tree() ? 1 : 0)).put(blob.pack().bytes());
      out.putInt((int) blob.offset()).putInt(blob.length()).putInt(blob.plainLength());
    }
    cache.put(DIRECTORY, Id.of(bundle), bundle);
    pendingFiles.clear();
    pendingBlobs.clear();
  }
}
