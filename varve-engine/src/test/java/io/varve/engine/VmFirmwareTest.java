// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.BLOCK;
import static io.varve.engine.TestBed.MIB;
import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.Copies.Snapshotting;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.engine.vm.FakeVm;
import io.varve.engine.vm.VmFile;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// The UEFI variables of a VM that is off and has no stored definition, like a plain QEMU.
class VmFirmwareTest {
  @TempDir Path root;
  private TestBed here;
  private TestBed there;
  private ReplicaLink link;
  private Vms vms;
  private Path variables;

  @BeforeEach
  void runAndShutDown() throws IOException {
    here = new TestBed(root.resolve("here")).withPool().withDisk("a", MIB);
    there = new TestBed(root.resolve("there")).withPool();
    link = new ReplicaLink(here, there);
    FakeVm vm = new FakeVm("firmware-" + root.getFileName(), here.varve.disks().path(at("a")));
    variables = Files.writeString(root.resolve("vars.fd"), "first");
    vm.has(new VmFile("uefi-vars", variables));
    vms = here.varve.vms();
    vms.add("shop", vm.address());
    vms.snapshot("shop", "running", VmSnapshotSpec.PLAIN);
    vm.write("vda", 0, 7, BLOCK);
    vm.close();
  }

  @AfterEach
  void close() throws IOException {
    here.close();
    there.close();
  }

  private ReplicaLink.Results send() {
    return link.sendAll("vm:shop", Snapshotting.IF_CHANGED);
  }

  @Test
  void aSnapshotHasTheFilesThatTheVmHadWhenItRan() throws IOException {
    Files.writeString(variables, "second");
    vms.snapshot("shop", "off", VmSnapshotSpec.PLAIN);

    assertThat(vms.show("shop").snapshots().getLast().files()).containsExactly("uefi-vars");
  }

  @Test
  void aSnapshotWithoutLostVariablesMustBeForced() throws IOException {
    Files.delete(variables);

    assertThatThrownBy(() -> vms.snapshot("shop", "off", VmSnapshotSpec.PLAIN))
        .hasMessageContaining("UEFI variables of VM 'shop' cannot be saved: " + variables);
    assertThat(vms.show("shop").snapshots()).hasSize(1);
    vms.snapshot("shop", "off", VmSnapshotSpec.FORCED);
    assertThat(vms.show("shop").snapshots()).hasSize(2);
  }

  @Test
  void replicationSendsTheDisksAndFailsUntilTheVariablesAreBack() throws IOException {
    Files.delete(variables);
    for (int run = 0; run < 2; run++) {
      assertThat(send().failed().get("p/a")).hasMessageContaining("but not the UEFI variables");
      assertThat(there.read("a", 0)).isEqualTo(7);
      assertThat(vms.show("shop").snapshots()).hasSize(2);
    }

    Files.writeString(variables, "second");
    assertThat(send().sent().getFirst().sent()).hasSize(1);
    assertThat(vms.show("shop").snapshots().getLast().files()).containsExactly("uefi-vars");
  }

  @Test
  void changedVariablesOutdateAReplica() throws IOException {
    send();
    assertThat(send().sent().getFirst().sent()).isEmpty();

    Files.writeString(variables, "second");
    assertThat(link.sendAll("vm:shop", Snapshotting.NEVER).sent().getFirst().upToDate()).isFalse();
    assertThat(send().sent().getFirst().sent()).hasSize(1);
  }
}
