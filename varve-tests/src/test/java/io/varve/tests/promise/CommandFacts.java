// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.promise;

import io.varve.cli.command.WholeTree;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.stream.Stream;
import picocli.CommandLine.Model.ArgSpec;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Model.OptionSpec;
import picocli.CommandLine.Model.PositionalParamSpec;
import picocli.CommandLine.ScopeType;

/// The commands of `varve` under all their names, with the options and arguments that the reference
/// shows.
final class CommandFacts {
  private CommandFacts() {}

  static Stream<String> all() {
    List<String> lines = new ArrayList<>();
    add("varve", WholeTree.root(), lines);
    return lines.stream();
  }

  private static void add(String command, CommandSpec spec, List<String> lines) {
    lines.add(command + ": is a command");
    for (OptionSpec option : spec.options()) {
      // One that every command takes is told once, for the command that hands it down.
      if (!option.inherited() && !option.hidden()) {
        boolean handedDown = option.scopeType() == ScopeType.INHERIT;
        add(handedDown ? command + " ..." : command, option, lines);
      }
    }
    spec.positionalParameters().stream()
        .filter(parameter -> !parameter.hidden())
        .forEach(parameter -> add(command, parameter, lines));
    if (spec.subcommands().isEmpty() && spec.args().stream().noneMatch(ArgSpec::required)) {
      lines.add(command + ": needs no argument");
    }
    spec.subcommands()
        .forEach((name, inner) -> add(command + " " + name, inner.getCommandSpec(), lines));
  }

  private static void add(String command, OptionSpec option, List<String> lines) {
    for (String name : option.names()) {
      if (option.arity().min() == 0) {
        lines.add("%s: takes %s".formatted(command, name));
      }
      if (option.arity().max() > 0) {
        lines.add("%s: takes %s VALUE".formatted(command, name));
      }
      values(option).forEach(value -> lines.add("%s: takes %s %s".formatted(command, name, value)));
      if (option.isMultiValue()) {
        lines.add("%s: takes %s again and again".formatted(command, name));
      }
    }
    if (option.negatable()) {
      lines.add("%s: takes %s".formatted(command, option.longestName().replace("--", "--no-")));
    }
    if (option.required()) {
      lines.add(Listing.need(command, option.longestName()));
    }
  }

  private static void add(String command, PositionalParamSpec parameter, List<String> lines) {
    int first = parameter.index().min();
    int last = parameter.index().isVariable() ? first : parameter.index().max();
    for (int i = first; i <= last; i++) {
      lines.add("%s: takes argument %d".formatted(command, i + 1));
      if (parameter.required()) {
        lines.add(Listing.need(command, "argument " + (i + 1)));
      }
    }
    if (parameter.index().isVariable()) {
      lines.add("%s: takes any number of arguments".formatted(command));
    }
    values(parameter)
        .forEach(
            value -> lines.add("%s: takes argument %d %s".formatted(command, first + 1, value)));
  }

  /// The words of an argument that takes one of a few.
  private static List<String> values(ArgSpec argument) {
    Class<?> type = argument.auxiliaryTypes()[0];
    return type.isEnum()
        ? Stream.of(type.getEnumConstants())
            .map(value -> String.valueOf(value).toLowerCase(Locale.ROOT))
            .toList()
        : List.of();
  }
}
