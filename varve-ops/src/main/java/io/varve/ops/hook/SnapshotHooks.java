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
import io.varve.ops.Enums;
import io.varve.ops.OperationContext;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.function.Function;

/// Runs the home's hooks around each snapshot of a schedule or of replication. In a cluster they
/// run on the host of the disks.
public final class SnapshotHooks implements Schedules.Hooks {
  private final OperationContext context;
  private final List<Hook> hooks;
  private final Function<RunHooks, Optional<HookResults>> otherHost;

  /// @param unreadable receives the reason for each hook that cannot be run
  /// @param otherHost runs the hooks elsewhere; returns empty if this host has to run them
  public SnapshotHooks(
      OperationContext context,
      Consumer<String> unreadable,
      Function<RunHooks, Optional<HookResults>> otherHost) {
    this.otherHost = otherHost;
    this.context = context;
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

  @Override
  public void before(Schedules.Target target, Consumer<String> failures) {
    run(new RunHooks(target.vm(), target.disks(), target.snapshot(), null), failures);
  }

  @Override
  public void after(Schedules.Target target, boolean taken, Consumer<String> failures) {
    run(new RunHooks(target.vm(), target.disks(), target.snapshot(), taken), failures);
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
