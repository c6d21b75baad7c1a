// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.cli.Terminal;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Model.OptionSpec;
import picocli.CommandLine.Model.PositionalParamSpec;

/// Generates the packages' manual pages, such as `varve-snapshot-create.1`, from the help.
public final class ManPages {
  private static final String ROOT_SECTIONS =
      """
      .SH EXIT STATUS
      0: success. 1: refused or failed; standard error has the reason and the fix.
      2: usage error, or a confirmation is required without a terminal (add \\-\\-yes).
      .SH ENVIRONMENT
      .TP
      .B VARVE_HOME
      home directory, like \\-\\-home
      .TP
      .B VARVE_RESERVE
      free space that imports and merges leave untouched, such as 10G or 5%
      .TP
      .B NO_COLOR
      if set, disables colour
      """;

  private final Path folder;

  private ManPages(Path folder) {
    this.folder = folder;
  }

  /// Writes all pages into the directory `arguments[0]`.
  public static void main(String[] arguments) throws IOException {
    Terminal nowhere =
        new Terminal(
            InputStream.nullInputStream(),
            OutputStream.nullOutputStream(),
            OutputStream.nullOutputStream(),
            Terminal.Tty.NONE,
            Map.of());
    Path folder = Files.createDirectories(Path.of(arguments[0]));
    new ManPages(folder).write(CommandTree.whole(new Root(nowhere)).getCommandSpec());
  }

  private void write(CommandSpec spec) throws IOException {
    Files.writeString(folder.resolve(page(spec) + ".1"), text(spec));
    for (CommandSpec sub : below(spec)) {
      write(sub);
    }
  }

  private static String page(CommandSpec spec) {
    return spec.qualifiedName("-");
  }

  private static Set<CommandSpec> below(CommandSpec spec) {
    Set<CommandSpec> below = new LinkedHashSet<>();
    spec.subcommands().values().forEach(sub -> below.add(sub.getCommandSpec()));
    below.removeIf(sub -> sub.usageMessage().hidden());
    return below;
  }

  private static String text(CommandSpec spec) {
    StringBuilder page = new StringBuilder();
    String[] description = spec.usageMessage().description();
    page.append(
        ".TH \"%s\" 1 \"\" \"Varve\" \"Varve\"\n".formatted(page(spec).toUpperCase(Locale.ROOT)));
    page.append(".SH NAME\n").append(escaped(page(spec))).append(" \\- ");
    page.append(plain(Help.firstSentence(description))).append('\n');
    page.append(".SH SYNOPSIS\n.B ").append(plain(Help.synopsis(spec))).append('\n');
    page.append(".SH DESCRIPTION\n").append(paragraphs(description));
    for (PositionalParamSpec place : spec.positionalParameters()) {
      if (!place.hidden() && place.description().length > 0) {
        entry(page, place.paramLabel(), String.join(" ", place.description()));
      }
    }
    commands(page, spec);
    options(page, spec);
    String[] examples = spec.usageMessage().footer();
    if (examples.length > 0) {
      page.append(".SH EXAMPLES\n.nf\n");
      for (String line : examples) {
        page.append(plain(line)).append('\n');
      }
      page.append(".fi\n");
    }
    if (spec.parent() == null) {
      page.append(ROOT_SECTIONS);
    } else {
      page.append(".SH SEE ALSO\n.BR ").append(escaped(page(spec.parent()))).append(" (1)\n");
    }
    return page.toString();
  }

  private static void commands(StringBuilder page, CommandSpec spec) {
    Set<CommandSpec> below = below(spec);
    if (!below.isEmpty()) {
      page.append(".SH COMMANDS\n");
      for (CommandSpec sub : below) {
        String text = Help.firstSentence(sub.usageMessage().description());
        entry(page, String.join(", ", sub.names()), text + ": " + page(sub) + "(1)");
      }
    }
  }

  private static void options(StringBuilder page, CommandSpec spec) {
    List<OptionSpec> own = new ArrayList<>(spec.options());
    own.removeIf(option -> option.hidden() || option.inherited());
    if (!own.isEmpty()) {
      page.append(".SH OPTIONS\n");
    }
    List<HelpSection> sections = HelpSection.of(spec);
    if (sections.isEmpty()) {
      own.forEach(option -> option(page, option));
    }
    for (HelpSection section : sections) {
      page.append(".SS ").append(escaped(section.title())).append('\n');
      section.options().forEach(option -> option(page, option));
      if (!section.text().isEmpty()) {
        page.append(".PP\n").append(escaped(section.text())).append('\n');
      }
    }
    if (spec.parent() != null) {
      page.append(own.isEmpty() ? ".SH OPTIONS\n" : ".PP\n");
      page.append("See varve(1) for the global options.\n");
    }
  }

  private static void option(StringBuilder page, OptionSpec option) {
    String value = option.arity().max() > 0 ? "=" + option.paramLabel() : "";
    entry(page, HelpSection.names(option) + value, String.join(" ", option.description()));
  }

  private static void entry(StringBuilder page, String name, String text) {
    page.append(".TP\n.B ").append(plain(name)).append('\n').append(plain(text)).append('\n');
  }

  private static String paragraphs(String[] lines) {
    StringBuilder text = new StringBuilder();
    for (String line : lines) {
      text.append(line.isEmpty() ? ".PP" : plain(line)).append('\n');
    }
    return text.toString();
  }

  /// Help texts are picocli format strings, in which `$` and `%` are doubled.
  private static String plain(String text) {
    return escaped(text.replace("$$", "$").replace("%%", "%").replace("%n", "\n"));
  }

  /// A line must not start with a troff control character.
  private static String escaped(String text) {
    String safe = text.replace("\\", "\\e").replace("-", "\\-");
    return safe.startsWith(".") || safe.startsWith("'") ? "\\&" + safe : safe;
  }
}
