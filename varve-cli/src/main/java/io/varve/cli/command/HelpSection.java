// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import java.util.Arrays;
import java.util.List;
import java.util.Objects;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Model.OptionSpec;

/// A part of a command's help, manual page and reference page.
///
/// @param text empty if there is none
public record HelpSection(String title, List<OptionSpec> options, String text) {

  /// The command's [groups][OptionGroup]; none if its help is not divided.
  public static List<HelpSection> of(CommandSpec spec) {
    Object command = spec.userObject();
    if (command == null) {
      return List.of();
    }
    return Arrays.stream(command.getClass().getAnnotationsByType(OptionGroup.class))
        .map(group -> new HelpSection(group.title(), options(spec, group), group.text()))
        .toList();
  }

  private static List<OptionSpec> options(CommandSpec spec, OptionGroup group) {
    return Arrays.stream(group.options())
        .map(name -> Objects.requireNonNull(spec.findOption(name), name))
        .toList();
  }

  /// The names of an option, such as `-n, --dry-run` or `--[no-]quiesce`.
  public static String names(OptionSpec option) {
    String names = String.join(", ", option.names());
    return option.negatable() ? names.replaceFirst("--(no-)?", "--[no-]") : names;
  }
}
