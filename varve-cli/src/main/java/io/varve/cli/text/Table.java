// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.text;

import io.varve.image.words.TerminalText;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Objects;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// Columns of text. For people: a heading, two spaces between columns, numbers to the right. For
/// scripts (`-H`): no heading, one tab between columns, as ZFS does.
///
/// A cell that begins with `! ` is a problem. People read it below its row, so that one broken
/// thing does not widen the whole table.
public final class Table {
  /// One column.
  ///
  /// @param title its heading
  /// @param right true puts it to the right, as figures want it
  public record Column(String title, boolean right) {
    public static Column left(String title) {
      return new Column(title, false);
    }

    public static Column right(String title) {
      return new Column(title, true);
    }
  }

  private static final String PROBLEM = "! ";
  private static final int NARROWEST_TEXT = 16;

  private final List<Column> columns;
  private final List<String> spare = new ArrayList<>();
  private final List<List<String>> rows = new ArrayList<>();

  public Table(Column... columns) {
    this.columns = List.of(columns);
  }

  /// Adds a row with one cell for each column. Control characters, including tabs, are escaped.
  public Table row(Object... cells) {
    if (cells.length != columns.size()) {
      throw new IllegalArgumentException(cells.length + " cells in " + columns.size() + " columns");
    }
    List<String> row = new ArrayList<>(cells.length);
    for (Object cell : cells) {
      row.add(TerminalText.escape(String.valueOf(cell)));
    }
    rows.add(row);
    return this;
  }

  /// A copy with one more column, unless all its cells are null.
  ///
  /// @param cells one for each row
  public Table withColumn(String title, List<? extends @Nullable String> cells) {
    if (cells.stream().allMatch(Objects::isNull)) {
      return this;
    }
    Table wider =
        new Table(
            Stream.concat(columns.stream(), Stream.of(Column.left(title))).toArray(Column[]::new));
    wider.spare.addAll(spare);
    for (int i = 0; i < rows.size(); i++) {
      List<String> row = new ArrayList<>(rows.get(i));
      row.add(TerminalText.escape(Objects.requireNonNullElse(cells.get(i), "-")));
      wider.rows.add(row);
    }
    return wider;
  }

  public boolean isEmpty() {
    return rows.isEmpty();
  }

  public boolean hasHeading() {
    return columns.stream().anyMatch(column -> !column.title().isEmpty());
  }

  /// The lines for scripts: cells as they are, one tab between them. A last column without a
  /// heading has remarks for people.
  public List<String> forScripts() {
    int cells = columns.size() - (columns.getLast().title().isEmpty() ? 1 : 0);
    return rows.stream()
        .map(row -> String.join("\t", row.stream().limit(cells).map(String::strip).toList()))
        .toList();
  }

  /// One line for scripts, for output that has no table for people.
  public static String scriptLine(String... cells) {
    return String.join("\t", Arrays.stream(cells).map(TerminalText::escape).toList());
  }

  /// Names columns that a narrow terminal can do without, the first to go first.
  public Table spare(String... titles) {
    spare.addAll(List.of(titles));
    return this;
  }

  /// The lines for people, each behind `indent`, as wide as they are.
  public List<String> forPeople(String indent) {
    return forPeople(indent, Integer.MAX_VALUE);
  }

  /// The lines for people, each behind `indent`. What does not fit into `columnsOfTerminal` loses
  /// its spare columns; then the text of the last column goes on below.
  public List<String> forPeople(String indent, int columnsOfTerminal) {
    int room = columnsOfTerminal - indent.length();
    List<String> titles = columns.stream().map(Column::title).toList();
    int[] widths = widths(titles);
    for (String title : spare) {
      if (sum(widths) > room) {
        // No width at all: the column is left out.
        widths[titles.indexOf(title)] = -2;
      }
    }
    int last = widths.length - 1;
    int before = sum(widths) - widths[last];
    if (sum(widths) > room && !columns.get(last).right() && room - before >= NARROWEST_TEXT) {
      widths[last] = room - before;
    }
    List<String> lines = new ArrayList<>(rows.size() + 1);
    if (hasHeading()) {
      lines.add(indent + line(titles, widths));
    }
    for (int i = 0; i < rows.size(); i++) {
      List<String> row = rows.get(i);
      List<String> cells = new ArrayList<>(row);
      cells.replaceAll(cell -> cell.startsWith(PROBLEM) ? "!" : cell);
      List<String> text =
          columns.get(last).right() || widths[last] < 0
              ? List.of(cells.get(last))
              : Words.wrap(cells.get(last), widths[last]);
      cells.set(last, text.getFirst());
      lines.add(indent + line(cells, widths));
      text.stream().skip(1).forEach(more -> lines.add(indent + " ".repeat(before) + more));
      List<String> problems = problems(row);
      if (i + 1 < rows.size() && problems.equals(problems(rows.get(i + 1)))) {
        continue; // It stands below the last of the rows that have it.
      }
      for (String problem : problems) {
        String mark = "  " + PROBLEM;
        for (String more : Words.wrap(problem, Math.max(room - mark.length(), NARROWEST_TEXT))) {
          lines.add(indent + mark + more);
          mark = " ".repeat(mark.length());
        }
      }
    }
    return lines;
  }

  private static List<String> problems(List<String> row) {
    return row.stream()
        .filter(cell -> cell.startsWith(PROBLEM))
        .map(cell -> cell.substring(PROBLEM.length()))
        .toList();
  }

  private static int sum(int[] widths) {
    return Arrays.stream(widths).sum() + 2 * (widths.length - 1);
  }

  private int[] widths(List<String> titles) {
    int[] widths = new int[columns.size()];
    for (int i = 0; i < widths.length; i++) {
      widths[i] = Words.width(titles.get(i));
      for (List<String> row : rows) {
        String cell = row.get(i);
        widths[i] = Math.max(widths[i], cell.startsWith(PROBLEM) ? 1 : Words.width(cell));
      }
    }
    return widths;
  }

  private String line(List<String> cells, int[] widths) {
    StringBuilder line = new StringBuilder();
    for (int i = 0; i < widths.length; i++) {
      if (widths[i] >= 0) {
        String pad = " ".repeat(Math.max(0, widths[i] - Words.width(cells.get(i))));
        line.append(line.isEmpty() ? "" : "  ");
        line.append(columns.get(i).right() ? pad + cells.get(i) : cells.get(i) + pad);
      }
    }
    return line.toString().stripTrailing();
  }
}
