// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.dist;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.cli.command.WholeTree;
import io.varve.testkit.ToolRun;
import io.varve.tests.Checkout;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import picocli.CommandLine;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Model.OptionSpec;

/// The launcher gives both JIT compilers to commands that move or hash data, and only the first to
/// short ones. It runs here with a `java` that prints its arguments.
class LauncherCompilersTest {
  /// By their primary names.
  private static final Set<String> MOVE_DATA =
      Set.of(
          "backup check",
          "backup create",
          "check",
          "clone flatten",
          "clone full",
          "console",
          "copy serve",
          "disk adopt",
          "disk apply",
          "disk export",
          "disk import",
          "disk read",
          "disk receive",
          "disk write",
          "doctor",
          "io",
          "job resume",
          "job run",
          "job wait",
          "pool collect",
          "pool compact",
          "replica receive",
          "replica send",
          "replica serve",
          "replica verify",
          "scrub",
          "serve",
          "snapshot diff",
          "snapshot files",
          "vm adopt",
          "vm flatten",
          "vm protect",
          "vm release",
          "vm replicate",
          "vm restore",
          "vm verify",
          "upkeep");

  /// Options of the compilers and the collector. None of them limits the heap.
  private static final String TUNING =
      "-XX:[+-]?(Tier|C1Profile|TypeProfile|CompileCommand|Use\\w+GC|MaxTenuring|UnlockDiag).*"
          + "|-Xm[sn].*|-Dvarve.watchHeap=true";

  @TempDir static Path jdk;

  @BeforeAll
  static void createJdk() throws IOException {
    Files.writeString(jdk.resolve("release"), "JAVA_VERSION=\"25\"\n");
    Path java = Files.createDirectory(jdk.resolve("bin")).resolve("java");
    Files.writeString(java, "#!/bin/sh\nprintf '%s\\n' \"$@\"\n");
    Files.setPosixFilePermissions(java, PosixFilePermissions.fromString("rwx------"));
  }

  private static List<String> options(String line) throws IOException {
    Path launcher = Checkout.root().resolve("varve-dist/src/main/launcher/varve");
    List<String> words = line.isEmpty() ? List.of() : List.of(line.split(" "));
    List<String> command =
        new ArrayList<>(List.of("env", "VARVE_JDK=" + jdk, "VARVE_JAVA_OPTS=", "bash"));
    command.add(launcher.toString());
    command.addAll(words);
    List<String> arguments = ToolRun.of(command).ok().out().lines().toList();
    int main = arguments.indexOf("io.varve.cli.Main");
    assertThat(arguments.subList(main + 1, arguments.size())).isEqualTo(words);
    return arguments.subList(0, main);
  }

  private static boolean hasBothCompilers(String line) throws IOException {
    return !options(line).contains("-XX:TieredStopAtLevel=1");
  }

  @Test
  void everyAliasGetsTheCompilersOfItsCommand() throws IOException {
    verify(WholeTree.root(), "", "");
  }

  private static void verify(CommandSpec spec, String typed, String primary) throws IOException {
    if (spec.subcommands().isEmpty()) {
      assertThat(hasBothCompilers(typed)).as(typed).isEqualTo(MOVE_DATA.contains(primary));
    }
    for (String name : spec.subcommands().keySet()) {
      CommandLine inner = spec.subcommands().get(name);
      verify(
          inner.getCommandSpec(),
          (typed + " " + name).strip(),
          (primary + " " + inner.getCommandName()).strip());
    }
  }

  /// A command that is missing from one of the launcher's lists must still work.
  @ParameterizedTest
  @ValueSource(strings = {"vm show", "vm revert", "repo add", "backup create", "serve", "@file"})
  void theCommandOnlyTunesTheJvm(String line) throws IOException {
    assertThat(withoutTuning(line))
        .anyMatch(option -> option.contains("/lib/s3/"))
        .isEqualTo(withoutTuning("version"));
  }

  private static List<String> withoutTuning(String line) throws IOException {
    return options(line).stream().filter(option -> !option.matches(TUNING)).toList();
  }

  @Test
  void globalOptionsMayPrecedeEitherWord() throws IOException {
    for (OptionSpec option : WholeTree.root().options()) {
      String typed = option.longestName() + (option.arity().min() > 0 ? " value" : "");
      if (!typed.equals("--help")) {
        assertThat(hasBothCompilers(typed + " replica " + typed + " send a b")).as(typed).isTrue();
      }
    }
  }

  @ParameterizedTest
  @CsvSource({
    "--home=/x -Hp replica send a b, true",
    "vm clone a b --full, true",
    "@arguments, true",
    "vm clone a b, false",
    "--home upkeep disk list, false",
    "--server upkeep --fingerprint check --ca io disk list, false",
    "disk show send, false",
    "help replica send, false",
    "replica send --help, false",
    "'', false"
  })
  void onlyTheCommandDecides(String line, boolean both) throws IOException {
    assertThat(hasBothCompilers(line)).isEqualTo(both);
  }

  @Test
  void theServerKeepsItsCollectorAfterAGlobalOption() throws IOException {
    assertThat(options("--home /x serve main"))
        .contains("-XX:+UseG1GC")
        .isEqualTo(options("serve"));
  }
}
