// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.core;

import io.varve.engine.InvalidRequestException;
import io.varve.engine.ProblemCode;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.Fence;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.Overlays;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.model.GuestIo;
import io.varve.engine.model.IoProbeRow;
import io.varve.engine.model.IoProbeRow.Phase;
import io.varve.engine.model.IoProbeSpec;
import io.varve.engine.model.SnapshotKind;
import io.varve.image.GuestOffset;
import io.varve.image.LayerFormat;
import io.varve.image.chain.Chain;
import io.varve.image.chain.ChainOptions;
import io.varve.image.chain.OpenGate;
import io.varve.image.qcow2.Qcow2Create;
import io.varve.image.qcow2.Qcow2CreateOptions;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import io.varve.image.storage.internal.CountingStorage;
import io.varve.image.storage.internal.IoCounters;
import io.varve.image.storage.internal.IoCounts;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;

/// Measures the host I/O that guest writes cause. It creates scratch images in the pool, writes one
/// block to each of a series of clusters in five phases around a snapshot, and counts the file I/O.
final class IoProbe {
  private static final int MOST_WRITES = 1 << 14;

  private final Context context;
  private final PoolDirectory poolDir;
  private final Path folder;
  private final IoProbeSpec spec;

  IoProbe(Context context, PoolDirectory poolDir, IoProbeSpec spec) {
    this.context = context;
    this.poolDir = poolDir;
    this.folder = poolDir.folder();
    this.spec = spec;
    boolean possible =
        spec.writes() > 0
            && spec.writes() <= MOST_WRITES
            && spec.writeBytes() > 0
            && spec.writeBytes() % 512 == 0
            && spec.writeBytes() <= spec.clusterSize()
            && Integer.bitCount(spec.clusterSize()) == 1;
    if (!possible) {
      throw new InvalidRequestException(
          ProblemCode.INVALID_REQUEST,
          "invalid probe parameters: " + spec,
          "Give 1 to 16384 writes of a multiple of 512 bytes, not larger than a cluster.");
    }
    if (!Files.isDirectory(folder)) {
      throw new InvalidRequestException(
          ProblemCode.INVALID_REQUEST,
          folder + " is not a directory",
          "The probe needs scratch files: choose a pool that is a directory.");
    }
  }

  List<IoProbeRow> run() throws IOException {
    List<IoProbeRow> rows = new ArrayList<>();
    context.locks().withAnyFence(poolDir, fence -> run(fence, rows));
    return rows;
  }

  private void run(Fence fence, List<IoProbeRow> rows) throws IOException {
    for (SnapshotKind kind : SnapshotKind.values()) {
      for (boolean flushEach : new boolean[] {true, false}) {
        String stem = ".varve-io-" + context.newId();
        Path base = folder.resolve(stem + "-base");
        Path overlay = folder.resolve(stem + "-top");
        try {
          rows.addAll(new Run(kind, flushEach, fence.staged(base), fence.staged(overlay)).rows());
        } finally {
          fence.discardStaged(overlay);
          fence.discardStaged(base);
        }
      }
    }
  }

  /// All phases for one snapshot kind and flush mode.
  private final class Run {
    private final SnapshotKind kind;
    private final boolean flushEach;
    private final Path base;
    private final Path overlay;
    private final IoCounters counters = new IoCounters();
    private final List<IoProbeRow> rows = new ArrayList<>();
    private byte fill = 1;

    Run(SnapshotKind kind, boolean flushEach, Path base, Path overlay) {
      this.kind = kind;
      this.flushEach = flushEach;
      this.base = base;
      this.overlay = overlay;
    }

    List<IoProbeRow> rows() throws IOException {
      create(base, options());
      try (Chain disk = open(base)) {
        measure(disk, Phase.NEW_DATA, 0);
        measure(disk, Phase.CHANGE_IN_PLACE, 0);
        if (kind == SnapshotKind.COMPUTE) {
          Instant now = context.config().clock().instant();
          ((Qcow2Layer) disk.top()).snapshots().create("probe", now);
          after(disk);
        }
      }
      if (kind == SnapshotKind.STORAGE) {
        String name = String.valueOf(base.getFileName());
        create(overlay, options().withBacking(Overlays.reference(name)));
        try (Chain disk = open(overlay)) {
          after(disk);
        }
      }
      return rows;
    }

    private void after(Chain disk) throws IOException {
      measure(disk, Phase.FIRST_CHANGE_AFTER_SNAPSHOT, 0);
      measure(disk, Phase.SECOND_CHANGE_AFTER_SNAPSHOT, 0);
      measure(disk, Phase.NEW_DATA_AFTER_SNAPSHOT, spec.writes());
    }

    private Qcow2CreateOptions options() {
      return Qcow2CreateOptions.ofSize(2L * spec.writes() * spec.clusterSize())
          .withClusterBits(Integer.numberOfTrailingZeros(spec.clusterSize()))
          .withExtendedL2(spec.extendedL2());
    }

    private void create(Path file, Qcow2CreateOptions options) throws IOException {
      try (FileStorage storage = FileStorage.create(file, LockMode.WRITER)) {
        Qcow2Create.create(storage, options);
      }
    }

    private Chain open(Path file) throws IOException {
      return Chain.open(
          file,
          LayerFormat.QCOW2,
          ChainOptions.readWrite(OpenGate.confinedTo(List.of(LayerFiles.folderOf(file))))
              .withWrap(inner -> new CountingStorage(inner, counters)));
    }

    private void measure(Chain disk, Phase phase, int firstCluster) throws IOException {
      disk.flush();
      IoCounts before = counters.snapshot();
      byte[] block = new byte[spec.writeBytes()];
      for (int i = 0; i < spec.writes(); i++) {
        Arrays.fill(block, fill++);
        long at = (long) (firstCluster + i) * spec.clusterSize();
        disk.write(GuestOffset.of(at), ByteBuffer.wrap(block));
        if (flushEach) {
          disk.flush();
        }
      }
      if (!flushEach) {
        disk.flush();
      }
      long bytes = (long) spec.writes() * spec.writeBytes();
      GuestIo guest = new GuestIo(0, 0, spec.writes(), bytes, 0, flushEach ? spec.writes() : 1);
      rows.add(
          new IoProbeRow(
              kind,
              phase,
              flushEach,
              guest,
              GuestCounters.host(counters.snapshot().minus(before))));
    }
  }
}
