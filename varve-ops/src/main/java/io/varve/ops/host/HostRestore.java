// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.host;

import static io.varve.api.recovery.HostRestorePart.AUTOSTART;
import static io.varve.api.recovery.HostRestorePart.DISKS;
import static io.varve.api.recovery.HostRestorePart.PROTECTION;
import static io.varve.api.recovery.HostRestorePart.RULE;
import static io.varve.api.recovery.HostRestorePart.SOURCE;
import static io.varve.api.recovery.HostRestorePart.START;

import io.varve.api.ApiException;
import io.varve.api.Problem;
import io.varve.api.recovery.HostRestorePart;
import io.varve.api.recovery.HostRestoreState;
import io.varve.api.recovery.HostRestoreStep;
import io.varve.api.recovery.HostRestoreVm;
import io.varve.api.recovery.RestoreHost;
import io.varve.api.recovery.RestoreVm;
import io.varve.api.recovery.RestoredHost;
import io.varve.api.recovery.RestoredVm;
import io.varve.engine.CancelledException;
import io.varve.engine.ProblemCode;
import io.varve.engine.ProgressListener;
import io.varve.engine.history.Timestamps;
import io.varve.engine.recovery.PlannedRestores;
import io.varve.engine.recovery.Restores;
import io.varve.engine.view.Hypervisors;
import io.varve.engine.view.VmDirectory;
import io.varve.ops.CopyKind;
import io.varve.ops.Enums;
import io.varve.ops.OperationContext;
import io.varve.ops.Problems;
import io.varve.ops.hook.HookOutline;
import io.varve.ops.machine.LibvirtDomains;
import io.varve.ops.protection.HostSettings;
import io.varve.ops.protection.SettingsRestore;
import io.varve.ops.recovery.RestoreHandlers;
import java.io.Closeable;
import java.io.IOException;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.UUID;
import java.util.concurrent.CancellationException;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.function.Consumer;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// Runs a [HostRestorePlan]: the networks and the rule, then each VM's restore and start, and last
/// the protection of each, so that no upload delays a start. A step that fails stops only what
/// depends on it.
public final class HostRestore {
  private final RestoreHost request;
  private final OperationContext context;
  private final HostRestorePlan plan;
  private final SettingsRestore settings;
  private final PendingSettings pending;
  private final Hypervisors hypervisors;
  private final List<HostRestoreStep> steps = new ArrayList<>();

  private final PlannedRestores planned = new PlannedRestores();

  interface Step {
    /// Returns what it has done; null if there was nothing to do.
    @Nullable String run() throws IOException;
  }

  private HostRestore(RestoreHost request, OperationContext context, HostRestorePlan plan) {
    this.request = request;
    this.context = context;
    this.plan = plan;
    this.settings =
        new SettingsRestore(context, request, plan.source().name(), _ -> request.takeOver());
    this.pending = new PendingSettings(context.home(), plan.source().name());
    this.hypervisors = context.internals().hypervisors();
  }

  public static RestoredHost run(RestoreHost request, OperationContext context) throws IOException {
    if (context.caller().isLimitedToPools()) {
      throw new ApiException(
          Problem.of(
              403,
              "forbidden",
              "a token that is limited to pools cannot restore a host",
              "Use a token without that limit."));
    }
    RestoreHandlers.networks(request.network());
    if (!request.dryRun()) {
      // An earlier run may have been killed in the first snapshot of a VM.
      context.varve().vms().recover();
    }
    RestoreHost placed =
        request.toBuilder()
            .libvirt(new LibvirtDomains(context).connection(request.libvirt()))
            .build();
    return new HostRestore(placed, context, HostRestorePlan.of(placed, context)).run();
  }

  private RestoredHost run() throws IOException {
    for (String damage : plan.source().damage()) {
      steps.add(
          new HostRestoreStep(
              SOURCE,
              "list the backups",
              "corrupt-image",
              damage + ", and may be a newer backup",
              "Compare the times of the restored snapshots with what you expect."));
    }
    // The VM that was sent last knows the host best.
    List<HostSettings> newestFirst =
        plan.entries().stream()
            .filter(entry -> !entry.own() && (entry.present() != null || !entry.vm().isTooNew()))
            .map(HostRestorePlan.Entry::vm)
            .sorted(Comparator.comparing(this::taken).reversed())
            .map(HostSource.Vm::settings)
            .filter(Objects::nonNull)
            .toList();
    for (HostRestorePlan.Entry entry : plan.entries()) {
      HostSettings old = entry.vm().settings();
      if (old != null && entry.present() == null) {
        settings.reserve(old);
      }
      if (old != null && !entry.own() && !request.dryRun()) {
        pending.store(entry.vm(), old);
      }
    }
    steps.addAll(new HostSurroundings(request, context, newestFirst).restore(planned));
    newestFirst.stream()
        .filter(each -> each.rule() != null)
        .findFirst()
        .ifPresent(
            old -> attempt(steps, RULE, "the rule for all domains", () -> settings.rule(old)));
    List<HostRestoreVm> vms;
    try (Closeable _ = plan.pin(request, context)) {
      vms = restoreAll();
    }
    protectAll(vms);
    settings
        .unusable()
        .forEach((to, problem) ->
            steps.add(
                new HostRestoreStep(
                    PROTECTION,
                    CopyKind.at(to).verb() + " to " + to,
                    problem.code(),
                    problem.detail(),
                    problem.cure())));
    boolean ok =
        Stream.concat(steps.stream(), vms.stream().flatMap(vm -> vm.steps().stream()))
            .allMatch(step -> step.problem() == null);
    List<String> withheld = withheld();
    if (ok && withheld.isEmpty() && !request.dryRun()) {
      for (int i = 0; i < vms.size(); i++) {
        if (request.start() || !vms.get(i).wasRunning()) {
          pending.delete(plan.entries().get(i).vm());
        }
      }
    }
    return new RestoredHost(
        plan.source().name(),
        !request.dryRun(),
        ok,
        steps,
        vms,
        plan.skipped(),
        withheld,
        newestFirst.stream()
            .limit(1)
            .flatMap(each -> each.hooks().stream())
            .map(HookOutline::command)
            .toList());
  }

  /// A date in the future is no evidence of a recent transfer.
  private Instant taken(HostSource.Vm vm) {
    Restores.Point point = vm.stored().point();
    return point == null || point.taken().isAfter(context.clock().instant().plus(Timestamps.SKEW))
        ? Instant.MIN
        : point.taken();
  }

  private List<String> withheld() {
    Set<String> withheld = new TreeSet<>();
    for (HostRestorePlan.Entry entry : plan.entries()) {
      HostSettings old = entry.vm().settings();
      if (old != null && !entry.own() && !request.takeOver()) {
        List<String> to = new ArrayList<>(settings.destinations(old));
        if (entry.present() != null) {
          to.removeAll(context.internals().vmDirectory().destinations(entry.name()));
        }
        withheld.addAll(to);
      }
    }
    return List.copyOf(withheld);
  }

  /// Returns the results in the order of the plan.
  private List<HostRestoreVm> restoreAll() {
    Map<Integer, HostRestoreVm> results = new ConcurrentSkipListMap<>();
    List<ParallelRestores.Restore> parallel = new ArrayList<>();
    List<Integer> last = new ArrayList<>();
    List<Integer> order = order();
    for (int i : order) {
      HostRestorePlan.Entry entry = plan.entries().get(i);
      // The others may share the data of an unfinished one.
      if (request.dryRun() || !entry.needsRestore() || entry.unfinished()) {
        results.put(i, restore(entry, context));
      }
    }
    for (int i : order) {
      HostRestorePlan.Entry entry = plan.entries().get(i);
      if (!results.containsKey(i)) {
        preview(entry, progress -> results.put(i, restore(entry, context.reportingTo(progress))))
            .ifPresentOrElse(parallel::add, () -> last.add(i));
      }
    }
    new ParallelRestores(parallel, context::progress).run();
    last.forEach(i -> results.put(i, restore(plan.entries().get(i), context)));
    return List.copyOf(results.values());
  }

  /// The indexes of the plan's entries.
  private List<Integer> order() {
    List<Integer> all = IntStream.range(0, plan.entries().size()).boxed().toList();
    // The virtual sizes cost no request to the source.
    double size =
        plan.entries().stream()
            .filter(HostRestorePlan.Entry::needsRestore)
            .flatMap(entry -> Stream.ofNullable(entry.vm().stored().point()))
            .flatMap(point -> point.disks().stream())
            .mapToDouble(Restores.Disk::size)
            .sum();
    long free = context.varve().pools().show(request.pool()).path().toFile().getUsableSpace();
    return all.size() < 2 || size < free / 4.0
        ? all
        : RestoreOrder.of(all, planned, (i, trial) -> fits(plan.entries().get(i), trial));
  }

  private boolean fits(HostRestorePlan.Entry entry, PlannedRestores trial) {
    try {
      if (entry.needsRestore()) {
        copy(entry.request().toBuilder().dryRun(true).interactive(false).build(), context, trial);
      }
      return true;
    } catch (IOException | RuntimeException e) {
      // The restore reports any other problem.
      return !problemOf(e).code().equals(Enums.word(ProblemCode.NO_SPACE));
    }
  }

  /// Empty if a VM must be restored alone: it may not fit beside the others, or ssh may ask for a
  /// password. The space of original images is not added up.
  private Optional<ParallelRestores.Restore> preview(
      HostRestorePlan.Entry entry, Consumer<ProgressListener> work) {
    if (entry.request().toOriginal()) {
      return Optional.empty();
    }
    long before = planned.bytes();
    Set<Object> keys = new HashSet<>();
    try {
      RestoredVm vm =
          copy(
              entry.request().toBuilder().dryRun(true).interactive(false).build(),
              context,
              planned);
      vm.disks().forEach(disk -> keys.add(disk.disk()));
      keys.add(Objects.requireNonNullElse(vm.address(), entry.name()));
    } catch (CancelledException | CancellationException e) {
      throw e;
    } catch (IOException | RuntimeException _) {
      // The restore reports the problem if it remains.
      return Optional.empty();
    }
    if (!planned.fitsWithMargin()) {
      return Optional.empty();
    }
    keys.addAll(planned.relatives(entry.name()));
    // Of two VMs with one UUID, the second must find the first.
    Optional.ofNullable(entry.vm().settings()).map(HostSettings::domain).ifPresent(keys::add);
    return Optional.of(new ParallelRestores.Restore(keys, planned.bytes() - before, work));
  }

  private RestoredVm copy(RestoreVm single, OperationContext reporting, PlannedRestores earlier)
      throws IOException {
    return RestoreHandlers.restore(
        single,
        reporting,
        spec ->
            spec.toBuilder()
                .sharedNetworks(true)
                .planned(single.dryRun() ? earlier : null)
                .build());
  }

  private HostRestoreVm restore(HostRestorePlan.Entry entry, OperationContext reporting) {
    RestoredVm restored = null;
    Problem problem = entry.refusal();
    if (entry.needsRestore()) {
      try {
        restored = copy(entry.request(), reporting, planned);
      } catch (IOException | RuntimeException e) {
        problem = problemOf(e);
      }
    }
    synchronized (this) {
      // Another view of the engine may have registered the VM.
      context.internals().renewHostView();
      HostRestoreVm result = complete(entry, restored, problem);
      if (!request.dryRun()) {
        context.event(result);
      }
      return result;
    }
  }

  private HostRestoreVm complete(
      HostRestorePlan.Entry entry, @Nullable RestoredVm restored, @Nullable Problem problem) {
    List<HostRestoreStep> own = new ArrayList<>();
    HostSettings old = entry.vm().settings();
    if (entry.present() == null) {
      entry.vm().notes().forEach(it -> own.add(new HostRestoreStep(DISKS, it, null, null, null)));
    }
    if (problem != null) {
      String alone =
          entry.refusal() != null
              ? null
              : "on its own: "
                  + HostRestorePlan.command(entry.request())
                  + " --pool "
                  + request.pool();
      own.add(
          new HostRestoreStep(
              DISKS,
              alone == null ? "not restored" : alone,
              problem.code(),
              problem.detail(),
              problem.cure()));
    } else if (old == null && !entry.request().disksOnly()) {
      attempt(own, PROTECTION, "keep the rule from it", () -> reserve(entry));
    } else if (old != null && !entry.own() && !entry.request().disksOnly()) {
      for (String device : Objects.requireNonNull(entry.request().exclude())) {
        own.add(
            new HostRestoreStep(
                DISKS, "without " + device + ", which was excluded", null, null, null));
      }
      if (restored != null && old.isInPlace() && !entry.request().toOriginal()) {
        String text = "its disks go into pool %s, not to their original paths";
        own.add(new HostRestoreStep(DISKS, text.formatted(request.pool()), null, null, null));
      }
      attempt(own, AUTOSTART, "set its autostart", () -> autostart(entry, old));
      if (request.start() && old.running()) {
        attempt(own, START, "start it", () -> start(entry));
      }
    }
    if (entry.present() != null && !entry.own() && request.before() != null) {
      own.add(
          new HostRestoreStep(
              DISKS,
              "it already exists on this host, so its disks were not restored",
              null,
              null,
              null));
    }
    HostRestoreState state =
        problem != null
            ? HostRestoreState.FAILED
            : restored == null
                ? HostRestoreState.PRESENT
                : request.dryRun() ? HostRestoreState.PLANNED : HostRestoreState.RESTORED;
    return new HostRestoreVm(
        entry.name(),
        state,
        old == null ? null : old.host(),
        old != null && old.running(),
        restored,
        own);
  }

  /// Without settings, the UUID of its domain is known only now.
  private @Nullable String reserve(HostRestorePlan.Entry entry) throws IOException {
    settings.reserve(entry.name());
    return null;
  }

  /// The flag in the snapshot's definition may be older. Once the VM is protected, it is the
  /// user's.
  private @Nullable String autostart(HostRestorePlan.Entry entry, HostSettings old) {
    if (context.cluster().isPresent()
        || (entry.present() != null && !settings.isUnprotected(entry.name()))) {
      return null;
    }
    if (!request.dryRun()) {
      hypervisors.setAutostart(entry.name(), old.autostart());
    }
    return old.autostart() ? "starts with the host" : null;
  }

  private String start(HostRestorePlan.Entry entry) {
    if (request.dryRun()) {
      return "start";
    }
    hypervisors.start(entry.name());
    return "running";
  }

  /// The schedule of a pool must not cover a VM that is yet to get its own.
  private void protectAll(List<HostRestoreVm> vms) {
    Map<String, HostSettings> all = new TreeMap<>();
    for (HostRestorePlan.Entry entry : plan.entries()) {
      Optional.ofNullable(entry.vm().settings()).ifPresent(old -> all.put(entry.name(), old));
    }
    for (boolean ofPool : List.of(false, true)) {
      for (int i = 0; i < vms.size(); i++) {
        HostRestorePlan.Entry entry = plan.entries().get(i);
        HostSettings old = entry.vm().settings();
        if (ofPool == (old != null && old.poolSchedule() != null)) {
          protect(entry, vms.get(i), all);
          nameFormerRecord(entry, vms.get(i));
        }
      }
    }
  }

  private void protect(
      HostRestorePlan.Entry entry, HostRestoreVm result, Map<String, HostSettings> all) {
    HostSettings old = entry.vm().settings();
    String command = "varve vm protect %s --keep 7d".formatted(entry.name());
    if (result.state() == HostRestoreState.FAILED || entry.own()) {
      return;
    }
    if (entry.request().disksOnly()) {
      result
          .steps()
          .add(
              new HostRestoreStep(
                  PROTECTION,
                  "none: it has no libvirt domain, so only its disks are restored",
                  null,
                  null,
                  null));
    } else if (old != null) {
      if (!request.dryRun()) {
        context.event(
            new HostRestoreStep(PROTECTION, "protecting VM " + entry.name(), null, null, null));
      }
      attempt(
          result.steps(),
          PROTECTION,
          "protect it",
          () ->
              request.dryRun()
                  ? settings.preview(old, entry.request().toOriginal())
                  : settings.protect(entry.name(), old, all));
    } else if (entry.present() == null || settings.isUnprotected(entry.name())) {
      String invalid = entry.vm().invalidSettings();
      result
          .steps()
          .add(
              new HostRestoreStep(
                  PROTECTION,
                  "protect it",
                  "settings-not-found",
                  (invalid == null
                          ? "the source has no settings for it"
                          : "its settings cannot be read: " + invalid)
                      + ", so it is neither protected nor started",
                  "Protect it yourself: " + command));
    }
  }

  /// A pool of mirrors still lists a VM that was restored into another pool. The restore does not
  /// remove it there, because the drive may go back to its host.
  private void nameFormerRecord(HostRestorePlan.Entry entry, HostRestoreVm result) {
    UUID id = entry.vm().stored().id();
    if (id == null || request.dryRun() || result.state() == HostRestoreState.FAILED) {
      return;
    }
    VmDirectory directory = context.internals().vmDirectory();
    for (VmDirectory.Listing vm : directory.list()) {
      if (HostRestorePlan.isOnlyMirrors(vm, plan.source(), context)
          && directory.id(vm.name()).filter(id::equals).isPresent()) {
        String text =
            ("%s still lists the old VM as %s, which fails the status. Unless the drive goes back"
                    + " to its host, run: varve vm protect %2$s --off && varve vm remove %2$s")
                .formatted(plan.source().name(), vm.name());
        result.steps().add(new HostRestoreStep(DISKS, text, null, null, null));
      }
    }
  }

  static void attempt(List<HostRestoreStep> results, HostRestorePart part, String text, Step step) {
    try {
      String done = step.run();
      if (done != null) {
        results.add(new HostRestoreStep(part, done, null, null, null));
      }
    } catch (IOException | RuntimeException e) {
      Problem problem = problemOf(e);
      results.add(
          new HostRestoreStep(part, text, problem.code(), problem.detail(), problem.cure()));
    }
  }

  /// A cancellation ends the whole request.
  private static Problem problemOf(Exception e) {
    if (e instanceof CancelledException || e instanceof CancellationException) {
      throw (RuntimeException) e;
    }
    return Problems.of(e);
  }
}
