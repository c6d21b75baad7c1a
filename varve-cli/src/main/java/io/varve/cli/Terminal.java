// SPDX-License-Identifier: Apache-2.0
package io.varve.cli;

import io.varve.cli.text.ClosedOutputException;
import io.varve.image.words.TextStream;
import java.io.BufferedOutputStream;
import java.io.FileDescriptor;
import java.io.FileInputStream;
import java.io.FileOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.io.PrintStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.InstantSource;
import java.util.Locale;
import java.util.Map;

/// The standard streams, environment and clock of a command.
///
/// Text is written as UTF-8 in every locale, with control characters escaped: `println` prints
/// exactly one line, `print` also passes newlines, and `write` passes bytes unchanged. A failed
/// write to standard output throws [ClosedOutputException]. Only [#err()] is thread-safe.
public final class Terminal {
  /// Which of the three streams are connected to a terminal.
  ///
  /// @param in standard input
  /// @param out standard output
  /// @param err standard error
  public record Tty(boolean in, boolean out, boolean err) {
    public static final Tty NONE = new Tty(false, false, false);
  }

  private static final int DEFAULT_WIDTH = 80;

  private final InputStream in;
  private final PrintStream out;
  private final PrintStream err;
  private final Tty tty;
  private final Map<String, String> environment;
  private final InstantSource clock;

  /// True if standard output is that of this process.
  private boolean system;

  /// Uses the system clock.
  ///
  /// @param environment the variables, as [System#getenv()] gives them
  public Terminal(
      InputStream in,
      OutputStream out,
      OutputStream err,
      Tty tty,
      Map<String, String> environment) {
    this(in, out, err, tty, environment, InstantSource.system());
  }

  /// @param clock the source of the current time
  public Terminal(
      InputStream in,
      OutputStream out,
      OutputStream err,
      Tty tty,
      Map<String, String> environment,
      InstantSource clock) {
    this.clock = clock;
    this.in = in;
    this.out = text(new CheckedOutput(out), false);
    this.err = text(err, true);
    this.tty = tty;
    this.environment = Map.copyOf(environment);
  }

  /// The terminal of this process.
  public static Terminal system() {
    Terminal terminal =
        new Terminal(
            new FileInputStream(FileDescriptor.in),
            new FileOutputStream(FileDescriptor.out),
            new FileOutputStream(FileDescriptor.err),
            new Tty(isTty(0), isTty(1), isTty(2)),
            System.getenv());
    terminal.system = true;
    return terminal;
  }

  /// If standard output is redirected to a regular file, leaves only its owner access to it.
  public void makeOutputPrivate() throws IOException {
    Path file = Path.of("/proc/self/fd/1");
    if (system && Files.isRegularFile(file)) {
      int mode = (int) Files.getAttribute(file, "unix:mode");
      if ((mode & 077) != 0) {
        Files.setAttribute(file, "unix:mode", mode & 0700);
      }
    }
  }

  private static PrintStream text(OutputStream to, boolean autoFlush) {
    return new TextStream(autoFlush ? to : new BufferedOutputStream(to, 1 << 16), autoFlush);
  }

  /// Detects a terminal by its name in /dev, which avoids a native call and the console classes.
  private static boolean isTty(int descriptor) {
    try {
      String target = Files.readSymbolicLink(Path.of("/proc/self/fd/" + descriptor)).toString();
      return target.startsWith("/dev/pts/")
          || target.startsWith("/dev/tty")
          || target.equals("/dev/console");
    } catch (IOException | UnsupportedOperationException _) {
      // The safe answer: no styles, and confirmations are refused.
      return false;
    }
  }

  public InputStream in() {
    return in;
  }

  /// Buffered; [#flush()] empties it.
  public PrintStream out() {
    return out;
  }

  public PrintStream err() {
    return err;
  }

  public Tty tty() {
    return tty;
  }

  public InstantSource clock() {
    return clock;
  }

  /// All environment variables.
  public Map<String, String> environment() {
    return environment;
  }

  /// An environment variable, or the empty string.
  public String variable(String name) {
    return environment.getOrDefault(name, "");
  }

  /// True if the locale uses UTF-8, so that box characters can be drawn. The launcher saves the
  /// user's locale in VARVE_LOCALE if the JVM needs another one to decode file names.
  public boolean unicode() {
    for (String name : new String[] {"VARVE_LOCALE", "LC_ALL", "LC_CTYPE", "LANG"}) {
      String value = variable(name).toUpperCase(Locale.ROOT);
      if (!value.isEmpty()) {
        return value.contains("UTF-8") || value.contains("UTF8");
      }
    }
    return false;
  }

  /// True if bold and colours may be used: standard output is a terminal, and NO_COLOR is unset.
  public boolean styled() {
    return tty.out && colourful();
  }

  /// As [#styled()], for standard error.
  public boolean errorsStyled() {
    return tty.err && colourful();
  }

  private boolean colourful() {
    return variable("NO_COLOR").isEmpty() && !variable("TERM").equals("dumb");
  }

  /// The width of a line of output; unlimited for pipes and files.
  public int width() {
    return tty.out ? columns() : Integer.MAX_VALUE;
  }

  /// The width of the terminal.
  public int columns() {
    try {
      return Math.clamp(Integer.parseInt(variable("COLUMNS")), 60, 200);
    } catch (NumberFormatException _) {
      return DEFAULT_WIDTH;
    }
  }

  public void flush() {
    out.flush();
    err.flush();
  }

  /// PrintStream swallows errors: a full disk behind `>` would pass for success.
  private static final class CheckedOutput extends OutputStream {
    private final OutputStream to;

    CheckedOutput(OutputStream to) {
      this.to = to;
    }

    @Override
    public void write(int b) {
      write(new byte[] {(byte) b}, 0, 1);
    }

    @Override
    public void write(byte[] bytes, int offset, int length) {
      try {
        to.write(bytes, offset, length);
      } catch (IOException e) {
        throw new ClosedOutputException(e);
      }
    }

    @Override
    public void flush() {
      try {
        to.flush();
      } catch (IOException e) {
        throw new ClosedOutputException(e);
      }
    }
  }
}
