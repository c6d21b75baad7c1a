// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.core;

import io.varve.engine.DiskAddress;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.internal.disk.core.DisksImpl;
import io.varve.engine.internal.disk.core.MakeDisk;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.FreeSpaceGuard;
import io.varve.engine.internal.store.pool.Overlays;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.model.CloneOutcome;
import io.varve.image.GuestOffset;
import io.varve.image.LayerFormat;
import io.varve.image.chain.Chain;
import io.varve.image.chain.ChainOptions;
import io.varve.image.qcow2.Qcow2Create;
import io.varve.image.sparse.SparseWriter;
import io.varve.image.storage.LockMode;
import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.AccessDeniedException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.attribute.BasicFileAttributes;
import java.util.Arrays;
import java.util.List;
import java.util.UUID;

/// Creates and recognizes the disks that cloud-init's NoCloud source reads.
public record SeedDisks(Context context, DisksImpl disks) {
  /// Larger disks have other data too, and are always cloned.
  private static final long MAX_SIZE = 64 << 20;

  private static final int ISO_DESCRIPTOR = 16 * 2048;
  private static final int HEADER = ISO_DESCRIPTOR + 2048;

  /// Creates a disk with this content atomically.
  CloneOutcome create(PoolDirectory poolDir, String name, UUID id, byte[] image)
      throws IOException {
    FreeSpaceGuard.requireForLayer(context, poolDir);
    MakeDisk.Plan plan = disks.makeDisk().plan(poolDir, name, false).withDisk(id);
    MakeDisk.Filler<Boolean> filler =
        (file, identity) -> {
          Qcow2Create.create(file, Overlays.shape(poolDir, image.length).withIdentity(identity));
          try (Chain chain = Chain.of(List.of(MakeDisk.openIn(file)))) {
            SparseWriter.write(chain, 0, ByteBuffer.wrap(image));
            chain.flush();
          }
          return true;
        };
    disks.operations().inPool(poolDir, plan.family(), () -> disks.makeDisk().make(plan, filler));
    return new CloneOutcome(
        disks.show(DiskAddress.disk(poolDir.row().name(), name)), "", false, 0, 0, 0);
  }

  /// Reads without a lock, because the VM may be running. Guests do not write to a seed.
  boolean isSeed(ResolvedDisk found) throws IOException {
    DiskRow disk = found.disk();
    if (disk.size() < HEADER || disk.size() > MAX_SIZE) {
      return false;
    }
    Path file = found.poolDir().file(Layers.active(context, disk));
    ChainOptions options =
        ChainOptions.readOnly(found.poolDir().gate())
            .withBaseLock(LockMode.FORCE_SHARE)
            .withMaxDepth(Layers.MAX_DEPTH)
            .withOpenLayers(Layers.MAX_DEPTH);
    ByteBuffer header = ByteBuffer.allocate(HEADER);
    try (Chain chain = Chain.open(file, LayerFormat.QCOW2, options)) {
      chain.read(GuestOffset.of(0), header);
    }
    return hasLabel(header.array());
  }

  /// The same for a raw image outside the pools, such as that of a CD-ROM.
  boolean isSeed(Path file) throws IOException {
    try {
      BasicFileAttributes attributes = Files.readAttributes(file, BasicFileAttributes.class);
      if (!attributes.isRegularFile() || attributes.size() > MAX_SIZE) {
        return false;
      }
      try (InputStream in = Files.newInputStream(file)) {
        return hasLabel(Arrays.copyOf(in.readNBytes(HEADER), HEADER));
      }
    } catch (AccessDeniedException | NoSuchFileException e) {
      context.warn("the clones keep " + file + ", which may be a cloud-init seed", Problems.of(e));
      return false;
    }
  }

  /// Checks the volume label of ISO 9660, FAT12 or FAT16, and FAT32.
  private static boolean hasLabel(byte[] header) {
    String text = new String(header, StandardCharsets.ISO_8859_1);
    return (text.startsWith("CD001", ISO_DESCRIPTOR + 1) && isLabel(text, ISO_DESCRIPTOR + 40))
        || (text.startsWith("FAT", 54) && isLabel(text, 43))
        || (text.startsWith("FAT32", 82) && isLabel(text, 71));
  }

  private static boolean isLabel(String header, int offset) {
    return header.substring(offset, offset + 11).matches("(?i)cidata[ \\x00]+");
  }
}
