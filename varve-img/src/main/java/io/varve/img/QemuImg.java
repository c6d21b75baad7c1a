// SPDX-License-Identifier: Apache-2.0
package io.varve.img;

import io.varve.img.command.Command;
import io.varve.img.command.Commands;
import io.varve.img.program.Programs;
import io.varve.img.text.HelpText;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;

/// The program `qemu-img`: finds the command and turns every failure into words and an exit code.
public final class QemuImg {
  private QemuImg() {}

  /// Runs one command and ends the process with its exit code. The property `varve.name` has the
  /// name that messages begin with.
  public static void main(String[] arguments) {
    int exit = run(Console.system(System.getProperty("varve.name", "qemu-img")), arguments);
    Programs.end(exit);
  }

  /// Runs one command and returns its exit code. Nothing is thrown.
  public static int run(Console console, String... arguments) {
    int exit =
        Programs.guarded(
            console,
            () -> {
              Programs.requireText(arguments);
              return dispatch(console, arguments);
            });
    console.finish();
    return exit;
  }

  private static int dispatch(Console console, String[] arguments)
      throws ImgException, IOException {
    int at = 0;
    while (at < arguments.length && arguments[at].startsWith("-")) {
      switch (arguments[at]) {
        case "-h", "--help", "--hel", "--he", "--h" -> {
          HelpText.print(console);
          return 0;
        }
        case "-V", "--version", "--versio", "--versi", "--vers", "--ver", "--ve", "--v" -> {
          HelpText.version(console);
          return 0;
        }
        default -> at = standardOption(console, arguments, at);
      }
    }
    if (at >= arguments.length) {
      throw usage(console, "Not enough arguments");
    }
    Command command = Commands.find(arguments[at]);
    if (command == null) {
      throw usage(console, "Command not found: " + arguments[at]);
    }
    List<String> rest = new ArrayList<>(arguments.length);
    for (int i = at + 1; i < arguments.length; i++) {
      rest.add(arguments[i]);
    }
    return command.run(console, rest);
  }

  /// Tracing is accepted and does nothing. Returns the place of the next argument.
  private static int standardOption(Console console, String[] arguments, int at)
      throws ImgException {
    String option = arguments[at];
    if (option.startsWith("--trace=") || (option.startsWith("-T") && option.length() > 2)) {
      return at + 1;
    }
    if (option.equals("-T") || option.equals("--trace")) {
      if (at + 1 == arguments.length) {
        throw usage(console, "missing argument for option '" + option + "'");
      }
      return at + 2;
    }
    throw usage(console, "unrecognized option '" + option + "'");
  }

  /// A wrong use of the program, with the line that says where help is.
  public static ImgException usage(Console console, String message) {
    return new ImgException(message)
        .withHint("Try '" + console.program() + " --help' for more information");
  }
}
