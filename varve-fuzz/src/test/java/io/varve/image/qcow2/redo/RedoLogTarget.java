// SPDX-License-Identifier: Apache-2.0
package io.varve.image.qcow2.redo;

import io.varve.fuzz.FuzzTarget;
import io.varve.fuzz.Layers;
import io.varve.fuzz.Sandbox;
import io.varve.fuzz.Seed;
import io.varve.fuzz.SparseFiles;
import io.varve.fuzz.Trial;
import io.varve.image.Below;
import io.varve.image.GuestOffset;
import io.varve.image.WritableLayer;
import io.varve.image.qcow2.Qcow2Create;
import io.varve.image.qcow2.Qcow2CreateOptions;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.qcow2.Qcow2Options;
import io.varve.image.qcow2.RedoLogs;
import io.varve.image.storage.Storage;
import io.varve.image.storage.internal.MemoryStorage;
import java.io.Closeable;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/// The redo log of a killed writer. The second of the [SparseFiles] selects the layer.
public final class RedoLogTarget implements FuzzTarget {
  private static final UUID DISK = new UUID(1, 2);
  private static final int CAPACITY = 16;
  private static final int PATH_AT = 80;

  private record Sample(MemoryStorage layer, Path file, byte[] log) {}

  private final Path directory;
  private final RedoLogs logs;
  private final List<Sample> samples = new ArrayList<>();

  public RedoLogTarget(Sandbox sandbox) throws IOException {
    directory = sandbox.directory("logs");
    logs = new RedoLogs(directory, "host", "boot", CAPACITY);
    Qcow2CreateOptions options = Qcow2CreateOptions.ofSize(64 << 20);
    samples.add(sample(options.withClusterBits(12)));
    samples.add(sample(options.withClusterBits(14).withExtendedL2(true)));
  }

  private Sample sample(Qcow2CreateOptions create) throws IOException {
    MemoryStorage file = SparseFiles.empty("layer");
    Qcow2Create.create(file, create);
    Qcow2Options options =
        Qcow2Options.readWrite().withRedoLogs(logs).withRedoLog(DISK, () -> new UUID(3, 4));
    try (Qcow2Layer layer = Qcow2Layer.open(file.reopen(false), options)) {
      Layers.mark(layer, 0);
      layer.snapshots().create("shared", Instant.EPOCH);
      Layers.mark(layer, 1 << 16);
      layer.flush();
      Layers.mark(layer, 1);
      layer.write(GuestOffset.of(40 << 20), ByteBuffer.allocate(40 << 10), Below.NOTHING);
      layer.zero(GuestOffset.of(1 << 16), 1 << 14, WritableLayer.ZeroMode.UNMAP, Below.NOTHING);
      try (Stream<Path> files = Files.list(directory)) {
        Path log = files.findFirst().orElseThrow();
        return new Sample(file.copy("layer"), log, Files.readAllBytes(log));
      }
    }
  }

  @Override
  public List<Seed> seeds() {
    return IntStream.range(0, samples.size())
        .mapToObj(i ->
            Seed.valid("layer-" + i, SparseFiles.encode(samples.get(i).log, new byte[] {(byte) i})))
        .toList();
  }

  @Override
  public void run(byte[] input, Trial trial) throws IOException {
    List<MemoryStorage> files = SparseFiles.decode(input);
    Sample sample = SparseFiles.choose(files.get(1), samples);
    seal(files.getFirst());
    SparseFiles.save(files.getFirst(), sample.file);
    Files.setPosixFilePermissions(sample.file, PosixFilePermissions.fromString("rw-------"));
    MemoryStorage image = sample.layer.copy("layer");
    Qcow2Options options = Qcow2Options.readOnly().withRedoLogs(logs);
    trial.attempt(() -> {
      try (Qcow2Layer layer = Qcow2Layer.open(image.reopen(true), options)) {
        layer.readHeld(GuestOffset.ZERO, ByteBuffer.allocate(512));
      }
    });
    trial.attempt(() -> logs.removeOrphans(_ -> true));
    try (Closeable _ = () -> logs.hasLostWrites(DISK);
        Qcow2Layer layer = Qcow2Layer.open(image, options.withWritable(true))) {
      if (layer.redoStatus().replayed() == 0) {
        trial.refused("nothing was replayed");
      }
      Layers.mark(layer, 1 << 20);
    }
  }

  /// Repairs the checksums of the records. The layer's path loses its slashes, because a log that
  /// only this user can write is trusted to name its layer.
  private static void seal(Storage file) throws IOException {
    int length = (int) Math.min(file.size(), RedoLog.position(2 * CAPACITY));
    ByteBuffer log = SparseFiles.read(file, 0, length);
    for (int at = PATH_AT; at < Math.min(length, RedoHeader.BYTES); at++) {
      log.put(at, log.get(at) == '/' ? (byte) '_' : log.get(at));
    }
    for (int at = RedoHeader.BYTES; at + RedoRecord.BYTES <= length; at += RedoRecord.BYTES) {
      new RedoRecord(
              log.getLong(at), log.getLong(at + 8), log.getLong(at + 16), log.getInt(at + 24))
          .write(log, at, log.getLong(16));
    }
    file.write(0, log);
  }
}
