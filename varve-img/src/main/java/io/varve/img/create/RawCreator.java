// SPDX-License-Identifier: Apache-2.0
package io.varve.img.create;

import io.varve.image.storage.FileAccess;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import io.varve.image.storage.NoSpaceException;
import io.varve.image.storage.Storage;
import io.varve.img.ImgException;
import io.varve.img.open.Failures;
import io.varve.img.open.FirstBlock;
import io.varve.img.open.Images;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.AccessDeniedException;
import java.nio.file.FileSystemException;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import org.jspecify.annotations.Nullable;

/// Makes a raw image: a file of that length.
final class RawCreator {
  private static final int SECTOR = 512;

  private static final int PIECE = 1 << 20;

  private RawCreator() {}

  static void create(Images images, String name, CreateOptions options)
      throws ImgException, IOException {
    long given = options.number("size", 0);
    String mode = options.get("preallocation");
    requireMode(mode);
    try (FileStorage file = ImageCreator.emptyFile(images, name, LockMode.REMAKER)) {
      // Behind the last whole sector nothing can be addressed.
      if (given > Long.MAX_VALUE - SECTOR + 1) {
        throw new ImgException("Could not resize file: Invalid argument");
      }
      long size = (given + SECTOR - 1) / SECTOR * SECTOR;
      if (file.capabilities().fixedSize()) {
        takeDevice(file, size, mode);
        return;
      }
      switch (mode == null ? "off" : mode) {
        case "off" -> empty(file, size);
        case "falloc" -> {
          requirePossible(file, size);
          filled("preallocate new data", () -> file.reserve(0, size));
          FirstBlock.write(file, size);
        }
        case "full" -> {
          resize(file, size);
          filled("write zeros for preallocation", () -> full(file, size));
        }
        case "metadata" -> throw new ImgException("Unsupported preallocation mode: metadata");
        default -> empty(file, size);
      }
      file.flush();
    }
  }

  /// Makes a raw image of a device, which must be there.
  static void createOnDevice(Images images, String name, CreateOptions options)
      throws ImgException, IOException {
    String known =
        "Protocol driver 'host_device' does not support creating new images, so an existing image"
            + " must be selected as the target; however, opening the given target as an existing"
            + " image failed: ";
    Path path = images.console().resolve(name);
    try (FileStorage file = FileStorage.open(path, FileAccess.READ_WRITE, LockMode.WRITER)) {
      if (!file.capabilities().fixedSize()) {
        throw new ImgException(
            known
                + "'host_device' driver requires '"
                + name
                + "' to be either a character or block device");
      }
      long size = Math.ceilDiv(options.number("size", 0), SECTOR) * SECTOR;
      takeDevice(file, size, options.get("preallocation"));
    } catch (NoSuchFileException | AccessDeniedException e) {
      throw new ImgException(known + "Could not open '" + name + "': " + Failures.reason(e));
    }
  }

  /// A device is as large as it is, and what it holds stays, but for the first sector: what the
  /// image was before shall not be taken for what it is.
  private static void takeDevice(Storage device, long size, @Nullable String mode)
      throws ImgException, IOException {
    if (mode != null && !mode.equals("off")) {
      throw new ImgException("Unsupported preallocation mode '" + mode + "'");
    }
    if (size > device.size()) {
      throw new ImgException("Cannot grow device files");
    }
    device.write(0, ByteBuffer.allocate((int) Math.min(SECTOR, device.size())));
    device.flush();
  }

  private static void requireMode(@Nullable String mode) throws ImgException {
    if (mode != null
        && !mode.equals("off")
        && !mode.equals("falloc")
        && !mode.equals("full")
        && !mode.equals("metadata")) {
      throw new ImgException("invalid parameter value: " + mode);
    }
  }

  private static void empty(Storage file, long size) throws ImgException, IOException {
    resize(file, size);
    FirstBlock.write(file, size);
  }

  private static void requirePossible(Storage file, long size) throws ImgException, IOException {
    resize(file, size);
    file.truncate(0);
  }

  private interface Step {
    void run() throws IOException;
  }

  private static void filled(String what, Step step) throws ImgException {
    try {
      step.run();
    } catch (IOException e) {
      throw new ImgException("Could not " + what + ": " + Failures.reason(e));
    }
  }

  private static void full(Storage file, long size) throws IOException {
    ByteBuffer zeros = ByteBuffer.allocate((int) Math.min(PIECE, size));
    for (long at = 0; at < size; at += PIECE) {
      zeros.limit((int) Math.min(PIECE, size - at)).position(0);
      file.write(at, zeros);
    }
  }

  private static void resize(Storage file, long size) throws ImgException, IOException {
    try {
      file.truncate(size);
    } catch (NoSpaceException e) {
      throw e;
    } catch (FileSystemException e) {
      throw new ImgException("The image size is too large for file format 'raw'");
    }
  }
}
