// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.model.VmCloneChange;
import io.varve.engine.vm.NewVm;
import io.varve.engine.vm.RunningVm;
import io.varve.engine.vm.VmFactory;
import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.VirtInstall;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// Only a domain whose display is closed is started, so nothing listens.
@Tag("interop")
@Tag("libvirt")
class DisplayPasswordsIT {
  private static final String ADDRESS = "192.0.2.1";

  @TempDir Path folder;

  @Test
  void aDisplayIsNeverDefinedOnTheNetworkWithoutItsPassword() throws IOException {
    try (LibvirtDaemon daemon = LibvirtDaemon.start()) {
      String address = daemon.uri() + "#web";
      VmFactory factory = new LibvirtLink().factory(address);
      for (String password : List.of("passwd='example'", "")) {
        VirtInstall.BIOS.define(
            daemon,
            "web",
            32,
            "<devices><graphics type='vnc' listen='%s' %s/></devices>"
                .formatted(ADDRESS, password));
        daemon.virsh("autostart", "web").ok();
        String original = dump(daemon);
        List<String> snapshots;
        String whole;
        try (RunningVm vm = new LibvirtLink().connect(address)) {
          snapshots = List.of(vm.bootDefinition(), vm.definition());
          whole = vm.stored().definition();
          assertThat(vm.isEditedSince(snapshots.getFirst())).isFalse();
        }
        assertThat(factory.summarize(snapshots.getFirst()).autostart()).isTrue();
        assertThat(factory.define(newVm(snapshots.getFirst()))).isEmpty();
        assertThat(dump(daemon)).as("redefined").isEqualTo(original);

        daemon.virsh("undefine", "web").ok();
        assertThat(factory.define(newVm(whole).withSecrets())).isEmpty();
        assertThat(dump(daemon)).as("taken over").isEqualTo(original);

        for (String stored : snapshots) {
          assertThat(stored).doesNotContain("example");
          daemon.virsh("undefine", "web").ok();
          daemon.virsh("define", Files.writeString(folder.resolve("xml"), stored).toString()).ok();
          assertThat(dump(daemon))
              .as("defined by hand")
              .contains("<listen type='none'/>")
              .doesNotContain(ADDRESS);
          daemon.virsh("start", "web").ok();
          daemon.virsh("destroy", "web").ok();
          assertThat(stored).as("the guide's sed expects these quotes").contains("type='qemu'");
          daemon.virsh("undefine", "web").ok();
          List<VmCloneChange> changes = factory.preview(newVm(stored));
          assertThat(factory.define(newVm(stored))).isEqualTo(changes);
          if (password.isEmpty()) {
            assertThat(dump(daemon)).contains(ADDRESS);
            assertThat(changes).isEmpty();
          } else {
            assertThat(dump(daemon)).contains("listen='127.0.0.1'").doesNotContain(ADDRESS);
            assertThat(changes)
                .extracting(VmCloneChange::item)
                .containsExactly("graphics vnc: password", "graphics vnc");
            assertThat(changes.getLast().detail()).contains("instead of " + ADDRESS);
            assertThat(changes.getFirst().withheld().effect())
                .isEqualTo(VmCloneChange.Effect.FUNCTION);
            assertThat(factory.preview(newVm(DisplayPasswords.strip(stored))))
                .as("as 0.3.0 stored it")
                .noneMatch(change -> change.withheld() != null);
          }
        }
        daemon.virsh("undefine", "web").ok();
      }
    }
  }

  private static NewVm newVm(String definition) {
    return new NewVm(definition, Map.of(), List.of(), true, true);
  }

  private static String dump(LibvirtDaemon daemon) throws IOException {
    return daemon.virsh("dumpxml", "--security-info", "web").ok().out();
  }
}
