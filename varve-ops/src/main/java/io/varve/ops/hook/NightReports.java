// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.hook;

import io.varve.api.hook.Hook;
import io.varve.api.hook.HookEvent;
import io.varve.api.run.Run;
import io.varve.api.run.RunMessage;
import io.varve.api.run.RunVm;
import io.varve.api.schedule.ScheduleOperations;
import io.varve.api.system.AttentionItem;
import io.varve.engine.CancelledException;
import io.varve.engine.VarveException;
import io.varve.engine.file.AtomicFile;
import io.varve.engine.model.Schedule;
import io.varve.engine.text.Count;
import io.varve.ffi.Fd;
import io.varve.ffi.FileLocks;
import io.varve.ffi.OpenFlag;
import io.varve.ops.ByteSize;
import io.varve.ops.Enums;
import io.varve.ops.OperationContext;
import io.varve.ops.Problems;
import io.varve.ops.audit.AuditLog;
import io.varve.ops.json.ApiJson;
import io.varve.ops.run.RunHistory;
import io.varve.ops.run.RunText;
import io.varve.ops.run.VmPeriod;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.time.LocalDate;
import java.time.ZoneId;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import tools.jackson.core.JacksonException;

/// Sends the runs since the last report to the report hooks, once each night.
///
/// A night ends with the upkeep that has run a daily or rarer schedule, unless another one follows
/// within six hours. If there is no such schedule, it ends at midnight. A report that fails stays
/// due.
public final class NightReports {
  private static final Duration SAME_NIGHT = Duration.ofHours(6);

  /// Schedules all around the clock must not delay a report for ever.
  private static final Duration LONGEST_NIGHT = Duration.ofHours(12);

  /// How far the first report of a hook reaches back, and any other.
  private static final Duration FIRST = Duration.ofDays(1);

  private static final Duration OLDEST = Duration.ofDays(31);

  /// What a hook has got.
  ///
  /// @param time the schedules had run until then
  /// @param position the end of the audit log at that report
  /// @param run that of its upkeep, which is recorded after that position
  record Sent(String hook, Instant time, long position, @Nullable String run) {}

  private final OperationContext context;
  private final Instant checked;
  private final List<AttentionItem> problems;
  private final Path file;

  /// @param checked when the upkeep last looked for due schedules
  /// @param findings those of its checks
  public NightReports(OperationContext context, Instant checked, List<AttentionItem> findings) {
    this.context = context;
    this.checked = checked;
    this.problems = findings.stream().filter(AttentionItem::urgent).toList();
    this.file = new HookStore(context.home()).folder().resolve("reported");
  }

  /// Returns what went wrong with the hooks.
  public List<String> sendIfDue() {
    List<String> failures = new ArrayList<>();
    List<Hook> hooks =
        new HookStore(context.home())
            .list(failures::add).stream().filter(hook -> hook.on() == HookEvent.REPORT).toList();
    if (hooks.isEmpty()) {
      return failures;
    }
    try (Fd lock = Fd.open(file.resolveSibling("lock"), 0666, OpenFlag.WRITE, OpenFlag.CREATE)) {
      // Otherwise another upkeep is sending them.
      if (new FileLocks(lock).tryExclusive(0, 1)) {
        for (Hook hook : hooks) {
          sendIfDue(hook, hooks, failures);
        }
      }
    } catch (CancelledException e) {
      throw e;
    } catch (IOException | VarveException e) {
      failures.add("the nightly report has failed: " + Problems.of(e).detail());
    }
    return failures;
  }

  private void sendIfDue(Hook hook, List<Hook> hooks, List<String> failures) throws IOException {
    List<Sent> all = new ArrayList<>(read());
    Sent last = all.stream().filter(each -> each.hook.equals(hook.name())).findFirst().orElse(null);
    Optional<Run> own = context.run().soFar();
    String ownId = own.map(Run::id).orElse(null);
    RunHistory history = new RunHistory(context);
    // The upkeep that has the night sends its report.
    if (!isDue(last)
        || history.active().stream()
            .anyMatch(run ->
                run.operation().equals(ScheduleOperations.UPKEEP.id())
                    && !run.id().equals(ownId))) {
      return;
    }
    long end = new AuditLog(context.home()).end();
    List<Run> runs =
        new ArrayList<>(
            last == null
                ? history.since(checked.minus(FIRST))
                : history.after(last.position > end ? 0 : last.position, checked.minus(OLDEST)));
    runs.removeIf(run -> run.state().isActive() || (last != null && run.id().equals(last.run)));
    own.ifPresent(runs::add);
    if (runs.isEmpty()) {
      return;
    }
    String problem =
        call(runs, last == null ? checked.minus(FIRST) : last.time).deliver(hook, failures::add);
    new Deliveries(context).record(hook, problem, failures::add);
    if (problem != null) {
      failures.add(problem);
      return;
    }
    all.removeIf(each ->
        each.equals(last) || hooks.stream().noneMatch(known -> known.name().equals(each.hook)));
    all.add(new Sent(hook.name(), checked, end, ownId));
    AtomicFile.of(file).write(ApiJson.compact(all) + "\n");
  }

  private List<Sent> read() throws IOException {
    try {
      return List.of(ApiJson.read(Files.readString(file), Sent[].class));
    } catch (NoSuchFileException _) {
      return List.of();
    } catch (JacksonException _) {
      context.warn(file + " is damaged, so a report may be repeated");
      return List.of();
    }
  }

  private boolean isDue(@Nullable Sent last) {
    if (last == null || last.time.isAfter(checked.plus(FIRST))) {
      return true;
    }
    ZoneId zone = ZoneId.systemDefault();
    List<Schedule> nightly =
        context.internals().vmSchedules().stored().stream()
            .filter(each -> !each.keep().isNone() && each.every().unit().isDateBased())
            .toList();
    Function<Instant, Instant> next =
        time ->
            nightly.stream()
                .map(each -> each.next(time, zone))
                .min(Comparator.naturalOrder())
                .orElseGet(() ->
                    LocalDate.ofInstant(time, zone).plusDays(1).atStartOfDay(zone).toInstant());
    Instant began = next.apply(last.time);
    return !began.isAfter(checked)
        && (next.apply(checked).isAfter(checked.plus(SAME_NIGHT))
            || began.plus(LONGEST_NIGHT).isBefore(checked));
  }

  private HookCall call(List<Run> runs, Instant since) {
    List<RunVm> vms =
        VmPeriod.of(runs).stream()
            .map(VmPeriod::total)
            .sorted(Comparator.comparing(RunVm::state).reversed())
            .toList();
    String summary =
        RunText.result(vms)
            + (problems.isEmpty()
                ? ""
                : "; %s found".formatted(Count.of(problems.size(), "problem")));
    List<String> lines =
        new ArrayList<>(
            List.of(
                summary,
                "%s since %s: took %s, read %s, stored %s"
                    .formatted(
                        Count.of(runs.size(), "run"),
                        RunText.clock(since),
                        RunText.time(
                            runs.stream()
                                .map(run -> RunText.duration(run.started(), run.ended()))
                                .reduce(Duration.ZERO, Duration::plus)),
                        ByteSize.human(vms.stream().mapToLong(RunVm::readBytes).sum()),
                        ByteSize.human(vms.stream().mapToLong(RunVm::storedBytes).sum()))));
    for (RunVm vm : vms) {
      lines.addAll(List.of("", vm.name() + ": " + RunText.result(vm)));
      if (vm.snapshot() != null) {
        lines.add(
            "  @%s%s%s"
                .formatted(
                    vm.snapshot(),
                    vm.destinations().isEmpty()
                        ? ""
                        : " in " + String.join(", ", vm.destinations()),
                    vm.consistency() == null
                        ? ""
                        : "; consistency: " + RunText.consistency(vm.consistency())));
        lines.add(
            "  took %s, read %s, stored %s"
                .formatted(
                    RunText.time(RunText.duration(vm.started(), vm.ended())),
                    ByteSize.human(vm.readBytes()),
                    ByteSize.human(vm.storedBytes())));
      }
      vm.messages()
          .forEach(
              message -> RunText.lines("", message).forEach(line -> lines.add(indented(line))));
    }
    List<RunMessage> others =
        runs.stream().flatMap(run -> run.messages().stream()).distinct().limit(50).toList();
    if (!others.isEmpty()) {
      lines.addAll(List.of("", "Other messages of these runs:"));
    }
    others.forEach(
        message -> RunText.lines("", message).forEach(line -> lines.add(indented(line))));
    lines.addAll(
        List.of(
            "",
            problems.isEmpty()
                ? "'varve status' has found no problems."
                : "'varve status' reports:"));
    for (AttentionItem item : problems) {
      lines.add(indented("! %s: %s".formatted(item.subject(), item.message())));
      lines.add(indented("  cure: " + item.fix().description()));
      item.alternatives().forEach(fix -> lines.add(indented("  or: " + fix.description())));
    }
    return new HookCall(context, Enums.word(HookEvent.REPORT))
        .with("summary", summary)
        .with(
            "result",
            problems.isEmpty() && vms.stream().allMatch(vm -> vm.state().hasSucceeded())
                ? "succeeded"
                : "failed")
        .with("text", String.join("\n", lines))
        .with("vms", vms);
  }

  /// A message cannot begin a line of its own.
  private static String indented(String text) {
    return "  " + text.replaceAll("\\R", " ");
  }
}
