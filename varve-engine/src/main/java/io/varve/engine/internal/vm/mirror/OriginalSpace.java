// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.mirror;

import io.varve.engine.ProblemCode;
import io.varve.engine.StoreException;
import io.varve.engine.VarveException;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.FreeSpaceGuard;
import io.varve.engine.internal.vm.mirror.OriginalLayout.Entry;
import io.varve.engine.recovery.Restores.Image.Action;
import io.varve.engine.replica.DamagedReads;
import io.varve.engine.replica.DataEstimate;
import io.varve.engine.replica.SnapshotContent;
import io.varve.engine.vm.VmBackup;
import io.varve.ffi.FileStat;
import io.varve.image.chain.Chain;
import io.varve.image.storage.FileAccess;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.util.BitSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/// The space that a restore needs for original images on one file system.
///
/// @param folder a directory there
public record OriginalSpace(Path folder, long bytes) {
  /// By the device number of each file system.
  ///
  /// @param actions in the order of the entries; null for an image that is refused
  /// @param running the images that the domain has cannot be opened, and are left out
  static Map<Long, OriginalSpace> of(
      Context context, List<Entry> entries, List<@Nullable Action> actions, boolean running)
      throws IOException {
    Map<Long, OriginalSpace> needs = new LinkedHashMap<>();
    for (int i = 0; i < entries.size(); i++) {
      Entry entry = entries.get(i);
      Action action = actions.get(i);
      if (action != null
          && action != Action.KEEP
          && !entry.original().isDevice()
          && !(running && entry.attached())) {
        Path folder = nearestExisting(entry.file().resolveSibling(""));
        needs.merge(
            FileStat.of(folder).device(),
            new OriginalSpace(
                folder,
                action == Action.OVERWRITE
                    ? growth(entry)
                    : newImage(entry, FreeSpaceGuard.in(context, folder))),
            (a, b) -> new OriginalSpace(a.folder, (long) ((double) a.bytes + b.bytes)));
      }
    }
    return needs;
  }

  /// @param others the bytes that other VMs need on this file system
  public Optional<StoreException> shortage(Context context, String vm, long others) {
    FreeSpaceGuard space = new FreeSpaceGuard(folder, FreeSpaceGuard.in(context, folder).free(), 0);
    long needed = (long) ((double) bytes + others);
    return bytes == 0 || needed <= space.free()
        ? Optional.empty()
        : Optional.of(
            new StoreException(
                ProblemCode.NO_SPACE,
                space.lack(
                    "the restore of VM '%s'%s".formatted(vm, others > 0 ? " and the others" : ""),
                    needed),
                "Free some space there, or mount the file system that had the images."));
  }

  static Path nearestExisting(Path path) {
    return Files.exists(path, LinkOption.NOFOLLOW_LINKS)
        ? path
        : nearestExisting(path.resolveSibling(""));
  }

  /// The file of a killed attempt is deleted first.
  private static long newImage(Entry entry, FreeSpaceGuard space) throws IOException {
    long bytes;
    try (SnapshotContent content = entry.disk().content().get()) {
      List<SnapshotContent.Extent> data = content.map(0, content.size());
      bytes = data.stream().mapToLong(SnapshotContent.Extent::length).sum();
      if (!space.isNegligible(bytes)) {
        bytes = DataEstimate.of(content, data);
      }
    }
    Path leftover = entry.original().temporary();
    if (Files.isRegularFile(leftover, LinkOption.NOFOLLOW_LINKS)) {
      try (FileStorage file = FileStorage.open(leftover, FileAccess.READ_ONLY, LockMode.NONE)) {
        return Math.max(0, bytes - file.allocatedBytes());
      }
    }
    return bytes;
  }

  /// A sparse image grows by the snapshot's data in its holes.
  private static long growth(Entry entry) throws IOException {
    try (Chain chain = entry.original().open(false)) {
      return estimate(entry, new ChainImage(chain));
    }
  }

  /// Estimates the snapshot's blocks that are not all zeros.
  ///
  /// @param present its blocks are left out; null for none
  static long estimate(Entry entry, VmBackup.@Nullable Image present) throws IOException {
    try (SnapshotContent content = entry.disk().content().get()) {
      return new Added(content, present).estimateData();
    } catch (VarveException e) {
      if (!DamagedReads.isDamage(e)) {
        throw e;
      }
      // The copy into the mirror reports it, before an image is written.
      return 0;
    }
  }

  private record Added(SnapshotContent content, VmBackup.@Nullable Image present)
      implements VmBackup.Image {
    @Override
    public long size() {
      return content.size();
    }

    @Override
    public BitSet data(long offset, long length) throws IOException {
      BitSet blocks = new BitSet();
      content
          .map(offset, length)
          .forEach(each -> ChainImage.mark(blocks, each.offset() - offset, each.length()));
      if (present != null && offset < present.size()) {
        blocks.andNot(present.data(offset, Math.min(length, present.size() - offset)));
      }
      return blocks;
    }

    @Override
    public @Nullable BitSet changed(long offset, long length) {
      return null;
    }

    @Override
    public void read(long offset, ByteBuffer target) {
      content.read(offset, target);
    }
  }
}
