// SPDX-License-Identifier: Apache-2.0
package io.varve.image.chain.side;

import io.varve.image.LayerFormat;
import io.varve.image.chain.map.FrozenMap;
import io.varve.image.chain.map.FrozenSource;
import io.varve.image.storage.Storage;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Reads the chain index of a family: the related layers in one directory, each named `<layer
/// id>.qcow2` and with that ID in its header.
///
/// Two files: `<family>.map` has the records, `<family>-<generation>.pages` the pages. Readers need
/// no lock: concurrent appends do not affect them, and after a rewrite they keep using the files
/// that they have open.
///
/// **Threads.** Any.
public final class FamilyMap implements FrozenSource {
  private final SideStores stores;
  private final UUID family;
  private final Path layers;

  /// @param folder the directory of the index files, which need not exist
  /// @param layers the directory of the layers
  public FamilyMap(Path folder, UUID family, Path layers) {
    this(new FolderStores(folder), family, layers);
  }

  /// For a writer that controls how the files are changed.
  public FamilyMap(SideStores stores, UUID family, Path layers) {
    this.stores = stores;
    this.family = family;
    this.layers = layers;
  }

  SideStores stores() {
    return stores;
  }

  UUID family() {
    return family;
  }

  Path layers() {
    return layers;
  }

  String recordsName() {
    return family + ".map";
  }

  String pagesName(UUID generation) {
    return family + "-" + generation.toString().substring(0, 8) + ".pages";
  }

  @Override
  public @Nullable FrozenMap find(Path newest, LayerFormat format) throws IOException {
    Path folder = newest.toAbsolutePath().getParent();
    String name = String.valueOf(newest.getFileName());
    if (format != LayerFormat.QCOW2
        || folder == null
        || !folder.equals(layers.toAbsolutePath())
        || !name.endsWith(LayerFolder.SUFFIX)) {
      return null;
    }
    UUID layer;
    try {
      layer = UUID.fromString(name.substring(0, name.length() - LayerFolder.SUFFIX.length()));
    } catch (IllegalArgumentException _) {
      return null;
    }
    return LayerFolder.name(layer).equals(name) ? find(layer) : null;
  }

  /// Returns the map of a frozen layer and its backing chain. Null if the chain is not indexed, or
  /// one of its files has changed since.
  public @Nullable FrozenMap find(UUID newest) {
    try (LayerFolder folder = LayerFolder.open(layers)) {
      return find(newest, folder);
    } catch (IOException _) {
      // The index is only a cache, so treat an unreadable one as missing.
      return null;
    }
  }

  /// Starts checking that the files of a frozen layer and its backing chain exist. Null if the
  /// chain is not indexed.
  public @Nullable ChainLook look(UUID newest) {
    try {
      List<LayerRecord> chain = chain(newest);
      return chain == null ? null : new ChainLook(layers, chain);
    } catch (IOException _) {
      return null;
    }
  }

  /// True if the chain is indexed, and none of its files has changed since.
  public boolean isUnchanged(UUID newest) {
    try (LayerFolder folder = LayerFolder.open(layers)) {
      List<LayerRecord> chain = chain(newest);
      return chain != null && folder.deviceOfAll(chain) != -1;
    } catch (IOException _) {
      return false;
    }
  }

  private @Nullable List<LayerRecord> chain(UUID newest) throws IOException {
    Storage records = stores.open(recordsName(), false);
    if (records == null) {
      return null;
    }
    try (records) {
      RecordLog log = RecordLog.open(records, family);
      LayerRecord top = log.slots().find(newest);
      return top == null ? null : log.slots().chain(top);
    }
  }

  private @Nullable FrozenMap find(UUID newest, LayerFolder folder) throws IOException {
    Storage records = stores.open(recordsName(), false);
    if (records == null) {
      return null;
    }
    try (records) {
      RecordLog log = RecordLog.open(records, family);
      LayerRecord top = log.slots().find(newest);
      List<LayerRecord> chain = top == null ? null : log.slots().chain(top);
      if (top == null || chain == null || !top.hasTree()) {
        return null;
      }
      long device = folder.deviceOfAll(chain);
      return device == -1 ? null : open(log, top, chain, device);
    }
  }

  /// Deletes the records of a damaged index, so that readers ignore it and the next writer rebuilds
  /// it. Needs no lock: the index may be deleted at any time, even while it is being written.
  private void discard() {
    try {
      stores.delete(recordsName());
    } catch (IOException _) {
      // The pool belongs to another user, so leave it unchanged.
    }
  }

  private @Nullable FrozenMap open(
      RecordLog log, LayerRecord top, List<LayerRecord> chain, long device) throws IOException {
    Storage storage = stores.open(pagesName(log.generation()), false);
    if (storage == null) {
      return null;
    }
    try {
      BlockFile blocks = BlockFile.open(storage, log.generation(), log.slots().blocks());
      SidePages pages =
          new SidePages(log.slots(), top, chain, blocks, log.unitBits(), this::discard);
      return new FrozenMap(new KnownLayers(layers, chain, device), log.unitBits(), pages);
    } catch (IOException | RuntimeException e) {
      storage.close();
      throw e;
    }
  }
}
