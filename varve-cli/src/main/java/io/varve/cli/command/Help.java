// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.cli.text.Words;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import picocli.CommandLine;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Model.OptionSpec;
import picocli.CommandLine.Model.PositionalParamSpec;
import picocli.CommandLine.Model.UsageMessageSpec;

/// The layout of help. A command describes its own options and lists the global ones by name. A
/// group shows the first sentence of each command.
final class Help {
  private static final String COMMON = "commonOptions";
  private static final int NAME_COLUMN = 22;
  private static final int WIDTH = 80;

  /// The number of examples that precede the options in help that has [sections][HelpSection].
  private static final int FIRST_EXAMPLES = 3;

  /// The spellings in restricted ssh keys. The lists show these commands under `varve replica`.
  private static final List<String> FOR_SSH_KEYS = List.of("varve copy", "varve disk receive");

  /// The examples of the top-level help are on its first screen.
  private static final List<String> ROOT_SECTIONS =
      List.of(
          UsageMessageSpec.SECTION_KEY_SYNOPSIS_HEADING,
          UsageMessageSpec.SECTION_KEY_SYNOPSIS,
          UsageMessageSpec.SECTION_KEY_DESCRIPTION_HEADING,
          UsageMessageSpec.SECTION_KEY_DESCRIPTION,
          UsageMessageSpec.SECTION_KEY_FOOTER_HEADING,
          UsageMessageSpec.SECTION_KEY_FOOTER,
          UsageMessageSpec.SECTION_KEY_COMMAND_LIST,
          UsageMessageSpec.SECTION_KEY_OPTION_LIST_HEADING,
          UsageMessageSpec.SECTION_KEY_OPTION_LIST);

  private record Task(String heading, List<String> commands) {}

  private static final List<Task> ROOT_TASKS =
      List.of(
          new Task("VMs", List.of("status", "vm", "console")),
          new Task(
              "Protection",
              List.of("schedule", "replica", "repo", "backup", "scrub", "upkeep", "runs", "hook")),
          new Task("Storage", List.of("pool", "disk", "snapshot", "clone", "job")),
          new Task("Servers", List.of("serve", "attach", "detach", "token", "cluster", "host")),
          new Task(
              "Diagnosis",
              List.of("doctor", "self-test", "check", "where", "io", "audit", "metrics")));

  private static final List<Task> VM_TASKS =
      List.of(
          new Task(
              "Everyday",
              List.of("list", "show", "snapshot", "revert", "clone", "reset", "delete")),
          new Task(
              "Backup and recovery",
              List.of("protect", "restore", "verify", "replicate", "define")),
          new Task("Power", List.of("start", "stop", "resume")),
          new Task("Disks", List.of("adopt", "release", "move", "flatten", "take-in", "serve")),
          new Task("Registration", List.of("add", "rename", "set", "remove")),
          new Task("Cluster", List.of("migrate")));

  /// The sections of the long lists of commands. Any other command is listed last.
  private static final Map<String, List<Task>> TASKS =
      Map.of("varve", ROOT_TASKS, "varve vm", VM_TASKS);

  private Help() {}

  static boolean isListed(CommandSpec spec) {
    return !FOR_SSH_KEYS.contains(spec.qualifiedName());
  }

  /// Applies the layout to a command and its subcommands.
  static void layOut(CommandLine command) {
    UsageMessageSpec usage = command.getCommandSpec().usageMessage();
    usage.synopsisHeading("Usage: ").descriptionHeading("%n").optionListHeading("%nOptions:%n");
    usage.width(WIDTH).description(paragraphs(usage.description()));
    Map<String, CommandLine.IHelpSectionRenderer> sections = command.getHelpSectionMap();
    sections.put(UsageMessageSpec.SECTION_KEY_DESCRIPTION, Help::description);
    sections.put(UsageMessageSpec.SECTION_KEY_FOOTER_HEADING, Help::examplesHeading);
    sections.put(UsageMessageSpec.SECTION_KEY_FOOTER, Help::examples);
    sections.put(UsageMessageSpec.SECTION_KEY_PARAMETER_LIST, Help::parameters);
    sections.put(UsageMessageSpec.SECTION_KEY_COMMAND_LIST_HEADING, _ -> "");
    sections.put(UsageMessageSpec.SECTION_KEY_COMMAND_LIST, Help::commands);
    sections.put(UsageMessageSpec.SECTION_KEY_SYNOPSIS, Help::synopsis);
    if (command.getParent() == null) {
      usage.sectionKeys(ROOT_SECTIONS);
    } else {
      sections.put(UsageMessageSpec.SECTION_KEY_OPTION_LIST_HEADING, _ -> "");
      sections.put(UsageMessageSpec.SECTION_KEY_OPTION_LIST, Help::ownOptions);
      List<String> keys = new ArrayList<>(command.getHelpSectionKeys());
      // Subcommands inherit the keys of their parent.
      keys.remove(COMMON);
      keys.add(COMMON);
      command.setHelpSectionKeys(keys);
      sections.put(COMMON, Help::common);
    }
    for (CommandLine sub : distinct(command.getCommandSpec()).values()) {
      layOut(sub);
    }
  }

  /// Wraps only at spaces. picocli also wraps after commas and dots, which splits paths and
  /// commands.
  private static String description(CommandLine.Help help) {
    StringBuilder text = new StringBuilder();
    for (String paragraph : help.commandSpec().usageMessage().description()) {
      String plain = paragraph.replace("$$", "$").formatted();
      Words.wrap(plain, WIDTH).forEach(line -> text.append(line).append(System.lineSeparator()));
    }
    return text.toString();
  }

  /// Joins the lines of each paragraph.
  private static String[] paragraphs(String[] lines) {
    return String.join("\n", lines).replaceAll("(?<!\n)\n(?!\n)", " ").split("\n", -1);
  }

  /// The subcommands without their aliases.
  private static Map<String, CommandLine> distinct(CommandSpec spec) {
    Map<String, CommandLine> commands = new LinkedHashMap<>();
    for (CommandLine sub : spec.subcommands().values()) {
      commands.putIfAbsent(sub.getCommandSpec().name(), sub);
    }
    return commands;
  }

  private static List<OptionSpec> own(CommandSpec spec) {
    return spec.options().stream().filter(o -> !o.inherited() && !o.hidden()).toList();
  }

  /// The command with its arguments, such as `varve disk create [options] [POOL/]NAME SIZE`.
  static String synopsis(CommandSpec spec) {
    StringBuilder line = new StringBuilder(spec.qualifiedName());
    if (!own(spec).isEmpty()) {
      line.append(" [options]");
    }
    for (PositionalParamSpec parameter : spec.positionalParameters()) {
      if (!parameter.hidden()) {
        String label = parameter.paramLabel() + (parameter.arity().max() > 1 ? "..." : "");
        line.append(parameter.arity().min() == 0 ? " [" + label + "]" : " " + label);
      }
    }
    if (!spec.subcommands().isEmpty()) {
      line.append(" COMMAND");
    }
    return line.toString();
  }

  private static String synopsis(CommandLine.Help help) {
    return synopsis(help.commandSpec()) + System.lineSeparator();
  }

  /// Parameters without a description appear only in the synopsis.
  private static String parameters(CommandLine.Help help) {
    StringBuilder text = new StringBuilder();
    for (PositionalParamSpec parameter : help.commandSpec().positionalParameters()) {
      if (!parameter.hidden() && parameter.description().length > 0) {
        text.append(entry(parameter.paramLabel(), String.join(" ", parameter.description())));
      }
    }
    return text.isEmpty() ? "" : System.lineSeparator() + text;
  }

  private static String commands(CommandLine.Help help) {
    Map<String, CommandLine> rest = distinct(help.commandSpec());
    rest.values().removeIf(sub -> !isListed(sub.getCommandSpec()));
    List<Task> tasks = TASKS.get(help.commandSpec().qualifiedName());
    if (tasks == null) {
      return section("Commands", rest.values());
    }
    StringBuilder text = new StringBuilder();
    for (Task task : tasks) {
      List<CommandLine> commands =
          task.commands().stream().map(rest::remove).filter(Objects::nonNull).toList();
      text.append(section(task.heading(), commands));
    }
    return text + section("Other", rest.values());
  }

  private static String section(String heading, Collection<CommandLine> commands) {
    StringBuilder text = new StringBuilder();
    for (CommandLine sub : commands) {
      CommandSpec spec = sub.getCommandSpec();
      String names = String.join(", ", spec.names());
      text.append(entry(names, firstSentence(spec.usageMessage().description())));
    }
    return text.isEmpty() ? "" : "%n%s:%n".formatted(heading) + text;
  }

  private static String entry(String name, String text) {
    StringBuilder entry = new StringBuilder();
    String start = name;
    if (name.length() > NAME_COLUMN) {
      entry.append("  %s%n".formatted(name));
      start = "";
    }
    for (String line : Words.wrap(text, WIDTH - NAME_COLUMN - 3)) {
      entry.append(("  %-" + NAME_COLUMN + "s %s%n").formatted(start, line));
      start = "";
    }
    return entry.toString();
  }

  private static String examplesHeading(CommandLine.Help help) {
    if (HelpSection.of(help.commandSpec()).isEmpty()) {
      return help.footerHeading();
    }
    return lastExamples(help.commandSpec()).isEmpty() ? "" : "%nMore examples:%n".formatted();
  }

  private static String examples(CommandLine.Help help) {
    return verbatim(lastExamples(help.commandSpec()));
  }

  private static List<String> lastExamples(CommandSpec spec) {
    int first = HelpSection.of(spec).isEmpty() ? 0 : FIRST_EXAMPLES;
    return Arrays.stream(spec.usageMessage().footer()).skip(first).toList();
  }

  /// Examples are not wrapped, so that they can be copied.
  private static String verbatim(List<String> lines) {
    return lines.isEmpty() ? "" : (String.join("%n", lines) + "%n").formatted();
  }

  static String firstSentence(String[] description) {
    String text = String.join(" ", description);
    int end = text.indexOf(". ");
    int colon = text.indexOf(": ");
    if (colon >= 0 && (end < 0 || colon < end)) {
      end = colon;
    }
    return (end < 0 ? text : text.substring(0, end)).replaceFirst("\\.$", "");
  }

  private static String ownOptions(CommandLine.Help help) {
    CommandSpec spec = help.commandSpec();
    List<HelpSection> sections = HelpSection.of(spec);
    if (sections.isEmpty()) {
      List<OptionSpec> own = own(spec);
      return own.isEmpty() ? "" : "%nOptions:%n".formatted() + help.optionListExcludingGroups(own);
    }
    StringBuilder text = new StringBuilder("%nExamples:%n".formatted());
    text.append(
        verbatim(Arrays.stream(spec.usageMessage().footer()).limit(FIRST_EXAMPLES).toList()));
    for (HelpSection section : sections) {
      text.append("%n%s:%n".formatted(section.title()));
      for (OptionSpec option : section.options()) {
        String value = option.arity().max() > 0 ? "=" + option.paramLabel() : "";
        String description = String.join(" ", option.description());
        text.append(entry(HelpSection.names(option) + value, description));
      }
      if (!section.text().isEmpty()) {
        text.append(section.options().isEmpty() ? "" : System.lineSeparator());
        Words.wrap(section.text(), WIDTH - 2)
            .forEach(line -> text.append("  %s%n".formatted(line)));
      }
    }
    return text.toString();
  }

  private static String common(CommandLine.Help help) {
    StringBuilder names = new StringBuilder();
    for (OptionSpec option : help.commandSpec().options()) {
      if (option.inherited() && !option.hidden()) {
        names.append(names.isEmpty() ? "" : " ").append(option.longestName());
      }
    }
    String lines = String.join("\n  ", Words.wrap(names + " (see varve --help)", WIDTH - 2));
    return "%nGlobal options:%n  %s%n".formatted(lines);
  }
}
