// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.sharing;

import io.varve.api.Problem;
import io.varve.api.hook.Hook;
import io.varve.engine.VarveException;
import io.varve.engine.file.RecordFolder;
import io.varve.engine.shared.SharedPools;
import io.varve.ops.Addresses;
import io.varve.ops.OperationContext;
import io.varve.ops.Problems;
import io.varve.ops.cluster.Cluster;
import io.varve.ops.cluster.ClusterStore;
import io.varve.ops.hook.HookCoverage;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.ConcurrentHashMap;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/// Keeps a home's hooks, automatic replications, boot tests and excluded disks equal to the
/// cluster's (ADR 57). Everything else reads and writes only the home's files. Only a server runs
/// it.
///
/// A deleted setting keeps its key, with an empty value. A missing key therefore means a new etcd,
/// which the homes fill again.
public final class SettingsMirror {
  private static final String PREFIX = "settings/";
  private static final String HOOKS = "hooks";
  private static final List<String> FOLDERS = List.of(HOOKS, "follows", "verify", "excluded");
  private static final Pattern KEY =
      Pattern.compile("(" + String.join("|", FOLDERS) + ")/[^./][^/]*");

  /// The value of a setting that does not exist.
  private static final String NONE = "";

  /// By home.
  private static final Map<Path, Object> LOCKS = new ConcurrentHashMap<>();

  private final OperationContext context;
  private final ClusterStore store;
  private final Path home;
  private final boolean adopt;
  private final List<Problem> problems = new ArrayList<>();

  private SettingsMirror(OperationContext context, Cluster cluster, boolean adopt) {
    this.context = context;
    this.store = cluster.store();
    this.home = context.home();
    this.adopt = adopt;
  }

  /// Returns the settings that were left alone.
  ///
  /// @param adopt also look at the files that the cluster does not have, which lists all disks
  /// @throws ApiException `no-quorum`
  static List<Problem> synchronize(OperationContext context, Cluster cluster, boolean adopt)
      throws IOException {
    synchronized (LOCKS.computeIfAbsent(context.home(), _ -> new Object())) {
      return new SettingsMirror(context, cluster, adopt).run();
    }
  }

  /// The value of each setting when it was last equal here and in the cluster.
  private static RecordFolder synced(Path home, String folder) {
    return new RecordFolder(home.resolve("cluster/settings").resolve(folder), "");
  }

  /// True if the cluster has this hook.
  static boolean isShared(Path home, Hook hook) {
    return synced(home, HOOKS).has(hook.name() + ".json");
  }

  /// For a host that leaves, and can no longer change the shared pools. It keeps the hooks.
  public static void deleteCopies(Path home) throws IOException {
    for (String folder : FOLDERS.stream().filter(each -> !each.equals(HOOKS)).toList()) {
      for (String name : synced(home, folder).names()) {
        new RecordFolder(home.resolve(folder), "").delete(name);
      }
    }
  }

  private List<Problem> run() throws IOException {
    Map<String, ClusterStore.Entry> entries = new HashMap<>();
    store.list(PREFIX).forEach(each -> entries.put(each.key().substring(PREFIX.length()), each));
    for (String folder : FOLDERS) {
      RecordFolder files = new RecordFolder(home.resolve(folder), "");
      Set<String> names = new TreeSet<>(files.names());
      names.addAll(synced(home, folder).names());
      entries.keySet().stream()
          .filter(key -> key.startsWith(folder + "/") && KEY.matcher(key).matches())
          .forEach(key -> names.add(key.substring(folder.length() + 1)));
      names.removeIf(name -> folder.equals(HOOKS) && !name.endsWith(".json"));
      for (String name : names) {
        try {
          merge(folder, name, entries.get(folder + "/" + name));
        } catch (IOException | VarveException e) {
          Problem why = Problems.of(e);
          report("%s is not shared: %s".formatted(files.file(name), why.detail()), why.cure());
        }
      }
    }
    return problems;
  }

  private void merge(String folder, String name, ClusterStore.@Nullable Entry entry)
      throws IOException {
    RecordFolder files = new RecordFolder(home.resolve(folder), "");
    RecordFolder synced = synced(home, folder);
    String file = read(files, name);
    String base = read(synced, name);
    String remote = entry == null ? NONE : entry.value();
    if (!adopt && base.isEmpty() && remote.isEmpty()) {
      return;
    }
    String local = file.isEmpty() || isShared(folder, name, file, base) ? file : NONE;
    String result = remote;
    if (!local.equals(remote) && (entry == null || remote.equals(base))) {
      long revision = entry == null ? ClusterStore.ABSENT : entry.revision();
      String key = PREFIX + folder + "/" + name;
      if (!store.compareAndSet(key, revision, local, ClusterStore.Lifetime.PERMANENT)) {
        merge(folder, name, store.get(key).orElse(null));
        return;
      }
      result = local;
    } else if (!local.equals(remote)) {
      if (!file.isEmpty() && (base.isEmpty() || local.isEmpty())) {
        report(
            "its own %s differs from the cluster's".formatted(files.file(name)),
            "To use the cluster's, delete that file there.");
        return;
      }
      if (!file.equals(base)) {
        context.warn(
            "another host has also changed %s, and its change applies".formatted(files.file(name)));
      }
      write(files, name, remote);
    }
    if (!result.equals(base)) {
      write(synced, name, result);
    }
  }

  /// Decides when a file is new or has changed. An unchanged one leaves the cluster only together
  /// with its VM or disk, because a name may mean something else on this host.
  private boolean isShared(String folder, String name, String text, String base)
      throws IOException {
    boolean unchanged = text.equals(base);
    if (folder.equals(HOOKS)) {
      return unchanged
          || new HookCoverage(context)
              .appliesTo(
                  name.substring(0, name.length() - ".json".length()),
                  SharedUpkeep.sharedPools(context))
              .orElse(!base.isEmpty());
    }
    SharedPools.Subject subject = context.internals().sharedPools().subjectOf(folder, name, text);
    if (subject.pools().isEmpty() || (unchanged && !subject.byId())) {
      return !base.isEmpty();
    }
    Set<String> shared = SharedUpkeep.sharedPools(context);
    String to = subject.destination();
    return shared.containsAll(subject.pools()) && (unchanged || to == null || isCommon(to, shared));
  }

  /// True if a destination is the same for every host.
  static boolean isCommon(String to, Set<String> shared) {
    return to.contains(":") || shared.contains(Addresses.pool(to));
  }

  private void report(String detail, @Nullable String cure) {
    problems.add(Problem.of(409, ClusterSettings.UNUSABLE, detail, cure));
  }

  private static String read(RecordFolder folder, String name) throws IOException {
    try {
      return Files.readString(folder.file(name));
    } catch (NoSuchFileException _) {
      return NONE;
    }
  }

  private static void write(RecordFolder folder, String name, String value) throws IOException {
    if (value.isEmpty()) {
      folder.delete(name);
    } else {
      folder.write(name, value);
    }
  }
}
