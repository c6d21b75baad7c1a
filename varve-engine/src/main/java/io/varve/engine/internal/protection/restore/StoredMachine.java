// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.restore;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.varve.engine.DamagedException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.VarveException;
import io.varve.engine.internal.store.pool.Fence;
import io.varve.engine.model.VmCloneChange;
import io.varve.engine.recovery.Restores;
import io.varve.engine.replica.DamagedReads;
import io.varve.engine.replica.ReplicaDisk;
import io.varve.engine.replica.ReplicaInventory;
import io.varve.engine.replica.ReplicaReader;
import io.varve.engine.replica.ReplicaState;
import io.varve.engine.vm.NewVm;
import io.varve.engine.vm.VmBackup;
import io.varve.engine.vm.VmFile;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeSet;
import java.util.function.IntFunction;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/// The definition, UEFI variables and TPM state of a replica's snapshot.
///
/// @param files copies in the work folder of the restore's lock
/// @param identity see [io.varve.engine.vm.NewVm#identity]
/// @param lost null unless the restore defines the domain of a registered VM again
record StoredMachine(
    String definition, List<VmFile> files, @Nullable String identity, @Nullable LostDomain lost) {
  /// Null unless the snapshot is of a libvirt domain.
  static @Nullable StoredMachine read(
      ReplicaReader reader,
      ReplicaInventory inventory,
      @Nullable ReplicaState state,
      Restores.Spec spec,
      Fence fence,
      RestoreLosses losses,
      @Nullable LostDomain lost)
      throws IOException {
    String definition = definition(reader, state);
    if (state == null || definition == null) {
      return null;
    }
    List<VmFile> files = new ArrayList<>();
    for (String name : new TreeSet<>(state.files().keySet())) {
      if (!name.startsWith(ReplicaState.FILE) || name.equals(ReplicaState.BOOT_DEFINITION)) {
        continue;
      }
      String file = name.substring(ReplicaState.FILE.length());
      try (FileStorage copy = fence.createStaged(Path.of("file" + files.size()), LockMode.NONE)) {
        VarveException damage =
            RestoreFetch.damageOf(
                () -> copy.write(0, ByteBuffer.wrap(content(reader, state, name))));
        if (damage == null) {
          files.add(new VmFile(file, copy.path()));
        } else if (spec.allowDamage()) {
          losses.lost(file);
        } else {
          throw RestoreFetch.refusal(file, damage);
        }
      }
    }
    return new StoredMachine(
        definition,
        files,
        spec.name().equals(spec.vm())
            ? definition(reader, ownState(inventory, state, spec.vm()))
            : null,
        lost);
  }

  /// The trusted definition that is used instead of the source's, or null.
  @Nullable String localDefinition() {
    return lost == null ? null : lost.definition();
  }

  String effectiveDefinition() {
    return Objects.requireNonNullElse(localDefinition(), definition);
  }

  /// The names of the files that a definition with these changes uses.
  List<String> usedFiles(List<VmCloneChange> changes) {
    return files.stream()
        .map(VmFile::name)
        .filter(name -> changes.stream().noneMatch(each -> loses(each, name)))
        .toList();
  }

  static boolean loses(VmCloneChange change, String file) {
    return change.kind() == VmCloneChange.Kind.DROPPED && change.item().equals(file);
  }

  /// Refuses to define a VM without the saved UEFI variables or TPM state.
  void requireFilesUsed(Restores.Spec spec, List<VmCloneChange> changes) {
    List<String> used = usedFiles(changes);
    List<String> dropped =
        files.stream().map(VmFile::name).filter(name -> !used.contains(name)).toList();
    if (!dropped.isEmpty() && !spec.allowDamage()) {
      throw new RefusedException(
          ProblemCode.VM_REFUSED,
          "the new domain of VM '%s' could not use %s, so the guest may not boot"
              .formatted(spec.name(), String.join(", ", dropped)),
          spec.trusted()
              ? "Add --allow-damage to start from the defaults."
              : "If you trust the source, add --trust-definition to use its firmware settings."
                  + " Or add --allow-damage to start from the defaults.");
    }
  }

  /// @param file of each disk, by its position
  NewVm newVm(Restores.Spec spec, RestorePoint point, IntFunction<Path> file) {
    Map<String, Path> disks = new HashMap<>();
    for (int i = 0; i < point.disks().size(); i++) {
      String device = point.disks().get(i).device();
      if (!device.matches("[a-z]\\w*") || disks.put(device, file.apply(i)) != null) {
        throw new RefusedException(
            ProblemCode.VM_REFUSED,
            "the replica does not record a valid device for " + point.disks().get(i).replica(),
            "Restore its disks with --disks-only, and create the VM yourself.");
      }
    }
    disks.remove(VmBackup.NO_DISK);
    String local = localDefinition();
    return new NewVm(
            effectiveDefinition(),
            disks,
            files,
            spec.trusted() || local != null,
            spec.target() != Restores.Target.NEW_DISKS,
            local == null ? identity : local,
            spec.exclude(),
            lost == null ? null : lost.files())
        .addingWithheld(spec.trusted())
        .withNewGeneration()
        .adapted(spec.networks());
  }

  /// A state with the VM's own identity, or null. The replica of a copy also has the snapshots that
  /// it inherited from its original.
  private static @Nullable ReplicaState ownState(
      ReplicaInventory inventory, ReplicaState selected, String vm) {
    ReplicaDisk disk = inventory.disk(selected.disks().getFirst().disk()).orElseThrow();
    // Earlier versions left the original's name in such a state.
    Predicate<ReplicaState> own =
        state ->
            !ReplicaState.INHERITED.equals(state.vmId())
                && (disk.vm() == null
                    || state.vm().equals(vm)
                    || state.vm().equals(disk.vm())
                    || (disk.vmId() != null && disk.vmId().equals(state.vmId())));
    if (own.test(selected)) {
      return selected;
    }
    return disk.snapshots().reversed().stream()
        .flatMap(each -> inventory.stateOf(each.id()).stream())
        .filter(each -> own.test(each) && each.files().containsKey(ReplicaState.DEFINITION))
        .findFirst()
        .orElse(null);
  }

  /// The definition to boot with; null unless it is that of a libvirt domain.
  static @Nullable String definition(ReplicaReader reader, @Nullable ReplicaState state) {
    if (state == null) {
      return null;
    }
    String file =
        state.files().containsKey(ReplicaState.BOOT_DEFINITION)
            ? ReplicaState.BOOT_DEFINITION
            : ReplicaState.DEFINITION;
    try {
      String definition = new String(content(reader, state, file), UTF_8);
      return definition.stripLeading().startsWith("<") ? definition : null;
    } catch (VarveException e) {
      throw DamagedReads.isDamage(e)
          ? new DamagedException(
              e.code(),
              e.reason(),
              "Restore another snapshot, or only the disks with --disks-only.",
              e)
          : e;
    }
  }

  static byte[] content(ReplicaReader reader, ReplicaState state, String file) {
    long largest =
        file.equals(ReplicaState.DEFINITION) || file.equals(ReplicaState.BOOT_DEFINITION)
            ? ReplicaState.MAX_DEFINITION_BYTES
            : ReplicaState.MAX_FILE_BYTES;
    ByteArrayOutputStream bytes =
        new ByteArrayOutputStream() {
          @Override
          public synchronized void write(byte[] piece, int offset, int length) {
            if (count + (long) length > largest) {
              throw new RefusedException(
                  ProblemCode.DAMAGED_STREAM,
                  "the replica's %s is larger than %d bytes".formatted(file, largest),
                  "Restore only the disks, with --disks-only.");
            }
            super.write(piece, offset, length);
          }
        };
    reader.copyFile(state.id(), file, bytes);
    return bytes.toByteArray();
  }
}
