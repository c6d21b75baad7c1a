// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.recovery;

import io.varve.api.ApiException;
import io.varve.api.Permission;
import io.varve.api.recovery.DrillSummary;
import io.varve.api.recovery.ListVerifications;
import io.varve.api.recovery.ScheduleVerification;
import io.varve.api.recovery.UnscheduleVerification;
import io.varve.api.recovery.Verification;
import io.varve.api.recovery.VerificationList;
import io.varve.api.recovery.VerificationOperations;
import io.varve.api.recovery.VerificationSchedule;
import io.varve.api.recovery.VerifiedVm;
import io.varve.api.recovery.VerifyVm;
import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import io.varve.engine.model.Cadence;
import io.varve.engine.recovery.Drill;
import io.varve.engine.recovery.Verifications;
import io.varve.engine.vm.BootTest;
import io.varve.ops.Fields;
import io.varve.ops.Handlers;
import io.varve.ops.NameFilter;
import io.varve.ops.OperationContext;
import io.varve.ops.auth.Caller;
import io.varve.ops.machine.LibvirtDomains;
import io.varve.ops.machine.VmResults;
import java.time.Duration;
import java.time.Instant;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/// The handlers of [VerificationOperations].
public final class VerificationHandlers {
  private static final Duration DEFAULT_TIMEOUT = Duration.ofMinutes(5);
  private static final Duration LONGEST_TIMEOUT = Duration.ofHours(1);
  private static final Duration CLOCK_SKEW = Duration.ofMinutes(5);

  private VerificationHandlers() {}

  public static void register(Handlers handlers) {
    handlers.add(VerificationOperations.VERIFY, VerificationHandlers::verify);
    handlers.add(VerificationOperations.LIST, VerificationHandlers::list);
    handlers.add(VerificationOperations.SCHEDULE, VerificationHandlers::schedule);
    handlers.add(VerificationOperations.UNSCHEDULE, VerificationHandlers::unschedule);
  }

  public static VerifiedVm verify(VerifyVm request, OperationContext context) {
    ConsolePatterns.authorize(context.caller(), request.pattern());
    Verifications.Spec spec =
        new Verifications.Spec(
            request.pool(),
            request.vm(),
            request.pattern(),
            timeout(request.timeout()),
            libvirt(request.libvirt(), request.vm(), request.repository(), context),
            RestoreHandlers.devices(request.exclude()),
            repository(request.repository(), request.pool()));
    BackupVerification backups = new BackupVerification(context);
    spec = backups.resolve(spec);
    Verifications.Outcome outcome =
        context.internals().verifications().verify(spec, request.snapshot(), backups);
    Verifications.Result result = outcome.result();
    context.concerns(result.pool());
    return new VerifiedVm(
        of(result, spec.repository() == null ? result.vm() : spec.vm(), context),
        VmResults.changes(outcome.changes()));
  }

  private static @Nullable String repository(@Nullable String repository, @Nullable String pool) {
    if (repository != null && pool == null) {
      throw ApiException.usage(
          "a backup is tested in a pool, which needs space for its disks", "add `pool` POOL");
    }
    return repository;
  }

  /// How `vm verify` names what a schedule tests.
  public static String subject(VerificationSchedule schedule) {
    return Verifications.Spec.subject(schedule.repository(), schedule.pool(), schedule.vm());
  }

  public static Duration timeout(@Nullable String text) {
    Duration timeout =
        Objects.requireNonNullElse(Fields.duration("timeout", text), DEFAULT_TIMEOUT);
    if (timeout.toSeconds() < 1 || timeout.compareTo(LONGEST_TIMEOUT) > 0) {
      throw ApiException.usage("`timeout` must be between 1s and 1h", "write: `timeout` 5min");
    }
    return timeout;
  }

  private static VerificationList list(ListVerifications request, OperationContext context) {
    NameFilter filter = new NameFilter(request.match());
    return new VerificationList(
        context.internals().verifications().results().stream()
            .filter(result -> filter.matches(result.vm()))
            .map(each -> of(each, context))
            .toList(),
        schedules(context).stream().filter(each -> filter.matches(each.vm())).toList());
  }

  /// Schedules are stored in the home, so a caller who is limited to pools sees only those that
  /// name one of them.
  public static List<VerificationSchedule> schedules(OperationContext context) {
    Collection<String> pools = context.caller().pools();
    return context.internals().verifications().schedules().stream()
        .map(each -> of(each, context))
        .filter(each -> pools.isEmpty() || (each.pool() != null && pools.contains(each.pool())))
        .toList();
  }

  /// Null if there was none. A drill is of the whole home, so a caller who is limited to pools sees
  /// none.
  public static @Nullable DrillSummary lastDrill(OperationContext context) {
    return context.caller().isLimitedToPools()
        ? null
        : context
            .internals()
            .verifications()
            .lastDrill()
            .map(VerificationHandlers::of)
            .orElse(null);
  }

  public static DrillSummary of(Drill.Summary drill) {
    return new DrillSummary(
        drill.source(),
        drill.time(),
        drill.sourceIntact() && drill.passed() == drill.vms(),
        drill.vms(),
        drill.passed(),
        drill.outdated());
  }

  /// True if a search for a pattern from an untrusted source has a bounded cost.
  public static boolean isSafePattern(String pattern) {
    return pattern.length() <= 1000 && ConsolePatterns.isSimple(pattern);
  }

  /// The latest result of each VM in each pool. One that is dated in the future hides no other.
  public static List<Verification> latest(OperationContext context) {
    Instant limit = context.clock().instant().plus(CLOCK_SKEW);
    Map<List<String>, Verification> latest = new LinkedHashMap<>();
    for (Verifications.Result result : context.internals().verifications().results()) {
      latest.merge(
          List.of(result.pool(), result.vm()),
          of(result, context),
          (earlier, later) ->
              later.time().isAfter(limit) && !earlier.time().isAfter(limit) ? earlier : later);
    }
    return List.copyOf(latest.values());
  }

  /// The results for snapshots of these disks.
  public static List<Verification> ofDisks(OperationContext context, List<String> disks) {
    return context.internals().verifications().results().stream()
        .filter(result -> disks.contains(result.disk()))
        .map(each -> of(each, context))
        .toList();
  }

  public static VerificationSchedule schedule(
      ScheduleVerification request, OperationContext context) {
    Cadence every;
    try {
      every = Cadence.parse(request.every());
    } catch (IllegalArgumentException e) {
      throw ApiException.usage(String.valueOf(e.getMessage()), "write: `every` 1d");
    }
    Verifications.Spec spec =
        new Verifications.Spec(
            request.pool(),
            request.vm(),
            request.pattern(),
            timeout(request.timeout()),
            libvirt(request.libvirt(), request.vm(), request.repository(), context),
            RestoreHandlers.devices(request.exclude()),
            repository(request.repository(), request.pool()));
    return of(
        context.internals().verifications().schedule(spec, every, new BackupVerification(context)),
        context);
  }

  /// Null selects the connection of a registered VM, and otherwise the system's.
  private static @Nullable String libvirt(
      @Nullable String requested,
      String vm,
      @Nullable String repository,
      OperationContext context) {
    return repository == null && context.internals().vmDirectory().guest(vm).isPresent()
        ? requested
        : new LibvirtDomains(context).connection(requested);
  }

  private static VerificationSchedule unschedule(
      UnscheduleVerification request, OperationContext context) {
    String subject = Verifications.Spec.subject(request.repository(), request.pool(), request.vm());
    VerificationSchedule schedule =
        schedules(context).stream()
            .filter(each -> subject(each).equals(subject))
            .findFirst()
            .orElseThrow(() ->
                new NotFoundException(
                    ProblemCode.VM_NOT_FOUND,
                    "no boot test of '" + subject + "' is scheduled",
                    "List the schedules: varve vm verify --list"));
    context.internals().verifications().unschedule(subject);
    return schedule;
  }

  private static Verification of(Verifications.Result result, OperationContext context) {
    return of(result, result.vm(), context);
  }

  private static Verification of(Verifications.Result result, String vm, OperationContext context) {
    return new Verification(
        result.pool(),
        vm,
        result.snapshot(),
        result.time(),
        result.duration().toNanos() / 1000,
        result.passed(),
        visible(result.detail(), context.caller()));
  }

  private static VerificationSchedule of(
      Verifications.Schedule schedule, OperationContext context) {
    Verifications.Spec spec = schedule.spec();
    return new VerificationSchedule(
        spec.pool(),
        spec.vm(),
        schedule.every().toString(),
        spec.pattern(),
        spec.timeout().toSeconds(),
        schedule.last(),
        schedule.problem() == null ? null : visible(schedule.problem(), context.caller()),
        spec.repository());
  }

  /// The output of a guest's console is guest data.
  public static String visible(String detail, Caller caller) {
    int guestText = detail.indexOf(BootTest.GUEST_TEXT);
    return guestText < 0 || caller.has(Permission.READ_DATA)
        ? detail
        : detail.substring(0, guestText);
  }
}
