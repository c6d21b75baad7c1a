// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.core;

import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.internal.access.machine.RegisteredVm;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.access.machine.VmFirmware;
import io.varve.engine.internal.access.machine.VmSession;
import io.varve.engine.internal.store.state.ReturnFiles;
import io.varve.engine.internal.store.state.SavedVmState;
import io.varve.engine.vm.FirmwareStore.Kind;
import io.varve.engine.vm.RunningVm;
import io.varve.engine.vm.StoredVm;
import io.varve.engine.vm.VariablesFile;
import io.varve.engine.vm.VmFile;
import io.varve.engine.vm.VmGoneException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.EnumSet;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// Compares a VM's UEFI variables and TPM state with those of a snapshot.
public final class VmFileRestore {
  private final VmConnector connector;

  public VmFileRestore(VmConnector connector) {
    this.connector = connector;
  }

  /// A guest that is only reset keeps the UEFI variables and the TPM that it has.
  static void requireSame(
      RunningVm running, String vm, String snapshot, @Nullable SavedVmState state)
      throws IOException {
    if (state != null) {
      requireSame(running.files(), vm, snapshot, state);
    }
  }

  static void requireSame(List<VmFile> now, String vm, String snapshot, SavedVmState state)
      throws IOException {
    for (VmFile saved : state.files()) {
      Optional<VmFile> file =
          now.stream().filter(each -> each.name().equals(saved.name())).findFirst();
      if (file.isPresent() && !VariablesFile.isSame(file.get().file(), saved.file())) {
        throw new RefusedException(
            ProblemCode.VM_RUNS,
            "%s of VM '%s' has changed since @%s, and a reset does not restore it"
                .formatted(file.get().file(), vm, snapshot),
            "Shut the VM down, then revert it: varve vm revert " + vm + "@" + snapshot + ".");
      }
    }
  }

  /// The saved files that differ from the current ones, by destination.
  static Map<Path, Path> changed(List<VmFile> destinations, SavedVmState state) throws IOException {
    Map<Path, Path> changed = new HashMap<>();
    for (VmFile saved : state.files()) {
      for (VmFile destination : destinations) {
        Path file = destination.file();
        boolean same = Files.exists(file) && VariablesFile.isSame(file, saved.file());
        if (destination.name().equals(saved.name()) && !same) {
          ReturnFiles.requireUnused(file);
          changed.put(file, saved.file());
        }
      }
    }
    return changed;
  }

  /// A file is replaced by a rename, which needs write access to its directory.
  static void requireReplaceable(List<VmFile> destinations, SavedVmState state) throws IOException {
    for (VmFile saved : state.files()) {
      for (VmFile destination : destinations) {
        Path file = destination.file();
        Path folder = file.resolveSibling("");
        if (destination.name().equals(saved.name())
            && !Files.notExists(folder)
            && !Files.isWritable(folder)
            && !(Files.isReadable(file) && VariablesFile.isSame(file, saved.file()))) {
          throw new RefusedException(
              ProblemCode.READ_ONLY,
              "%s cannot be restored, because its directory is not writable".formatted(file),
              "Run Varve as root, or as the user of a session daemon.");
        }
      }
    }
  }

  /// Refuses to overwrite UEFI variables or a TPM state that another VM uses too. A renamed domain
  /// keeps its variables, and libvirt gives the same file to a new domain of the former name.
  void requireOwnState(String vm, List<VmFile> destinations, SavedVmState state)
      throws IOException {
    Set<Kind> overwritten = EnumSet.noneOf(Kind.class);
    for (VmFile saved : state.files()) {
      for (VmFile destination : destinations) {
        if (destination.name().equals(saved.name())
            && Files.isReadable(destination.file())
            && !VariablesFile.isSame(destination.file(), saved.file())) {
          Stream.of(Kind.values())
              .filter(it -> it.includes(saved.name()))
              .forEach(overwritten::add);
        }
      }
    }
    if (overwritten.isEmpty()) {
      return;
    }
    try (VmSession session = connector.hypervisor(vm)) {
      StoredVm stored = session.vm().stored();
      if (stored != null) {
        for (Kind kind : overwritten) {
          stored.requireOwnState(kind);
        }
      }
    } catch (VmGoneException _) {
      // Without a domain, the files of a namesake are not among its places.
    }
  }

  /// A warning for each file of the snapshot for which [#changed] has no destination, and for state
  /// that the VM has and the snapshot lacks.
  static List<String> unplaced(List<VmFile> destinations, SavedVmState state) throws IOException {
    List<String> warnings = new ArrayList<>();
    List<VmFile> files = state.files();
    for (VmFile saved : files) {
      if (destinations.stream().noneMatch(each -> each.name().equals(saved.name()))) {
        warnings.add(
            "%s was not restored, because the VM has no such file now. The snapshot's copy is %s."
                .formatted(saved.name(), saved.file()));
      }
    }
    for (Kind kind : Kind.values()) {
      if (destinations.stream().map(VmFile::name).anyMatch(kind::includes)
          && files.stream().map(VmFile::name).noneMatch(kind::includes)) {
        warnings.add("The snapshot has no %s; the VM keeps its own.".formatted(kind.label()));
      }
    }
    return warnings;
  }

  /// The paths of the VM's files, including those that it has lost, or the recorded ones if it has
  /// no stored definition. A recorded path whose folder is gone is of no use to the VM. libvirt
  /// derives the paths from the name, so they are not the VM's once another domain has that.
  List<VmFile> places(String vm, SavedVmState state) throws IOException {
    try (VmSession session = connector.hypervisor(vm)) {
      return VmFirmware.of(connector.catalog(), vm, session.vm()).placesFor(state.files());
    } catch (VmGoneException _) {
      RegisteredVm entry = connector.catalog().require(vm);
      if (entry.hasDefinition() && VmConnector.isTaken(entry.guestAddress())) {
        return List.of();
      }
      List<VmFile> destinations = new ArrayList<>();
      for (VmFile saved : state.files()) {
        connector
            .catalog()
            .paths()
            .filePath(vm, saved.name())
            .filter(destination -> Files.isDirectory(destination.resolveSibling(".")))
            .ifPresent(destination -> destinations.add(new VmFile(saved.name(), destination)));
      }
      return destinations;
    }
  }
}
