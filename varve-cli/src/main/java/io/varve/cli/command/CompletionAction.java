// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.cli.UsageException;
import io.varve.engine.DiskAddress;
import io.varve.engine.model.DiskView;
import io.varve.engine.model.PoolKind;
import io.varve.engine.model.PoolView;
import io.varve.engine.model.SnapshotView;
import io.varve.image.words.TerminalText;
import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import picocli.CommandLine.Command;
import picocli.CommandLine.Parameters;

/// Shell completion. The script contains the commands, and looks up names when it runs.
@Command(
    name = "completion",
    description = {
      "Prints a shell completion script. It completes commands, options, and the names of pools,",
      "disks, snapshots, VMs and jobs. The packages install it for bash, zsh and fish.",
    },
    footerHeading = "%nExamples:%n",
    footer = {
      "  source <(varve completion)      # add this to ~/.bashrc or ~/.zshrc",
      "  varve completion fish",
    })
final class CompletionAction extends Action {
  @Parameters(
      arity = "0..1",
      paramLabel = "SHELL",
      description = "bash, zsh or fish (default: bash, which also works in zsh)")
  String shell = "bash";

  @Override
  void run(Session session) {
    if (shell.equals("names")) {
      names(session);
      return;
    }
    String answers = CompletionTable.of(CommandTree.whole(session.options())) + part("answers.sh");
    String script =
        switch (shell) {
          case "bash" -> answers + part("shells.sh");
          case "zsh" -> "#compdef varve\n" + answers + part("shells.sh");
          case "fish" ->
              "set -g __varve_answers "
                  + quotedForFish(answers + "_varve_answers \"$@\"\n")
                  + "\n\n"
                  + part("fish.fish");
          default ->
              throw new UsageException(
                  "unsupported shell '" + shell + "'", "specify bash, zsh or fish");
        };
    session.answer(
        Map.of("shell", shell, "script", script), script.stripTrailing().lines().toList());
  }

  private static String quotedForFish(String text) {
    return "'" + text.replace("\\", "\\\\").replace("'", "\\'") + "'";
  }

  private static String part(String name) {
    String path = "/io/varve/cli/completion/" + name;
    try (InputStream in = CompletionAction.class.getResourceAsStream(path)) {
      byte[] bytes = Objects.requireNonNull(in, path).readAllBytes();
      return new String(bytes, StandardCharsets.UTF_8);
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  /// Prints the pools and the contents of external storage. Reading the virtual pools also updates
  /// their cached names in the home.
  private static void names(Session session) {
    List<String> lines = new ArrayList<>();
    for (PoolView pool : session.varve().pools().list()) {
      boolean virtual = pool.kind() == PoolKind.VIRTUAL;
      add(
          lines,
          "pool",
          pool.name(),
          virtual ? pool.path().toString() : "",
          virtual ? pool.id().toString() : "");
      // An unreachable pool offers no names; `pool list` reports its problem.
      if (virtual || pool.problem() != null) {
        continue;
      }
      for (DiskView disk : session.varve().disks().list(pool.name())) {
        add(lines, "disk", disk.pool(), disk.name());
        DiskAddress address = new DiskAddress(disk.pool(), disk.name(), null);
        for (SnapshotView snapshot : session.varve().snapshots().list(address)) {
          add(lines, "snapshot", disk.pool(), disk.name(), snapshot.name());
        }
      }
    }
    session.answer(Map.of("names", lines), lines);
  }

  /// Skips names with control characters: their escaped form would complete to a different name.
  private static void add(List<String> lines, String... fields) {
    if (String.join("", fields).chars().noneMatch(TerminalText::isControl)) {
      lines.add(String.join("\t", fields));
    }
  }
}
