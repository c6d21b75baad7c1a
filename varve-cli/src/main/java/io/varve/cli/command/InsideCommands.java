// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.cli.ExitCode;
import io.varve.cli.Terminal;
import io.varve.cli.UsageException;
import io.varve.engine.Varve;
import io.varve.ops.Glob;
import io.varve.server.Commands;
import java.io.ByteArrayOutputStream;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.ConcurrentHashMap;
import picocli.CommandLine;

/// Runs commands for the API of the server, on the server's engine.
final class InsideCommands implements Commands {
  /// The second word may be the name of a disk, and there is no end to those.
  private static final int MOST_SPARES = 64;

  /// Bytes of an answer. The buffer of a longer one goes with its parser.
  private static final int MOST_KEPT = 64 << 10;

  /// By the first two words. A parser takes longer to make than a snapshot, so one that has
  /// succeeded is used again.
  private final Map<List<String>, Ready> spares = new ConcurrentHashMap<>();

  private final Varve varve;
  private final Terminal outer;

  InsideCommands(Varve varve, Terminal outer) {
    this.varve = varve;
    this.outer = outer;
  }

  /// A command that is ready for its arguments, and serves one request at a time.
  ///
  /// @param again see [ParserReuse]
  private record Ready(
      Root root,
      CommandLine parser,
      boolean again,
      ByteArrayOutputStream out,
      ByteArrayOutputStream err) {}

  private Ready prepare(List<String> verb) {
    ByteArrayOutputStream out = new ByteArrayOutputStream();
    ByteArrayOutputStream err = new ByteArrayOutputStream();
    Terminal terminal =
        new Terminal(
            InputStream.nullInputStream(),
            out,
            err,
            Terminal.Tty.NONE,
            outer.environment(),
            outer.clock());
    Root root = new Root(terminal, varve);
    // A value of a request stands for itself, even "--help", "--" and "@file".
    CommandLine parser =
        CommandTree.commandLine(root, verb.toArray(String[]::new))
            .setAllowOptionsAsOptionParameters(true)
            .setEndOfOptionsDelimiter("\0")
            .setExpandAtFiles(false);
    return new Ready(root, parser, ParserReuse.isSafe(parser), out, err);
  }

  private void keep(List<String> verb, Ready ready) {
    if (spares.size() >= MOST_SPARES) {
      spares.clear();
    }
    ready.out.reset();
    ready.err.reset();
    spares.put(verb, ready);
  }

  @Override
  public Outcome run(List<String> words) {
    List<String> verb = words.stream().limit(2).toList();
    Ready ready = Objects.requireNonNullElseGet(spares.remove(verb), () -> prepare(verb));
    List<String> all = new ArrayList<>(words);
    all.addAll(List.of("--json", "--yes"));

    // An address of the API means one thing, and nobody is asked before it goes.
    int code =
        words.contains("delete") && words.stream().anyMatch(Glob::isOne)
            ? ErrorReport.of(
                ready.root,
                new UsageException("patterns are not accepted here", "give the exact name"),
                "--json")
            : CommandTree.run(ready.root, ready::parser, all.toArray(String[]::new));
    Outcome outcome =
        new Outcome(
            code,
            ready.out.toString(StandardCharsets.UTF_8),
            ready.err.toString(StandardCharsets.UTF_8));
    if (ready.again && code == ExitCode.OK && ready.out.size() <= MOST_KEPT) {
      keep(verb, ready);
    }
    return outcome;
  }
}
