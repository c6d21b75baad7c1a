// SPDX-License-Identifier: Apache-2.0
package io.varve.nbd;

import io.varve.image.device.AsyncIo;
import io.varve.image.device.Attempt;
import io.varve.image.device.BlockIo;
import io.varve.image.device.RequestGate;
import io.varve.image.device.RequestQueue;
import io.varve.image.device.StallDetector;
import io.varve.nbd.part.DeviceExport;
import java.io.IOException;
import java.nio.ByteBuffer;
import org.jspecify.annotations.Nullable;

/// Adapts one connection's export to a [RequestQueue]. Each request has one buffer.
///
/// Only an export of a block device can tell whether a request would block. Any other export is
/// called in the connection's thread until its calls turn out to be slow.
final class ExportIo implements BlockIo {
  /// More than a read from memory takes, and less than one from any disk.
  private static final long READ_STALL_NANOS = 40_000;

  private final Export export;
  private final @Nullable BlockIo device;
  private final RequestGate gate;
  private final StallDetector readStalls = new StallDetector(READ_STALL_NANOS);

  ExportIo(Export export, Gates.Gate gate) {
    this.export = export;
    this.device = deviceOf(export);
    this.gate = gate.requests();
  }

  private static @Nullable BlockIo deviceOf(Export export) {
    return switch (export) {
      case DeviceExport plain -> plain.device();
      case ChainExport chain -> deviceOf(chain.deviceExport());
      case SharedExport shared -> deviceOf(shared.inner());
      default -> null;
    };
  }

  /// Runs a request unless the export is on hold.
  void gated(RequestQueue.Task request) throws IOException {
    gate.enter();
    try {
      request.run();
    } finally {
      gate.leave();
    }
  }

  @Override
  public void read(long offset, ByteBuffer... targets) throws IOException {
    gated(() -> export.read(offset, targets[0]));
  }

  @Override
  public void write(long offset, ByteBuffer... sources) throws IOException {
    gated(() -> export.write(offset, sources[0]));
  }

  @Override
  public Attempt tryRead(long offset, ByteBuffer[] targets, AsyncIo async) throws IOException {
    gate.enter();
    try {
      if (device != null) {
        return device.tryRead(offset, targets, async);
      }
      long start = System.nanoTime();
      if (readStalls.isBackingOff(start)) {
        return Attempt.WOULD_BLOCK;
      }
      int length = targets[0].remaining();
      export.read(offset, targets[0]);
      readStalls.record(start, System.nanoTime(), length);
      return Attempt.DONE;
    } finally {
      gate.leave();
    }
  }

  @Override
  public Attempt tryWrite(long offset, ByteBuffer[] sources, AsyncIo async) throws IOException {
    return gate.tryWrite(
        () -> {
          if (device != null) {
            return device.tryWrite(offset, sources, async);
          }
          export.write(offset, sources[0]);
          return Attempt.DONE;
        },
        async);
  }
}
