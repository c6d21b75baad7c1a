// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.qmp;

import io.varve.engine.vm.FirmwareStore;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmFile;
import io.varve.vm.TpmState;
import io.varve.vm.qmp.BlockNodes.Device;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/// The small files that belong to a VM's state: its UEFI variables and the state of its TPM.
///
/// @param omissions a sentence for each such part that a snapshot cannot include
/// @param unlocated state that exists, and whose files were not found
record OwnFiles(List<VmFile> files, List<String> omissions, List<FirmwareStore> unlocated) {
  static OwnFiles of(Monitor monitor, BlockNodes nodes) throws VmException {
    OwnFiles own = new OwnFiles(new ArrayList<>(), new ArrayList<>(), new ArrayList<>());
    // Firmware comes first, its variables last.
    for (Device device : nodes.devices().reversed()) {
      if (device.isFlash() && device.disk().writable()) {
        Path file = device.disk().file();
        if (own.files.isEmpty()) {
          own.files.add(new VmFile(FirmwareStore.VARIABLES, file));
        } else {
          own.omissions.add("The writable firmware " + file + " is not part of the snapshot.");
        }
      }
    }
    for (GuestDevices.Entry device : GuestDevices.of(monitor)) {
      if (device.type().startsWith("uefi-vars-")) {
        own.addVarstore(monitor, device.property(monitor, "jsonfile").text("return"));
      }
    }
    for (Answer tpm : tpms(monitor)) {
      own.addTpm(monitor, tpm.part("options"));
    }
    return own;
  }

  /// @param name empty if the variables last only until QEMU exits
  private void addVarstore(Monitor monitor, String name) throws VmException {
    if (name.isEmpty()) {
      return;
    }
    Path file = monitor.process().map(qemu -> qemu.folder().resolve(name)).orElse(Path.of(name));
    if (file.isAbsolute() && !Files.notExists(file)) {
      files.add(new VmFile(FirmwareStore.VARSTORE, file.normalize()));
    } else {
      unlocated.add(new FirmwareStore(FirmwareStore.Kind.UEFI, null, false));
    }
  }

  private static List<Answer> tpms(Monitor monitor) throws VmException {
    try {
      return monitor.ask("query-tpm").parts("return");
    } catch (RefusalException _) {
      // The command exists only if QEMU was built with TPM support.
      return List.of();
    }
  }

  private void addTpm(Monitor monitor, Answer options) throws VmException {
    String omitted = "The state of the VM's TPM is not part of the snapshot: ";
    if (!options.text("type").equals("emulator")) {
      omissions.add(omitted + "it is a device of the host.");
      return;
    }
    Optional<Path> socket = socket(monitor, options.part("data").text("chardev"));
    try {
      Optional<QemuProcess> swtpm =
          socket.isEmpty() ? Optional.empty() : QemuProcess.listeningOn(socket.get());
      List<VmFile> state = swtpm.flatMap(OwnFiles::tpmFolder).map(TpmState::in).orElse(List.of());
      files.addAll(state);
      if (state.isEmpty()) {
        omissions.add(omitted + "Varve cannot find the state directory of its swtpm process.");
      }
    } catch (IOException e) {
      omissions.add(omitted + e.getMessage() + ".");
    }
    if (files.stream().map(VmFile::name).noneMatch(FirmwareStore.Kind.TPM::includes)) {
      unlocated.add(new FirmwareStore(FirmwareStore.Kind.TPM, null, true));
    }
  }

  private static Optional<Path> socket(Monitor monitor, String label) throws VmException {
    for (Answer chardev : monitor.ask("query-chardev").parts("return")) {
      Optional<String> name = QemuProcess.socketOf(chardev);
      if (chardev.text("label").equals(label) && name.isPresent()) {
        return Optional.of(monitor.socketAt(name.get()));
      }
    }
    return Optional.empty();
  }

  /// The folder that swtpm was given: `--tpmstate dir=FOLDER,…` or `backend-uri=dir://FOLDER`.
  static Optional<Path> tpmFolder(QemuProcess swtpm) {
    String state = "--tpmstate";
    List<String> words = swtpm.words();
    for (int i = 0; i < words.size(); i++) {
      String word = words.get(i);
      String options =
          word.equals(state) && i + 1 < words.size()
              ? words.get(i + 1)
              : word.startsWith(state + "=") ? word.substring(state.length() + 1) : "";
      for (String option : options.split(",", -1)) {
        for (String key : List.of("dir=", "backend-uri=dir://")) {
          if (option.startsWith(key)) {
            return Optional.of(swtpm.folder().resolve(option.substring(key.length())));
          }
        }
      }
    }
    return Optional.empty();
  }
}
