// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.life;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.api.ApiException;
import io.varve.api.Operation;
import io.varve.api.copy.CopyOperations;
import io.varve.api.copy.SendDisks;
import io.varve.api.disk.DeletedDisk;
import io.varve.api.disk.DiskOperations;
import io.varve.api.snapshot.SnapshotOperations;
import io.varve.api.vm.ExcludedDisk;
import io.varve.api.vm.VmDeletion;
import io.varve.api.vm.VmDeletionPreview;
import io.varve.api.vm.VmOperations;
import io.varve.engine.DiskAddress;
import io.varve.engine.model.DiskView;
import io.varve.engine.model.VmSnapshotView;
import io.varve.engine.view.Internals;
import io.varve.ops.json.ApiJson;
import io.varve.testkit.MemoryFolder;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// A delete of a VM names what stays, and can be undone if a user has taken a snapshot.
class DeletedVmTest {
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

  private VmDeletion delete(String vm) {
    return call(VmOperations.DELETE, Map.of("vm", vm));
  }

  private GuestState recover(String vm) throws IOException {
    call(VmOperations.DEFINE, Map.of("vm", vm));
    return host.libvirt.find(vm).read();
  }

  private List<DeletedDisk> deleted() {
    return call(DiskOperations.LIST_DELETED, Map.of()).deleted();
  }

  @Test
  void aVmWithANamedSnapshotReturnsAsItWasDeleted() throws IOException {
    UUID id = web.id();
    snapshot("web", "one");
    web.write("vdb", 1, 7);
    web.setVariables(2);
    web.domain.memory = 64;
    GuestState before = web.domain.read();

    VmDeletionPreview preview = call(VmOperations.PREVIEW_DELETE, Map.of("vm", "web"));
    assertThat(preview.recoverableSeconds()).isEqualTo(86_400);
    assertThat(preview.undefines()).isTrue();
    assertThat(delete("web").recoverableUntil()).isNotNull();
    // libvirt deletes them with the domain.
    Files.delete(web.domain.variables);
    assertThat(host.libvirt.find("web")).isNull();
    assertThat(deleted()).extracting(DeletedDisk::vm).containsExactly("web", "web");
    call(DiskOperations.CREATE, Map.of("pool", "main", "name", "web-data", "size", "1M"));

    assertThat(recover("web")).isEqualTo(before);

    assertThat(web.id()).isEqualTo(id);
    assertThat(disks()).containsExactly("web", "web-data", "web-data-2");
    site.pass(Duration.ofDays(1));
    site.upkeep(host);
    assertThat(host.varve.vms().show("web").snapshots())
        .extracting(VmSnapshotView::name)
        .containsExactly("one");
  }

  @Test
  void theGracePeriodEndsAfterADay() {
    snapshot("web", "one");
    delete("web");
    site.pass(Duration.ofHours(22));
    site.upkeep(host);
    assertThat(deleted()).hasSize(2);

    site.pass(Duration.ofHours(1));
    site.upkeep(host);

    assertThat(deleted()).isEmpty();
    assertThatThrownBy(() -> recover("web")).hasMessageContaining("there is no VM");
  }

  @Test
  void aRestoredVmGetsItsOwnGracePeriod() throws IOException {
    snapshot("web", "one");
    web.send(false);
    delete("web");
    site.pass(Duration.ofDays(2));
    Guest restored = site.restore(host, "main", "web", null);
    snapshot("web", "two");
    restored.write("vda", 0, 5);

    delete("web");

    assertThat(recover("web")).isEqualTo(restored.state);
  }

  @Test
  void otherDeletesAreFinal() throws IOException {
    web.send(false);
    create("db");
    snapshot("db", "one");
    snapshot("db", "two");

    call(VmOperations.DELETE_SNAPSHOT, Map.of("vm", "db", "snapshot", "one"));
    assertThat(host.varve.snapshots().deleted(null)).isEmpty();
    call(VmOperations.DELETE, Map.of("vm", "db", "grace", "none"));
    assertThat(delete("web").undefined()).isTrue();

    assertThat(deleted()).isEmpty();
  }

  @Test
  void aNamesakeBlocksTheRecoveryBeforeAnyChange() {
    snapshot("web", "one");
    delete("web");
    host.libvirt.define("web", null);

    assertThatThrownBy(() -> recover("web")).hasMessageContaining("another domain");

    assertThat(deleted()).hasSize(2);
  }

  @Test
  void everythingThatStaysIsNamed() throws IOException {
    snapshot("web", "one");
    host.varve.clones().fast(DiskAddress.parse("main/web@one"), "twin");
    Path outside = Files.write(root.resolve("outside.raw"), new byte[512]);
    web.domain.files.remove("vdb");
    web.domain.files.put("vdc", outside);

    List<ExcludedDisk> planned = call(VmOperations.PREVIEW_DELETE, Map.of("vm", "web")).excluded();
    VmDeletion deletion = delete("web");

    assertThat(deletion.excluded()).isEqualTo(planned);
    assertThat(planned.toString())
        .contains(
            outside.toString(), "main/web-data", "main/twin", web.domain.variables.toString());
    assertThat(disks()).containsExactly("twin", "web-data");
  }

  @Test
  void theFixForAHeldSnapshotReleasesAllOfItsDisks() {
    snapshot("web", "one");
    Map<String, String> whole = Map.of("disk", "web", "snapshot", "one");
    call(SnapshotOperations.HOLD, whole);

    for (var operation : List.of(VmOperations.PREVIEW_DELETE, VmOperations.DELETE)) {
      assertThatThrownBy(() -> call(operation, Map.of("vm", "web")))
          .isInstanceOfSatisfying(
              ApiException.class,
              e -> assertThat(e.problem().cure()).endsWith("varve snapshot release web@one"));
    }

    call(SnapshotOperations.RELEASE, whole);
    assertThat(delete("web").undefined()).isTrue();
  }

  @Test
  void aReplicaIsNotAFormerDisk() {
    snapshot("web", "one");
    host.call(
        CopyOperations.SEND, new SendDisks("vm:web", "fast", true, false, null, false, false));

    assertThat(delete("web").excluded()).isEmpty();
  }

  @Test
  void theRecoveryOfAHalfDeletedVmNamesItsFix() throws IOException {
    int refusals = 0;
    for (int step = 0; ; step++) {
      String name = "vm" + step;
      Guest guest = create(name);
      snapshot(name, "one");
      if (!host.diesAt(step, () -> delete(name))) {
        break;
      }
      if (Internals.of(host.varve).vmDirectory().find(name).isPresent()
          && !disks().contains(name)) {
        assertThatThrownBy(() -> recover(name)).hasMessageContaining("was interrupted");
        assertThat(delete(name).excluded()).extracting(ExcludedDisk::device).doesNotContain("vda");
        assertThat(recover(name)).as("killed at step %d", step).isEqualTo(guest.state);
        refusals++;
      }
    }
    assertThat(refusals).isPositive();
  }

  @Test
  void aKilledDeleteOrRecoveryCanBeRepeated() throws IOException {
    boolean killed = true;
    for (int step = 0; killed; step++) {
      String name = "vm" + step;
      Guest guest = create(name);
      snapshot(name, "one");
      guest.write("vdb", 0, 3);
      guest.setVariables(4);

      killed = host.diesAt(step, () -> delete(name));
      if (Internals.of(host.varve).vmDirectory().find(name).isPresent()) {
        delete(name);
      }
      assertThat(host.libvirt.find(name)).as("killed at step %d", step).isNull();
      Files.delete(guest.domain.variables);
      host.diesAt(step, () -> call(VmOperations.DEFINE, Map.of("vm", name)));

      assertThat(recover(name)).as("killed at step %d", step).isEqualTo(guest.state);
    }
  }
}
