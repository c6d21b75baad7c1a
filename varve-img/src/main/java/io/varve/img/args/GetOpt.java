// SPDX-License-Identifier: Apache-2.0
package io.varve.img.args;

import io.varve.img.Console;
import io.varve.img.ImgException;
import io.varve.img.QemuImg;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// Walks a command line as `getopt_long` does: options and operands may mix, `--` ends the options,
/// short options may share a dash, long ones may be shortened as long as they are unmistakable.
/// Errors are reported as `qemu-img` does, or [as the C library does][#withLibcErrors].
///
/// ```java
/// GetOpt options = new GetOpt(console, args, "hf:U", LongOption.value("output", OUTPUT));
/// for (int c = options.next(); c != GetOpt.END; c = options.next()) {
///   switch (c) {
///     case 'f' -> format = options.argument();
///     ...
///   }
/// }
/// List<String> operands = options.operands();
/// ```
public final class GetOpt {
  /// No option is left.
  public static final int END = -1;

  /// The option is invalid, and the error has been printed. Only [#withLibcErrors].
  public static final int BAD = '?';

  private final Console console;
  private final List<String> args;
  private final String shorts;
  private final LongOption[] longs;
  private final List<String> operands = new ArrayList<>();

  /// The prefix of the C library's messages; null for those of `qemu-img`.
  private @Nullable String program;

  private int next;
  private String cluster = "";
  private @Nullable String argument;

  /// @param shorts a letter for each short option, with a colon after those that take a value
  public GetOpt(Console console, List<String> args, String shorts, LongOption... longs) {
    this.console = console;
    this.args = args;
    this.shorts = shorts;
    this.longs = longs;
  }

  /// Makes [#next()] print the C library's message for an invalid option and return [#BAD], as in
  /// `qemu-io` and `qemu-nbd`.
  ///
  /// @param name the prefix of the messages
  public GetOpt withLibcErrors(String name) {
    program = name;
    return this;
  }

  /// The next option's letter or code, or [#END].
  ///
  /// @throws ImgException if it is unknown or lacks its value, unless [#withLibcErrors]
  public int next() throws ImgException {
    argument = null;
    if (!cluster.isEmpty()) {
      return shortOption();
    }
    while (next < args.size()) {
      String word = args.get(next++);
      if (word.equals("--")) {
        break;
      }
      // The commands of qemu-io call plain getopt, for which the second dash is a letter.
      if (word.startsWith("--") && (longs.length > 0 || program == null)) {
        return longOption(word);
      }
      if (word.length() > 1 && word.charAt(0) == '-') {
        cluster = word.substring(1);
        return shortOption();
      }
      operands.add(word);
    }
    while (next < args.size()) {
      operands.add(args.get(next++));
    }
    return END;
  }

  /// The value of the option that [#next()] answered last.
  public String argument() {
    if (argument == null) {
      throw new IllegalStateException("the option takes no value");
    }
    return argument;
  }

  /// What is no option, in order; complete once [#next()] has answered [#END].
  public List<String> operands() {
    return operands;
  }

  private int shortOption() throws ImgException {
    char letter = cluster.charAt(0);
    cluster = cluster.substring(1);
    int at = letter == ':' ? -1 : shorts.indexOf(letter);
    if (at < 0) {
      return unrecognized("-" + letter, "invalid option -- '" + letter + "'");
    }
    if (!shorts.startsWith(":", at + 1)) {
      return letter;
    }
    if (!cluster.isEmpty()) {
      argument = cluster;
      cluster = "";
    } else if (next < args.size()) {
      argument = args.get(next++);
    } else {
      return missingArgument("-" + letter, "option requires an argument -- '" + letter + "'");
    }
    return letter;
  }

  private int longOption(String word) throws ImgException {
    int equals = word.indexOf('=');
    List<LongOption> matches = find(equals < 0 ? word.substring(2) : word.substring(2, equals));
    if (matches.isEmpty()) {
      return unrecognized(word, "unrecognized option '" + word + "'");
    }
    if (matches.size() > 1) {
      StringBuilder message =
          new StringBuilder("option '" + word + "' is ambiguous; possibilities:");
      for (LongOption match : matches) {
        message.append(" '--").append(match.name()).append('\'');
      }
      return unrecognized(word, message.toString());
    }
    LongOption option = matches.getFirst();
    if (!option.takesValue()) {
      return equals < 0
          ? option.code()
          : unrecognized(word, "option '--" + option.name() + "' doesn't allow an argument");
    }
    if (equals >= 0) {
      argument = word.substring(equals + 1);
    } else if (next < args.size()) {
      argument = args.get(next++);
    } else {
      return missingArgument(word, "option '--" + option.name() + "' requires an argument");
    }
    return option.code();
  }

  /// The option with this name, or else those that start with it, without aliases of the first.
  private List<LongOption> find(String name) {
    List<LongOption> matches = new ArrayList<>();
    for (LongOption option : longs) {
      if (option.name().equals(name)) {
        return List.of(option);
      }
      if (option.name().startsWith(name)
          && (matches.isEmpty() || matches.getFirst().code() != option.code())) {
        matches.add(option);
      }
    }
    return matches;
  }

  private int unrecognized(String option, String libcMessage) throws ImgException {
    return fail("unrecognized option '" + option + "'", libcMessage);
  }

  private int missingArgument(String option, String libcMessage) throws ImgException {
    return fail("missing argument for option '" + option + "'", libcMessage);
  }

  private int fail(String qemuMessage, String libcMessage) throws ImgException {
    if (program == null) {
      throw QemuImg.usage(console, qemuMessage);
    }
    console.line(program + ": " + libcMessage);
    return BAD;
  }
}
