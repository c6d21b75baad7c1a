// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.life;

import static io.varve.api.recovery.HostRestoreState.FAILED;
import static io.varve.api.recovery.HostRestoreState.PRESENT;
import static io.varve.api.recovery.HostRestoreState.RESTORED;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.api.ApiException;
import io.varve.api.copy.CopyOperations;
import io.varve.api.copy.SendDisks;
import io.varve.api.protection.ProtectVm;
import io.varve.api.protection.ProtectionOperations;
import io.varve.api.protection.ProtectionSetting;
import io.varve.api.protection.ShowPolicy;
import io.varve.api.recovery.HostRestoreState;
import io.varve.api.recovery.HostRestoreVm;
import io.varve.api.recovery.RestoreHost;
import io.varve.api.recovery.RestoreOperations;
import io.varve.api.recovery.RestoredHost;
import io.varve.engine.model.DiskSpec;
import io.varve.testkit.MemoryFolder;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Instant;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// What the restore of a host selects from a backup host.
final class HostRestoreTest {
  @TempDir(factory = MemoryFolder.class)
  Path root;

  private Site site;

  @BeforeEach
  void start() throws IOException {
    site = new Site(root, 1);
  }

  @AfterEach
  void stop() throws IOException {
    site.close();
  }

  private static Guest protect(Host host, String vm, String disk) throws IOException {
    Guest guest = Guest.create(host, "main", vm, vm, List.of(disk));
    host.call(
        ProtectionOperations.PROTECT, ProtectVm.of(vm).keep("3d").to(List.of(Site.VAULT)).build());
    return guest;
  }

  private static RestoreHost.Builder to(Host host) {
    return RestoreHost.of(Site.VAULT, "main").libvirt(host.libvirt.uri());
  }

  private RestoredHost restore(RestoreHost.Builder request) {
    return site.kvm2.call(RestoreOperations.RESTORE_HOST, request.build());
  }

  private List<String> setting(String vm, ProtectionSetting name) {
    return site.kvm2.call(ProtectionOperations.SHOW_POLICY, new ShowPolicy(vm)).settings().stream()
        .filter(each -> each.setting() == name)
        .flatMap(each -> each.values().stream())
        .toList();
  }

  @Test
  void anEarlierStateComesBackAndKeepsWhatWasSetSince() throws IOException {
    Guest web = protect(site.kvm1, "web", "root");
    GuestState early = web.state;
    Instant before =
        site.kvm1.varve.vms().show("web").snapshots().getLast().created().plusSeconds(60);
    site.upkeep(site.kvm1);
    web.write("vda", 1, 7);
    web.snapshot("later");
    protect(site.kvm1, "young", "young");
    site.upkeep(site.kvm1);

    RestoredHost result = restore(to(site.kvm2).before(before));
    assertThat(result.ok()).as(result.toString()).isTrue();
    assertThat(result.skipped()).singleElement().asString().startsWith("young:");
    assertThat(SimulatedLibvirt.at(result.vms().getFirst().restored().address()).read())
        .isEqualTo(early);
    assertThat(setting("web", ProtectionSetting.KEEP)).containsExactly("3d");
    assertThat(setting("web", ProtectionSetting.TO)).isEmpty();

    site.kvm2.call(ProtectionOperations.PROTECT, ProtectVm.of("web").keep("5d").build());
    assertThat(restore(to(site.kvm2).takeOver(true)).ok()).isTrue();
    assertThat(setting("web", ProtectionSetting.KEEP)).containsExactly("5d");
    assertThat(setting("web", ProtectionSetting.TO)).containsExactly(Site.VAULT);
    assertThat(site.upkeep(site.kvm1).ok()).as("the old host is superseded").isFalse();
  }

  @Test
  void aSourceWithSeveralHostsNeedsAChoice() throws IOException {
    protect(site.kvm1, "web", "web");
    protect(site.kvm2, "db", "db");
    RestoreHost all = RestoreHost.of(Site.VAULT, "vault").libvirt(site.nas.libvirt.uri()).build();
    assertThatThrownBy(() -> site.nas.call(RestoreOperations.RESTORE_HOST, all))
        .isInstanceOfSatisfying(
            ApiException.class, e -> assertThat(e.problem().status()).isEqualTo(400));
    assertThat(restore(to(site.kvm2).fromHost(List.of("kvm1"))).vms())
        .filteredOn(vm -> vm.state() == RESTORED)
        .extracting(HostRestoreVm::name)
        .containsExactly("web");
  }

  @Test
  void theUserChoosesBetweenVmsOfOneName() throws IOException {
    protect(site.kvm1, "web", "first").delete();
    Guest second = protect(site.kvm1, "web", "second");
    assertThat(restore(to(site.kvm2)).vms())
        .extracting(HostRestoreVm::state)
        .containsExactly(FAILED, FAILED);
    site.restore(site.kvm2, "main", "web#" + second.id(), null);
    RestoredHost result = restore(to(site.kvm2));
    assertThat(result.vms()).extracting(HostRestoreVm::state).containsExactly(PRESENT);
    assertThat(setting("web", ProtectionSetting.KEEP)).containsExactly("3d");
  }

  @Test
  void aDiskWithoutAVmIsRestoredOnce() {
    site.kvm1.varve.disks().create("main", "iso", DiskSpec.of(1 << 20));
    site.kvm1.call(
        CopyOperations.SEND, new SendDisks("disk:iso", Site.VAULT, false, false, null, false));
    for (HostRestoreState expected : List.of(RESTORED, PRESENT)) {
      assertThat(restore(to(site.kvm2)).vms())
          .extracting(HostRestoreVm::state)
          .containsExactly(expected);
    }
  }
}
