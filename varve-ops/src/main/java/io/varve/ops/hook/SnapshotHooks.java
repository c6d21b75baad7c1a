// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.hook;

import io.varve.api.ApiException;
import io.varve.api.hook.Hook;
import io.varve.api.hook.HookEvent;
import io.varve.api.sharing.HookResults;
import io.varve.api.sharing.RunHooks;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.Schedules;
import io.varve.engine.file.HangGuard;
import io.varve.engine.text.Names;
import io.varve.engine.view.VmDirectory;
import io.varve.ops.Enums;
import io.varve.ops.OperationContext;
import io.varve.ops.Problems;
import java.io.Closeable;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/// Runs the home's hooks around each snapshot of a VM, a schedule or replication. In a cluster they
/// run on the host of the disks.
public final class SnapshotHooks implements Schedules.Hooks {
  private final OperationContext context;
  private final List<Hook> hooks;
  private final PendingHooks pending;
  private final Function<RunHooks, Optional<HookResults>> otherHost;

  /// @param unreadable receives the reason for each hook that cannot be run
  /// @param otherHost runs the hooks elsewhere; returns empty if this host has to run them
  public SnapshotHooks(
      OperationContext context,
      Consumer<String> unreadable,
      Function<RunHooks, Optional<HookResults>> otherHost) {
    this.otherHost = otherHost;
    this.context = context;
    this.pending = new PendingHooks(context.home());
    this.hooks = new HookStore(context.home()).list(unreadable);
  }

  /// Handles the request of another host.
  public static HookResults runHere(RunHooks request, OperationContext context) {
    List<String> failures = new ArrayList<>();
    HookResults results =
        new SnapshotHooks(context, failures::add, _ -> Optional.empty()).runHere(request);
    failures.addAll(results.failures());
    return new HookResults(failures, results.required());
  }

  /// Runs the hooks around a command's snapshot of some VMs. A hook's own command runs none.
  ///
  /// @throws RefusedException also if the snapshot was taken, and a hook has failed
  public static <T> T around(
      OperationContext context, List<String> vms, String snapshot, HangGuard.Body<T> action)
      throws IOException {
    List<String> failures = new ArrayList<>();
    SnapshotHooks hooks = new SnapshotHooks(context, context::warn, _ -> Optional.empty());
    if (hooks.hooks.isEmpty() || context.environment().containsKey("VARVE_HOOK_SNAPSHOT")) {
      return action.run();
    }
    Names.check("snapshot", snapshot);
    List<Schedules.Target> begun = new ArrayList<>();
    T result;
    boolean taken = false;
    try {
      for (String vm : vms) {
        List<String> disks =
            Names.isValid(vm)
                ? context
                    .internals()
                    .vmDirectory()
                    .find(vm)
                    .map(VmDirectory.Listing::disks)
                    .orElse(List.of())
                : List.of();
        begun.add(new Schedules.Target(vm.replaceFirst(".*#", ""), disks, snapshot));
        hooks.before(begun.getLast(), failures::add);
      }
      result = action.run();
      taken = true;
    } finally {
      for (Schedules.Target target : begun) {
        hooks.after(target, taken, taken ? failures::add : context::warn);
      }
    }
    if (!failures.isEmpty()) {
      throw new RefusedException(
          ProblemCode.NOT_ALLOWED_HERE,
          "@%s was taken, but %s".formatted(snapshot, String.join("; ", failures)),
          "List the hooks: varve hook list");
    }
    return result;
  }

  /// Runs the after hooks of the snapshots whose process was killed.
  public void finishAbandoned(Consumer<String> failures) throws IOException {
    pending.drain(request -> run(request, failures));
  }

  @Override
  public void before(Schedules.Target target, Consumer<String> failures) {
    try {
      if (!matching(request(target, false)).isEmpty()) {
        pending.add(request(target, false));
      }
    } catch (IOException e) {
      context.warn(
          "the after hooks would not run if this process were killed: " + Problems.of(e).detail());
    }
    run(request(target, null), failures);
  }

  @Override
  public void after(Schedules.Target target, boolean taken, Consumer<String> failures) {
    try (Closeable _ = () -> pending.remove(request(target, false))) {
      run(request(target, taken), failures);
    } catch (IOException e) {
      failures.accept("the after hooks may run again: " + Problems.of(e).detail());
    }
  }

  private static RunHooks request(Schedules.Target target, @Nullable Boolean taken) {
    return new RunHooks(target.vm(), target.disks(), target.snapshot(), taken);
  }

  private void run(RunHooks request, Consumer<String> failures) {
    List<Hook> matching = matching(request);
    if (matching.isEmpty()) {
      return;
    }
    HookResults results;
    try {
      results = otherHost.apply(request).orElseGet(() -> runHere(request));
    } catch (ApiException e) {
      results =
          new HookResults(
              List.of("hooks did not run on the VM's host: " + e.problem().detail()),
              matching.stream().filter(Hook::required).map(Hook::name).findFirst().orElse(null));
    }
    List<String> texts = results.failures();
    String required = results.required();
    texts.subList(0, texts.size() - (required == null ? 0 : 1)).forEach(failures);
    if (required != null) {
      throw new RefusedException(
          ProblemCode.NOT_ALLOWED_HERE, texts.getLast(), "Try it: varve hook test " + required);
    }
  }

  private HookResults runHere(RunHooks request) {
    List<String> failures = new ArrayList<>();
    for (Hook hook : matching(request)) {
      HookCall call =
          new HookCall(context, Enums.word(hook.on()))
              .with("vm", Objects.requireNonNullElse(request.vm(), ""))
              .with("disks", request.disks())
              .with("snapshot", request.snapshot());
      Boolean taken = request.taken();
      if (taken != null) {
        call.with("result", taken ? "taken" : "failed");
      }
      String failure = call.run(hook);
      if (failure != null) {
        failures.add(failure);
        if (hook.required() && taken == null) {
          return new HookResults(failures, hook.name());
        }
      }
    }
    return new HookResults(failures, null);
  }

  private List<Hook> matching(RunHooks request) {
    HookEvent event =
        request.taken() == null ? HookEvent.BEFORE_SNAPSHOT : HookEvent.AFTER_SNAPSHOT;
    return hooks.stream()
        .filter(hook -> hook.on() == event)
        .filter(hook -> {
          HookPattern pattern = HookPattern.parse(hook.match());
          return pattern.matchesVm(request.vm())
              || request.disks().stream().anyMatch(pattern::matchesStorage);
        })
        .toList();
  }
}
