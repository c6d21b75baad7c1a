// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.cli.Main;
import io.varve.cli.Terminal;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.InstantSource;
import java.util.HashMap;
import java.util.Map;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/// The program, run through its main with a home of its own.
public final class Cli {
  /// How a command ended.
  public record Result(int code, byte[] bytes, String err) {
    public String out() {
      return new String(bytes, StandardCharsets.UTF_8);
    }

    public JsonNode json() {
      return JsonMapper.shared().readTree(out());
    }
  }

  private final Path home;
  private final Map<String, String> variables;
  private final InstantSource clock;

  public Cli(Path home) {
    this(home, Map.of());
  }

  /// @param variables of the environment, beside the usual ones
  Cli(Path home, Map<String, String> variables) {
    this(home, variables, InstantSource.system());
  }

  /// @param clock that the program goes by
  public Cli(Path home, Map<String, String> variables, InstantSource clock) {
    this.home = home;
    this.variables = variables;
    this.clock = clock;
  }

  /// Runs a command with nobody at the terminal.
  public Result run(String... arguments) {
    return run(new byte[0], Terminal.Tty.NONE, arguments);
  }

  public Result run(byte[] in, Terminal.Tty tty, String... arguments) {
    ByteArrayOutputStream out = new ByteArrayOutputStream();
    ByteArrayOutputStream err = new ByteArrayOutputStream();
    Map<String, String> environment = new HashMap<>(variables);
    environment.put("VARVE_HOME", home.toString());
    environment.put("LANG", "C.UTF-8");
    environment.putIfAbsent("PATH", System.getenv().getOrDefault("PATH", "/usr/bin"));
    int code =
        Main.run(
            new Terminal(new ByteArrayInputStream(in), out, err, tty, environment, clock),
            arguments);
    return new Result(code, out.toByteArray(), err.toString(StandardCharsets.UTF_8));
  }

  /// Runs a command that must succeed.
  public Result ok(String... arguments) {
    return ok(new byte[0], arguments);
  }

  /// Runs a command that must succeed, with bytes on its standard input.
  public Result ok(byte[] in, String... arguments) {
    Result result = run(in, Terminal.Tty.NONE, arguments);
    assertThat(result.code())
        .as("varve %s: %s%s", String.join(" ", arguments), result.err(), result.out())
        .isZero();
    return result;
  }

  /// Runs a command that must be refused: two lines, no stack trace, nothing on standard output.
  Result refused(int code, String... arguments) {
    Result result = run(arguments);
    String shown =
        "varve %s:%n%s%n%s".formatted(String.join(" ", arguments), result.out(), result.err());
    assertThat(result.code()).as(shown).isEqualTo(code);
    assertThat(result.out()).as(shown).isEmpty();
    assertThat(result.err())
        .as(shown)
        .startsWith("varve: ")
        .contains("\n  cure: ")
        .doesNotContain("\tat ")
        .doesNotContain("Exception")
        .doesNotContain("internal error");
    return result;
  }
}
