// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.cli.ExitCode;
import io.varve.cli.Terminal;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.Map;
import java.util.stream.Stream;
import org.junit.jupiter.api.Named;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.MethodSource;
import org.junit.jupiter.params.provider.ValueSource;
import picocli.CommandLine;
import picocli.CommandLine.Model.CommandSpec;

/// What needs no engine: help, mistakes, completion.
class CommandTreeTest {
  private static final int SCREEN = 24;

  private final ByteArrayOutputStream out = new ByteArrayOutputStream();
  private final ByteArrayOutputStream err = new ByteArrayOutputStream();

  private int run(String... arguments) {
    return CommandTree.run(
        new Terminal(InputStream.nullInputStream(), out, err, Terminal.Tty.NONE, Map.of()),
        arguments);
  }

  private String out() {
    return out.toString(StandardCharsets.UTF_8);
  }

  private String err() {
    return err.toString(StandardCharsets.UTF_8);
  }

  @Test
  void explainsItselfWhereNothingIsAsked() {
    assertThat(run()).isEqualTo(ExitCode.USAGE);
    assertThat(err()).contains("Usage: varve").contains("is not a backup");
    assertThat(out()).isEmpty();
  }

  @Test
  void helpGoesToStandardOutputAndSucceeds() {
    assertThat(run("--help")).isZero();
    assertThat(out()).contains("Start here:");
    assertThat(err()).isEmpty();
  }

  @ParameterizedTest
  @ValueSource(strings = {"--home", "-H", "--json"})
  void findsTheCommandBehindACommonOption(String option) {
    String[] arguments =
        option.equals("--home")
            ? new String[] {option, "/nowhere", "pool", "create"}
            : new String[] {option, "pool", "create"};
    assertThat(run(arguments)).isEqualTo(ExitCode.USAGE);
    assertThat(err()).contains("pool create needs NAME");
  }

  @Test
  void everyCommandTeaches() {
    CommandLine whole =
        CommandTree.whole(
            new Root(
                new Terminal(
                    InputStream.nullInputStream(), out, err, Terminal.Tty.NONE, Map.of())));
    assertTeaches(whole);
  }

  private static void assertTeaches(CommandLine command) {
    String help = command.getUsageMessage();
    String name = command.getCommandSpec().qualifiedName();
    assertThat(command.getCommandSpec().usageMessage().description()).as(name).isNotEmpty();
    assertThat(help.lines()).as(name).allMatch(line -> line.length() <= 80);
    assertThat(help).as(name).contains("Usage: " + name).doesNotContain("null", "=<");
    command.getSubcommands().values().forEach(CommandTreeTest::assertTeaches);
  }

  @Test
  void whatPeopleCopyFromHelpStandsInOneLine() {
    run("vm", "add", "--help");
    run("disk", "receive", "--help");
    run("--help");
    assertThat(out().lines())
        .anyMatch(line -> line.contains("unix:SOCKET,server=on,wait=off"))
        .anyMatch(line -> line.contains("restrict,command=\"varve disk receive main\""))
        .anyMatch(line -> line.contains("~/.local/state/varve"));
  }

  @Test
  void aWrongWordIsUsageAndNamesTheNearestRightOne() {
    assertThat(run("snapshto", "list")).isEqualTo(ExitCode.USAGE);
    assertThat(err())
        .startsWith(
            "varve: 'varve' has no command 'snapshto'\n  cure: did you mean: varve snapshot? ");
  }

  /// Words of other tools, verbs without their group, and a group in the place of its verb.
  @ParameterizedTest
  @CsvSource({
    "import x.qcow2, 'varve disk import'",
    "list, 'varve pool list, varve disk list, varve snapshot list'",
    "rollback web@a, 'varve snapshot revert, varve vm revert'",
    "snapshot restore web@a, 'varve snapshot revert'",
    "snapshot destroy web@a, 'varve snapshot delete'",
    "snapshot web@a, 'varve snapshot create web@a'",
    "clone web@a, 'varve clone fast web@a'",
    "pool delete main, 'varve pool forget'",
    "disk lits, 'varve disk list'",
    "disk clone web, varve clone fast",
    "disk shrink web, varve disk resize",
    "disk send web usb, varve replica send",
    "copy list, varve replica list",
    "pool df, varve pool list"
  })
  void aWordOfAnotherToolNamesTheCommandThatWasMeant(String typed, String meant) {
    assertThat(run(typed.split(" "))).isEqualTo(ExitCode.USAGE);
    assertThat(err()).contains("cure: did you mean: " + meant + "? (see: ");
  }

  @Test
  void anImageWithoutANameOfItsDiskIsToldWhatIsMissing(@TempDir Path folder) throws IOException {
    Path image = Files.createFile(folder.resolve("x.qcow2"));
    assertThat(run("disk", "import", image.toString())).isEqualTo(ExitCode.USAGE);
    assertThat(err()).contains("needs a name", "varve disk import NAME " + image);
  }

  @Test
  void aWrongSizeSaysWhatASizeIs() {
    assertThat(run("disk", "create", "a", "10Q")).isEqualTo(ExitCode.USAGE);
    assertThat(err()).startsWith("varve: SIZE: '10Q' is not a size").contains("10G, 1.5T");
  }

  @Test
  void aWrongWordOfAListNamesTheRightOnes() {
    assertThat(run("pool", "create", "a", "/x", "--kind", "nfs")).isEqualTo(ExitCode.USAGE);
    assertThat(err()).contains("--kind: expected one of virtual, external but got 'nfs'");
  }

  @Test
  void mistakesAreJsonWhereJsonIsAsked() {
    assertThat(run("disk", "create", "a", "--json")).isEqualTo(ExitCode.USAGE);
    assertThat(err())
        .contains("\"code\" : \"usage\"")
        .contains("\"message\" : \"disk create needs SIZE\"")
        .contains("\"cure\" : \"usage: varve disk create [options] [POOL/]NAME SIZE");
    assertThat(out()).isEmpty();
  }

  @Test
  void saysItsVersionTheWayPeopleAsk() {
    assertThat(run("--version")).isZero();
    assertThat(out()).startsWith("varve ");
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "snapshot ls",
        "snap ls",
        "snapshot rollback",
        "snapshot rm",
        "disk rm",
        "pool ls"
      })
  void knowsTheWordsOfOtherTools(String words) {
    String[] arguments = (words + " --help").split(" ");
    assertThat(run(arguments)).isZero();
    assertThat(out()).contains("Usage: varve");
  }

  @Test
  void helpIsGroupedByTaskAndOmitsTheSpellingsOfSshKeys() {
    assertThat(run("--help")).isZero();
    assertThat(out())
        .containsSubsequence("\nVMs:\n  status ", "\nProtection:\n", "\n  replica ", "\nOther:\n")
        .doesNotContain("\n  copy");
    assertThat(run("replica", "list", "--help")).isZero();
    assertThat(run("copy", "serve", "--help")).isZero();
    assertThat(run("disk", "receive", "--help")).isZero();
  }

  @Test
  void theJobsAreOnTheFirstScreen() {
    run("--help");
    assertThat(String.join("\n", out().lines().limit(23).toList()))
        .contains(
            "varve status",
            "vm revert",
            "vm clone",
            "vm protect --all",
            "snapshot files",
            "vm restore");
  }

  @Test
  void everyVmCommandHasASection() {
    run("vm", "--help");
    assertThat(out())
        .containsSubsequence(
            "\nEveryday:\n  list", "\nBackup and recovery:\n  protect", "\nExamples:")
        .doesNotContain("Other:", "Commands:");
  }

  @Test
  void completionKnowsEveryCommand() {
    assertThat(run("completion")).isZero();
    assertThat(out()).contains("snapshot").contains("revert").contains("_complete_varve");
  }

  @Test
  void helpOfAVerbIsTheSameBothWays() {
    assertThat(run("help", "snapshot", "revert")).isZero();
    String one = out();
    out.reset();
    assertThat(run("snapshot", "revert", "--help")).isZero();
    assertThat(out()).isEqualTo(one).contains("--keep-as");
  }

  @Test
  void aReaderWhoLeavesIsNoErrorWorthAWord() {
    OutputStream closed =
        new OutputStream() {
          @Override
          public void write(int b) throws IOException {
            throw new IOException("Broken pipe");
          }
        };
    int code =
        CommandTree.run(
            new Terminal(InputStream.nullInputStream(), closed, err, Terminal.Tty.NONE, Map.of()),
            "completion");
    assertThat(code).isEqualTo(ExitCode.ERROR);
    assertThat(err()).isEmpty();
  }

  @Test
  void aFullDiskBehindStandardOutputIsAnError() {
    OutputStream full =
        new OutputStream() {
          @Override
          public void write(int b) throws IOException {
            throw new IOException("No space left on device");
          }
        };
    int code =
        CommandTree.run(
            new Terminal(InputStream.nullInputStream(), full, err, Terminal.Tty.NONE, Map.of()),
            "completion");
    assertThat(code).isEqualTo(ExitCode.ERROR);
    assertThat(err()).contains("No space left on device").doesNotContain("\tat ");
  }

  private static Stream<CommandLine> leaves(CommandLine command) {
    return command.getSubcommands().isEmpty()
        ? Stream.of(command)
        : command.getSubcommands().values().stream().distinct().flatMap(CommandTreeTest::leaves);
  }

  static Stream<Named<CommandLine>> longHelp() {
    OutputStream nowhere = OutputStream.nullOutputStream();
    Terminal terminal =
        new Terminal(InputStream.nullInputStream(), nowhere, nowhere, Terminal.Tty.NONE, Map.of());
    return leaves(CommandTree.whole(new Root(terminal)))
        .filter(each ->
            each.getUsageMessage().lines().count() > 2 * SCREEN
                || !HelpSection.of(each.getCommandSpec()).isEmpty())
        .map(each -> Named.of(each.getCommandSpec().qualifiedName(), each));
  }

  @ParameterizedTest
  @MethodSource("longHelp")
  void longHelpListsEachOptionUnderOneTask(CommandLine command) {
    CommandSpec spec = command.getCommandSpec();
    assertThat(HelpSection.of(spec).stream().flatMap(section -> section.options().stream()))
        .containsExactlyInAnyOrderElementsOf(
            spec.options().stream().filter(each -> !each.hidden() && !each.inherited()).toList());
    assertThat(command.getUsageMessage().lines())
        .containsSubsequence(
            Arrays.stream(spec.usageMessage().footer()).map(String::formatted).toList());
  }

  @ParameterizedTest
  @MethodSource("longHelp")
  void longHelpHasAnExampleAndTheCommonOptionsOnItsFirstScreen(CommandLine command) {
    // A screen also shows the prompt, which replaces the empty line after the last option.
    String screen = String.join("\n", command.getUsageMessage().lines().limit(SCREEN).toList());
    assertThat(screen + "\n")
        .containsPattern("\nExamples:\n(  varve .*\n)+\nCommon options:\n(  .*\n)+\n");
  }
}
