// SPDX-License-Identifier: Apache-2.0
package io.varve.image.chain.side;

import io.varve.fuzz.Checksums;
import io.varve.fuzz.FuzzTarget;
import io.varve.fuzz.Layers;
import io.varve.fuzz.Sandbox;
import io.varve.fuzz.Seed;
import io.varve.fuzz.SparseFiles;
import io.varve.fuzz.Trial;
import io.varve.image.BackingReference;
import io.varve.image.Below;
import io.varve.image.GuestOffset;
import io.varve.image.LayerFormat;
import io.varve.image.chain.Chain;
import io.varve.image.chain.ChainOptions;
import io.varve.image.chain.OpenGate;
import io.varve.image.qcow2.Qcow2Create;
import io.varve.image.qcow2.Qcow2CreateOptions;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.qcow2.Qcow2Options;
import io.varve.image.qcow2.format.VarveIdentity;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import io.varve.image.storage.Storage;
import io.varve.image.storage.internal.MemoryStorage;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;

/// The records and the pages of a chain index, as [SparseFiles]. A chain is read through them, and
/// then a writer extends and compacts them.
public final class ChainIndexTarget implements FuzzTarget {
  private static final UUID FAMILY = new UUID(1, 1);
  private static final int LAYERS = 5;
  private static final int MAX_FILE = 1 << 16;

  private final Path layers;
  private final Path index;
  private final FamilyMap family;
  private final ChainOptions options;
  private final Map<UUID, FileBinding> bindings = new HashMap<>();

  public ChainIndexTarget(Sandbox sandbox) throws IOException {
    layers = sandbox.directory("layers");
    index = sandbox.directory("index");
    family = new FamilyMap(index, FAMILY, layers);
    options = ChainOptions.readOnly(OpenGate.confinedTo(List.of(layers))).withFrozenSource(family);
    for (int i = 0; i < LAYERS; i++) {
      create(i);
      try (LayerFolder folder = LayerFolder.open(layers)) {
        bindings.put(id(i), OpenedLayer.bind(folder, id(i)));
      }
    }
  }

  private static UUID id(int layer) {
    return new UUID(2, layer);
  }

  private Path file(int layer) {
    return layers.resolve(LayerFolder.name(id(layer)));
  }

  private void create(int number) throws IOException {
    UUID parent = number == 0 ? null : id(number - 1);
    VarveIdentity identity = VarveIdentity.active(id(number), parent, FAMILY, "disk", number);
    Qcow2CreateOptions create =
        Qcow2CreateOptions.ofSize(16 << 20)
            .withClusterBits(14)
            .withExtendedL2(true)
            .withIdentity(identity)
            .withBacking(
                parent == null ? null : new BackingReference(LayerFolder.name(parent), "qcow2"));
    FileStorage file = FileStorage.create(file(number), LockMode.WRITER);
    Qcow2Create.create(file, create);
    try (Qcow2Layer layer = Qcow2Layer.open(file, Qcow2Options.readWrite())) {
      Layers.mark(layer, 1024L * number);
      layer.write(
          GuestOffset.of((3L << 20) * number + 32768), ByteBuffer.allocate(32768), Below.NOTHING);
      layer.setIdentity(identity.asSnapshot("s" + number, new UUID(3, number), number + 1L));
    }
  }

  @Override
  public List<Seed> seeds() throws IOException {
    Sandbox.empty(index);
    try (FamilyMapWriter writer = FamilyMapWriter.open(family, () -> FAMILY)) {
      for (int i = 0; i < LAYERS - 1; i++) {
        writer.keep(id(i), Long.MAX_VALUE);
      }
      Seed plain = Seed.valid("chain", stored());
      writer.keep(id(LAYERS - 1), Long.MAX_VALUE);
      writer.gone(id(LAYERS - 1));
      writer.merged(List.of(id(0)), id(1));
      return List.of(plain, Seed.valid("merged", stored()));
    }
  }

  private byte[] stored() throws IOException {
    return SparseFiles.encode(
        Files.readAllBytes(index.resolve(family.recordsName())),
        Files.readAllBytes(index.resolve(family.pagesName(FAMILY))));
  }

  @Override
  public void run(byte[] input, Trial trial) throws IOException {
    List<MemoryStorage> files = SparseFiles.decode(input);
    byte[] records = content(files.get(0));
    byte[] pages = content(files.get(1));
    sealPages(ByteBuffer.wrap(pages));
    sealRecords(ByteBuffer.wrap(records), ByteBuffer.wrap(pages));
    store(records, pages);
    trial.attempt(() -> read(trial));
    store(records, pages);
    try (FamilyMapWriter writer = FamilyMapWriter.open(family, () -> new UUID(-1, 1))) {
      writer.covers(id(LAYERS - 2));
      writer.keep(id(LAYERS - 1), 16);
      writer.merged(List.of(id(2)), id(3));
      writer.collect();
    }
  }

  private static byte[] content(Storage file) throws IOException {
    byte[] bytes = new byte[Math.clamp(file.size(), BlockFile.BLOCK, MAX_FILE)];
    file.read(0, ByteBuffer.wrap(bytes));
    return bytes;
  }

  private void store(byte[] records, byte[] pages) throws IOException {
    Sandbox.empty(index);
    Files.write(index.resolve(family.recordsName()), records);
    Files.write(index.resolve(family.pagesName(FAMILY)), pages);
  }

  private void read(Trial trial) throws IOException {
    try (Chain chain = Chain.open(file(LAYERS - 1), LayerFormat.QCOW2, options)) {
      if (!chain.mapped()) {
        trial.refused("the index is not used");
      }
      for (long at = 0; at < chain.size(); at += 3 << 20) {
        chain.read(GuestOffset.of(at), ByteBuffer.allocate(48 << 10));
        chain.where(GuestOffset.of(at), chain.size() - at);
      }
    }
    if (!Files.exists(index.resolve(family.recordsName()))) {
      trial.refused("the index is damaged");
    }
  }

  /// A block only refers to earlier ones, so one pass repairs all checksums.
  private static void sealPages(ByteBuffer pages) {
    Checksums.seal(pages, 0, BlockFile.BLOCK - 4);
    for (int at = BlockFile.BLOCK; at + Long.BYTES <= pages.limit(); at += Long.BYTES) {
      sealWord(pages, at, pages);
    }
  }

  private static void sealWord(ByteBuffer bytes, int at, ByteBuffer pages) {
    long word = bytes.getLong(at);
    long block = SideWord.block(word) * BlockFile.BLOCK;
    if (SideWord.isReference(word) && block + BlockFile.BLOCK <= pages.limit()) {
      bytes.putInt(at + 4, Checksums.of(pages, (int) block, BlockFile.BLOCK));
    }
  }

  /// Also binds each record to the current file of its layer, whose inode differs between runs.
  private void sealRecords(ByteBuffer records, ByteBuffer pages) {
    int size = LayerRecord.BYTES;
    Checksums.seal(records, 0, size - 4);
    for (int at = size; at + size <= records.limit(); at += size) {
      bindings
          .getOrDefault(LayerRecord.decode(records, at).layer(), FileBinding.NONE)
          .encode(records, at + 48);
      sealWord(records, at + 32, pages);
      int crc = Checksums.of(records, at, size - 4);
      records.putInt(at + size - 4, crc ^ FAMILY.hashCode() ^ (at / size - 1));
    }
  }
}
