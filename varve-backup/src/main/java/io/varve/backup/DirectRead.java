// SPDX-License-Identifier: Apache-2.0
package io.varve.backup;

import io.varve.backup.restic.BlobWriter;
import io.varve.backup.restic.KnownBlobs;
import io.varve.engine.replica.BackupTarget;
import io.varve.engine.replica.LiveState;
import io.varve.engine.replica.StateFiles;
import java.io.IOException;
import java.io.OutputStream;
import java.io.UncheckedIOException;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.UUID;
import java.util.function.BiConsumer;
import org.jspecify.annotations.Nullable;

/// One instant of a VM on its way to any number of repositories (ADR 77). Each gets the chunks that
/// have changed, or that it lacks. For one thread.
public final class DirectRead implements StateFiles {

  /// Each read checks one of this many slices of the unchanged chunks.
  public static final int SLICES = 30;

  /// Fails unless all that was read is of one instant.
  public interface Verifier {
    void verify(DirectRead read) throws IOException;
  }

  private final LiveState state;
  private final ChunkCache earlier;
  private final @Nullable String token;
  private final Verifier verifier;
  private final Map<UUID, TrackedDisk> disks = new HashMap<>();
  private boolean checked;
  private boolean published;
  private long readBytes;

  /// What the current repository has yet to get; -1 before it is known.
  private long remaining = -1;

  /// @param earlier whose token the reading was opened with
  /// @param token see [VmBackup.Reading#token]
  /// @param verifier runs before each backup is published
  public DirectRead(
      LiveState state, ChunkCache earlier, @Nullable String token, Verifier verifier) {
    this.state = state;
    this.earlier = earlier;
    this.token = token;
    this.verifier = verifier;
  }

  /// @param settings see [BackupTarget.Source#settings]
  public BackupTarget.Source source(
      boolean takeOver, @Nullable String settings, @Nullable Instant expires) {
    return new BackupTarget.Source(
        state.state().vm(),
        state.id(),
        state.state(),
        state.disks(),
        this,
        takeOver,
        settings,
        expires);
  }

  @Override
  public void copyFile(UUID id, String file, OutputStream out) {
    try {
      out.write(Objects.requireNonNull(state.files().get(file)));
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  /// That of the disk's known ids; 0 if it has none.
  int chunkSize(BackupTarget.Disk disk) {
    TrackedDisk tracked = disks.get(disk.id());
    ChunkCache.Disk cached = earlier.disks().get(disk.id());
    return tracked != null
        ? tracked.ids().chunkSize()
        : cached != null ? cached.ids().chunkSize() : 0;
  }

  /// Call it before the [#upload]s to a repository. The first call checks the tracking.
  ///
  /// @param stored has the chunk size of each disk
  /// @param progress receives the bytes done and in total
  void begin(List<Manifest.Disk> stored, KnownBlobs index, BiConsumer<Long, Long> progress)
      throws IOException {
    TrackedDisk.Changes changes =
        isUnchanged() ? TrackedDisk.Changes.NONE : TrackedDisk.Changes.TRACKED;
    for (int i = 0; i < stored.size(); i++) {
      BackupTarget.Disk disk = state.disks().get(i);
      int chunkSize = stored.get(i).chunkSize();
      if (!disks.containsKey(disk.id()) || chunkSize(disk) != chunkSize) {
        disks.put(
            disk.id(),
            new TrackedDisk(
                state.device(disk),
                state.image(disk),
                chunkSize,
                earlier.disks().get(disk.id()),
                changes));
      }
    }
    remaining = disks.values().stream().mapToLong(disk -> disk.missingBytes(index)).sum();
    for (TrackedDisk disk : checked ? List.<TrackedDisk>of() : disks.values()) {
      disk.check(
          earlier.slice() % SLICES,
          SLICES,
          bytes -> {
            readBytes += bytes;
            progress.accept(0L, remaining);
          });
    }
    checked = true;
  }

  /// True if the VM is off, and its files are as they were at the last read.
  public boolean isUnchanged() {
    return token != null && token.equals(earlier.token());
  }

  /// What the last repository had yet to get when the read began there; -1 if it has not.
  public long remainingBytes() {
    return remaining;
  }

  ChunkList upload(
      BackupTarget.Disk disk, KnownBlobs index, BlobWriter writer, BiConsumer<Long, Long> progress)
      throws IOException {
    TrackedDisk tracked = Objects.requireNonNull(disks.get(disk.id()));
    long total = tracked.missingBytes(index);
    long before = readBytes;
    tracked.upload(
        index,
        writer,
        bytes -> {
          readBytes += bytes;
          progress.accept(readBytes - before, total);
        });
    return tracked.ids();
  }

  /// Call it between the upload and the snapshot file.
  void verify() throws IOException {
    verifier.verify(this);
    published = true;
  }

  /// From the VM's disks, including the check.
  public long readBytes() {
    return readBytes;
  }

  /// True if the last read was complete, and has found the same contents.
  public boolean equalsEarlier() {
    return disks.size() == earlier.disks().size()
        && disks.entrySet().stream()
            .allMatch(each -> each.getValue().equalsRead(earlier.disks().get(each.getKey())));
  }

  /// What the next read continues from. It is valid even if this one has failed, because a chunk
  /// that was read after the instant had ended is in the next bitmap.
  public ChunkCache toCache() {
    if (disks.size() < state.disks().size()) {
      return earlier;
    }
    List<String> unchecked = new ArrayList<>();
    if (disks.values().stream().anyMatch(TrackedDisk::inheritsAny)) {
      unchecked.addAll(earlier.unchecked());
      if (published) {
        unchecked.add(state.state().name());
      }
    }
    Map<UUID, ChunkCache.Disk> ids = new HashMap<>();
    disks.forEach((id, disk) -> ids.put(id, disk.toCache()));
    return new ChunkCache(
        token,
        (earlier.slice() + (checked ? 1 : 0)) % SLICES,
        unchecked.subList(Math.max(0, unchecked.size() - SLICES), unchecked.size()),
        ids);
  }
}
