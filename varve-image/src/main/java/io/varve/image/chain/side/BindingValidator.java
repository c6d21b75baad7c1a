// SPDX-License-Identifier: Apache-2.0
package io.varve.image.chain.side;

import io.varve.ffi.FileLook;
import io.varve.ffi.Folder;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.ForkJoinPool;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLongArray;

/// Validates each file of a chain against its record, without allocating per file. This dominates
/// the time to open a long chain.
///
/// A helper thread shares the work for long chains. Each thread opens the directory itself, to
/// avoid contention on the kernel's reference count. The caller never waits for the helper, and
/// instead repeats any batch that it has not finished.
///
/// **Threads.** [#begin] and [#device] are called once each, in this order.
final class BindingValidator {
  private static final byte[] DIGITS = "0123456789abcdef".getBytes(StandardCharsets.US_ASCII);

  /// The number of files in a batch.
  private static final int PIECE = 32;

  /// The minimum number of files that justifies a helper thread.
  private static final int MANY = 8 * PIECE;

  /// The result of a batch with a mismatched file, or with files on different devices.
  static final long WRONG = -1;

  private final List<LayerRecord> layers;
  private final AtomicInteger next = new AtomicInteger();

  /// Each batch's device number or WRONG; 0 until it is finished.
  private final AtomicLongArray devices;

  BindingValidator(List<LayerRecord> layers) {
    this.layers = layers;
    this.devices = new AtomicLongArray(Math.ceilDiv(layers.size(), PIECE));
  }

  /// Starts the helper in the background.
  ///
  /// @param path the layers' directory
  BindingValidator begin(Path path) {
    if (layers.size() >= MANY && ForkJoinPool.getCommonPoolParallelism() > 0) {
      ForkJoinPool.commonPool().execute(() -> help(path));
    }
    return this;
  }

  /// Returns the layers' common device number, or -1 if a file does not match its record.
  long device(Folder folder) throws IOException {
    FileLook status = new FileLook();
    take(folder, status);
    long device = devices.get(0);
    for (int piece = 0; piece < devices.length(); piece++) {
      long found = devices.get(piece);
      found = found == 0 ? checkBatch(piece, folder, status) : found;
      if (found == WRONG || (device != found && device != 0)) {
        return WRONG;
      }
      device = found;
    }
    return device;
  }

  private void help(Path path) {
    try (Folder own = Folder.open(path)) {
      take(own, new FileLook());
    } catch (IOException _) {
      // The calling thread repeats the work, and reports the error.
    }
  }

  /// Checks unclaimed batches until none is left or one fails.
  private void take(Folder folder, FileLook status) throws IOException {
    for (int piece = next.getAndIncrement();
        piece < devices.length();
        piece = next.getAndIncrement()) {
      long found = checkBatch(piece, folder, status);
      devices.set(piece, found);
      if (found == WRONG) {
        next.set(devices.length());
      }
    }
  }

  private long checkBatch(int piece, Folder folder, FileLook status) throws IOException {
    byte[] name = LayerFolder.name(layers.getFirst().layer()).getBytes(StandardCharsets.US_ASCII);
    int end = Math.min(layers.size(), (piece + 1) * PIECE);
    long device = WRONG;
    for (int i = piece * PIECE; i < end; i++) {
      LayerRecord each = layers.get(i);
      digits(each.layer(), name);
      if (!folder.look(name, status)
          || !each.binding().fits(status)
          || (device != status.device() && device != WRONG)) {
        return WRONG;
      }
      device = status.device();
    }
    return device;
  }

  /// Writes a layer ID into a file name, in the format of [LayerFolder#name].
  private static void digits(UUID layer, byte[] into) {
    int at = 0;
    for (int digit = 0; digit < 32; digit++) {
      if (digit == 8 || digit == 12 || digit == 16 || digit == 20) {
        at++;
      }
      long half = digit < 16 ? layer.getMostSignificantBits() : layer.getLeastSignificantBits();
      into[at++] = DIGITS[(int) (half >>> 60 - 4 * (digit & 15)) & 15];
    }
  }
}
