// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.repository;

import io.varve.backup.Backup;
import io.varve.backup.ChunkCache;
import io.varve.backup.DirectRead;
import io.varve.backup.Manifest;
import io.varve.backup.Repository;
import io.varve.engine.recovery.Restores;
import io.varve.engine.replica.Destination;
import io.varve.engine.replica.LiveState;
import io.varve.engine.replica.ReplicaReader;
import io.varve.engine.text.Names;
import io.varve.engine.view.DiskPlacement;
import io.varve.ops.OperationContext;
import io.varve.ops.json.ApiJson;
import java.io.IOException;
import java.util.Collection;
import java.util.HashSet;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import tools.jackson.core.JacksonException;

/// The repository of a restore, which also gets the state that the restore replaces.
public record RepositoryArchive(OperationContext context, SelectedBackup source)
    implements Restores.Archive {

  @Override
  public String label() {
    return Destination.repository(source.repository()).toString();
  }

  @Override
  public DiskPlacement placement(@Nullable String settings) {
    return placement(settings, context);
  }

  /// See [#placement(String)].
  public static DiskPlacement placement(@Nullable String settings, OperationContext context) {
    try {
      return settings == null
              || ApiJson.mapper().readTree(settings).path("policy").path("direct").isEmpty()
          ? DiskPlacement.MIRRORED
          : DiskPlacement.DIRECT;
    } catch (JacksonException e) {
      context.warn(
          "the settings in the backup cannot be read, so the VM gets mirrors: "
              + e.getOriginalMessage());
      return DiskPlacement.MIRRORED;
    }
  }

  @Override
  public String freeName(String vm, String prefix) throws IOException {
    Set<String> taken = new HashSet<>();
    // A revert prefers a snapshot that the mirrors still have.
    context
        .internals()
        .directVms()
        .leftovers(vm)
        .snapshots()
        .forEach(each -> taken.add(each.name()));
    try (Repository repository = RepositoryAccess.open(context, source.repository(), null)) {
      repository.list().backups().stream()
          .map(Backup::manifest)
          .filter(each -> each.name().equals(vm))
          .map(Manifest::snapshot)
          .forEach(taken::add);
    }
    return freeName(prefix, taken);
  }

  /// The name itself, or else with the first number that makes it free.
  public static String freeName(String name, Collection<String> taken) {
    String free = name;
    for (int number = 2; taken.contains(free); number++) {
      free = Names.withSuffix(name, "-" + number);
    }
    return free;
  }

  @Override
  public ReplicaReader save(LiveState state) throws IOException {
    Backup saved;
    try (Repository repository =
        RepositoryAccess.connect(
            context, RepositoryAccess.writable(context, source.repository()), true)) {
      // The caller has the images locked.
      saved =
          repository.save(
              new DirectRead(state, ChunkCache.EMPTY, null, _ -> {}).source(false, null, null));
    }
    return RepositoryAccess.read(context, source.repository(), null, Set.of(saved.id()));
  }
}
