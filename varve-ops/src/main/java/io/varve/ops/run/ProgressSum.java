// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.run;

/// Adds up the progress of consecutive steps, each of which counts from zero. Not thread-safe.
final class ProgressSum {
  private static final String PULL = "pull ";

  private String phase = "";
  private long done;
  private long total;
  private long read;
  private long mirrored;

  /// True for the progress of a step that reads a VM's data.
  static boolean counts(String phase, long doneBytes, long totalBytes) {
    return (doneBytes > 0 || totalBytes > 0)
        && (phase.equals("backup") || phase.equals("send") || phase.startsWith(PULL));
  }

  void add(String step, long doneBytes, long totalBytes) {
    boolean continues = step.equals(phase) && totalBytes == total && doneBytes >= done;
    long added = continues ? doneBytes - done : doneBytes;
    read += added;
    mirrored += step.startsWith(PULL) ? added : 0;
    phase = step;
    done = doneBytes;
    total = totalBytes;
  }

  long unsettled() {
    return read;
  }

  /// What was read since the last call.
  long takeRead() {
    long bytes = read;
    read = 0;
    return bytes;
  }

  /// What was copied to mirrors since the last call.
  long takeMirrored() {
    long bytes = mirrored;
    mirrored = 0;
    return bytes;
  }
}
