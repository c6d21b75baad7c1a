// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import java.util.ArrayList;
import java.util.Collection;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Locale;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.StreamSupport;
import picocli.CommandLine;
import picocli.CommandLine.Model.ArgSpec;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Model.OptionSpec;
import picocli.CommandLine.Model.PositionalParamSpec;

/// Generates a shell function that describes each command: its subcommands, its options
/// (`--kind=auto,storage,compute`), and the kind of name at each position.
final class CompletionTable {
  private final StringBuilder text = new StringBuilder();

  private CompletionTable() {}

  static String of(CommandLine root) {
    CompletionTable table = new CompletionTable();
    table.text.append("_varve_command() {\n  verbs= takes=\n  case $1 in\n");
    table.add(root.getCommandSpec(), List.of(""));
    String common = options(root.getCommandSpec());
    table.text.append("  esac\n  case $1 in img*) ;; *) flags=\"$flags ");
    table.text.append(common).append("\" ;; esac\n}\n\n");
    return table.text.toString();
  }

  /// @param names the path of the command, with every combination of aliases
  private void add(CommandSpec spec, List<String> names) {
    Set<CommandSpec> below = new LinkedHashSet<>();
    spec.subcommands().values().forEach(sub -> below.add(sub.getCommandSpec()));
    below.removeIf(sub -> sub.usageMessage().hidden());
    String keys = names.stream().map(name -> '"' + name + '"').collect(Collectors.joining(" | "));
    text.append("    ").append(keys).append(") ");
    String verbs =
        below.stream().flatMap(sub -> sub.names().stream()).collect(Collectors.joining(" "));
    if (spec.parent() == null) {
      text.append("verbs=\"").append(verbs).append(" img\" flags= ;;\n");
      text.append("    img) verbs=\"").append(IMG).append("\" flags= ;;\n");
      text.append("    img\\ *) takes=file flags= ;;\n");
    } else {
      text.append("verbs=\"").append(verbs).append("\" flags=\"").append(options(spec));
      text.append("\" takes=\"").append(parameters(spec)).append("\" ;;\n");
    }
    for (CommandSpec sub : below) {
      List<String> all = new ArrayList<>();
      for (String name : names) {
        sub.names().forEach(word -> all.add((name + " " + word).strip()));
      }
      add(sub, all);
    }
  }

  private static final String IMG =
      "amend bench bitmap check commit compare convert create dd info map measure rebase resize"
          + " snapshot";

  private static String options(CommandSpec spec) {
    List<String> options = new ArrayList<>();
    for (OptionSpec option : spec.options()) {
      if (!option.hidden() && !option.inherited()) {
        boolean value = option.arity().max() > 0;
        options.add(option.longestName() + (value ? "=" + values(option) : ""));
      }
    }
    return String.join(" ", options);
  }

  private static String parameters(CommandSpec spec) {
    Collection<PositionalParamSpec> places = spec.positionalParameters();
    return places.stream()
        .filter(place -> !place.hidden())
        .map(CompletionTable::values)
        .collect(Collectors.joining(" "));
  }

  /// The values of an option or parameter: a list of words, or a kind of name.
  private static String values(ArgSpec spec) {
    if (spec.completionCandidates() != null) {
      return StreamSupport.stream(spec.completionCandidates().spliterator(), false)
          .map(word -> word.toLowerCase(Locale.ROOT).replace('_', '-'))
          .collect(Collectors.joining(","));
    }
    return switch (spec.paramLabel()) {
      case "POOL", "POOL|DIR" -> "pool";
      case "[POOL/]NAME", "POOL/DISK" -> "place";
      case "DISK", "POOL|DISK", "POOL|DISK|VM", "SOURCE", "CLONE" -> "disk";
      case "DISK@NAME", "SNAP" -> "snapshot";
      case "DISK[@SNAP]", "FROM", "TO" -> "state";
      case "VM", "VM@NAME", "VM[@NAME]" -> "vm";
      case "VM[,VM...]", "VM[,VM...]@NAME", "VM[,VM...][@NAME]", "VM[,VM...][@SNAP]" -> "vm";
      case "JOB" -> "job";
      case "FILE", "DIR", "SOCKET" -> "file";
      case "SHELL" -> "bash,zsh,fish";
      default -> "-";
    };
  }
}
