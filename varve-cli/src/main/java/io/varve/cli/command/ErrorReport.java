// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.cli.ExitCode;
import io.varve.cli.Terminal;
import io.varve.cli.UsageException;
import io.varve.cli.text.ClosedOutputException;
import io.varve.cli.text.Style;
import io.varve.image.words.ShellWord;
import io.varve.ops.json.ApiJson;
import java.io.PrintStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.function.Consumer;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import picocli.CommandLine;
import picocli.CommandLine.MissingParameterException;
import picocli.CommandLine.Model.ArgSpec;
import picocli.CommandLine.ParameterException;
import picocli.CommandLine.UnmatchedArgumentException;

/// Prints an error as two lines or as one JSON object, and chooses the exit code.
final class ErrorReport {
  private static final Pattern INVALID_VALUE =
      Pattern.compile(
          "Invalid value for (?:positional parameter at index \\d+ \\(|option ')([^)']*)[)'](?:"
              + " \\([^)]*\\))?: (.*)");

  private static final Pattern CONSTANTS = Pattern.compile("\\[([A-Z_, ]+)\\]");

  private ErrorReport() {}

  /// Reports `error` and returns its exit code. A broken pipe on standard output is not printed.
  static int of(Root root, Throwable error, String... arguments) {
    if (error instanceof ClosedOutputException closed) {
      if (closed.readerLeft() || root.outputLost) {
        return ExitCode.ERROR;
      }
      root.outputLost = true;
    }
    if (Interrupt.stopping()) {
      return ExitCode.ERROR;
    }
    Terminal terminal = root.terminal();
    try {
      terminal.flush();
    } catch (ClosedOutputException _) {
      // The command fails anyway, and the original error is the one to report.
    }
    Problem problem = Problem.of(error);
    boolean debug = root.debug || !terminal.variable("VARVE_DEBUG").isEmpty();
    print(terminal, problem, root.json || asksForJson(arguments));
    if (debug) {
      error.printStackTrace(terminal.err());
    }
    terminal.err().flush();
    return problem.exit();
  }

  /// Reports a parse error.
  static int misunderstood(Root root, ParameterException error, String[] arguments) {
    CommandLine at = error.getCommandLine();
    boolean json = asksForJson(arguments);
    if (!json && isBareGroup(at, error)) {
      at.usage(root.terminal().err());
      return ExitCode.USAGE;
    }
    String name = at.getCommandSpec().qualifiedName();
    String see = "see: " + name + " --help";
    UsageException usage =
        switch (error) {
          case UnmatchedArgumentException unmatched -> unmatched(at, unmatched, see);
          case MissingParameterException _ when namesNoDisk(name, arguments) ->
              new UsageException(
                  "disk import needs a name for the new disk",
                  "run: varve disk import NAME " + ShellWord.of(arguments[2]));
          case MissingParameterException _ when !at.getUnmatchedArguments().isEmpty() ->
              takenForOption(name, at.getUnmatchedArguments().getFirst(), see);
          case MissingParameterException missing ->
              new UsageException(
                  "%s needs %s".formatted(words(name), labels(missing)),
                  "usage: " + Help.synopsis(at.getCommandSpec()) + " (" + see + ")");
          default -> new UsageException(plain(String.valueOf(error.getMessage())), see);
        };
    return of(root, usage, arguments);
  }

  /// Detects `varve disk import FILE`.
  private static boolean namesNoDisk(String command, String... arguments) {
    return command.equals("varve disk import")
        && arguments.length == 3
        && Files.isRegularFile(Path.of(arguments[2]));
  }

  /// An argument that starts with `-` is parsed as an option, so a parameter is missing as well.
  private static UsageException takenForOption(String command, String argument, String see) {
    String cure =
        Files.exists(Path.of(argument))
            ? "use %s if you mean the file (%s)".formatted(ShellWord.of("./" + argument), see)
            : see;
    return new UsageException("%s does not take '%s'".formatted(words(command), argument), cure);
  }

  private static UsageException unmatched(
      CommandLine at, UnmatchedArgumentException error, String see) {
    String name = at.getCommandSpec().qualifiedName();
    String first = error.getUnmatched().getFirst();
    boolean group = !at.getSubcommands().isEmpty();
    String message =
        group && !first.startsWith("-")
            ? "'%s' has no command '%s'".formatted(name, first)
            : "%s does not take '%s'".formatted(words(name), first);
    List<String> suggestions =
        group && !first.startsWith("-") ? MeantCommand.of(at, first) : error.getSuggestions();
    return new UsageException(
        message,
        suggestions.isEmpty()
            ? see
            : "did you mean: " + String.join(", ", suggestions) + "? (" + see + ")");
  }

  /// The command without `varve`, which already starts every message.
  private static String words(String qualifiedName) {
    return qualifiedName.replaceFirst("^varve ", "");
  }

  private static String labels(MissingParameterException missing) {
    return missing.getMissing().stream()
        .map(ArgSpec::paramLabel)
        .collect(Collectors.joining(" and "));
  }

  /// Removes picocli's prefix from a conversion error.
  private static String plain(String message) {
    Matcher value = INVALID_VALUE.matcher(message);
    if (!value.matches()) {
      return message;
    }
    String reason = value.group(2).replace("(case-insensitive) but was", "but got");
    return value.group(1) + ": " + lowerCaseConstants(reason);
  }

  /// `[VIRTUAL, EXTERNAL]` is typed `virtual, external`.
  private static String lowerCaseConstants(String reason) {
    Matcher list = CONSTANTS.matcher(reason);
    return list.replaceFirst(found -> found.group(1).toLowerCase(Locale.ROOT));
  }

  private static boolean isBareGroup(CommandLine at, ParameterException error) {
    return !at.getSubcommands().isEmpty()
        && String.valueOf(error.getMessage()).startsWith("Missing required subcommand");
  }

  /// Parsing may have stopped before `--json`.
  private static boolean asksForJson(String[] arguments) {
    return Arrays.asList(arguments).contains("--json");
  }

  private static void print(Terminal terminal, Problem problem, boolean json) {
    PrintStream err = terminal.err();
    if (json) {
      Map<String, Object> object = new LinkedHashMap<>();
      object.put("code", problem.code());
      object.put("message", problem.message());
      if (problem.cure() != null) {
        object.put("cure", problem.cure());
      }
      err.print(ApiJson.indented(object) + "\n");
      return;
    }
    boolean styled = terminal.errorsStyled();
    String text = (styled ? Style.RED.on("varve:") : "varve:") + " " + problem.message();
    // Only this problem has a line for each disk and choice. Elsewhere, a line break is escaped.
    Consumer<String> print =
        problem.code().equals("mixed-files")
            ? it -> it.lines().forEach(err::println)
            : err::println;
    print.accept(text);
    if (problem.cure() != null) {
      print.accept("  " + (styled ? Style.BOLD.on("cure:") : "cure:") + " " + problem.cure());
    }
  }
}
