// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.recovery.DrillHost;
import io.varve.api.recovery.DrillOutcome;
import io.varve.api.recovery.DrillReport;
import io.varve.api.recovery.DrillSummary;
import io.varve.api.recovery.DrilledVm;
import io.varve.api.recovery.RestoreHost;
import io.varve.api.recovery.RestoreOperations;
import io.varve.cli.UsageException;
import io.varve.cli.text.Elapsed;
import io.varve.cli.text.Table;
import io.varve.cli.text.Table.Column;
import io.varve.engine.text.Count;
import io.varve.ops.Enums;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Option;

/// `varve vm restore SOURCE --all --drill`.
final class VmRestoreDrill {
  @Option(
      names = "--drill",
      description = "with --all: only rehearse it, with temporary VMs on an isolated network")
  boolean drill;

  @Option(
      names = "--pattern",
      paramLabel = "REGEX",
      description = "with --drill: wait for this on each serial console")
  @Nullable String pattern;

  @Option(
      names = "--timeout",
      paramLabel = "TIME",
      description = "with --drill: how long to wait for each guest (default: 5min)")
  @Nullable String timeout;

  @Option(
      names = "--memory",
      paramLabel = "SIZE",
      description = "with --drill: the memory of the guests that run together")
  @Nullable String memory;

  /// True if any of these options is given.
  boolean isWanted() {
    return drill || Stream.of(pattern, timeout, memory).anyMatch(Objects::nonNull);
  }

  /// Refuses the options that a drill would ignore.
  DrillHost request(RestoreHost restore) {
    if (!drill) {
      throw new UsageException(
          "--pattern, --timeout and --memory need --drill", "add --drill, or omit them");
    }
    if (Stream.of(
            restore.start(),
            restore.takeOver(),
            restore.toOriginal(),
            restore.replace(),
            !restore.attach().isEmpty(),
            restore.trustDefinition(),
            restore.allowDamage(),
            restore.dryRun(),
            !restore.network().isEmpty())
        .anyMatch(given -> given)) {
      throw new UsageException(
          "a drill boots temporary, isolated copies of undamaged snapshots",
          "omit --start, --take-over, --to-original, --trust-definition, --allow-damage, --network"
              + " and --dry-run");
    }
    return DrillHost.of(restore.source(), restore.pool())
        .except(restore.except())
        .fromHost(restore.fromHost())
        .before(restore.before())
        .asOf(restore.asOf())
        .libvirt(restore.libvirt())
        .pattern(pattern)
        .timeout(timeout)
        .memory(memory)
        .build();
  }

  static void run(Session session, DrillHost request) {
    session.onEvent(event -> {
      if (event instanceof DrilledVm vm) {
        session.note("vm %s: %s".formatted(vm.name(), Enums.word(vm.outcome())));
      }
    });
    DrillReport report = session.call(RestoreOperations.DRILL, request);
    Table table =
        new Table(
            Column.left("VM"),
            Column.left("SNAPSHOT"),
            Column.right("AGE"),
            Column.right("RESTORE"),
            Column.right("BOOT"),
            Column.right("BATCH"),
            Column.left("RESULT"));
    List<String> details = new ArrayList<>();
    for (DrilledVm vm : report.vms()) {
      table.row(
          vm.name(),
          Objects.requireNonNullElse(vm.snapshot(), "-"),
          vm.ageSeconds() == null ? "-" : StatusAction.age(vm.ageSeconds()),
          elapsed(vm.restoreMicros()),
          elapsed(vm.bootMicros()),
          Objects.toString(vm.batch(), "-"),
          Enums.word(vm.outcome()));
      details.addAll(details(vm));
    }
    List<String> lines = new ArrayList<>();
    lines.add(
        "drill of %s in %s: %s"
            .formatted(
                report.summary().source(),
                elapsed(report.durationMicros()),
                verdict(report.summary())));
    lines.addAll(session.table(table, "  "));
    lines.addAll(details);
    report.skipped().forEach(each -> lines.add("skipped " + each));
    report.damage().forEach(each -> lines.add("! " + each));
    session.answer(report, lines);
  }

  static String verdict(DrillSummary drill) {
    return "%d of %s passed%s"
        .formatted(
            drill.passed(),
            Count.of(drill.vms(), "VM"),
            !drill.ok() && drill.passed() == drill.vms() ? ", but the source is damaged" : "");
  }

  private static List<String> details(DrilledVm vm) {
    List<String> lines = new ArrayList<>();
    if (vm.outcome() != DrillOutcome.BOOTED && vm.outcome() != DrillOutcome.DISKS_ONLY) {
      lines.add("! vm %s: %s".formatted(vm.name(), vm.detail()));
      if (vm.cure() != null) {
        lines.add("  cure: " + vm.cure());
      }
    } else if (!vm.changes().isEmpty()) {
      lines.add("vm " + vm.name() + ":");
    }
    lines.addAll(VmText.changes(vm.changes()));
    return lines;
  }

  private static String elapsed(@Nullable Long micros) {
    return micros == null ? "-" : Elapsed.ofMicros(micros);
  }
}
