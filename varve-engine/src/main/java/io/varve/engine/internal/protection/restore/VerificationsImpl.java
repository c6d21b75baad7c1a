// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.restore;

import io.varve.engine.BusyException;
import io.varve.engine.CancelledException;
import io.varve.engine.InvalidRequestException;
import io.varve.engine.ProblemCode;
import io.varve.engine.VarveException;
import io.varve.engine.Vms;
import io.varve.engine.catalog.PoolRow;
import io.varve.engine.internal.access.machine.RegisteredVm;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.store.journal.Args;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.internal.vm.mirror.Placeholder;
import io.varve.engine.model.Cadence;
import io.varve.engine.model.EventSubject;
import io.varve.engine.model.FailureCause;
import io.varve.engine.model.Schedule;
import io.varve.engine.model.UpkeepEvent;
import io.varve.engine.model.VmDiskView;
import io.varve.engine.recovery.Drill;
import io.varve.engine.recovery.Verifications;
import io.varve.engine.text.Names;
import io.varve.engine.view.DiskPlacement;
import io.varve.engine.vm.BootTest;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.time.ZoneId;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.UUID;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import java.util.function.Predicate;
import java.util.regex.Pattern;
import java.util.regex.PatternSyntaxException;
import org.jspecify.annotations.Nullable;

/// Implements [Verifications].
public final class VerificationsImpl implements Verifications {
  static final String SYSTEM_LIBVIRT = "qemu:///system";

  /// Absent from the record of an [outdated][Drill.Summary#outdated] drill.
  private static final String OWN_DISKS = "booted-own-disks";

  private final Resolver resolver;
  private final VmConnector connector;
  private final Context context;
  private final Vms vms;
  private final HomeRecords schedules;
  private final BootTestLabels labels;
  private final TemporaryRestores restored;
  private final DrillNetworks networks;
  private final HomeRecords drills;

  public VerificationsImpl(
      Context context,
      Resolver resolver,
      VmConnector connector,
      Vms vms,
      TemporaryRestores restored) {
    this.restored = restored;
    this.resolver = resolver;
    this.connector = connector;
    this.context = context;
    this.vms = vms;
    this.networks = new DrillNetworks(context, resolver);
    this.drills = new HomeRecords(context.config().home().resolve("drill"));
    this.labels = new BootTestLabels(context);
    this.schedules = new HomeRecords(context.config().home().resolve("verify"));
  }

  /// @param libvirt the URI to boot it at
  private record Target(BootableSnapshot snapshot, String libvirt) {}

  private Target target(Spec spec, @Nullable String snapshot) throws IOException {
    Names.check("VM", spec.vm());
    if (spec.pool() != null) {
      resolver.pool(spec.pool());
    }
    Optional<RegisteredVm> entry = connector.catalog().find(spec.vm());
    List<String> disks =
        entry.isEmpty()
            ? List.of()
            : vms.show(spec.vm()).disks().stream()
                .map(VmDiskView::disk)
                .filter(Objects::nonNull)
                .filter(disk -> spec.pool() == null || disk.startsWith(spec.pool() + "/"))
                .toList();
    String own =
        entry
            .map(RegisteredVm::guestAddress)
            .filter(address -> address.startsWith("libvirt:") && address.contains("#"))
            .map(address -> address.substring("libvirt:".length(), address.indexOf('#')))
            .orElse(SYSTEM_LIBVIRT);
    return new Target(
        BootableSnapshot.find(context, spec, disks, snapshot),
        Objects.requireNonNullElse(spec.libvirt(), own));
  }

  /// The URI to boot temporary disks at.
  static String libvirt(Spec spec) {
    return Objects.requireNonNullElse(spec.libvirt(), SYSTEM_LIBVIRT);
  }

  static @Nullable Pattern pattern(Spec spec) {
    try {
      return spec.pattern() == null ? null : Pattern.compile(spec.pattern(), Pattern.MULTILINE);
    } catch (PatternSyntaxException e) {
      throw new InvalidRequestException(
          ProblemCode.INVALID_REQUEST,
          "'%s' is not a regular expression: %s".formatted(spec.pattern(), e.getDescription()),
          "Put a backslash before special characters such as ( and [.");
    }
  }

  @Override
  public Outcome verify(Spec spec, @Nullable String snapshot, Backups backups) {
    Pattern pattern = pattern(spec);
    return Problems.guard(() -> {
      if (spec.repository() == null) {
        return verify(spec, pattern, target(spec, snapshot));
      }
      restored.deleteAbandoned(spec.pool(), (vm, e) -> context.warn(vm + " was not deleted", e));
      Outcome outcome = verifyBackup(spec, snapshot, backups);
      if (outcome.result().passed() && snapshot == null) {
        clearProblem(spec.subject());
      }
      return outcome;
    });
  }

  private Outcome verifyBackup(Spec spec, @Nullable String snapshot, Backups backups)
      throws IOException {
    Pattern pattern = pattern(spec);
    try (TemporaryRestores.Restored disks = restored.restore(spec, snapshot, backups)) {
      return verify(disks.test(spec), pattern, new Target(disks.snapshot(), libvirt(spec)));
    }
  }

  /// A backup has no stored result that could supersede the failure of its schedule.
  private void clearProblem(String subject) throws IOException {
    for (Schedule each : schedules()) {
      if (each.spec().subject().equals(subject) && each.problem() != null) {
        store(
            new Schedule(each.spec(), each.every(), each.last(), null, each.passed()),
            labels.scheduledId(each.spec()));
      }
    }
  }

  private Outcome verify(Spec spec, @Nullable Pattern pattern, Target target) throws IOException {
    if (target.snapshot.isDiskless()) {
      throw Placeholder.refusal(spec.vm(), "booted in a test");
    }
    long start = context.now();
    BootTest.Result booted =
        new TemporaryClone(context, target.snapshot, spec).boot(target.libvirt, pattern, null);
    BootableSnapshot.Member first = target.snapshot.disks().getFirst();
    PoolRow pool = first.disk().poolDir().row();
    VerificationRow row =
        new VerificationRow(
            first.disk().disk().id(),
            first.snapshot().id(),
            spec.vm(),
            start,
            Math.max(0, context.now() - start),
            booted.passed(),
            booted.detail());
    context.write(tx -> {
      if (row.result(tx, pool).isPresent()) {
        VerificationRow.ROWS.in(tx, pool.id()).put(row);
      }
    });
    Result result =
        context
            .read(tx -> row.result(tx, pool))
            .orElseThrow(() ->
                new BusyException(
                    ProblemCode.CONFLICT,
                    "@" + target.snapshot.name() + " was deleted during its test",
                    "Verify another snapshot."));
    return new Outcome(result, booted.changes());
  }

  @Override
  public Drill.Report drill(Drill drill, Consumer<Drill.Result> events) {
    drill.vms().forEach(vm -> pattern(vm.test()));
    return Problems.guard(() -> {
      deleteAbandoned(
          null, (what, e) -> context.warn(what + " of a killed test was not deleted", e));
      Drill.Report report;
      try (DrillNetworks.Lease network = networks.start(drill.pool(), drill.libvirt())) {
        report = new DrillRun(context, restored, drill, network.name(), events).run();
      }
      Drill.Summary summary = report.summary();
      drills.put(
          "last",
          new Args()
              .with("source", summary.source())
              .with("time", summary.time().toEpochMilli())
              .with("vms", summary.vms())
              .with("passed", summary.passed())
              .with("complete", summary.sourceIntact())
              .with(OWN_DISKS, true));
      return report;
    });
  }

  @Override
  public Optional<Drill.Summary> lastDrill() {
    return Problems.guard(
        () -> drills.all(context, VerificationsImpl::decodeDrill).stream().findFirst());
  }

  private static Drill.Summary decodeDrill(Args args) {
    boolean outdated = !args.flag(OWN_DISKS);
    return new Drill.Summary(
        args.text("source"),
        Instant.ofEpochMilli(args.number("time")),
        (int) args.number("vms"),
        outdated ? 0 : (int) args.number("passed"),
        args.flag("complete"),
        outdated);
  }

  private void deleteAbandoned(
      @Nullable String pool, BiConsumer<EventSubject, VarveException> failures) throws IOException {
    restored.deleteAbandoned(pool, (vm, e) -> failures.accept(EventSubject.vm(vm), e));
    networks.deleteAbandoned(
        pool, (name, e) -> failures.accept(EventSubject.of("network " + name), e));
  }

  @Override
  public List<Result> results() {
    return Problems.guard(() -> {
      List<Result> results = new ArrayList<>();
      for (PoolRow pool : context.respondingPools()) {
        results.addAll(
            context.read(tx ->
                VerificationRow.ROWS.in(tx, pool.id()).list().stream()
                    .flatMap(row -> row.result(tx, pool).stream())
                    .toList()));
      }
      results.sort(Comparator.comparing(Result::time));
      return results;
    });
  }

  @Override
  public Schedule schedule(Spec spec, Cadence every, Backups backups) {
    pattern(spec);
    return Problems.guard(() -> {
      if (spec.repository() == null) {
        // The first direct backup may be still to come.
        if (spec.pool() != null
            || connector.catalog().placement(spec.vm()) != DiskPlacement.DIRECT) {
          target(spec, null);
        }
      } else {
        resolver.pool(Objects.requireNonNull(spec.pool()));
        backups.select(spec, null);
      }
      Instant passed =
          schedules().stream()
              .filter(each -> each.spec().subject().equals(spec.subject()))
              .findFirst()
              .map(Schedule::passed)
              .orElse(null);
      Schedule schedule = new Schedule(spec, every, null, null, passed);
      store(schedule, labels.currentId(spec));
      return schedule;
    });
  }

  private void store(Schedule schedule, @Nullable UUID vm) throws IOException {
    Spec spec = schedule.spec();
    schedules.put(
        spec.subject(),
        new Args()
            .with("pool", spec.pool())
            .with("vm", spec.vm())
            .with(BootTestLabels.VM_ID, vm)
            .with("pattern", spec.pattern())
            .with("timeout", spec.timeout().toMillis())
            .with("libvirt", spec.libvirt())
            .withList("exclude", spec.exclude())
            .with("repository", spec.repository())
            .with("every", schedule.every())
            .with("last", schedule.last() == null ? null : schedule.last().toEpochMilli())
            .with("passed", schedule.passed() == null ? null : schedule.passed().toEpochMilli())
            .with("problem", schedule.problem()));
  }

  static Schedule decode(Args args) {
    Instant last = time(args, "last");
    String problem = args.textOrNull("problem");
    return new Schedule(
        new Spec(
            args.textOrNull("pool"),
            args.text("vm"),
            args.textOrNull("pattern"),
            Duration.ofMillis(args.number("timeout")),
            args.textOrNull("libvirt"),
            args.textOrNull("exclude") == null ? List.of() : args.list("exclude"),
            args.textOrNull("repository")),
        Cadence.parse(args.text("every")),
        last,
        problem,
        // Earlier releases did not record it.
        problem == null && args.textOrNull("passed") == null ? last : time(args, "passed"));
  }

  private static @Nullable Instant time(Args args, String name) {
    return args.textOrNull(name) == null ? null : Instant.ofEpochMilli(args.number(name));
  }

  @Override
  public boolean unschedule(String subject) {
    return Problems.guard(() -> schedules.delete(subject));
  }

  @Override
  public List<Schedule> schedules() {
    return Problems.guard(() ->
        schedules.all(context, VerificationsImpl::decode).stream()
            .sorted(Comparator.comparing(schedule -> schedule.spec().subject()))
            .toList());
  }

  @Override
  public void runDue(
      @Nullable String pool, Predicate<Spec> here, Backups backups, Consumer<UpkeepEvent> events) {
    Instant now = Instant.ofEpochMilli(context.now());
    ZoneId zone = ZoneId.systemDefault();
    Problems.guard(() -> {
      labels.updateSchedules();
      deleteAbandoned(
          pool,
          (what, e) ->
              events.accept(
                  UpkeepEvent.failed(
                      what,
                      FailureCause.of(FailureCause.Step.OTHER, e.code()),
                      "what a killed boot test has left was not deleted: " + e.reason(),
                      e.cure())));
      return true;
    });
    for (Schedule schedule : schedules()) {
      Instant last = schedule.last();
      Cadence every = schedule.every();
      if ((last == null || !every.begin(last, zone).equals(every.begin(now, zone)))
          && here.test(schedule.spec())) {
        Problems.guard(() -> {
          if (!labels.isSuspended(schedule.spec())) {
            run(schedule, pool, now, backups, events);
          }
          return true;
        });
      }
    }
  }

  private void run(
      Schedule schedule,
      @Nullable String pool,
      Instant now,
      Backups backups,
      Consumer<UpkeepEvent> events)
      throws IOException {
    Spec spec = schedule.spec();
    Instant start = Instant.ofEpochMilli(context.now());
    boolean passed = false;
    String text;
    String cure =
        "Repeat the test: varve vm verify "
            + spec.subject()
            + (spec.repository() == null ? "" : " --pool " + spec.pool());
    try {
      labels.requireSameVm(spec);
      Spec tested = backups.resolve(spec);
      Target target = tested.repository() == null ? target(spec, null) : null;
      if (pool != null
          && !pool.equals(
              target == null ? tested.pool() : target.snapshot.poolDir().row().name())) {
        return;
      }
      Result result =
          (target == null
                  ? verifyBackup(tested, null, backups)
                  : verify(spec, pattern(spec), target))
              .result();
      passed = result.passed();
      text =
          "@%s %s: %s"
              .formatted(result.snapshot(), passed ? "boots" : "does not boot", result.detail());
    } catch (CancelledException e) {
      throw e;
    } catch (IOException | VarveException e) {
      text = "not verified: " + Problems.of(e).reason();
      cure = Problems.of(e).cure();
    }
    EventSubject subject = EventSubject.vm(spec.subject());
    events.accept(
        passed
            ? new UpkeepEvent(UpkeepEvent.Kind.NOTE, subject, List.of(), text, "", 0, List.of())
            : UpkeepEvent.failed(
                subject, FailureCause.of(FailureCause.Step.BOOT_TEST).at(spec.vm()), text, cure));
    // The schedule may have been changed or removed during the test.
    if (schedules().contains(schedule)) {
      store(
          new Schedule(
              spec,
              schedule.every(),
              now,
              passed ? null : text,
              passed ? start : schedule.passed()),
          labels.scheduledId(spec));
    }
  }
}
