// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.text;

import io.varve.image.words.TerminalText;
import io.varve.ops.ByteSize;
import java.io.PrintStream;
import java.time.Duration;

/// One line on standard error that is written over as work proceeds: `importing shop 42% 1.2 GiB of
/// 2.9 GiB 410 MiB/s about 4 s left`. Any thread may report. Nothing is written in the first
/// moments, so that short work stays silent.
public final class ProgressLine implements AutoCloseable {
  private static final long SILENT_NANOS = 400_000_000;
  private static final long BETWEEN_NANOS = 100_000_000;

  private final PrintStream to;
  private final String label;
  private final int columns;
  private final long startNanos = System.nanoTime();
  private long shownNanos = startNanos + SILENT_NANOS - BETWEEN_NANOS;
  private int shownWidth;

  /// The report from which the rate is measured. Work may resume, or start again from zero.
  private long firstNanos;

  private long firstDone;
  private long lastDone = Long.MAX_VALUE;
  private boolean closed;

  /// @param columns of the terminal; a line that went on below could not be written over
  public ProgressLine(PrintStream to, String label, int columns) {
    this.to = to;
    this.label = TerminalText.escape(label);
    this.columns = columns;
  }

  /// A line for work that nobody can measure: it tells the time that it takes, until it is closed.
  public static ProgressLine ofTime(PrintStream to, String label, int columns) {
    ProgressLine line = new ProgressLine(to, label, columns);
    Thread.ofVirtual().start(line::tellTime);
    return line;
  }

  private void tellTime() {
    try {
      while (true) {
        Thread.sleep(1000);
        synchronized (this) {
          if (closed) {
            return;
          }
          print("  " + Elapsed.human(Duration.ofNanos(System.nanoTime() - startNanos)));
        }
      }
    } catch (InterruptedException _) {
      Thread.currentThread().interrupt();
    }
  }

  /// Tells how far the work is.
  ///
  /// @param total bytes to do in all, 0 if unknown
  public synchronized void show(long done, long total) {
    long now = System.nanoTime();
    if (done < lastDone) {
      firstNanos = now;
      firstDone = done;
    }
    lastDone = done;
    if (now - shownNanos < BETWEEN_NANOS) {
      return;
    }
    shownNanos = now;
    print(figures(done, total, done - firstDone, Duration.ofNanos(now - firstNanos)));
  }

  private void print(String figures) {
    // The last column stays free: some terminals begin a new line behind it.
    String line = Words.cut(label, columns - 1 - figures.length()) + figures;
    int width = Words.width(line);
    to.write('\r');
    to.print(line + " ".repeat(Math.max(0, shownWidth - width)));
    to.flush();
    shownWidth = width;
  }

  /// @param recent the bytes that were done during `elapsed`
  static String figures(long done, long total, long recent, Duration elapsed) {
    double seconds = Math.max(elapsed.toNanos() / 1e9, 1e-3);
    double rate = recent / seconds;
    String speed = "  " + ByteSize.human((long) rate) + "/s";
    if (total <= 0) {
      return "  " + ByteSize.human(done) + speed;
    }
    String left =
        recent == 0 || done >= total
            ? ""
            : "  about "
                + Elapsed.human(Duration.ofSeconds((long) Math.ceil((total - done) / rate)))
                + " left";
    return "  %3d%%  %s of %s%s%s"
        .formatted(percent(done, total), ByteSize.human(done), ByteSize.human(total), speed, left);
  }

  /// 100 only when all is done.
  private static int percent(long done, long total) {
    return done >= total ? 100 : (int) Math.min(99, 100.0 * done / total);
  }

  /// Wipes the line.
  @Override
  public synchronized void close() {
    closed = true;
    if (shownWidth > 0) {
      to.write('\r');
      to.print(" ".repeat(shownWidth));
      to.write('\r');
      to.flush();
      shownWidth = 0;
    }
  }
}
