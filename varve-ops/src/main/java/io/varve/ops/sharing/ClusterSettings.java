// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.sharing;

import io.varve.api.ApiException;
import io.varve.api.Operation;
import io.varve.api.Permission;
import io.varve.api.Problem;
import io.varve.api.sharing.SharingOperations;
import io.varve.api.sharing.SyncSettings;
import io.varve.api.sharing.SyncedSettings;
import io.varve.engine.CancelledException;
import io.varve.engine.Copies;
import io.varve.engine.VarveException;
import io.varve.engine.replica.Destination;
import io.varve.ops.Addresses;
import io.varve.ops.CopyKind;
import io.varve.ops.Handler;
import io.varve.ops.OperationContext;
import io.varve.ops.Problems;
import io.varve.ops.cluster.Cluster;
import io.varve.ops.cluster.ClusterStore;
import io.varve.ops.cluster.ClusterView;
import io.varve.ops.cluster.Member;
import io.varve.ops.failover.ClusterHealth;
import io.varve.ops.hook.HookCoverage;
import io.varve.ops.json.ApiJson;
import io.varve.ops.json.RecordFields;
import io.varve.ops.peer.Destinations;
import io.varve.ops.peer.PeerLink;
import io.varve.ops.repository.RepositoryAccess;
import java.io.IOException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;

/// Passes changed settings to all hosts at once, and finds the hosts that could not use them.
public final class ClusterSettings {
  static final String UNUSABLE = "setting-unusable";

  /// Followed by a host's ID. A host that has only just joined has no such key.
  private static final String HOSTS = "settings-host/";

  /// The IDs of the operations that change settings, and whether they may add a need. The servers
  /// notice other changes within a minute.
  private static final Map<String, Boolean> CHANGES =
      Map.ofEntries(
          Map.entry("setHook", true),
          Map.entry("removeHook", false),
          Map.entry("sendDisks", true),
          Map.entry("forgetCopy", false),
          Map.entry("createBackups", true),
          Map.entry("scheduleVerification", false),
          Map.entry("unscheduleVerification", false),
          Map.entry("protectVm", true),
          Map.entry("unprotectVm", false),
          Map.entry("renameVm", false),
          Map.entry("deleteVm", false),
          Map.entry("releaseVm", false));

  /// What a host does not share.
  ///
  /// @param replications of shared disks, each as `DISK DESTINATION`
  public record OwnSettings(List<String> replications) {}

  private ClusterSettings() {}

  /// The periodic task of a server. Returns the settings that were left alone.
  ///
  /// @param adopt also share the files that the cluster does not have yet
  public static List<Problem> synchronize(OperationContext context, Cluster cluster, boolean adopt)
      throws IOException {
    List<Problem> result = SettingsMirror.synchronize(context, cluster, adopt);
    if (cluster.store().get(HOSTS + cluster.hostId()).isEmpty()) {
      report(cluster, new OwnSettings(List.of()));
    }
    return result;
  }

  /// For upkeep: fetches the cluster's settings, and returns what this host lacks for its hooks.
  /// Does nothing on a single host, or without a quorum.
  public static List<Problem> refresh(OperationContext context) throws IOException {
    Cluster cluster = context.cluster().orElse(null);
    if (cluster == null || SharedUpkeep.sharedPools(context).isEmpty()) {
      return List.of();
    }
    ClusterView view = cluster.view();
    Member self = view.find(cluster.hostId()).orElse(null);
    if (self == null || !view.hasQuorum()) {
      return List.of();
    }
    List<Problem> problems = new ArrayList<>(ask(cluster, self, false));
    if (context.caller().pools().isEmpty()) {
      reportOwn(context, cluster);
    }
    problems.addAll(missingPrograms(context));
    return context.caller().has(Permission.ADMINISTER) ? problems : List.of();
  }

  /// Records which replications of shared disks only this host can run.
  private static void reportOwn(OperationContext context, Cluster cluster) {
    Set<String> shared = SharedUpkeep.sharedPools(context);
    List<String> own = new ArrayList<>();
    for (Copies.Followed each : context.varve().copies().followed()) {
      List<String> disks =
          each.disks().stream().filter(disk -> shared.contains(Addresses.pool(disk))).toList();
      if (!SettingsMirror.isCommon(each.to(), shared) || !disks.equals(each.disks())) {
        disks.forEach(disk -> own.add(disk + " " + each.to()));
      }
    }
    report(cluster, new OwnSettings(own));
  }

  private static void report(Cluster cluster, OwnSettings own) {
    String key = HOSTS + cluster.hostId();
    String value = ApiJson.compact(own);
    if (cluster.store().get(key).filter(old -> old.value().equals(value)).isEmpty()) {
      cluster.store().put(key, value, ClusterStore.Lifetime.PERMANENT);
    }
  }

  /// The hosts that share their settings, by name, with what they keep for themselves.
  static Map<Member, OwnSettings> hosts(Cluster cluster) {
    Map<String, String> values = new HashMap<>();
    cluster.store().list(HOSTS).forEach(each -> values.put(each.key(), each.value()));
    Map<Member, OwnSettings> hosts = new LinkedHashMap<>();
    for (Member host : cluster.view().requireQuorum().hosts()) {
      String value = values.get(HOSTS + host.id());
      if (value != null) {
        hosts.put(host, ApiJson.read(value, OwnSettings.class));
      }
    }
    return hosts;
  }

  static SyncedSettings answer(SyncSettings request, OperationContext context) throws IOException {
    Cluster cluster = PoolDirectory.requireCluster(context);
    List<Problem> problems = new ArrayList<>(synchronize(context, cluster, true));
    if (request.check()) {
      problems.addAll(missingPrograms(context));
      Set<String> shared = SharedUpkeep.sharedPools(context);
      context.varve().copies().followed().stream()
          .filter(each -> SharedUpkeep.isShared(each, shared))
          .map(Copies.Followed::to)
          .distinct()
          .forEach(to -> obstacle(context, to).ifPresent(problems::add));
    }
    return new SyncedSettings(problems);
  }

  /// The cluster's hooks whose programs this host lacks.
  private static List<Problem> missingPrograms(OperationContext context) throws IOException {
    return new HookCoverage(context)
        .missingPrograms(hook -> SettingsMirror.isShared(context.home(), hook)).stream()
            .map(text -> Problem.of(409, UNUSABLE, text, "Install it on every host."))
            .toList();
  }

  /// Why this host cannot replicate to a destination. It connects, and sends nothing.
  static Optional<Problem> obstacle(OperationContext context, String to) {
    try {
      Destination place = Destinations.parse(to);
      if (place.isRepository()) {
        RepositoryAccess.requireWritable(context, Destinations.repository(place));
      } else {
        PeerLink.Connected peer =
            PeerLink.toReceiver(context, context.varve().copies(), place, true);
        try (PeerLink _ = peer.link()) {
          peer.client().close();
        }
      }
      return Optional.empty();
    } catch (CancelledException e) {
      throw e;
    } catch (IOException | VarveException e) {
      Problem why = Problems.of(e);
      return Optional.of(
          Problem.of(
              409,
              UNUSABLE,
              "cannot %s to %s: %s".formatted(CopyKind.at(to).verb(), to, why.detail()),
              why.cure()));
    }
  }

  /// Runs a handler. If it may have changed settings, shares them and warns of hosts that cannot
  /// use them.
  static <Q extends Record, R> R change(
      Operation<Q, R> operation, Q request, Handler<Q, R> handler, OperationContext context)
      throws IOException {
    R result = handler.handle(request, context);
    Boolean check = CHANGES.get(operation.id());
    if (check == null
        || Boolean.FALSE.equals(RecordFields.value(request, "follow"))
        || Boolean.TRUE.equals(RecordFields.value(request, "dryRun"))
        || SharedUpkeep.sharedPools(context).isEmpty()) {
      return result;
    }
    Cluster cluster = PoolDirectory.requireCluster(context);
    boolean administrator = context.caller().has(Permission.ADMINISTER);
    try {
      for (Problem each : askAll(cluster, check && administrator)) {
        if (administrator) {
          context.warn(each.detail() + (each.cure() == null ? "" : ". " + each.cure()));
        }
      }
      if (context.caller().pools().isEmpty()) {
        reportOwn(context, cluster);
      }
    } catch (ApiException | VarveException e) {
      context.warn("the other hosts may not have this change yet: " + Problems.of(e).detail());
    }
    return result;
  }

  /// What each live host lacks. Empty without a quorum.
  public static List<Problem> problems(OperationContext context) {
    return checkable(context).map(cluster -> askAll(cluster, true)).orElse(List.of());
  }

  /// The replications that end if their host fails. Empty without a quorum.
  public static List<Problem> soleReplications(OperationContext context) {
    List<Problem> problems = new ArrayList<>();
    checkable(context)
        .map(ClusterSettings::hosts)
        .orElse(Map.of())
        .forEach((host, own) -> {
          for (String each : own.replications()) {
            problems.add(
                Problem.of(
                    409,
                    UNUSABLE,
                    "only %s can replicate %s, so that ends if it fails"
                        .formatted(host.name(), each.replaceFirst(" ", " to ")),
                    "Replicate to a destination that all hosts reach."));
          }
        });
    return problems;
  }

  private static Optional<Cluster> checkable(OperationContext context) {
    return context
        .cluster()
        .filter(cluster ->
            context.caller().has(Permission.ADMINISTER)
                && ClusterHealth.isHostWithQuorum(cluster, cluster.recentView()));
  }

  /// This host comes first, so that the others get its changes.
  private static List<Problem> askAll(Cluster cluster, boolean check) {
    Member self = cluster.view().requireQuorum().find(cluster.hostId()).orElseThrow();
    List<Problem> problems = new ArrayList<>(ask(cluster, self, check));
    for (Member host : hosts(cluster).keySet()) {
      if (host.alive() && !host.id().equals(self.id())) {
        problems.addAll(ask(cluster, host, check));
      }
    }
    return problems;
  }

  private static List<Problem> ask(Cluster cluster, Member host, boolean check) {
    List<Problem> problems;
    try {
      problems =
          new PeerCalls(cluster)
              .call(host, SharingOperations.SYNC_SETTINGS, new SyncSettings(check))
              .problems();
    } catch (ApiException e) {
      String detail = "its settings may be outdated: " + e.problem().detail();
      problems = List.of(Problem.of(503, UNUSABLE, detail, e.problem().cure()));
    }
    return problems.stream()
        .map(each ->
            Problem.of(
                each.status(),
                each.code(),
                "host '%s': %s".formatted(host.name(), each.detail()),
                each.cure()))
        .toList();
  }
}
