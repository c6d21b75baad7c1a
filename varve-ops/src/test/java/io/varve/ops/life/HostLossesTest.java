// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.life;

import static io.varve.api.recovery.HostRestoreState.FAILED;
import static io.varve.ops.life.LossBed.REPOSITORY;
import static io.varve.ops.life.LossBed.VMS;
import static org.assertj.core.api.Assertions.assertThat;

import io.varve.api.recovery.HostRestoreStep;
import io.varve.api.recovery.RestoreHostBuilder;
import io.varve.api.recovery.RestoredHost;
import io.varve.api.vm.VmOperations;
import io.varve.engine.DiskAddress;
import io.varve.engine.model.VmRevertSpec;
import io.varve.testkit.MemoryFolder;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// The restore of a host that has lost only a part of what it had. [InterruptedHostRestoreTest] has
/// the same losses with a pool of replicas.
@Tag("essential")
@Tag("slow")
final class HostLossesTest {
  @TempDir(factory = MemoryFolder.class)
  Path root;

  private LossBed bed;

  @BeforeEach
  void start() throws IOException {
    bed = new LossBed(root);
  }

  @AfterEach
  void stop() throws IOException {
    bed.close();
  }

  private static List<String> codes(RestoredHost result) {
    return result.vms().stream()
        .flatMap(vm -> vm.steps().stream())
        .map(HostRestoreStep::code)
        .filter(Objects::nonNull)
        .toList();
  }

  @Test
  void aReinstalledSystemGetsItsVmsOnTheirOwnDisks() throws IOException {
    bed.write(2);
    Map<String, GuestState> newest = bed.states();
    Map<String, Path> images = Map.copyOf(bed.domain("files").files);
    bed.reinstall();

    assertThat(bed.restore(bed.request(REPOSITORY).takeOver(true))).isEqualTo(VMS);

    assertThat(bed.states()).isEqualTo(newest);
    assertThat(bed.domain("files").files).isEqualTo(images);
    assertThat(bed.restore(bed.request(REPOSITORY).takeOver(true))).isEmpty();
    bed.assertProtected();
  }

  @Test
  void aVmThatWasAddedWithoutItsDomainIsDefinedOnItsImages() throws IOException {
    bed.write(2);
    GuestState newest = bed.domain("files").read();
    bed.reinstall();

    bed.host.varve.vms().add("files", "libvirt:" + bed.host.libvirt.uri() + "#files");
    DriveBed.call(bed.host, VmOperations.DEFINE, Map.of("vm", "files"));

    assertThat(bed.domain("files").read()).isEqualTo(newest);
  }

  @Test
  void imagesThatOnlyTheSourceNamesNeedAConfirmation() throws IOException {
    bed.write(2);
    GuestState newest = bed.domain("files").read();
    LossBed.delete(bed.pool);
    bed.reinstall();

    RestoredHost refused =
        bed.attempt(bed.request(REPOSITORY).toOriginal(true).trustDefinition(true));
    assertThat(LossBed.names(refused, FAILED)).containsExactly("files");
    assertThat(bed.domain("files")).isNull();
    List<String> asked = refused.vms().stream().flatMap(vm -> vm.unconfirmed().stream()).toList();
    assertThat(asked).hasSize(2);
    assertThat(bed.attempt(bed.request(REPOSITORY).attach(asked.subList(0, 1))).ok()).isFalse();

    assertThat(bed.restore(bed.request(REPOSITORY).attach(asked).takeOver(true)))
        .containsExactly("files");
    assertThat(bed.domain("files").read()).isEqualTo(newest);
    bed.assertProtected();
  }

  @Test
  void aLostDataDriveIsFilledAgain() throws IOException {
    Map<String, GuestState> saved = bed.states();
    bed.write(2);
    LossBed.delete(bed.pool);
    LossBed.delete(bed.images);

    assertThat(bed.restore(bed.request(REPOSITORY))).isEqualTo(VMS);

    assertThat(bed.states()).isEqualTo(saved);
    assertThat(bed.domain("files").files.get("vda")).hasParent(bed.images);
    assertThat(bed.restore(bed.request(REPOSITORY))).isEmpty();
    bed.assertProtected();
  }

  @Test
  void aCloneSharesItsTemplateAgain() throws IOException {
    LossBed.delete(bed.pool);

    bed.restore(bed.request(LossBed.REPLICAS).except(List.of("files")));

    assertThat(bed.host.varve.disks().show(DiskAddress.parse("main/app")).clonedFrom())
        .isEqualTo("template@golden");
  }

  @Test
  void intactDisksKeepTheirDataWhenOthersAreLost() throws IOException {
    Map<String, GuestState> saved = bed.states();
    bed.write(2);
    Map<String, GuestState> newest = bed.states();
    Files.delete(bed.domain("app").files.get("vda"));
    Files.delete(bed.domain("files").files.get("vda"));

    assertThat(bed.restore(bed.request(REPOSITORY))).containsExactly("app", "files");

    for (String vm : List.of("app", "files")) {
      assertThat(bed.domain(vm).read().disks())
          .containsEntry("vda", saved.get(vm).disks().get("vda"))
          .containsEntry("vdb", newest.get(vm).disks().get("vdb"));
    }
    bed.assertProtected();
  }

  @Test
  void aDomainThatHasLostItsRecordAndItsDisksNeedsConsent() throws IOException {
    GuestState saved = bed.domain("app").read();
    SimulatedDomain app = bed.domain("app");
    LossBed.delete(bed.pool);
    bed.reinstall();
    SimulatedDomain left = bed.host.libvirt.define("app", app.uuid);
    left.files.putAll(app.files);
    RestoreHostBuilder request = bed.request(REPOSITORY).except(List.of("files", "template"));

    assertThat(codes(bed.attempt(request))).containsExactly("vm-refused");
    assertThat(bed.restore(request.replace(true))).containsExactly("app");

    assertThat(left.files).isNotEqualTo(app.files);
    assertThat(left.read()).isEqualTo(saved);
  }

  @Test
  void lostMirrorsCostNoDataOfTheImages() throws IOException {
    bed.write(2);
    Files.writeString(bed.domain("files").variables, "newer");
    GuestState newest = bed.domain("files").read();
    LossBed.delete(bed.pool);

    assertThat(bed.restore(bed.request(REPOSITORY))).isEqualTo(VMS);

    assertThat(bed.domain("files").read()).isEqualTo(newest);
    bed.assertProtected();
  }

  @Test
  void anEarlierStateNeedsConsent() throws IOException {
    Map<String, GuestState> good = bed.states();
    Instant before = bed.night();
    bed.write(66);
    bed.night();
    Map<String, GuestState> bad = bed.states();

    assertThat(bed.restore(bed.request(REPOSITORY).replace(true))).isEmpty();
    assertThat(codes(bed.attempt(bed.request(REPOSITORY).before(before))))
        .containsExactly("vm-exists", "vm-exists");
    assertThat(bed.states()).isEqualTo(bad);

    RestoreHostBuilder request = bed.request(REPOSITORY).before(before).replace(true);
    assertThat(bed.restore(request)).containsExactly("app", "files");
    assertThat(bed.states()).isEqualTo(good);

    assertThat(bed.restore(request)).isEmpty();

    // A revert abandons what the restore has produced.
    bed.host.varve.vms().revert("app", "before-restore", VmRevertSpec.DISCARD);
    assertThat(bed.domain("app").read()).isEqualTo(bad.get("app"));
    assertThat(bed.restore(request)).containsExactly("app");
    bed.assertProtected();
  }

  @Test
  void aReinstalledSystemCanReturnToAnEarlierState() throws IOException {
    Map<String, GuestState> good = bed.states();
    Instant before = bed.night();
    bed.write(66);
    bed.night();
    bed.reinstall();

    assertThat(LossBed.names(bed.attempt(bed.request(REPOSITORY).before(before)), FAILED))
        .isEqualTo(VMS);
    bed.restore(bed.request(REPOSITORY).before(before).replace(true).takeOver(true));

    assertThat(bed.states()).isEqualTo(good);
    bed.assertProtected();
  }

  @ParameterizedTest
  @ValueSource(strings = {"template", "files"})
  void onlyTheVmThatWasDeletedIsRestored(String vm) throws IOException {
    GuestState saved = bed.domain(vm).read();
    bed.write(2);
    Map<String, GuestState> expected = bed.states();
    SimulatedDomain deleted = bed.domain(vm);
    deleted.stored().delete();

    assertThat(bed.restore(bed.request(REPOSITORY))).containsExactly(vm);
    assertThat(bed.states()).isEqualTo(expected);

    bed.domain(vm).stored().delete();
    for (Path file : deleted.files.values()) {
      Files.delete(file);
    }
    assertThat(bed.restore(bed.request(REPOSITORY))).containsExactly(vm);
    expected.put(vm, saved);
    assertThat(bed.states()).isEqualTo(expected);
    bed.assertProtected();
  }
}
