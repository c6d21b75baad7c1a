// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.life;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.api.ApiException;
import io.varve.api.Observer;
import io.varve.api.metrics.MetricsOperations;
import io.varve.api.protection.ProtectVm;
import io.varve.api.protection.ProtectionOperations;
import io.varve.api.protection.Status;
import io.varve.api.recovery.AcceptRestore;
import io.varve.api.recovery.RestoreHost;
import io.varve.api.recovery.RestoreHostBuilder;
import io.varve.api.recovery.RestoreOperations;
import io.varve.api.recovery.RestoredHost;
import io.varve.api.system.AttentionItem;
import io.varve.api.system.FindingCode;
import io.varve.api.system.Fix;
import io.varve.api.system.OverviewRow;
import io.varve.api.system.SystemRequest;
import io.varve.api.vm.Vm;
import io.varve.api.vm.VmOperations;
import io.varve.engine.StepHook;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.PoolSpec;
import io.varve.ops.json.ApiJson;
import io.varve.testkit.MemoryFolder;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import tools.jackson.databind.node.ObjectNode;

/// What a restore leaves different is a finding, until it is fixed or accepted.
final class RestoreDifferencesTest {
  @TempDir(factory = MemoryFolder.class)
  Path root;

  private Site site;
  private Host host;

  @BeforeEach
  void start() throws IOException {
    site = new Site(root, 1);
    host = site.kvm2;
    Guest.create(site.kvm1, "main", "web", "web", List.of("web"));
    site.kvm1.call(
        ProtectionOperations.PROTECT,
        ProtectVm.of("web").keep("3d").to(List.of(Site.VAULT)).build());
  }

  @AfterEach
  void stop() throws IOException {
    site.close();
  }

  private RestoreHostBuilder all() {
    return RestoreHost.of(Site.VAULT, "main").libvirt(host.libvirt.uri());
  }

  private RestoredHost restore(RestoreHostBuilder request) {
    return site.kvm1.withHiddenPool(
        () -> host.call(RestoreOperations.RESTORE_HOST, request.build()));
  }

  private Status status() {
    return host.call(ProtectionOperations.STATUS, new SystemRequest());
  }

  private List<AttentionItem> findings() {
    return status().attention().stream()
        .filter(item -> item.code() == FindingCode.RESTORE_INCOMPLETE)
        .toList();
  }

  private AttentionItem finding() {
    assertThat(findings()).singleElement().matches(AttentionItem::urgent);
    return findings().getFirst();
  }

  private void follow(Fix fix) {
    site.kvm1.withHiddenPool(() -> {
      host.apply(fix);
      return fix;
    });
  }

  private void assertStopped(String... vms) {
    assertThat(status().vms())
        .filteredOn(vm -> vm.protection().stopped())
        .extracting(OverviewRow::name)
        .containsExactly(vms);
    assertThat(DriveBed.call(host, VmOperations.LIST, Map.of()).vms())
        .filteredOn(vm -> vm.protection().stopped())
        .extracting(Vm::name)
        .containsExactly(vms);
    assertThat(DriveBed.call(host, MetricsOperations.READ, Map.of()))
        .filteredOn(each -> each.name().equals("varve_protection_lapsed"))
        .flatExtracting(each -> each.samples())
        .extracting(each -> each.labels().get("name"))
        .containsExactly(vms);
  }

  private Path records() {
    return host.folder.resolve("home/host-restore");
  }

  private void assertEnded() {
    assertThat(findings()).isEmpty();
    site.upkeep(host);
    assertThat(host.problems()).isEmpty();
    assertStopped();
    assertThat(records()).isEmptyDirectory();
  }

  @Test
  void withoutATakeOverTheVmIsNotProtected() {
    restore(all().dryRun(true));
    assertThat(records()).doesNotExist();
    assertThat(restore(all()).ok()).isTrue();
    site.upkeep(host);
    assertThat(finding().affects()).containsExactly("vm:web");
    assertStopped("web");

    follow(finding().fix());

    assertEnded();
  }

  @Test
  void aFixByHandEndsTheFindingForGood() {
    restore(all());
    host.call(ProtectionOperations.PROTECT, ProtectVm.of("web").to(List.of(Site.VAULT)).build());
    assertEnded();
    host.call(ProtectionOperations.PROTECT, ProtectVm.of("web").to(List.of("none")).build());
    assertThat(findings()).isEmpty();
  }

  @Test
  void acceptingRestoresNothing() {
    restore(all());
    assertThatThrownBy(
            () -> host.call(RestoreOperations.ACCEPT, new AcceptRestore("nas:other", false, false)))
        .isInstanceOf(ApiException.class);
    assertThat(
            host.call(RestoreOperations.ACCEPT, new AcceptRestore(Site.VAULT, true, false))
                .differences())
        .hasSize(1);

    follow(finding().alternatives().getLast());

    assertEnded();
    assertThat(status().vms().getFirst().protection().to()).isEmpty();
  }

  @Test
  void aMissingDestinationRemainsAfterATakeOver() {
    site.kvm1.varve.pools().create(PoolSpec.virtual("usb", root.resolve("old")));
    site.kvm1.call(
        ProtectionOperations.PROTECT, ProtectVm.of("web").to(List.of(Site.VAULT, "usb")).build());
    site.upkeep(site.kvm1);
    restore(all().takeOver(true));
    site.upkeep(host);
    assertStopped("web");

    host.varve.pools().create(PoolSpec.virtual("usb", root.resolve("new")));
    follow(finding().fix());

    assertEnded();
  }

  @Test
  void theRuleIsADifferenceToo() {
    DriveBed.call(
        site.kvm1,
        ProtectionOperations.PROTECT_HOST,
        Map.of(
            "libvirt",
            site.kvm1.libvirt.uri(),
            "pool",
            "main",
            "keep",
            "7d",
            "to",
            List.of(Site.VAULT)));
    site.upkeep(site.kvm1);
    restore(all());
    host.call(ProtectionOperations.PROTECT, ProtectVm.of("web").to(List.of(Site.VAULT)).build());
    site.upkeep(host);
    assertThat(finding().affects()).isEmpty();

    follow(finding().fix());

    assertEnded();
  }

  @Test
  void aVmThatFailedRemainsUntilItIsRestoredAlone() throws IOException {
    host.varve.disks().create("main", "web", DiskSpec.of(1 << 20));
    assertThat(restore(all().takeOver(true)).ok()).isFalse();
    site.upkeep(host);
    assertThat(finding().fix().operationId()).isEqualTo("restoreHost");

    site.restore(host, "fast", "web", null);
    assertStopped("web");
    host.call(ProtectionOperations.PROTECT, ProtectVm.of("web").to(List.of(Site.VAULT)).build());

    assertEnded();
  }

  @Test
  void aVmThatIsLeftOutAfterItsFailureIsNoDifference() throws IOException {
    Guest.create(site.kvm1, "main", "db", "db", List.of("db"));
    site.kvm1.call(
        ProtectionOperations.PROTECT,
        ProtectVm.of("db").keep("3d").to(List.of(Site.VAULT)).build());
    Guest.create(host, "fast", "web", "web", List.of("namesake"));
    restore(all().takeOver(true));
    finding();

    restore(all().takeOver(true).except(List.of("web")));

    assertEnded();
  }

  private static final class Killed extends Error {
    private static final long serialVersionUID = 1L;
  }

  @Test
  void aRestoreIsAdviceWhileItRunsAndAFailureOnceItIsKilled() {
    List<AttentionItem> during = new ArrayList<>();
    host.steps =
        (_, _) -> {
          host.steps = StepHook.NONE;
          during.addAll(
              host.call(ProtectionOperations.STATUS, new SystemRequest(), Observer.NONE)
                  .attention());
          throw new Killed();
        };
    assertThatThrownBy(() -> restore(all().takeOver(true)))
        .isInstanceOfAny(Killed.class, ApiException.class);
    assertThat(during)
        .filteredOn(item -> item.code() == FindingCode.RESTORE_INCOMPLETE)
        .singleElement()
        .matches(item -> !item.urgent());

    follow(finding().fix());

    assertThat(status().vms()).hasSize(1);
    assertEnded();
  }

  @Test
  void aSingleRestoreIsNotProtectedButACopyNeedsNoProtection() throws IOException {
    site.restore(site.kvm1, "fast", "web", "copy");
    assertThat(site.kvm1.folder.resolve("home/host-restore")).doesNotExist();
    site.restore(host, "main", "web", null);
    assertStopped("web");

    follow(finding().fix());

    assertEnded();
  }

  @Test
  void aVmThatIsDeletedAgainLacksNothing() throws IOException {
    site.restore(host, "main", "web", null).delete();
    assertEnded();
  }

  /// 0.3.0 stored only the settings, of which the source has newer ones after a take-over.
  @Test
  void aRestoreThatAnEarlierReleaseBeganCanBeRepeated() throws IOException {
    site.kvm1.varve.pools().create(PoolSpec.virtual("usb", root.resolve("old")));
    site.kvm1.call(
        ProtectionOperations.PROTECT, ProtectVm.of("web").to(List.of(Site.VAULT, "usb")).build());
    site.upkeep(site.kvm1);
    restore(all().takeOver(true));
    try (Stream<Path> files = Files.list(records())) {
      for (Path file : files.toList()) {
        ObjectNode json = ApiJson.read(Files.readString(file), ObjectNode.class);
        Files.writeString(file, ApiJson.compact(json.without(List.of("goal", "storagePools"))));
      }
    }
    assertThat(findings()).isEmpty();

    host.varve.pools().create(PoolSpec.virtual("usb", root.resolve("new")));
    restore(all().takeOver(true));

    assertThat(status().vms().getFirst().protection().to()).contains("usb");
    assertEnded();
  }
}
