// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.cli.Terminal;
import io.varve.cli.UsageException;
import io.varve.engine.Varve;
import io.varve.server.Commands;
import java.io.ByteArrayOutputStream;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import picocli.CommandLine;

/// Runs commands for the API of the server, on the server's engine.
final class InsideCommands implements Commands {
  /// The second word may be the name of a disk, and there is no end to those.
  private static final int MOST_SPARES = 64;

  /// By the first two words. A parser takes milliseconds to make, so the next one is made beside a
  /// verb.
  private final Map<List<String>, CompletableFuture<Ready>> spares = new ConcurrentHashMap<>();

  private final Varve varve;
  private final Terminal outer;

  InsideCommands(Varve varve, Terminal outer) {
    this.varve = varve;
    this.outer = outer;
  }

  /// A command that is ready for its arguments, and serves one request.
  private record Ready(
      Root root, CommandLine parser, ByteArrayOutputStream out, ByteArrayOutputStream err) {}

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
    return new Ready(root, parser, out, err);
  }

  private Ready take(List<String> verb) {
    CompletableFuture<Ready> spare = spares.remove(verb);
    if (spares.size() >= MOST_SPARES) {
      spares.clear();
    }
    Ready ready = spare == null ? prepare(verb) : spare.join();
    spares.put(verb, CompletableFuture.supplyAsync(() -> prepare(verb)));
    return ready;
  }

  @Override
  public Outcome run(List<String> words) {
    Ready ready = take(words.stream().limit(2).toList());
    List<String> all = new ArrayList<>(words);
    all.addAll(List.of("--json", "--yes"));

    // An address of the API means one thing, and nobody is asked before it goes.
    int code =
        words.contains("delete") && words.stream().anyMatch(Glob::isOne)
            ? ErrorReport.of(
                ready.root,
                new UsageException("a pattern deletes nothing here", "name what is to go"),
                "--json")
            : CommandTree.run(ready.root, ready::parser, all.toArray(String[]::new));
    return new Outcome(
        code,
        ready.out.toString(StandardCharsets.UTF_8),
        ready.err.toString(StandardCharsets.UTF_8));
  }
}
