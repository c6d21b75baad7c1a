// SPDX-License-Identifier: Apache-2.0
package io.varve.image.op.internal;

import io.varve.image.op.Progress;
import io.varve.image.threads.Throttle;
import org.jspecify.annotations.Nullable;

/// How to convert. Immutable: every `with…` method returns another value.
public final class ConvertOptions {
  /// Shortest run of zeros that is left out, unless stated otherwise; bytes.
  public static final int DEFAULT_SPARSE = 4096;

  /// The target has no backing file.
  public static final long NO_BASE = -1;

  private int sparse = DEFAULT_SPARSE;
  private boolean compressed;
  private boolean zeroed;
  private long baseSize = NO_BASE;
  private boolean inOrder = true;
  private boolean offload;
  private int threads = 2;
  private @Nullable Salvage salvage;
  private Throttle throttle = Throttle.NONE;
  private Progress progress = Progress.NONE;
  private boolean wholeCopy;

  private ConvertOptions() {}

  private ConvertOptions(ConvertOptions from) {
    sparse = from.sparse;
    compressed = from.compressed;
    zeroed = from.zeroed;
    baseSize = from.baseSize;
    inOrder = from.inOrder;
    offload = from.offload;
    threads = from.threads;
    salvage = from.salvage;
    throttle = from.throttle;
    progress = from.progress;
    wholeCopy = from.wholeCopy;
  }

  /// No compression, a sparse threshold of 4 KiB, two threads, and a target of unknown content.
  public static ConvertOptions defaults() {
    return new ConvertOptions();
  }

  /// Shortest run of zeros that is not written as data, bytes, a multiple of 512; 0 writes all.
  public int sparse() {
    return sparse;
  }

  public boolean compressed() {
    return compressed;
  }

  /// True if the whole target already reads as zeros, so that zeros need not be written.
  public boolean zeroed() {
    return zeroed;
  }

  /// The size of the target's backing file in bytes, or [#NO_BASE]. With a backing file, only the
  /// source's top layer is copied, so both backing files must have the same content.
  public long baseSize() {
    return baseSize;
  }

  public boolean overBase() {
    return baseSize != NO_BASE;
  }

  /// True if pieces are written in order, so that the file's layout follows that of the disk.
  public boolean inOrder() {
    return inOrder;
  }

  /// True to copy between raw files in the kernel, which disables zero detection.
  public boolean offload() {
    return offload;
  }

  public int threads() {
    return threads;
  }

  /// Is notified of unreadable sectors. If null, a read error fails the copy.
  public @Nullable Salvage salvage() {
    return salvage;
  }

  public Throttle throttle() {
    return throttle;
  }

  public Progress progress() {
    return progress;
  }

  /// True for a copy of one disk into an empty target. Progress is then reported as a guest offset
  /// rather than as bytes copied.
  boolean wholeCopy() {
    return wholeCopy;
  }

  public ConvertOptions withWholeCopy() {
    ConvertOptions next = new ConvertOptions(this);
    next.wholeCopy = true;
    return next;
  }

  public ConvertOptions withSparse(int bytes) {
    if (bytes < 0 || bytes % 512 != 0) {
      throw new IllegalArgumentException("not a multiple of 512: " + bytes);
    }
    ConvertOptions next = new ConvertOptions(this);
    next.sparse = bytes;
    return next;
  }

  public ConvertOptions withCompressed(boolean compress) {
    ConvertOptions next = new ConvertOptions(this);
    next.compressed = compress;
    return next;
  }

  public ConvertOptions withZeroed(boolean zero) {
    ConvertOptions next = new ConvertOptions(this);
    next.zeroed = zero;
    return next;
  }

  public ConvertOptions withBaseSize(long bytes) {
    ConvertOptions next = new ConvertOptions(this);
    next.baseSize = bytes;
    return next;
  }

  public ConvertOptions withInOrder(boolean ordered) {
    ConvertOptions next = new ConvertOptions(this);
    next.inOrder = ordered;
    return next;
  }

  public ConvertOptions withOffload(boolean inKernel) {
    ConvertOptions next = new ConvertOptions(this);
    next.offload = inKernel;
    return next;
  }

  public ConvertOptions withThreads(int count) {
    if (count < 1) {
      throw new IllegalArgumentException("threads: " + count);
    }
    ConvertOptions next = new ConvertOptions(this);
    next.threads = count;
    return next;
  }

  public ConvertOptions withSalvage(@Nullable Salvage listener) {
    ConvertOptions next = new ConvertOptions(this);
    next.salvage = listener;
    return next;
  }

  public ConvertOptions withThrottle(Throttle limit) {
    ConvertOptions next = new ConvertOptions(this);
    next.throttle = limit;
    return next;
  }

  public ConvertOptions withProgress(Progress listener) {
    ConvertOptions next = new ConvertOptions(this);
    next.progress = listener;
    return next;
  }
}
