// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import io.varve.image.words.ShellWord;
import io.varve.img.Console;
import io.varve.img.QemuImg;
import io.varve.testkit.ToolRun;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// Names from images and directories stay text in the output and in shell completion.
@Tag("interop")
class UntrustedTextIT {
  private static final String CONTROLS = "a\033[2J\u009b\177\u202e\t\r\nforged";
  private static final String ESCAPED = "a\\u001b[2J\\u009b\\u007f\\u202e\\t\\r\\nforged";
  private static final String SHELL_SYNTAX = "b $(id) `id` ';\"*\\e:1";

  @TempDir static Path folder;
  private static Cli varve;

  @BeforeAll
  static void createImages() throws IOException {
    varve = new Cli(folder.resolve("home"));
    bash(
        """
        mkdir share; qemu-img create -q -f qcow2 share/in.qcow2 1M
        for name in %s %s; do qemu-img snapshot -c "$name" share/in.qcow2; done
        qemu-img create -q -f qcow2 -u -b %1$s -F qcow2 overlay.qcow2 1M
        """
            .formatted(ShellWord.of(CONTROLS), ShellWord.of(SHELL_SYNTAX)));
    varve.ok("pool", "create", "main", folder + "/pool");
    varve.ok("pool", "create", "ext", folder + "/share", "--kind", "external");
    varve.ok("disk", "register", "ext/in", folder + "/share/in.qcow2");
    bash("touch pool/$'stray\\e[2J\\t\\nforged'");
    // The completion script calls the program for this list only.
    Files.writeString(folder.resolve("names"), varve.ok("completion", "names").out());
    Files.writeString(folder.resolve("varve"), "#!/bin/sh\ncat names\n");
    Files.setAttribute(folder.resolve("varve"), "unix:mode", 0700);
    for (String shell : List.of("bash", "zsh", "fish")) {
      Files.writeString(folder.resolve("varve." + shell), varve.ok("completion", shell).out());
    }
  }

  private static String bash(String script) throws IOException {
    String setup =
        """
        set -e; export LC_ALL=C.UTF-8 PATH=$PWD:$PATH HOME=$PWD VARVE_HOME=$PWD/home
        unset XDG_CACHE_HOME XDG_CONFIG_HOME XDG_DATA_HOME
        """;
    return ToolRun.of(List.of("bash"), folder, setup + script).ok().out();
  }

  private static void assertText(String output) {
    assertThat(output)
        .doesNotContain("\033", "\u009b", "\177", "\u202e", "\r", "\nforged")
        .containsIgnoringCase("\\u001b[2J");
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "snapshot list ext/in",
        "snapshot list ext/in -H",
        "snapshot list ext/in --json",
        "snapshot tree ext/in",
        "snapshot find",
        "doctor main",
        "doctor main -H",
        "disk import main/x FOLDER/overlay.qcow2",
        "disk import main/x FOLDER/overlay.qcow2 --json",
        "disk import main/x FOLDER/overlay.qcow2 --debug",
      })
  void controlCharactersAreEscaped(String command) {
    Cli.Result result = varve.run(command.replace("FOLDER", folder.toString()).split(" "));
    assertText(result.out() + result.err());
  }

  @Test
  void scriptOutputKeepsItsColumnsAndJsonItsValues() {
    List<String> rows = varve.ok("snapshot", "list", "ext/in", "-H").out().lines().toList();
    assertThat(rows).hasSize(3);
    assertThat(rows.getFirst().split("\t")).hasSameSizeAs(rows.getLast().split("\t"));
    assertThat(rows.getFirst()).contains(ESCAPED);
    assertThat(varve.run("doctor", "main", "-H").out().split("\t")).hasSize(6);
    assertThat(varve.ok("snapshot", "list", "ext/in", "--json").json().findValuesAsString("name"))
        .contains(CONTROLS, SHELL_SYNTAX);
  }

  @Test
  void varveImgEscapesToo() {
    ByteArrayOutputStream out = new ByteArrayOutputStream();
    Console console = new Console("varve img", folder, InputStream.nullInputStream(), out, out);
    assertThat(QemuImg.run(console, "info", "share/in.qcow2")).isZero();
    assertThat(out.toString(UTF_8)).contains("a\\u001b[2J\\u009b\\u007f\\u202e");
  }

  /// Presses Tab and Enter in a real terminal; a shell function records the argument it receives.
  @ParameterizedTest
  @ValueSource(strings = {"bash --norc", "zsh -f"})
  void aCompletedNameIsOneLiteralWord(String shell) throws IOException {
    String script =
        """
        cat >press.zsh <<'END'
        zmodload zsh/zpty
        zpty terminal $1 -i
        zpty -w terminal 'stty cols 200; autoload -Uz compinit && compinit -u -D'
        zpty -w terminal "source varve.${1%% *}"
        zpty -w terminal 'varve() { [ $1 = snapshot ] && echo -E "$#:$3" >>typed || cat names; }'
        zpty -w terminal ': >ready'
        until [[ -e ready ]]; do zpty -r -t terminal >/dev/null; done
        zpty -w terminal $'varve snapshot show ext/in@\\t'
        zpty -w terminal $'varve snapshot show in@b\\\\ \\t'
        zpty -w terminal exit
        zpty -r terminal >/dev/null
        END
        rm -f ready typed
        timeout 60 zsh -f press.zsh "$shell"
        cat typed
        """;
    assertThat(bash("shell='" + shell + "'\n" + script).lines())
        .containsExactly("3:ext/in@" + SHELL_SYNTAX, "3:in@" + SHELL_SYNTAX);
  }

  @Test
  void fishIsOfferedOnlyNamesWithoutControls() throws IOException {
    assertThat(bash("fish -N -c 'source varve.fish; complete -C \"varve snapshot show in@\"'"))
        .isEqualTo("in@" + SHELL_SYNTAX + "\n");
  }

  @Test
  void vmNamesFromTheHomeAreFiltered() throws IOException {
    String script =
        """
        mkdir -p other/vms; (cd other/vms; touch web $'a\\e[2J' $'b\\nc' $'d\\xe2\\x80\\xae' $'e\\xc2\\x9b')
        . ./varve.bash; set +e; _varve_answers --home other vm show ''
        """;
    assertThat(bash(script)).isEqualTo("web\n");
  }
}
