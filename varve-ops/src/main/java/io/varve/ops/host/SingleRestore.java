// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.host;

import io.varve.api.ApiException;
import io.varve.api.Permission;
import io.varve.api.protection.ProtectVm;
import io.varve.api.recovery.RestoreHost;
import io.varve.engine.CancelledException;
import io.varve.engine.VarveException;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.recovery.Restores;
import io.varve.engine.replica.Destination;
import io.varve.engine.replica.ReplicaReader;
import io.varve.image.words.ShellWord;
import io.varve.ops.OperationContext;
import io.varve.ops.Problems;
import io.varve.ops.goal.Goal;
import io.varve.ops.goal.GoalEnd;
import io.varve.ops.goal.Goals;
import io.varve.ops.peer.Destinations;
import io.varve.ops.policy.Membership;
import io.varve.ops.policy.PolicyResolver;
import io.varve.ops.policy.ProtectionRecords;
import io.varve.ops.policy.RequestSettings;
import io.varve.ops.policy.Setting;
import io.varve.ops.protection.HostSettings;
import io.varve.ops.protection.SettingsRestore;
import io.varve.ops.recovery.RestoreHandlers;
import io.varve.ops.repository.SelectedBackup;
import java.io.Closeable;
import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// Gives a VM that was restored on its own the protection that its source records.
///
/// Nobody has confirmed that its old host is gone, or has seen the stored destinations. It
/// therefore gets only those of this host's rule, and on its old host also the source and the local
/// ones.
public final class SingleRestore {
  private SingleRestore() {}

  /// See [RestoreHandlers.Protector]. The VM is complete, so a failure is only a warning and a
  /// finding.
  public static @Nullable String complete(
      OperationContext context,
      Restores.Spec spec,
      String replica,
      Restores.Transport transport,
      boolean isNew) {
    if (!context.caller().has(Permission.ADMINISTER) || context.caller().isLimitedToPools()) {
      return null;
    }
    Goals goals = new Goals(context.home());
    try {
      markRestored(goals, spec.name());
      if (!isNew) {
        return null;
      }
      PolicyResolver.Resolved now = new PolicyResolver(context).of(spec.name(), false);
      Membership membership = now.membership();
      if (!now.records().isUnprotected() || (membership != null && membership.ended())) {
        return null;
      }
      String protection = null;
      try (Closeable _ = goals.share()) {
        // It stays if the settings cannot be read.
        store(context, spec, Goal.Protection.UNKNOWN);
        String text;
        try (ReplicaReader reader = transport.connect()) {
          text = reader.settings(replica);
        }
        if (text == null) {
          // Nothing shows that it was protected, and the status lists it as unprotected.
          store(context, spec, null);
        } else {
          protection = protect(context, spec, HostSettings.parse(text), membership);
        }
      }
      GoalEnd.settle(context);
      return protection;
    } catch (CancelledException e) {
      throw e;
    } catch (IOException | VarveException | ApiException | IllegalArgumentException e) {
      context.warn(
          "the settings of VM '%s' are not restored: %s. Check them: varve vm protect %s --show"
              .formatted(
                  spec.name(),
                  e instanceof IllegalArgumentException ? e.getMessage() : Problems.of(e).detail(),
                  ShellWord.of(spec.name())));
      return null;
    }
  }

  /// The restore of a host may have failed on this VM.
  private static void markRestored(Goals goals, String name) throws IOException {
    for (Map.Entry<String, Goal> each : goals.all().entrySet()) {
      Goal.Vm vm = each.getValue().vm();
      if (vm != null && vm.name().equals(name) && vm.stage() != Goal.Stage.RESTORED) {
        goals.update(
            each.getKey(),
            goal ->
                Goal.of(goal.source(), goal.request(), vm.at(Goal.Stage.RESTORED, null, false)));
      }
    }
  }

  private static void store(
      OperationContext context, Restores.Spec spec, Goal.@Nullable Protection protection)
      throws IOException {
    UUID id = context.internals().vmDirectory().id(spec.name()).orElse(null);
    Goal.Vm vm =
        new Goal.Vm(spec.name(), id, null, List.of(), Goal.Stage.RESTORED, null, false, protection);
    Goal goal = Goal.of(source(spec), null, vm);
    new Goals(context.home()).store(Goals.name(goal.source(), goal.subject()), goal, null);
  }

  private static String source(Restores.Spec spec) {
    SelectedBackup backup = SelectedBackup.parse(spec.source());
    return backup == null ? spec.source() : Destination.repository(backup.repository()).toString();
  }

  private static @Nullable String protect(
      OperationContext context, Restores.Spec spec, HostSettings old, @Nullable Membership member)
      throws IOException {
    String source = source(spec);
    Set<String> ofRule =
        member == null ? Set.of() : RequestSettings.of(member.rule()).get(Setting.TO);
    // Two hosts may have one name.
    boolean isOldHost =
        old.host().equals(context.internals().hypervisors().hostName())
            && context.internals().poolIds().containsValue(old.pool());
    SettingsRestore settings =
        new SettingsRestore(
            context,
            RestoreHost.of(source, spec.pool()).libvirt(spec.libvirt()).build(),
            source,
            to ->
                ofRule.contains(to)
                    || (isOldHost
                        && (to.equals(source) || !Destinations.parse(to).isRemotePool())));
    Goal.Protection wanted = settings.goal(old);
    // The destinations of this host's rule take the place of those of the old one.
    store(
        context,
        spec,
        !ofRule.isEmpty() && old.inherits(Setting.TO) ? wanted.withoutDestinations() : wanted);
    String protection = settings.protectAlone(spec.name(), old);

    List<String> present = context.internals().vmDirectory().destinations(spec.name());
    List<String> taken = settings.destinations(old).stream().filter(present::contains).toList();
    if (!isOldHost && !taken.isEmpty()) {
      context.warn(
          "this host's rule sends VM '%s' to %s at the next upkeep, and host %s can then no longer do so. If the VM still runs there: varve vm protect %s --to none"
              .formatted(
                  spec.name(), String.join(", ", taken), old.host(), ShellWord.of(spec.name())));
    }
    List<String> missing =
        settings.destinations(old).stream().filter(to -> !present.contains(to)).toList();
    if (!missing.isEmpty() && !(member != null && old.inherits(Setting.TO))) {
      settings.unusable().forEach((to, problem) -> context.warn(to + ": " + problem.detail()));
      context.warn(
          "VM '%s' does not write to %s yet. If it runs on no other host: %s"
              .formatted(
                  spec.name(),
                  String.join(", ", missing),
                  fix(
                      spec.name(),
                      ProtectionRecords.of(context, spec.name()),
                      missing,
                      settings,
                      old)));
    }
    return protection;
  }

  /// `vm protect` needs a schedule that covers all of the VM's disks. The command omits
  /// `--dest-keep`, because a destination may record a longer retention than the old policy.
  private static String fix(
      String vm,
      ProtectionRecords now,
      List<String> missing,
      SettingsRestore settings,
      HostSettings old) {
    if (now.schedule() == null || !now.schedulesOf(ScheduleSubject.Kind.DISK).isEmpty()) {
      return missing.stream()
          .map(to ->
              "varve vm replicate %s %s --follow".formatted(ShellWord.of(vm), ShellWord.of(to)))
          .collect(Collectors.joining(" && "));
    }
    List<String> all = Stream.concat(now.to().stream(), missing.stream()).toList();
    return RequestSettings.command(
        ProtectVm.of(vm)
            .to(all)
            .away(settings.away(old.toPolicy(false), all, old).values())
            .build());
  }
}
