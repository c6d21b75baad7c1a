// SPDX-License-Identifier: Apache-2.0
package io.varve.img.parity;

import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;

/// A script of the parity tests: commands that both programs must answer alike.
///
/// A line is one step. `#` begins a comment. `qemu-img …` and `qemu-io …` are run by either side,
/// every other first word names an entry of [Props]. In front of a command may stand
///
/// - `?`: only the exit code is compared (where Debian's wording is newer than the classic one);
/// - `=`: all is compared but the lengths of files, which depend on where freed clusters lie;
/// - `%`: as `=`, and without the host offsets that `qemu-img map` prints;
/// - `~`: exit code and standard output are compared, standard error only for being empty or not;
/// - `&`: both streams go to one place, as for `2>&1`, and the order in which it is written counts.
///
/// `FOLDER` in a word is the path of the folder in which the script runs.
///
/// Lines that begin with `> ` after a step are its standard input.
///
/// @param steps in order
record Script(List<Step> steps) {
  enum Compared {
    ALL,
    ONE_STREAM,
    CONTENT,
    DATA,
    OUTPUT,
    EXIT
  }

  /// @param line as written, without the mark in front
  /// @param input lines for standard input, each ended
  record Step(Compared compared, String line, List<String> words, String input) {
    /// The same, with the folder's path in the place of `FOLDER`.
    Step in(Path folder) {
      List<String> real =
          words.stream().map(word -> word.replace("FOLDER", folder.toString())).toList();
      return new Step(compared, line, real, input);
    }

    boolean isTool() {
      return words.getFirst().equals("qemu-img") || words.getFirst().equals("qemu-io");
    }
  }

  /// The same steps, with the lengths of files and host offsets left out of the comparison.
  Script ignoringPlacement() {
    return new Script(
        steps.stream()
            .map(step ->
                step.compared == Compared.ALL
                    ? new Step(Compared.DATA, step.line, step.words, step.input)
                    : step)
            .toList());
  }

  /// The steps as they were written. Of the marks, only `%` is kept.
  String text() {
    StringBuilder text = new StringBuilder();
    for (Step step : steps) {
      text.append(step.compared == Compared.DATA ? "% " : "").append(step.line()).append('\n');
    }
    return text.toString();
  }

  static Script parse(List<String> lines) {
    List<Step> steps = new ArrayList<>();
    for (String line : lines) {
      if (line.startsWith("> ") || line.equals(">")) {
        Step last = steps.removeLast();
        String more = line.length() > 2 ? line.substring(2) : "";
        steps.add(new Step(last.compared, last.line, last.words, last.input + more + "\n"));
      } else if (!line.isBlank() && !line.startsWith("#")) {
        steps.add(step(line.strip()));
      }
    }
    return new Script(List.copyOf(steps));
  }

  private static Step step(String line) {
    Compared compared =
        switch (line.charAt(0)) {
          case '?' -> Compared.EXIT;
          case '=' -> Compared.CONTENT;
          case '%' -> Compared.DATA;
          case '~' -> Compared.OUTPUT;
          case '&' -> Compared.ONE_STREAM;
          default -> Compared.ALL;
        };
    String command = compared == Compared.ALL ? line : line.substring(1).strip();
    return new Step(compared, command, Words.of(command), "");
  }
}
