// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.io;

import java.io.IOException;
import java.nio.charset.Charset;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/// An external program, such as qemu-img or debugfs.
public final class Tool {
  /// The result of a run.
  ///
  /// @param exit its exit code
  /// @param text its standard output and standard error
  public record Result(int exit, String text) {
    public boolean ok() {
      return exit == 0;
    }

    /// The first line that is not blank.
    public String firstLine() {
      return text.lines().filter(line -> !line.isBlank()).findFirst().orElse("").strip();
    }
  }

  private static final List<String> FOLDERS = List.of("/usr/sbin", "/sbin", "/usr/local/sbin");

  private final Path program;
  private final Charset output;

  private Tool(Path program, Charset output) {
    this.output = output;
    this.program = program;
  }

  /// Looks for a program on the search path, then in the sbin directories.
  public static Optional<Tool> find(String name, String searchPath) {
    List<String> folders = new ArrayList<>(List.of(searchPath.split(":")));
    folders.addAll(FOLDERS);
    return folders.stream()
        .filter(folder -> !folder.isEmpty())
        .map(folder -> Path.of(folder, name))
        .filter(Files::isExecutable)
        .findFirst()
        .map(program -> new Tool(program, StandardCharsets.UTF_8));
  }

  /// The program in this file.
  public static Tool at(Path program) {
    return new Tool(program, StandardCharsets.UTF_8);
  }

  /// The same program, with one character for each byte of its output.
  public Tool bytewise() {
    return new Tool(program, StandardCharsets.ISO_8859_1);
  }

  public Path program() {
    return program;
  }

  /// Prepares a run in the C locale, with empty input and merged output streams.
  public ProcessBuilder command(Object... arguments) {
    List<String> command = new ArrayList<>();
    command.add(program.toString());
    for (Object argument : arguments) {
      command.add(argument.toString());
    }
    ProcessBuilder builder = new ProcessBuilder(command).redirectErrorStream(true);
    builder.environment().put("LC_ALL", "C");
    builder.redirectInput(ProcessBuilder.Redirect.from(Path.of("/dev/null").toFile()));
    return builder;
  }

  /// Runs a [#command] to completion.
  public Result run(Object... arguments) throws IOException {
    Process process = command(arguments).start();
    try {
      String text = new String(process.getInputStream().readAllBytes(), output);
      return new Result(process.waitFor(), text);
    } catch (InterruptedException e) {
      process.destroy();
      Thread.currentThread().interrupt();
      throw new IOException("interrupted while waiting for " + program, e);
    }
  }

  /// Like [#run], but kills the program after a time. The result then has the exit code -1.
  public Result runWithin(Duration limit, Object... arguments) throws IOException {
    // A pipe would stay open in the program's children.
    Path text = Files.createTempFile("varve-", ".out");
    try {
      Process process = command(arguments).redirectOutput(text.toFile()).start();
      try {
        return process.waitFor(limit)
            ? new Result(process.exitValue(), new String(Files.readAllBytes(text), output))
            : new Result(-1, "no result after " + limit.toSeconds() + " s");
      } catch (InterruptedException e) {
        Thread.currentThread().interrupt();
        throw new IOException("interrupted while waiting for " + program, e);
      } finally {
        process.descendants().forEach(ProcessHandle::destroyForcibly);
        process.destroyForcibly();
      }
    } finally {
      Files.delete(text);
    }
  }

  /// Like [#run], but throws if the exit status is not 0.
  public String must(Object... arguments) throws IOException {
    Result result = run(arguments);
    if (!result.ok()) {
      throw new IOException(
          "%s exited with status %d: %s".formatted(program, result.exit(), result.text().strip()));
    }
    return result.text();
  }
}
