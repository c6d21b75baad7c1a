// SPDX-License-Identifier: Apache-2.0
package io.varve.backup.restic;

import java.util.ArrayList;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.BiConsumer;
import java.util.function.LongConsumer;
import org.jspecify.annotations.Nullable;

/// Reads blobs from the storage itself, pack by pack and in parallel, and verifies them. For one
/// thread, which also receives the results.
public final class PackVerifier implements AutoCloseable {
  private static final int PARALLEL_PACKS = 3;

  /// A pack up to this size is read whole if most of it is wanted, which also verifies its header.
  private static final int LARGEST_WHOLE = 64 << 20;

  /// @param intact false if a blob or the header is damaged
  private record Verdict(Id pack, boolean intact, List<Blob> blobs, Set<Blob> damaged) {}

  private final ResticRepository repository;
  private final Map<Id, Long> sizes;
  private final BiConsumer<Blob, Boolean> results;
  private final Runnable heartbeat;
  private final Tasks<Verdict> tasks;
  private final Set<Id> damagedPacks = new LinkedHashSet<>();
  private List<Blob> pending = new ArrayList<>();
  private long readBytes;

  /// @param sizes of the packs
  /// @param results receives each blob, and true if it is intact
  /// @param progress receives the bytes that were read, and may throw to cancel
  public PackVerifier(
      ResticRepository repository,
      Map<Id, Long> sizes,
      BiConsumer<Blob, Boolean> results,
      LongConsumer progress) {
    this.repository = repository;
    this.sizes = sizes;
    this.results = results;
    this.heartbeat = () -> progress.accept(readBytes);
    this.tasks = new Tasks<>("check", PARALLEL_PACKS, PARALLEL_PACKS, this::deliver, heartbeat);
  }

  /// The blobs of one pack should be consecutive.
  public void add(Blob blob) {
    if (!pending.isEmpty() && !pending.getLast().pack().equals(blob.pack())) {
      submit();
    }
    pending.add(blob);
  }

  private void submit() {
    List<Blob> blobs = pending;
    pending = new ArrayList<>();
    tasks.submit(() -> verify(blobs));
  }

  /// Waits for all results, and returns the packs with any damage.
  public Set<Id> finish() {
    if (!pending.isEmpty()) {
      submit();
    }
    tasks.finish();
    return damagedPacks;
  }

  /// The size of the blobs that were read, as they are stored.
  public long readBytes() {
    return readBytes;
  }

  private void deliver(Verdict verdict) {
    if (!verdict.intact) {
      damagedPacks.add(verdict.pack);
    }
    for (Blob blob : verdict.blobs) {
      readBytes += blob.length();
      results.accept(blob, !verdict.damaged.contains(blob));
    }
    heartbeat.run();
  }

  private Verdict verify(List<Blob> blobs) {
    Id pack = blobs.getFirst().pack();
    long size = sizes.getOrDefault(pack, 0L);
    Set<Blob> damaged = new HashSet<>();
    boolean intact = true;
    try (BlobDecoder decoder = new BlobDecoder(repository.key())) {
      if (size <= LARGEST_WHOLE && 2 * blobs.stream().mapToLong(Blob::length).sum() >= size) {
        byte[] content = read(repository, pack, 0, size);
        intact = Id.of(content).equals(pack);
        damaged.addAll(damagedIn(content, 0, blobs, decoder));
      } else {
        for (List<Blob> run : BlobReader.runs(blobs)) {
          long start = run.getFirst().offset();
          byte[] content = read(repository, pack, start, run.getLast().end() - start);
          damaged.addAll(damagedIn(content, start, run, decoder));
        }
      }
      // An unreadable sector fails the whole request.
      damaged.removeIf(blob -> readIntact(repository, blob, decoder) != null);
    }
    return new Verdict(pack, intact && damaged.isEmpty(), blobs, damaged);
  }

  private static List<Blob> damagedIn(
      byte[] content, long start, List<Blob> blobs, BlobDecoder decoder) {
    return blobs.stream()
        .filter(blob ->
            blob.end() - start > content.length
                || !decoder.isIntact(blob, content, (int) (blob.offset() - start)))
        .toList();
  }

  /// A blob as it is stored; null if it is damaged or missing.
  static byte @Nullable [] readIntact(ResticRepository repository, Blob blob, BlobDecoder decoder) {
    byte[] stored = read(repository, blob.pack(), blob.offset(), blob.length());
    return decoder.isIntact(blob, stored, 0) ? stored : null;
  }

  private static byte[] read(ResticRepository repository, Id pack, long offset, long length) {
    byte[] content =
        repository
            .store()
            .readBack(ResticRepository.packKey(pack), offset, Math.toIntExact(length));
    return content == null ? new byte[0] : content;
  }

  @Override
  public void close() {
    tasks.close();
  }
}
