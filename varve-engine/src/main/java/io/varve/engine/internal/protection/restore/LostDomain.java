// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.restore;

import io.varve.engine.integrity.Damage;
import io.varve.engine.internal.disk.integrity.KnownDamage;
import io.varve.engine.internal.store.metadata.ClusterRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.state.SavedVmState;
import io.varve.engine.internal.store.state.StateFolder;
import io.varve.engine.internal.store.state.StateRecord;
import io.varve.engine.internal.store.state.VmStates;
import io.varve.engine.recovery.Restores;
import io.varve.engine.vm.VmFile;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.UUID;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/// What this host still knows about the undefined domain of a VM that a restore replaces.
///
/// @param definition from a snapshot that no other host can have written, so it is trusted; null to
///   use that of the source
/// @param files the recorded paths of its UEFI variables and TPM state
record LostDomain(@Nullable String definition, List<VmFile> files) {
  static LostDomain of(
      RestoreDependencies dependencies, Restores.Spec spec, ReplacedVm vm, RestorePoint point)
      throws IOException {
    return new LostDomain(
        spec.trusted() ? null : localDefinition(dependencies, spec, vm, point),
        dependencies.connector().catalog().paths().recordedFiles(spec.name()));
  }

  private static @Nullable String localDefinition(
      RestoreDependencies dependencies, Restores.Spec spec, ReplacedVm vm, RestorePoint point)
      throws IOException {
    Context context = dependencies.context();
    List<SavedVmState> states = new ArrayList<>();
    List<Damage> damage = new ArrayList<>();
    for (String name :
        vm.disks().stream().map(disk -> Objects.requireNonNull(disk.pool())).distinct().toList()) {
      PoolDirectory poolDir = dependencies.replication().resolver().pool(name);
      UUID pool = poolDir.row().id();
      if (context.read(tx -> ClusterRow.of(tx, pool).isPresent() || tx.members(pool).size() > 1)) {
        return null;
      }
      states.addAll(StateFolder.of(context, poolDir).all());
      damage.addAll(new KnownDamage(context).all(poolDir));
    }

    UUID id = vm.id();
    for (SavedVmState state : new VmStates(context).oldestFirst(states).reversed()) {
      if (id.equals(state.record().vmId())
          && !state.isReceived()
          && hasRestoredDevices(state, spec, point)
          && damage.stream().noneMatch(each -> each.file().startsWith(state.folder()))
          && state.bootDefinition() != null) {
        return state.bootDefinition();
      }
    }
    return null;
  }

  /// Any other pool disk in the definition would name a layer that is frozen by now.
  private static boolean hasRestoredDevices(
      SavedVmState state, Restores.Spec spec, RestorePoint point) throws IOException {
    Set<String> restored =
        point.disks().stream().map(Restores.Disk::device).collect(Collectors.toSet());
    Set<String> saved =
        state.record().disks().stream()
            .map(StateRecord.Member::device)
            .filter(device -> !spec.exclude().contains(device))
            .collect(Collectors.toSet());
    return saved.equals(restored) && state.missingDisks().isEmpty();
  }
}
