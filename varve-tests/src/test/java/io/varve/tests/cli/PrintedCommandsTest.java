// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.cli.command.WholeTree;
import io.varve.tests.Checkout;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Locale;
import java.util.Set;
import java.util.TreeSet;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import picocli.CommandLine.MissingParameterException;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.ParameterException;
import picocli.CommandLine.UnmatchedArgumentException;

/// Each command of ours that a message, a cure or a table prints is one that the program takes: the
/// command exists, its options do, and what it needs is there. [ExamplesIT] types those of the
/// help.
class PrintedCommandsTest {
  /// What another word or a sign of punctuation ends. In quotes a command ends with them.
  private static final Pattern COMMAND =
      Pattern.compile("'varve ([^']+)'|(?<![\\w/.'-])varve ((?!img\\b|in )[a-z].*)");

  private static final Pattern END = Pattern.compile("[.,;:)]+(\\s|$)|\\s[|<>&(]|\\s{2}|\n| or ");

  private static final CommandSpec ROOT = WholeTree.root();

  @Test
  void isTaken() throws IOException {
    List<Path> printing =
        Checkout.javaFiles().stream()
            .filter(file -> file.toString().contains("/src/main/"))
            .filter(file -> !file.toString().matches(".*/varve-(testkit|img)/.*"))
            .toList();
    Set<String> wrong = new TreeSet<>();
    int seen = 0;
    for (String text : PrintedTexts.of(printing)) {
      for (String command : commands(text)) {
        seen++;
        String why = refusal(command);
        if (!why.isEmpty()) {
          wrong.add(why + "\n    in: " + text);
        }
      }
    }
    assertThat(wrong).isEmpty();
    assertThat(seen).as("commands in the sources").isGreaterThan(150);
  }

  /// A refusal of `vm protect` may come from the code that it shares with other commands. An option
  /// that it names without a command must still be one of its own.
  @Test
  void aRefusalOfVmProtectNamesOnlyItsOwnOptions() throws IOException {
    String shared =
        ".*/src/main/.*/(ops/protection/\\w+|UncoveredDisks|mirror/Mirror(sImpl|Sources|Disks|Pull)"
            + "|relocate/(AdoptVmDisks|VmScan|SourceTree))\\.java";
    List<Path> files =
        Checkout.javaFiles().stream().filter(file -> file.toString().matches(shared)).toList();
    CommandSpec protect =
        ROOT.subcommands().get("vm").getSubcommands().get("protect").getCommandSpec();

    Set<String> named = new TreeSet<>();
    for (String text : PrintedTexts.of(files)) {
      String prose = text.replaceAll("(varve|virsh|qemu-img|systemctl) .*?(\\. |$)", "");
      Pattern.compile("(?<=[ (])--[a-z-]+")
          .matcher(prose)
          .results()
          .forEach(option -> named.add(option.group()));
      Pattern.compile("`([a-z]\\w+)`")
          .matcher(prose)
          .results()
          .map(field -> field.group(1).replaceAll("[A-Z]", "-$0").toLowerCase(Locale.ROOT))
          .forEach(field -> named.add("--" + field));
    }

    named.removeAll(protect.negatedOptionsMap().keySet());
    assertThat(named).contains("--keep", "--leave-disks").isSubsetOf(protect.optionsMap().keySet());
  }

  @ParameterizedTest
  @CsvSource(
      delimiter = '|',
      textBlock =
          """
          Run it: varve job rum.                      | no command
          Set it: varve pool set main --depth 3.      | Unknown option
          Go back: varve snapshot revert.             | ''
          Go back: varve snapshot revert --yes.       | Missing
          Look at it with 'varve doctor main --fix'   | ''
          """)
  void findsWhatIsNot(String text, String why) {
    assertThat(refusal(commands(text).getFirst())).contains(why);
  }

  /// What the pages of the manual speak of, in the lines between those that [GuideIT] types.
  @Test
  void isTakenWhereAPageNamesIt() throws IOException {
    Set<String> wrong = new TreeSet<>();
    for (Path page : Checkout.pages()) {
      Matcher code = Pattern.compile("`varve (?!img\\b)([^`]+)`").matcher(Files.readString(page));
      while (code.find()) {
        String why = refusal(code.group(1));
        if (!why.isEmpty()) {
          wrong.add(page.getFileName() + ": " + why);
        }
      }
    }
    assertThat(wrong).isEmpty();
  }

  private static List<String> commands(String text) {
    if (text.startsWith("  varve ")) {
      return List.of(); // An example of a help.
    }
    List<String> found = new ArrayList<>();
    Matcher matcher = COMMAND.matcher(text.replaceAll("\"\\$\\(varve disk path \\w+\\)\"", "FILE"));
    int from = 0;
    while (matcher.find(from)) {
      boolean quoted = matcher.group(1) != null;
      String rest = quoted ? matcher.group(1) : matcher.group(2);
      found.add(quoted ? rest : END.split(rest, 2)[0]);
      from = matcher.start() + 6;
    }
    return found;
  }

  /// Why the program does not take the command; empty if it does. A command that stands alone is
  /// spoken of, and its arguments are left to the reader.
  private static String refusal(String command) {
    List<String> all = Arrays.asList(command.strip().split("\\s+"));
    List<String> words = new ArrayList<>(all);
    CommandSpec spec = ROOT;
    while (!words.isEmpty() && spec.subcommands().containsKey(words.getFirst())) {
      spec = spec.subcommands().get(words.removeFirst()).getCommandSpec();
    }
    if (words.isEmpty() || words.contains("--help") || words.getFirst().startsWith("VALUE")) {
      return "";
    }
    if (!spec.subcommands().isEmpty() && !words.getFirst().startsWith("-")) {
      return "no command: varve " + command;
    }
    try {
      ROOT.commandLine().parseArgs(all.toArray(String[]::new));
      return "";
    } catch (MissingParameterException | UnmatchedArgumentException e) {
      return e.getMessage() + ": varve " + command;
    } catch (ParameterException e) {
      return ""; // A placeholder is no number.
    }
  }
}
