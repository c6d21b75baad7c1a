// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.life;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.api.ApiException;
import io.varve.api.Operation;
import io.varve.api.hook.HookOperations;
import io.varve.api.snapshot.SnapshotOperations;
import io.varve.api.vm.VmOperations;
import io.varve.engine.DiskAddress;
import io.varve.engine.StepHook;
import io.varve.engine.model.DiskView;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.engine.model.VmView;
import io.varve.engine.view.Internals;
import io.varve.ops.json.ApiJson;
import io.varve.testkit.MemoryFolder;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// The name of a VM follows its domain, and never selects another one.
class DomainNameTest {
  @TempDir(factory = MemoryFolder.class)
  Path root;

  private Site site;
  private Host host;
  private Guest web;

  @BeforeEach
  void open() throws IOException {
    site = new Site(root, 1);
    host = site.kvm1;
    web = create("web");
  }

  @AfterEach
  void close() throws IOException {
    site.close();
  }

  private Guest create(String name) throws IOException {
    return Guest.create(host, "main", name, name, List.of(name, name + "-data"));
  }

  private <Q extends Record, R> R call(Operation<Q, R> operation, Map<String, ?> request) {
    return host.call(operation, ApiJson.mapper().convertValue(request, operation.requestType()));
  }

  private void snapshot(String vm, String name) {
    call(VmOperations.SNAPSHOT, Map.of("vm", vm, "name", name));
  }

  private List<String> disks() {
    return host.varve.disks().list("main").stream().map(DiskView::name).toList();
  }

  private List<String> vms() {
    call(VmOperations.LIST, Map.of());
    return host.varve.vms().list().stream().map(VmView::name).toList();
  }

  private UUID id(String vm) {
    return Internals.of(host.varve).vmDirectory().id(vm).orElseThrow();
  }

  private static void domrename(Guest guest, String name) throws IOException {
    guest.domain.stored().rename(name);
  }

  @Test
  void twoDomainsSwapTheirNames() throws IOException {
    Guest next = create("next");
    List<UUID> ids = List.of(next.id(), web.id());
    domrename(web, "other");
    domrename(next, "web");
    domrename(web, "next");

    snapshot("web", "one");

    assertThat(List.of(id("web"), id("next"))).isEqualTo(ids);
    assertThat(host.varve.vms().show("next").snapshots()).isEmpty();
    assertThat(host.varve.disks().path(DiskAddress.disk("main", "web-data")))
        .isEqualTo(next.domain.files.get("vdb"));
    assertThat(disks()).containsExactly("next", "next-data", "web", "web-data");
  }

  @Test
  void aSnapshotCommandDoesNotRevertTheFormerHolderOfAName() throws IOException {
    Guest next = create("next");
    snapshot("web", "one");
    snapshot("next", "one");
    GuestState before = next.state;
    web.write("vda", 0, 1);
    next.write("vda", 0, 2);
    domrename(web, "web-old");
    domrename(next, "web");

    call(SnapshotOperations.REVERT, Map.of("disk", "web", "snapshot", "one"));

    assertThat(web.domain.read()).isEqualTo(web.state);
    assertThat(next.domain.read()).isEqualTo(before);
  }

  @Test
  void aRenameSucceedsIfAnotherRequestCompletesIt() {
    host.steps =
        (operation, step) -> {
          if (operation.equals("vm-record") && step.equals("disks")) {
            host.steps = StepHook.NONE;
            try (ExecutorService other = Executors.newSingleThreadExecutor()) {
              other.execute(this::vms);
            }
          }
        };

    call(VmOperations.RENAME, Map.of("vm", "web", "name", "docs"));

    assertThat(vms()).containsExactly("docs");
    assertThat(disks()).containsExactly("docs", "docs-data");
  }

  @Test
  void aRenameIsFollowedAfterAnotherOperationHasRecordedIt() throws IOException {
    snapshot("web", "one");
    domrename(web, "web-old");
    host.varve.vms().snapshot("web", "two", VmSnapshotSpec.PLAIN);

    assertThat(vms()).containsExactly("web-old");
    assertThat(disks()).containsExactly("web-old", "web-old-data");
  }

  @Test
  void aLabelStaysAndIsRefusedIfAnotherDomainHasIt() throws IOException {
    Guest labelled = Guest.create(host, "main", "shop", "vm-17", List.of("shop"));
    snapshot("shop", "one");
    domrename(labelled, "vm-18");
    assertThat(vms()).containsExactly("shop", "web");

    SimulatedDomain other = host.libvirt.define("shop", null);

    assertThatThrownBy(() -> snapshot("shop", "two")).hasMessageContainingAll("vm-18", other.uuid);
    assertThatThrownBy(() -> labelled.rename("store")).hasMessageContaining(other.uuid);
    snapshot("shop#" + labelled.id(), "two");
    call(VmOperations.SHOW, Map.of("vm", "shop"));
    assertThat(host.warnings).anyMatch(each -> each.contains(other.uuid));
    labelled.rename("vm-18");
    assertThat(host.varve.vms().show("vm-18").snapshots()).hasSize(2);
  }

  @Test
  void aReinstalledVmGetsTheNameAndTheOldOneKeepsItsHistory() throws IOException {
    web.write("vda", 0, 1);
    snapshot("web", "one");
    web.send(false);
    UUID old = web.id();
    web.domain.stored().delete();
    SimulatedDomain fresh = host.libvirt.define("web", null);

    assertThatThrownBy(() -> call(VmOperations.REVERT, Map.of("vm", "web", "snapshot", "one")))
        .isInstanceOfSatisfying(ApiException.class, e -> assertThat(e.is("vm-not-found")).isTrue());

    assertThat(id("web-deleted")).isEqualTo(old);
    assertThat(disks()).containsExactly("web-deleted", "web-deleted-data");
    call(VmOperations.DEFINE, Map.of("vm", "web-deleted"));
    assertThat(host.libvirt.find("web-deleted").read()).isEqualTo(web.state);
    assertThat(fresh.files).isEmpty();

    fresh.stored().delete();
    Guest installed = create("web");
    installed.write("vda", 0, 2);
    installed.send(false);
    assertThat(site.upkeep(host).ok()).isTrue();
    assertThat(site.trial("web", installed.id())).isEqualTo(installed.state);
    assertThat(site.trial("web-deleted", old)).isEqualTo(web.state);
  }

  @Test
  void aDomainWithANewUuidOnTheSameDisksKeepsTheVm() throws IOException {
    snapshot("web", "one");
    web.domain.stored().delete();
    host.libvirt.define("web", null).files.putAll(web.domain.files);

    assertThat(vms()).containsExactly("web");
  }

  @Test
  void aRenameChangesNothingIfLibvirtHasTheName() {
    host.libvirt.define("shop", null);

    assertThatThrownBy(() -> web.rename("shop")).hasMessageContaining("already has a domain");

    assertThat(web.domain.name).isEqualTo("web");
    assertThat(disks()).containsExactly("web", "web-data");
  }

  @Test
  void aDetachedDiskOfASnapshotIsRenamedToo() {
    snapshot("web", "one");
    web.domain.files.remove("vdb");
    snapshot("web", "two");

    call(VmOperations.RENAME, Map.of("vm", "web", "name", "shop"));

    assertThat(disks()).containsExactly("shop", "shop-data");
  }

  @Test
  void aDiskThatAHookNamesKeepsItsName() {
    call(
        HookOperations.SET,
        Map.of("name", "h", "on", "before-snapshot", "match", "main/web-data", "command", "true"));

    web.rename("shop");

    assertThat(host.warnings).singleElement().asString().contains("main/web-data", "hook 'h'");
    assertThat(web.domain.name).isEqualTo("shop");
    assertThat(disks()).containsExactly("shop", "web-data");
  }

  @Test
  void aKilledRenameIsCompleted() throws IOException {
    boolean killed = true;
    for (int step = 0; killed; step++) {
      String name = "vm" + step;
      Guest guest = create(name);
      snapshot(name, "one");
      killed = host.diesAt(step, () -> guest.rename(name + "-old"));

      if (vms().contains(name)) {
        call(VmOperations.RENAME, Map.of("vm", name, "name", name + "-old"));
      }

      assertThat(guest.domain.name).isEqualTo(name + "-old");
      assertThat(disks().stream().filter(disk -> (disk + "-").startsWith(name + "-")))
          .as("killed at step %d", step)
          .containsExactly(name + "-old", name + "-old-data");
    }
  }
}
