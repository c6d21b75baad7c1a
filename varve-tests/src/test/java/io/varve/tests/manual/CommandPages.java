// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.manual;

import io.varve.cli.command.HelpSection;
import io.varve.cli.command.WholeTree;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.regex.Pattern;
import picocli.CommandLine;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Model.OptionSpec;
import picocli.CommandLine.Model.PositionalParamSpec;

/// The help of all commands, with a page for each top-level command.
final class CommandPages {
  private static final Pattern CODE =
      Pattern.compile("`[^`]*`|restrict,command=\"[^\"]*\"|(?<![\\w-])--[a-z][a-z0-9-]*");

  private CommandPages() {}

  static Map<String, Markdown> all() throws IOException {
    CommandSpec root = WholeTree.root();
    Map<String, Markdown> pages = new TreeMap<>();
    pages.put(
        "README",
        new Markdown("Commands")
            .block(
                "These pages have the text of `--help`. [Scripts](../../cli.md) describes exit"
                    + " codes and output.")
            .block(index(root))
            .block("Restricted ssh keys run [varve copy serve](copy.md).")
            .block("## Global options")
            .block(options(root)));
    for (CommandSpec command : subcommands(root)) {
      Markdown page = new Markdown(command.qualifiedName());
      describe(page, command);
      pages.put(command.name(), page);
    }
    // The one unlisted spelling with a page, because ssh keys name it.
    CommandSpec serve =
        root.subcommands().get("copy").getSubcommands().get("serve").getCommandSpec();
    Markdown page = new Markdown(serve.qualifiedName());
    describe(page, serve);
    pages.put("copy", page);
    return pages;
  }

  private static List<CommandSpec> subcommands(CommandSpec spec) {
    return spec.subcommands().values().stream()
        .map(CommandLine::getCommandSpec)
        .distinct()
        .filter(WholeTree::isListed)
        .sorted(Comparator.comparing(CommandSpec::name))
        .toList();
  }

  private static String index(CommandSpec spec) {
    List<String> rows = new ArrayList<>();
    for (CommandSpec each : subcommands(spec)) {
      String page = spec.parent() == null ? each.name() + ".md" : "";
      rows.add(
          Markdown.row(Markdown.link(each.qualifiedName(), page), prose(WholeTree.summary(each))));
    }
    return Markdown.table(rows, "Command", "Purpose");
  }

  private static void describe(Markdown page, CommandSpec spec) throws IOException {
    page.block(verbatim(WholeTree.synopsis(spec))).block(prose(spec.usageMessage().description()));
    if (spec.aliases().length > 0) {
      page.block("Aliases: " + Markdown.codes(List.of(spec.aliases())));
    }
    List<HelpSection> sections = HelpSection.of(spec);
    page.block(sections.isEmpty() ? options(spec) : arguments(spec, List.of()));
    page.block(index(spec)).block(verbatim(spec.usageMessage().footer()));
    for (HelpSection section : sections) {
      page.block("**" + Markdown.escape(section.title()) + "**");
      page.block(Markdown.table(rows(section.options()), "Option", "Meaning"));
      page.block(prose(section.text()));
    }
    List<String> operations = ApiPages.linksFor(spec.userObject().getClass(), "../api/");
    if (!operations.isEmpty()) {
      page.block("API and JSON: " + String.join(", ", operations));
    }
    for (CommandSpec each : subcommands(spec)) {
      describe(page.block("## " + each.qualifiedName()), each);
    }
  }

  private static String options(CommandSpec spec) {
    // The order of reflection may differ between compilers.
    return arguments(
        spec,
        spec.options().stream()
            .filter(each -> !each.hidden() && !each.inherited())
            .sorted(Comparator.comparing(OptionSpec::longestName))
            .toList());
  }

  private static String arguments(CommandSpec spec, List<OptionSpec> options) {
    List<String> rows = new ArrayList<>();
    for (PositionalParamSpec each : spec.positionalParameters()) {
      if (!each.hidden() && each.description().length > 0) {
        rows.add(Markdown.row(Markdown.code(each.paramLabel()), prose(each.description())));
      }
    }
    rows.addAll(rows(options));
    return Markdown.table(rows, "Argument", "Meaning");
  }

  private static List<String> rows(List<OptionSpec> options) {
    List<String> rows = new ArrayList<>();
    for (OptionSpec each : options) {
      String value = each.arity().max() > 0 ? " " + each.paramLabel() : "";
      rows.add(
          Markdown.row(Markdown.code(HelpSection.names(each) + value), prose(each.description())));
    }
    return rows;
  }

  private static String verbatim(String... lines) {
    return lines.length == 0 ? "" : "```text\n" + plain(lines).stripIndent() + "\n```";
  }

  private static String prose(String... lines) {
    return Markdown.escape(
        CODE.matcher(plain(lines))
            .replaceAll(match -> match.group().startsWith("`") ? "$0" : "`$0`"));
  }

  /// Help texts are picocli format strings.
  private static String plain(String... lines) {
    return String.join("\n", lines).replace("$$", "$").replace("%%", "%").replace("%n", "\n");
  }
}
