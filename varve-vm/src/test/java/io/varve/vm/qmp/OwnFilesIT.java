// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.qmp;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import io.varve.engine.vm.RunningVm;
import io.varve.engine.vm.VmDisk;
import io.varve.engine.vm.VmFile;
import io.varve.testkit.GuestSetup;
import io.varve.testkit.QemuGuest;
import io.varve.testkit.ToolRun;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

@Tag("interop")
@Tag("guest")
class OwnFilesIT {
  @TempDir Path folder;

  @Test
  void theStateOfATpmLiesWhereItsProcessWasTold() {
    for (String told :
        List.of(
            "--tpmstate dir=tpm,mode=0600",
            "--tpmstate=dir=/vm/tpm",
            "--tpmstate backend-uri=dir:///vm/tpm")) {
      List<String> words = List.of(("swtpm socket --tpm2 " + told + " --daemon").split(" "));
      assertThat(OwnFiles.tpmFolder(new QemuProcess(Path.of("/proc/1"), Path.of("/vm"), words)))
          .contains(Path.of("/vm/tpm"));
    }
  }

  @Test
  void theVariablesOfTheFirmwareAreAFileAndNoDisk() throws IOException {
    Path code = flash("code");
    Path variables = flash("variables");
    GuestSetup setup = GuestSetup.on(new TestLayers(folder).first());
    GuestSetup firmware =
        setup.withArguments(
            "-S",
            "-drive",
            "if=pflash,unit=0,format=raw,readonly=on,file=" + code,
            "-drive",
            "if=pflash,unit=1,format=raw,file=" + variables);
    try (QemuGuest guest = QemuGuest.start(firmware);
        RunningVm vm = new QmpLink().connect(guest.monitor(0).toString())) {
      assertThat(vm.files()).containsExactly(new VmFile("uefi-vars", variables));
      assertThat(vm.disks()).extracting(VmDisk::file).containsExactlyElementsOf(setup.disks());
    }
  }

  @Test
  void theVariablesOfAUefiVarsDeviceAreAFileToo() throws IOException {
    String devices = ToolRun.of(List.of("qemu-system-x86_64", "-device", "help")).out();
    assumeTrue(devices.contains("uefi-vars-x64"), "it needs QEMU 10.0");
    Path variables = Files.createFile(folder.resolve("variables.json"));
    GuestSetup setup =
        GuestSetup.on(new TestLayers(folder).first())
            .withArguments("-S", "-device", "uefi-vars-x64,jsonfile=" + variables);
    try (QemuGuest guest = QemuGuest.start(setup);
        RunningVm vm = new QmpLink().connect(guest.monitor(0).toString())) {
      assertThat(vm.files()).containsExactly(new VmFile("uefi-varstore", variables));
    }
  }

  private Path flash(String name) throws IOException {
    Path file = folder.resolve(name);
    try (RandomAccessFile flash = new RandomAccessFile(file.toFile(), "rw")) {
      flash.setLength(128 << 10);
    }
    return file;
  }
}
