// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.access.machine;

import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.vm.FirmwareStore;
import io.varve.engine.vm.FirmwareStore.Kind;
import io.varve.engine.vm.RunningVm;
import io.varve.engine.vm.VariablesFile;
import io.varve.engine.vm.VmDescription.Survey;
import io.varve.engine.vm.VmFile;
import io.varve.engine.vm.VmGoneException;
import io.varve.image.words.ShellWord;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;

/// The UEFI variables and the TPM state that a VM has now, and those that it should have.
///
/// A hypervisor creates them at the VM's first start. They count as missing if the definition needs
/// them, and the hypervisor knows of a start or Varve has seen them before.
///
/// @param stores empty for a VM without a stored definition
/// @param files that exist, or that this user cannot look at
/// @param missing what cannot be saved
public record VmFirmware(
    String vm, List<FirmwareStore> stores, List<VmFile> files, List<Missing> missing) {
  /// The fix if another domain has the name of a lost VM. libvirt does not rename its variables.
  public static final String RENAME_NAMESAKE =
      "Rename that domain with virsh domrename. If it has UEFI, also rename its file NAME_VARS.fd"
          + " in libvirt's directory nvram, and in its <nvram> element.";

  /// @param reason a clause
  public record Missing(Kind kind, String reason, String cure) {}

  public static VmFirmware of(VmConnector connector, String vm) throws IOException {
    try (VmSession session = connector.hypervisor(connector.catalog().require(vm))) {
      return of(connector.catalog(), vm, session.vm());
    } catch (VmGoneException _) {
      return recorded(connector.catalog(), vm);
    }
  }

  public static VmFirmware of(VmCatalog catalog, String vm, RunningVm guest) throws IOException {
    return of(catalog, vm, guest.firmware(), guest.files(), guest::hasRun);
  }

  /// Like [#of(VmConnector, String)], from the host view if that has the VM.
  public static VmFirmware observed(VmConnector connector, String vm) throws IOException {
    VmCatalog catalog = connector.catalog();
    Survey.Firmware seen =
        connector.view().survey(catalog.require(vm)).map(Survey::firmware).orElse(null);
    return seen == null
        ? of(connector, vm)
        : of(catalog, vm, seen.stores(), seen.files(), seen::hasRun);
  }

  private static VmFirmware of(
      VmCatalog catalog,
      String vm,
      List<FirmwareStore> stores,
      List<VmFile> files,
      Problems.Body<Boolean> hasRun)
      throws IOException {
    List<Missing> missing = unreadable(vm, files);
    for (FirmwareStore store : stores) {
      Kind kind = store.kind();
      Path path = store.path();
      if (path == null) {
        missing.add(
            new Missing(
                kind,
                "no local file with that state was found",
                "Keep it in a local file or directory, and run Varve as root."));
      } else if (!has(files, kind)) {
        Optional<Path> seen =
            catalog.paths().recordedFiles(vm).stream()
                .filter(file -> kind.includes(file.name()))
                .map(VmFile::file)
                .findFirst();
        if (seen.isPresent() || hasRun.run()) {
          missing.add(lost(vm, kind, path, seen.filter(_ -> !store.directory())));
        }
      }
    }
    return new VmFirmware(vm, stores, files, missing);
  }

  /// What the VM had and still needs, but is gone. It asks the hypervisor only if a file is
  /// missing.
  public static List<Missing> deleted(VmConnector connector, String vm) throws IOException {
    List<VmFile> gone =
        connector.catalog().paths().recordedFiles(vm).stream()
            .filter(each -> Files.notExists(each.file()))
            .toList();
    return gone.isEmpty()
        ? List.of()
        : of(connector, vm).missing.stream().filter(each -> has(gone, each.kind)).toList();
  }

  /// For a VM that is off and has no stored definition: the files that it had when it last ran.
  public static VmFirmware recorded(VmCatalog catalog, String vm) throws IOException {
    List<VmFile> recorded = catalog.paths().recordedFiles(vm);
    List<VmFile> files = recorded.stream().filter(each -> !Files.notExists(each.file())).toList();
    List<VmFile> expected =
        recorded.stream()
            .filter(each -> files.contains(each) || !has(files, kindOf(each)))
            .toList();
    return new VmFirmware(vm, List.of(), files, unreadable(vm, expected));
  }

  private static List<Missing> unreadable(String vm, List<VmFile> files) {
    List<Missing> missing = new ArrayList<>();
    for (VmFile file : files) {
      if (Files.notExists(file.file())) {
        missing.add(lost(vm, kindOf(file), file.file(), Optional.empty()));
      } else if (!Files.isReadable(file.file())) {
        missing.add(new Missing(kindOf(file), "cannot read " + file.file(), "Run Varve as root."));
      }
    }
    return missing;
  }

  /// @param former still exists if libvirt 9.0 has renamed the domain, and left its variables
  private static Missing lost(String vm, Kind kind, Path path, Optional<Path> former) {
    String cure =
        former
            .filter(Files::exists)
            .map(file ->
                "Move the former file there: mv %s %s"
                    .formatted(ShellWord.of(file.toString()), ShellWord.of(path.toString())))
            .orElse(
                "Revert '%s' to a snapshot that has this state, or let its next start create a new one."
                    .formatted(vm));
    return new Missing(kind, path + " is missing", cure);
  }

  private static Kind kindOf(VmFile file) {
    return Kind.UEFI.includes(file.name()) ? Kind.UEFI : Kind.TPM;
  }

  private static boolean has(List<VmFile> files, Kind kind) {
    return files.stream().anyMatch(file -> kind.includes(file.name()));
  }

  /// True if the VM has state of this kind, or should have.
  public boolean needs(Kind kind) {
    return has(files, kind) || missing.stream().anyMatch(each -> each.kind == kind);
  }

  /// The kinds that the VM [#needs], and that these files of a snapshot lack.
  public List<Kind> lackedBy(List<VmFile> saved) {
    return Stream.of(Kind.values()).filter(kind -> needs(kind) && !has(saved, kind)).toList();
  }

  /// True if a new snapshot would have files that these lack, or other contents.
  public boolean differsFrom(List<VmFile> saved) throws IOException {
    for (VmFile file : files) {
      Optional<VmFile> copy =
          saved.stream().filter(each -> each.name().equals(file.name())).findFirst();
      if (Files.isReadable(file.file())
          && (copy.isEmpty() || !VariablesFile.isSame(file.file(), copy.get().file()))) {
        return true;
      }
    }
    return false;
  }

  /// Where the VM has, or would have, the files of a snapshot. Includes its other files.
  public List<VmFile> placesFor(List<VmFile> saved) {
    List<VmFile> places = new ArrayList<>(files);
    for (VmFile file : saved) {
      if (places.stream().noneMatch(each -> each.name().equals(file.name()))) {
        stores.stream()
            .flatMap(store -> store.placeOf(file.name()).stream())
            .findFirst()
            .ifPresent(path -> places.add(new VmFile(file.name(), path)));
      }
    }
    return places;
  }

  /// The reason why not all of the state can be saved, if there is one.
  ///
  /// @param otherwise a sentence that precedes the fix, or nothing
  public Optional<RefusedException> refusal(String otherwise) {
    return missing.stream()
        .findFirst()
        .map(first ->
            new RefusedException(
                ProblemCode.VM_REFUSED,
                "the %s of VM '%s' cannot be saved: %s"
                    .formatted(first.kind.label(), vm, first.reason),
                (otherwise + " " + first.cure).strip()));
  }

  /// The reason why a snapshot that was just taken is incomplete, if it is.
  public Optional<RefusedException> incomplete(String snapshot, List<VmFile> saved) {
    return lackedBy(saved).stream()
        .findFirst()
        .map(kind -> {
          Optional<Missing> cause = missing.stream().filter(each -> each.kind == kind).findFirst();
          return new RefusedException(
              ProblemCode.VM_REFUSED,
              "%s@%s has the disks, but not the %s%s"
                  .formatted(
                      vm, snapshot, kind.label(), cause.map(it -> ": " + it.reason).orElse("")),
              cause
                  .map(Missing::cure)
                  .orElse("Take a new snapshot: varve vm snapshot " + vm + "@NAME"));
        });
  }
}
