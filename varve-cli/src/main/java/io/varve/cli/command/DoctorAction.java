// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.doctor.DoctorOperations;
import io.varve.api.doctor.Examination;
import io.varve.api.doctor.ExaminePools;
import io.varve.api.doctor.Finding;
import io.varve.api.doctor.FindingKind;
import io.varve.api.doctor.PoolFindings;
import io.varve.api.system.AttentionItem;
import io.varve.api.system.FindingCode;
import io.varve.cli.text.Table;
import io.varve.engine.text.Count;
import io.varve.ops.Enums;
import io.varve.ops.Problems;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/// `varve doctor`: what is wrong with a pool, and what mends it.
@Command(
    name = "doctor",
    description = {
      "Finds problems in pools, and repairs them with --fix. It compares the files with the",
      "metadata, and reports missing, damaged and unreferenced layers, images that other",
      "programs created, wrong backing files and permissions, stale indexes, interrupted"
          + " operations, and VM",
      "definitions that refer to the wrong layer.",
      "",
      "--fix makes only unambiguous repairs and lists each one. It moves unreferenced files",
      "to the pool's 'set-aside' directory instead of deleting them.",
      "",
      "Exit codes: 0 no problems remain, 1 the check failed, 3 --fix can repair the remaining",
      "problems, 4 manual action is needed.",
      "",
      "It ends with the problems that 'varve status' reports. They do not change the exit code.",
    },
    footerHeading = "%nExamples:%n",
    footer = {
      "  varve doctor                    # a quick check of all pools",
      "  varve doctor main --deep        # check the index of every layer too",
      "  varve doctor main --fix",
    })
final class DoctorAction extends Action {
  @Parameters(arity = "0..*", paramLabel = "POOL", description = "default: all pools")
  List<String> pools = new ArrayList<>();

  @Option(names = "--fix", description = "repair what can be repaired safely")
  boolean fix;

  @Option(
      names = "--deep",
      description = "also check the whole index of every layer, as 'varve check' does")
  boolean deep;

  @Override
  void run(Session session) {
    session.looking(
        pools.isEmpty() ? "checking all pools" : "checking pool " + String.join(", ", pools));
    Examination result = session.call(DoctorOperations.EXAMINE, new ExaminePools(pools, fix, deep));
    List<String> lines = new ArrayList<>();
    boolean clean =
        result.findings().stream().noneMatch(AttentionItem::urgent)
            && result.pools().stream().allMatch(pool -> pool.mendable() + pool.forPeople() == 0);
    result
        .pools()
        .forEach(pool -> lines.addAll(session.script() ? table(pool) : text(pool, clean)));
    if (!session.script()) {
      result.lowSpace().forEach(low -> lines.add(PoolText.lowSpace(session, low)));
      result.findings().stream()
          .filter(item -> item.code() == FindingCode.DESTINATION_AWAY && !item.urgent())
          .forEach(item -> lines.add(FindingText.lines(item).getFirst()));
      if (result.pools().isEmpty()) {
        lines.add("there are no pools: varve pool create, or varve pool rescan DIR");
      }
    }
    session.answer(result, lines);
    FindingText.print(
        session, result.findings().stream().filter(item -> !isListed(item, result)).toList());
    VmText.warnings(session, result.warnings());
  }

  /// True for a pool that is not there, which its own report states already.
  private static boolean isListed(AttentionItem item, Examination result) {
    return item.code() == FindingCode.POOL_UNAVAILABLE
        && result.pools().stream()
            .filter(pool -> pool.pool().equals(item.subject()))
            .flatMap(pool -> pool.ailments().stream())
            .anyMatch(each -> each.kind() == FindingKind.UNREADABLE && each.file() == null);
  }

  private static List<String> table(PoolFindings report) {
    return report.ailments().stream()
        .map(a ->
            Table.scriptLine(
                report.pool(),
                Enums.word(a.kind()),
                a.file() == null ? "-" : a.file(),
                a.mended() ? "mended" : a.repair() != null ? "mendable" : "person",
                a.problem(),
                a.repair() != null ? a.repair() : Objects.toString(a.cure(), "")))
        .toList();
  }

  /// @param clean the command reports no problem anywhere
  private static List<String> text(PoolFindings report, boolean clean) {
    List<String> lines = new ArrayList<>();
    long left = report.mendable() + report.forPeople();
    long mended = report.ailments().size() - left;
    lines.add(
        "pool %s: %s checked, %s%s"
            .formatted(
                report.pool(),
                Count.of(report.layers(), "layer"),
                clean
                    ? "no problems found"
                    : left == 0 ? "its files are in order" : Count.of(left, "thing") + " wrong",
                mended == 0 ? "" : ", " + mended + " repaired"));
    for (Finding each : report.ailments()) {
      if (each.kind() == FindingKind.MIXED_FILES) {
        ("! " + each.problem() + "\n  " + advice(each)).lines().forEach(it -> lines.add("  " + it));
        continue;
      }
      lines.add(
          "  %s %s%s"
              .formatted(
                  each.mended() ? "+" : "!",
                  each.file() == null ? "" : each.file() + ": ",
                  each.problem()));
      lines.add("      " + advice(each));
    }
    return lines;
  }

  private static String advice(Finding each) {
    if (each.mended()) {
      return "repaired: " + each.repair();
    }
    return each.repair() != null
        ? "--fix would: " + each.repair()
        : "cure: " + Problems.cure(Objects.toString(each.cure(), ""));
  }
}
