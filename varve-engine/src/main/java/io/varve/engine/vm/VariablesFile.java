// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.vm;

import io.varve.image.Below;
import io.varve.image.GuestOffset;
import io.varve.image.UnsupportedImageException;
import io.varve.image.qcow2.Qcow2Create;
import io.varve.image.qcow2.Qcow2CreateOptions;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.qcow2.Qcow2Options;
import io.varve.image.storage.internal.MemoryStorage;
import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;

/// Converts UEFI variables between raw and qcow2 files. A snapshot has them in the format that the
/// VM had then, and its definition or host may need the other one now.
///
/// The files are untrusted. No file that an image names is ever opened.
public final class VariablesFile {
  private static final byte[] QCOW2_MAGIC = {'Q', 'F', 'I', (byte) 0xfb};

  /// The variables of an Arm guest have 64 MiB.
  private static final int LARGEST = 64 << 20;

  private VariablesFile() {}

  /// Judges by the contents, or by libvirt's naming rule if the file does not exist.
  public static boolean isQcow2(Path file) throws IOException {
    if (Files.notExists(file)) {
      return file.toString().endsWith(".qcow2");
    }
    try (InputStream in = Files.newInputStream(file)) {
      return Arrays.equals(in.readNBytes(QCOW2_MAGIC.length), QCOW2_MAGIC);
    }
  }

  /// The contents of `file` in this format.
  ///
  /// @throws io.varve.image.ImageException if it is a qcow2 image that is damaged, or that depends
  ///   on another file, which QEMU would open
  public static byte[] read(Path file, boolean qcow2) throws IOException {
    byte[] stored = Files.readAllBytes(file);
    if (!isQcow2(file)) {
      return qcow2 ? encode(file.toString(), stored) : stored;
    }
    byte[] flash = decode(file.toString(), stored);
    return qcow2 ? stored : flash;
  }

  /// The contents of `saved` in the format of `target`, which it is to replace. Other state files
  /// are returned as they are.
  public static byte[] readFor(Path saved, Path target) throws IOException {
    return read(saved, isQcow2(target));
  }

  /// True if the guest sees the same contents in both files.
  public static boolean isSame(Path one, Path other) throws IOException {
    return Files.mismatch(one, other) < 0
        || (isQcow2(one) != isQcow2(other) && Arrays.equals(read(one, false), read(other, false)));
  }

  private static byte[] decode(String name, byte[] image) throws IOException {
    try (Qcow2Layer layer =
        Qcow2Layer.open(MemoryStorage.holding(name, image), Qcow2Options.readOnly())) {
      if (layer.backing().isPresent() || layer.size() > LARGEST) {
        throw new UnsupportedImageException(
            name + ": UEFI variables must have no backing file, and at most 64 MiB");
      }
      ByteBuffer flash = ByteBuffer.allocate((int) layer.size());
      while (flash.hasRemaining()) {
        int at = flash.position();
        flash.position(at + (int) Math.abs(layer.readHeld(new GuestOffset(at), flash)));
      }
      return flash.array();
    }
  }

  /// Allocates every cluster. QEMU then writes in place, and a copy of the open file is complete.
  private static byte[] encode(String name, byte[] flash) throws IOException {
    MemoryStorage image = new MemoryStorage(name);
    Qcow2Create.create(image, Qcow2CreateOptions.ofSize(flash.length));
    try (Qcow2Layer layer = Qcow2Layer.open(image.reopen(false), Qcow2Options.readWrite())) {
      layer.write(new GuestOffset(0), ByteBuffer.wrap(flash), Below.NOTHING);
    }
    return image.toByteArray();
  }
}
