// SPDX-License-Identifier: Apache-2.0
package io.varve.img.program;

import io.varve.img.Console;
import io.varve.img.ImgException;
import io.varve.img.filter.MismatchError;
import io.varve.img.open.Failures;
import io.varve.img.open.UnwrittenException;
import java.io.IOException;

/// Error reporting and exit for `qemu-img`, `qemu-io` and `qemu-nbd`.
public final class Programs {
  /// What Java reads in place of bytes that are not UTF-8.
  private static final char UNREADABLE = '\ufffd';

  /// The work of a program, without the reporting of its failures.
  public interface Run {
    int run() throws ImgException, IOException;
  }

  private Programs() {}

  /// Ends the process. All output is written, so no shutdown hook is needed.
  public static void end(int exit) {
    StartNotes.dropIfStale();
    Runtime.getRuntime().halt(exit);
  }

  /// Turns every failure into a message and an exit code.
  public static int guarded(Console console, Run run) {
    try {
      return run.run();
    } catch (ImgException e) {
      report(console, e);
      reportUnwritten(console, e);
      return e.exit();
    } catch (UnwrittenException e) {
      e.lines().forEach(console::error);
      return 0;
    } catch (IOException e) {
      console.error(Failures.words(e));
      reportUnwritten(console, e);
    } catch (MismatchError e) {
      console.line(String.valueOf(e.getMessage()));
    } catch (OutOfMemoryError e) {
      console.error("out of memory: " + e.getMessage());
    } catch (RuntimeException | StackOverflowError | LinkageError e) {
      console.error(internal(e));
    }
    return 1;
  }

  /// Java has replaced the bytes that are not UTF-8, so such an argument would name another file.
  public static void requireText(String... arguments) throws ImgException {
    for (String argument : arguments) {
      if (argument.indexOf(UNREADABLE) >= 0) {
        throw new ImgException(
            "'" + argument + "' is not valid UTF-8, as names must be for Varve: rename the file");
      }
    }
  }

  /// Prints an error with its hints.
  public static void report(Console console, ImgException e) {
    console.error(e.text());
    for (String message : e.messages()) {
      console.error(message);
    }
    for (String hint : e.hints()) {
      console.line(hint);
    }
  }

  /// Reports what could not be written when an image was closed because of `failure`.
  private static void reportUnwritten(Console console, Throwable failure) {
    for (Throwable each = failure; each != null; each = each.getCause()) {
      for (Throwable beside : each.getSuppressed()) {
        if (beside instanceof UnwrittenException unwritten) {
          unwritten.lines().forEach(console::error);
        }
      }
    }
  }

  /// Describes a bug in one line, with its location.
  private static String internal(Throwable e) {
    StackTraceElement[] stack = e.getStackTrace();
    String where = stack.length == 0 ? "" : " (" + stack[0] + ")";
    return "internal error: " + e + where;
  }
}
