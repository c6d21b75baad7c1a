// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.life;

import static io.varve.api.recovery.DrillOutcome.BOOTED;
import static io.varve.api.recovery.DrillOutcome.NOT_BOOTED;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.tuple;

import io.varve.api.backup.BackupOperations;
import io.varve.api.backup.CreateBackups;
import io.varve.api.copy.CopyOperations;
import io.varve.api.copy.SendDisks;
import io.varve.api.protection.ProtectionOperations;
import io.varve.api.recovery.DrillHost;
import io.varve.api.recovery.DrillReport;
import io.varve.api.recovery.DrilledVm;
import io.varve.api.recovery.RestoreOperations;
import io.varve.api.recovery.RestoreVm;
import io.varve.api.recovery.VerificationOperations;
import io.varve.api.recovery.VerifyVm;
import io.varve.api.system.SystemRequest;
import io.varve.engine.recovery.Drill;
import io.varve.engine.recovery.Restores;
import io.varve.engine.recovery.Verifications;
import io.varve.engine.replica.ReplicaReader;
import io.varve.engine.view.Internals;
import io.varve.testkit.MemoryFolder;
import java.io.Closeable;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// Which VM a drill or a boot test boots, among several whose snapshots have the same name.
final class BootedVmTest {
  private static final String USB = "repo::usb";

  @TempDir(factory = MemoryFolder.class)
  Path root;

  private Site site;
  private Host host;

  @BeforeEach
  void start() throws IOException {
    site = new Site(root, 1);
    host = site.kvm1;
  }

  @AfterEach
  void stop() throws IOException {
    site.close();
  }

  /// Creates a VM with one disk for each value, and takes the snapshot `nightly`.
  private Guest create(String vm, int... values) throws IOException {
    List<String> disks = List.of(vm, vm + "-data").subList(0, values.length);
    Guest guest = Guest.create(host, "main", vm, vm, disks);
    for (int i = 0; i < values.length; i++) {
      guest.write("vd" + (char) ('a' + i), 0, values[i]);
    }
    guest.snapshot("nightly");
    return guest;
  }

  private void store(String destination, Guest... guests) {
    if (destination.equals(USB)) {
      DriveBed.call(
          host,
          BackupOperations.ADD_REPOSITORY,
          Map.of("repository", "usb", "location", root + "/usb", "password", "secret"));
    }
    for (Guest guest : guests) {
      String what = "vm:" + guest.name;
      if (destination.equals(USB)) {
        host.call(
            BackupOperations.CREATE,
            new CreateBackups("usb", what, false, true, null, null, false, null));
      } else {
        host.call(
            CopyOperations.SEND, new SendDisks(what, destination, false, true, null, false, false));
      }
    }
  }

  private void restoreDisks(String source, String as) {
    host.call(
        RestoreOperations.RESTORE,
        RestoreVm.of(source).pool("fast").as(as).disksOnly(true).build());
  }

  /// Returns what the guest has reported.
  private String verify(String vm, @Nullable String pool, @Nullable String repository) {
    VerifyVm request =
        new VerifyVm(vm, pool, null, null, null, host.libvirt.uri(), null, repository);
    return host.call(VerificationOperations.VERIFY, request).verification().detail();
  }

  private DrillReport drill(String source) {
    return host.call(
        RestoreOperations.DRILL, DrillHost.of(source, "fast").libvirt(host.libvirt.uri()).build());
  }

  @ParameterizedTest
  @ValueSource(strings = {USB, Site.VAULT})
  void aDrillBootsEachVmFromItsOwnDisks(String source) throws IOException {
    store(source, create("web", 1, 2), create("empty", 0), create("db", 3), create("app", 4));

    DrillReport report = drill(source);

    assertThat(report.vms())
        .extracting(DrilledVm::name, DrilledVm::outcome, DrilledVm::detail)
        .containsExactly(
            tuple("app", BOOTED, "app [4]"),
            tuple("db", BOOTED, "db [3]"),
            tuple("empty", NOT_BOOTED, "empty [0]"),
            tuple("web", BOOTED, "web [1, 2]"));
    assertThat(report.summary().ok()).isFalse();
    assertThat(host.call(ProtectionOperations.STATUS, new SystemRequest()).drill())
        .isEqualTo(report.summary());
    assertThat(host.varve.disks().list("fast")).isEmpty();
  }

  @Test
  void theTestOfABackupIgnoresOtherCopiesInItsPool() throws IOException {
    store(USB, create("empty", 0), create("app", 4));
    restoreDisks(USB + "/app", "app-copy");

    assertThat(verify("empty", "fast", "usb")).isEqualTo("empty [0]");
  }

  @Test
  void restoredCopiesAreDifferentVms() throws IOException {
    store(Site.VAULT, create("empty", 0), create("app", 4));
    restoreDisks(Site.VAULT + "/empty", "empty-copy");
    restoreDisks(Site.VAULT + "/app", "app-copy");

    assertThat(verify("empty-copy", "fast", null)).isEqualTo("empty [0]");
    assertThat(verify("app-copy", "fast", null)).isEqualTo("app [4]");
  }

  @Test
  void theReplicasOfTwoVmsWithOneNameAreNotMixedUp() throws IOException {
    Guest own = create("web", 0);
    own.snapshot("own");
    store(Site.VAULT, own);
    Guest other = Guest.create(site.kvm2, "main", "web", "web", List.of("other"));
    other.write("vda", 0, 7);
    other.snapshot("nightly");
    site.kvm2.call(
        CopyOperations.SEND, new SendDisks("vm:web", Site.VAULT, false, true, null, false, false));
    Function<String, String> verify =
        snapshot -> {
          String uri = site.nas.libvirt.uri();
          VerifyVm request = new VerifyVm("web", "vault", snapshot, null, null, uri, null, null);
          return site.nas.call(VerificationOperations.VERIFY, request).verification().detail();
        };

    assertThatThrownBy(() -> verify.apply(null)).hasMessageContaining("several VMs");
    assertThatThrownBy(() -> verify.apply("nightly")).hasMessageContaining("several VMs");
    assertThat(verify.apply("own")).isEqualTo("web [0]");
  }

  @Test
  void aMovedDiskDoesNotBringTheSnapshotsOfItsFormerVm() throws IOException {
    Guest empty = create("empty", 0);
    Guest web = create("web", 1, 2);
    empty.domain.files.put("vdb", web.domain.files.remove("vdb"));
    web.rename("shop");
    empty.domain.files.put("vdc", create("old", 5).domain.files.remove("vda"));

    assertThat(verify("shop", null, null)).isEqualTo("web [1, 2]");
    assertThat(verify("empty", null, null)).isEqualTo("empty [0]");
  }

  @Test
  void aDrillDeletesADiskThatWasReplicatedAfterItsPreview() throws IOException {
    Guest web = create("web", 1);
    store(Site.VAULT, web);
    Restores.Transport changing =
        new Restores.Transport() {
          private int connections;

          @Override
          public ReplicaReader connect() {
            if (++connections == 2) {
              web.addDisk("web-data");
              web.snapshot("later");
              store(Site.VAULT, web);
            }
            return site.replicas();
          }

          @Override
          public Closeable export(Path socket, ReplicaReader reader, List<Restores.Disk> disks) {
            throw new AssertionError("not a live restore");
          }

          @Override
          public void serving(Restores.Plan plan) {
            throw new AssertionError("not a live restore");
          }
        };
    Drill.Source source =
        new Drill.Source() {
          @Override
          public Restores.Spec select() {
            return Restores.Spec.of(Site.VAULT, "web", "main").build();
          }

          @Override
          public Restores.Transport transport(Restores.Spec restore) {
            return changing;
          }
        };
    String uri = site.kvm2.libvirt.uri();
    Verifications.Spec test =
        new Verifications.Spec("main", "web", null, Duration.ZERO, uri, List.of(), null);
    Drill drill =
        new Drill(Site.VAULT, "main", uri, null, List.of(new Drill.Vm(test, true, source)), true);

    Drill.Report report = Internals.of(site.kvm2.varve).verifications().drill(drill, _ -> {});

    assertThat(report.vms()).extracting(Drill.Result::detail).containsExactly("web [1, 0]");
    assertThat(site.kvm2.varve.disks().list("main")).isEmpty();
  }
}
