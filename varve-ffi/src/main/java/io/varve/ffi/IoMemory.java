// SPDX-License-Identifier: Apache-2.0
package io.varve.ffi;

import java.nio.ByteBuffer;

/// Native memory for what is read from files and written to them.
///
/// It starts at a page. A direct buffer of the JVM often starts 16 bytes behind one, which is slow
/// on some processors: the kernel copies with one instruction, `rep movsb`, and AMD's Zen runs that
/// piece by piece there. Reading 1 GiB from the page cache so took 0.5 s of processor time, to the
/// start of a page 0.1 s.
public final class IoMemory {
  /// The alignment of the buffers, in bytes.
  public static final int PAGE = 4096;

  private IoMemory() {}

  /// A zeroed direct buffer of `size` bytes, big-endian, freed by the collector.
  public static ByteBuffer allocate(int size) {
    ByteBuffer whole = ByteBuffer.allocateDirect(Math.addExact(size, PAGE - 1));
    int intoPage = whole.alignmentOffset(0, PAGE);
    return whole.slice(intoPage == 0 ? 0 : PAGE - intoPage, size);
  }
}
