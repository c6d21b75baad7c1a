// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/// The examples of one page of the manual.
///
/// | in the page | meaning |
/// |---|---|
/// | a `console` block | commands after the prompt `$ ` or `HOST$ `, each followed by its output |
/// | an `sh` block | commands whose output is not shown |
/// | `<!-- guest: ACTION VM -->` | something that a guest does between two commands |
/// | `<!-- host: ACTION HOST -->` | the same for a host of a cluster |
///
/// Other blocks are not run.
public final class GuidePage {
  private static final Pattern PROMPT = Pattern.compile("(\\w*)\\$ (.*)");
  private static final Pattern GUEST = Pattern.compile("<!-- (?:guest|host): (\\w+) (\\w+) -->");

  public sealed interface Step {}

  public record GuestAction(String action, String vm) implements Step {}

  /// @param host the name before the prompt; empty for the VM host
  /// @param outputStart index of the first line after the command
  /// @param outputEnd index of the first line after its output
  /// @param showsOutput false in an `sh` block
  public record Command(
      String host, String text, int outputStart, int outputEnd, boolean showsOutput)
      implements Step {}

  private final Path file;
  private final List<String> lines;

  public GuidePage(Path file) throws IOException {
    this.file = file;
    this.lines = Files.readAllLines(file);
  }

  public List<Step> steps() {
    List<Step> steps = new ArrayList<>();
    String block = "";
    int next = 0;
    while (next < lines.size()) {
      String line = lines.get(next++);
      Matcher guest = GUEST.matcher(line);
      if (line.startsWith("```")) {
        block = block.isEmpty() ? line : "";
      } else if (guest.matches()) {
        steps.add(new GuestAction(guest.group(1), guest.group(2)));
      } else if (block.equals("```console") || block.equals("```sh")) {
        Command command = command(next - 1, block.equals("```console"));
        steps.add(command);
        next = command.outputEnd();
      }
    }
    return steps;
  }

  private Command command(int first, boolean showsOutput) {
    Matcher prompt = PROMPT.matcher(lines.get(first));
    if (prompt.matches() != showsOutput) {
      throw new AssertionError(
          "%s:%d: console blocks have prompts, sh blocks have none".formatted(file, first + 1));
    }
    StringBuilder text = new StringBuilder(showsOutput ? prompt.group(2) : lines.get(first));
    int start = first + 1;
    while (lines.get(start - 1).matches(".*[\\\\|]")) {
      text.append('\n').append(lines.get(start++));
    }
    int end = start;
    while (showsOutput && !lines.get(end).equals("```") && !isCommand(lines.get(end))) {
      end++;
    }
    return new Command(
        showsOutput ? prompt.group(1) : "", text.toString(), start, end, showsOutput);
  }

  private static boolean isCommand(String line) {
    return PROMPT.matcher(line).matches();
  }

  public String shownOutput(Command command) {
    return String.join("\n", lines.subList(command.outputStart(), command.outputEnd()));
  }

  /// Writes the page with these outputs in place of the shown ones.
  ///
  /// @param outputs in the order of the page
  public void rewrite(Map<Command, String> outputs) throws IOException {
    List<String> updated = new ArrayList<>();
    int copied = 0;
    for (Map.Entry<Command, String> output : outputs.entrySet()) {
      updated.addAll(lines.subList(copied, output.getKey().outputStart()));
      output.getValue().stripTrailing().lines().map(String::stripTrailing).forEach(updated::add);
      copied = output.getKey().outputEnd();
    }
    updated.addAll(lines.subList(copied, lines.size()));
    Files.write(file, updated);
  }

  /// The output without what differs between runs and machines: ids, times, sizes and layout.
  public static String comparable(String output) {
    return output
        .replaceAll("\\b[0-9a-f]{8}(-?[0-9a-f]{4}){3}-?[0-9a-f]{12}\\b", "ID")
        .replaceAll("\\b([0-9a-f]{8}){1,2}\\b", "ID")
        .replaceAll(
            "\\d{4}-\\d\\d-\\d\\d(["
                + " T-]\\d\\d:?\\d\\d(:?\\d\\d(\\.\\d+)?)?(Z|[+-]\\d\\d:\\d\\d)?)?(-\\d+)?",
            "TIME")
        .replaceAll("just now|\\bnow\\b|(in )?[\\d.]+ ?(µs|ms|s|min|h)\\b( ago)?", "TIME")
        .replace("TIME TIME", "TIME")
        .replaceAll("\\d+ minutes? old", "TIME old")
        // The age of the oldest monthly backup depends on the day of the month.
        .replaceAll("reach back about \\d{3} days", "reach back MONTHS")
        // A served guest is delayed only if it sends a request during the snapshot.
        .replace("; guest paused for TIME", "")
        .replaceAll("-?[\\d.]+\\s+([KMGT]iB|B)\\b|[\\d.]+ ?%", "SIZE")
        .replaceAll("(process|pid)\\s+\\d+", "PROCESS")
        .replaceAll("QEMU\\s+\\d[\\d.]*", "QEMU")
        .replaceAll("--sender [\\w.-]+", "--sender HOST")
        .replaceAll("-{3,}", "---")
        .replaceAll("\\s+", " ")
        .strip();
  }
}
