// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.life;

import static io.varve.ops.OpsBed.refusal;
import static org.assertj.core.api.Assertions.assertThat;

import io.varve.api.Operation;
import io.varve.api.audit.AuditOperations;
import io.varve.api.disk.DiskOperations;
import io.varve.api.protection.ProtectionOperations;
import io.varve.api.snapshot.SnapshotNode;
import io.varve.api.snapshot.SnapshotOperations;
import io.varve.api.vm.TimelineState;
import io.varve.api.vm.VmGroupOperations;
import io.varve.api.vm.VmOperations;
import io.varve.engine.DiskAddress;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.model.SnapshotView;
import io.varve.testkit.MemoryFolder;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// A request with `NAME#ID` acts on that object, and on no later one of the same name.
class ReusedNamesTest {
  private static final String GONE = "snapshot-not-found";

  @TempDir(factory = MemoryFolder.class)
  Path root;

  private RetentionSite site;
  private Guest web;

  @BeforeEach
  void open() throws IOException {
    site = new RetentionSite(root);
    web = Guest.create(site.host, "main", "web", "web", List.of("os", "data"));
  }

  @AfterEach
  void close() throws IOException {
    site.close();
  }

  private List<SnapshotView> snapshots(String disk) {
    return site.host.varve.snapshots().list(DiskAddress.parseDisk(disk));
  }

  /// Returns `NAME#ID`, with the id that the tree shows.
  private String take(String disk, String name, String kind) {
    site.call(SnapshotOperations.CREATE, Map.of("disk", disk, "name", name, "kind", kind));
    return site
        .call(SnapshotOperations.LIST, Map.of("disk", disk))
        .trees()
        .getFirst()
        .nodes()
        .stream()
        .filter(node -> name.equals(node.name()))
        .map(SnapshotNode::snapshotId)
        .map(id -> name + "#" + id)
        .findFirst()
        .orElseThrow();
  }

  private String takeVm(String name) {
    site.call(VmOperations.SNAPSHOT, Map.of("vm", "web", "name", name));
    return newestOfVm();
  }

  private String newestOfVm() {
    var newest = site.call(VmOperations.SHOW, Map.of("vm", "web")).vm().snapshots().getLast();
    assertThat(newest.snapshotIds()).containsOnlyKeys("main/os", "main/data");
    return newest.name() + "#" + newest.snapshotIds().get("main/data");
  }

  private String refused(Operation<?, ?> operation, Map<String, ?> fields) {
    return refusal(() -> site.call(operation, fields));
  }

  @ParameterizedTest
  @ValueSource(strings = {"storage", "compute"})
  void aListWithAReplacedSnapshotDeletesNothing(String kind) throws IOException {
    String pool = kind.equals("compute") ? "san" : "main";
    site.host
        .varve
        .pools()
        .create(PoolSpec.external("san", Files.createDirectory(root.resolve("san"))));
    site.call(DiskOperations.CREATE, Map.of("pool", pool, "name", "d", "size", "1M"));
    String a = "d@" + take("d", "a", kind);
    String old = "d@" + take("d", "b", kind);
    site.call(SnapshotOperations.DELETE_SELECTION, Map.of("snapshots", List.of(old)));
    String b = "d@" + take("d", "b", kind);

    assertThat(refused(SnapshotOperations.DELETE_SELECTION, Map.of("snapshots", List.of(a, old))))
        .isEqualTo(GONE);
    assertThat(refused(SnapshotOperations.DELETE_SELECTION, Map.of("snapshots", List.of(a, "d@a"))))
        .isEqualTo("invalid-request");
    assertThat(snapshots("d")).hasSize(2);

    site.call(SnapshotOperations.DELETE_SELECTION, Map.of("snapshots", List.of(a, b)));
    assertThat(snapshots("d")).isEmpty();
    assertThat(site.call(AuditOperations.READ, Map.of()).records().getLast().subject())
        .isEqualTo("d@a, d@b");
  }

  @Test
  void anUndoRecoversTheSnapshotThatItNames() {
    String first = take("os", "s", "storage");
    site.call(SnapshotOperations.DELETE, Map.of("disk", "os", "snapshot", first, "grace", "1h"));
    String second = take("os", "s", "storage");
    site.call(SnapshotOperations.DELETE, Map.of("disk", "os", "snapshot", second, "grace", "9h"));

    site.call(SnapshotOperations.UNDELETE, Map.of("disk", "os", "snapshot", first));

    assertThat("s#" + snapshots("os").getFirst().id()).isEqualTo(first);
  }

  @Test
  void aReplacedVmSnapshotIsNeitherRevertedToNorDeleted() {
    Map<String, String> old = Map.of("vm", "web", "snapshot", takeVm("s"));
    site.call(VmOperations.DELETE_SNAPSHOT, old);
    Map<String, String> now = Map.of("vm", "web", "snapshot", takeVm("s"));

    assertThat(refused(VmOperations.REVERT, old)).isEqualTo(GONE);
    assertThat(refused(VmOperations.DELETE_SNAPSHOT, old)).isEqualTo(GONE);
    site.call(VmOperations.REVERT, now);
  }

  @Test
  void aRevertFetchesTheSelectedStateOfTheTimeline() {
    // The newest one is held, as the base of the next backup.
    for (String name : List.of("s", "newest")) {
      takeVm(name);
      site.call(
          ProtectionOperations.PROTECT,
          Map.of("vm", "web#" + web.id(), "keep", "3d", "to", List.of("repo::a")));
    }
    TimelineState state = site.call(VmOperations.TIMELINE, Map.of("vm", "web")).states().getFirst();
    assertThat(state.destinations()).containsExactly("repo::a");
    Map<String, String> selected = Map.of("vm", "web", "snapshot", "s#" + state.id());
    assertThat(site.call(VmOperations.PREVIEW_REVERT, selected).fetchFrom()).isNull();
    site.call(VmOperations.DELETE_SNAPSHOT, selected);
    takeVm("s");

    assertThat(site.call(VmOperations.PREVIEW_REVERT, selected).fetchFrom()).isEqualTo("repo::a");
  }

  @Test
  void aGroupIsRefusedIfAMemberHasAnotherSnapshotOfThatName() throws IOException {
    Guest db = Guest.create(site.host, "main", "db", "db", List.of("db"));
    List<String> vms = List.of("web#" + web.id(), "db#" + db.id());
    site.call(VmGroupOperations.SNAPSHOT, Map.of("vms", vms, "name", "s"));
    Map<String, ?> group = Map.of("vms", vms, "snapshot", newestOfVm());
    site.call(VmGroupOperations.PREVIEW_DELETE_SNAPSHOT, group);
    site.call(VmOperations.DELETE_SNAPSHOT, Map.of("vm", "db", "snapshot", "s"));
    site.call(VmOperations.SNAPSHOT, Map.of("vm", "db", "name", "s"));

    assertThat(refused(VmGroupOperations.DELETE_SNAPSHOT, group)).isEqualTo(GONE);
    assertThat(snapshots("db")).hasSize(1);
  }

  @Test
  void aVmThatHasTakenTheNameIsLeftAlone() throws IOException {
    Map<String, String> request = Map.of("vm", "web#" + web.id(), "name", "s");
    web.rename("former");
    Guest.create(site.host, "main", "web", "new", List.of("new"));

    assertThat(refused(VmOperations.SNAPSHOT, request)).isEqualTo("vm-not-found");
    assertThat(snapshots("new")).isEmpty();
  }
}
