// SPDX-License-Identifier: Apache-2.0
package io.varve.fuzz;

import io.varve.image.Below;
import io.varve.image.qcow2.DirtyBitmaps;
import io.varve.image.qcow2.InternalSnapshot;
import io.varve.image.qcow2.Qcow2Create;
import io.varve.image.qcow2.Qcow2CreateOptions;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.qcow2.Qcow2Options;
import io.varve.image.qcow2.RedoLogs;
import io.varve.image.qcow2.SnapshotRequest;
import io.varve.image.qcow2.bitmap.BitmapState;
import io.varve.image.qcow2.check.CheckProgress;
import io.varve.image.qcow2.check.Qcow2Check;
import io.varve.image.qcow2.check.RepairMode;
import io.varve.image.qcow2.format.VarveIdentity;
import io.varve.image.storage.internal.MemoryStorage;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;

/// A qcow2 image and its external data file, as [SparseFiles].
final class Qcow2Target implements FuzzTarget {
  private static final int MAX_ITEMS = 3;

  private final QemuImages qemu;
  private final RedoLogs logs;

  Qcow2Target(Sandbox sandbox) throws IOException {
    qemu = QemuImages.in(sandbox);
    logs = new RedoLogs(sandbox.directory("logs"), "host", "boot", 16);
  }

  @Override
  public List<Seed> seeds() throws IOException {
    List<Seed> seeds = new ArrayList<>();
    seeds.add(seed("version-2", qemu.written("qcow2", "compat=0.10,cluster_size=512")));
    seeds.add(seed("subclusters", qemu.written("qcow2", "extended_l2=on,cluster_size=16k")));
    seeds.add(seed("deflate", qemu.compressed("qcow2", "cluster_size=4k")));
    seeds.add(seed("zstd", qemu.compressed("qcow2", "cluster_size=4k,compression_type=zstd")));
    byte[] image = qemu.written("qcow2", "cluster_size=1k,data_file=data");
    seeds.add(Seed.valid("data-file", SparseFiles.encode(image, qemu.read("data"))));

    qemu.img("create -f qcow2 -o cluster_size=1k,refcount_bits=8 -b data -F raw image 1M");
    qemu.img("bitmap --add -g 512 image changes");
    qemu.img("snapshot -c first image");
    seeds.add(seed("overlay", qemu.read("image")));

    Qcow2CreateOptions small = Qcow2CreateOptions.ofSize(1 << 20).withClusterBits(9);
    VarveIdentity identity = VarveIdentity.active(new UUID(1, 1), null, new UUID(2, 2), "disk", 0);
    seeds.add(seed("snapshots", withSnapshots(small.withLazyRefcounts(true))));
    seeds.add(seed("identity", withSnapshots(small.withClusterBits(12).withIdentity(identity))));
    seeds.add(seed("wide-counts", withSnapshots(small.withRefcountOrder(6))));
    return seeds;
  }

  private static Seed seed(String name, byte[] image) {
    return Seed.valid(name, SparseFiles.encode(image));
  }

  private static byte[] withSnapshots(Qcow2CreateOptions options) throws IOException {
    MemoryStorage file = SparseFiles.empty("image");
    Qcow2Create.create(file, options);
    try (Qcow2Layer layer = Qcow2Layer.open(file.reopen(false), Qcow2Options.readWrite())) {
      layer.bitmaps().add("changes", 512, true);
      layer.bitmaps().add("disabled", 4096, false);
      Layers.mark(layer, 0);
      layer.snapshots().create("first", Instant.EPOCH);
      Layers.mark(layer, 70_000);
      layer.vmState().write(0, ByteBuffer.wrap(new byte[] {1}));
      layer.snapshots().take(SnapshotRequest.ofDisk("second", Instant.EPOCH).withVmState(1, 1));
      Layers.mark(layer, 1);
    }
    return file.toByteArray();
  }

  @Override
  public void run(byte[] input, Trial trial) throws IOException {
    List<MemoryStorage> files = SparseFiles.decode(input);
    MemoryStorage image = files.getFirst();
    Qcow2Options options =
        Qcow2Options.readOnly()
            .withRedoLogs(logs)
            .withDataFile((_, writable) -> files.get(1).reopen(!writable));
    trial.attempt(() -> read(image, options, trial));
    trial.attempt(() -> Qcow2Check.check(image.reopen(true), CheckProgress.NONE));
    trial.attempt(() -> change(image.copy("changed"), options.withWritable(true), trial));
    Qcow2Check.repair(image, RepairMode.ALL, CheckProgress.NONE);
  }

  private static void read(MemoryStorage image, Qcow2Options options, Trial trial)
      throws IOException {
    try (Qcow2Layer layer = Qcow2Layer.open(image.reopen(true), options)) {
      trial.attempt(layer::info);
      trial.attempt(layer::identity);
      trial.attempt(layer::usage);
      trial.attempt(layer::seemsPreallocated);
      trial.attempt(() -> Layers.read(layer));
      trial.attempt(() -> readBitmaps(layer.bitmaps(), layer.size()));
      List<InternalSnapshot> snapshots = layer.snapshots().list();
      for (InternalSnapshot snapshot : snapshots.stream().limit(MAX_ITEMS).toList()) {
        trial.attempt(() -> layer.snapshots().usage(snapshot));
        trial.attempt(() -> Layers.read(layer.snapshots().view(snapshot)));
        trial.attempt(() -> layer.snapshots().freedByDeleting(List.of(snapshot)));
      }
    }
  }

  private static void readBitmaps(DirtyBitmaps bitmaps, long size) throws IOException {
    for (BitmapState bitmap : bitmaps.list().stream().limit(MAX_ITEMS).toList()) {
      DirtyBitmaps.DirtyRange range = size == 0 ? null : bitmaps.next(bitmap.name(), 0);
      if (range != null && range.end() < size) {
        bitmaps.next(bitmap.name(), range.end());
      }
    }
  }

  private static void change(MemoryStorage image, Qcow2Options options, Trial trial)
      throws IOException {
    try (Qcow2Layer layer = Qcow2Layer.open(image, options)) {
      trial.attempt(() -> Layers.write(layer));
      // An image with bitmaps refuses to apply a snapshot.
      for (BitmapState bitmap : layer.bitmaps().list().stream().limit(MAX_ITEMS).toList()) {
        trial.attempt(() -> layer.bitmaps().remove(bitmap.name()));
      }
      if (!layer.snapshots().list().isEmpty()) {
        trial.attempt(() -> layer.snapshots().create("new", Instant.EPOCH));
        trial.attempt(() -> layer.snapshots().applyAt(0));
        trial.attempt(() -> layer.snapshots().deleteAt(0));
      }
      if (layer.snapshots().list().isEmpty() && layer.size() < 1L << 30) {
        trial.attempt(() -> layer.resize(layer.size() + (1 << 20), Below.NOTHING));
        trial.attempt(() -> layer.resize(512, Below.NOTHING));
      }
    }
  }
}
