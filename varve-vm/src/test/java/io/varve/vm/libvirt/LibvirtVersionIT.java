// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import io.varve.engine.model.VmCloneChange;
import io.varve.engine.vm.NewVm;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmFile;
import io.varve.ffi.libvirt.LibvirtConnection;
import io.varve.testkit.LibvirtDaemon;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

@Tag("libvirt")
class LibvirtVersionIT {
  /// A `VmGoneException` would let a caller treat the domain as deleted.
  @Test
  void aDaemonThatIsTooOldIsRefusedBeforeAnyRequest() throws IOException {
    LibvirtLink link = new LibvirtLink(Daemon.Patience.USUAL, 99_000_000);
    try (LibvirtDaemon daemon = LibvirtDaemon.start()) {
      String address = daemon.uri() + "#web";
      for (ThrowingCallable request :
          List.<ThrowingCallable>of(
              () -> link.connect(address),
              () -> link.identities(address),
              () -> link.factory(address).start())) {
        assertThatThrownBy(request)
            .isExactlyInstanceOf(VmException.class)
            .hasMessageMatching("libvirt [0-9.]+ at .* is too old: Varve needs 99.0.0 or later");
      }
      assertThat(new LibvirtLink().identities(address)).isEmpty();
    }
  }

  @Test
  void aDefinitionOfLibvirt12IsAdaptedToAnOlderDaemon(@TempDir Path folder) throws IOException {
    Path saved = Files.writeString(folder.resolve("saved"), "{}");
    String xml =
        """
        <domain type='qemu'><name>web</name><memory>65536</memory><features><acpi/></features>
          <os><type arch='x86_64' machine='q35'>hvm</type>
            <loader type='rom'>%s</loader><varstore path='/old.json'/>
          </os>
          <devices>
            <disk device='cdrom' model='usb-bot'><target dev='sda' bus='usb'/></disk>
          </devices>
        </domain>
        """
            .formatted(Files.createFile(folder.resolve("code")));
    NewVm vm = new NewVm(xml, Map.of(), List.of(new VmFile("uefi-varstore", saved)), true, false);
    try (LibvirtDaemon daemon = LibvirtDaemon.start();
        LibvirtConnection connection = LibvirtConnection.open(daemon.uri())) {
      assumeTrue(connection.libraryVersion() < LibvirtVersion.USB_MODELS);
      assertThat(new LibvirtLink().factory(daemon.uri() + "#web").define(vm.adapted(Map.of())))
          .extracting(VmCloneChange::item)
          .contains("disk sda: model usb-bot", "uefi-varstore");
    }
  }
}
