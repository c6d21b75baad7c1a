// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.failover;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.api.Problem;
import io.varve.api.cluster.RestartSetting;
import io.varve.engine.shared.PortableVm;
import io.varve.ops.cluster.ClusterView;
import io.varve.ops.cluster.Member;
import java.nio.charset.StandardCharsets;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import org.junit.jupiter.api.Test;

class VmPlacementTest {
  private static final long GIB = 1L << 30;

  private final Member h1 = host("h1", true, false);
  private final Member h2 = host("h2", true, false);
  private final Member h3 = host("h3", true, false);
  private final ClusterView view = new ClusterView(List.of(h1, h2, h3), null);
  private final Map<UUID, HostStatus> statuses =
      new HashMap<>(Map.of(h1.id(), idle(16), h2.id(), idle(8), h3.id(), idle(10)));

  private static Member host(String name, boolean alive, boolean maintenance) {
    UUID id = UUID.nameUUIDFromBytes(name.getBytes(StandardCharsets.UTF_8));
    return new Member(id, name, "", 0, false, "", alive, alive ? id : null, maintenance);
  }

  private static HostStatus status(int gib, int available, String pool) {
    return new HostStatus(gib * GIB, available * GIB, List.of(pool), Map.of());
  }

  private static HostStatus idle(int gib) {
    return status(gib, gib, "main");
  }

  private static VmRecord running(String name, int gib, Member host) {
    String xml = "<domain><memory unit='KiB'>%d</memory></domain>".formatted(gib << 20);
    PortableVm vm =
        new PortableVm(name, "", xml, Map.of(), List.of(), List.of(), false, false, null);
    return VmRecord.of(UUID.randomUUID(), vm, List.of("main"), host.id())
        .with(VmRecord.Run.running(host.bootId()));
  }

  /// Places the VMs of `h1`.
  private List<String> place(ClusterView cluster, UUID preferred, VmRecord... vms) {
    VmPlacement placement = new VmPlacement(cluster, statuses, List.of(vms));
    return VmPlacement.sorted(List.of(vms)).stream()
        .filter(vm -> vm.host().equals(h1.id()))
        .map(vm ->
            placement
                .place(vm, preferred)
                .map(choice -> vm.name() + " " + choice.host().name() + (choice.fits() ? "" : "!"))
                .orElse(vm.name() + " nowhere"))
        .toList();
  }

  @Test
  void theLargestVmGoesFirstAndEachChoiceCounts() {
    assertThat(place(view, null, running("a", 3, h1), running("b", 9, h1), running("c", 4, h1)))
        .containsExactly("b h3", "c h2", "a h2");
  }

  @Test
  void thePreferredHostGetsWhatFits() {
    assertThat(place(view, h2.id(), running("a", 5, h1), running("b", 5, h1), running("c", 2, h1)))
        .containsExactly("a h2", "b h3", "c h2");
  }

  @Test
  void untouchedGuestMemoryAndOtherProgramsAreNotFree() {
    assertThat(place(view, null, running("a", 4, h1), running("b", 7, h3))).containsExactly("a h2");

    statuses.put(h3.id(), status(10, 3, "main"));
    assertThat(place(view, null, running("a", 4, h1))).containsExactly("a h2");
    assertThat(place(view, null, running("a", 9, h1))).containsExactly("a h2!");
  }

  @Test
  void aHostMustBeUpHaveThePoolAndNotHaveFailedTheVm() {
    VmRecord vm = running("a", 1, h1);
    for (Member other : List.of(host("h3", false, false), host("h3", true, true))) {
      assertThat(place(new ClusterView(List.of(h1, h2, other), null), null, vm))
          .containsExactly("a h2");
    }
    assertThat(place(view, null, vm.with(vm.run().failedOn(h3.id())))).containsExactly("a h2");

    statuses.put(h3.id(), status(10, 10, "other"));
    statuses.remove(h2.id());
    assertThat(place(view, null, vm)).containsExactly("a nowhere");
  }

  @Test
  void aFailingVoterAndAHostWithoutThePoolAreNamed() {
    statuses.put(h2.id(), new HostStatus(GIB, GIB, List.of(), Map.of("main", "evicted")));
    ClusterView failing = view.withEtcdProblems(Map.of(h3.id(), "alarm:NOSPACE"));

    assertThat(ClusterHealth.ofMembers(failing, statuses, "main"))
        .extracting(Problem::detail)
        .containsExactly(
            "host 'h2' cannot use the pool: evicted",
            "the etcd of voter 'h3' is failing: alarm:NOSPACE");
    assertThat(ClusterHealth.ofMembers(view, statuses, "other")).isEmpty();
  }

  @Test
  void aHostWhoseLossWouldNotFitIsNamed() {
    VmRecord off = running("off", 12, h1).with(VmRecord.Run.OFF);
    assertThat(ClusterHealth.shortages(view, statuses, List.of(running("a", 9, h1), off)))
        .isEmpty();

    List<VmRecord> vms = List.of(running("a", 9, h1), running("b", 6, h1), running("c", 3, h2));
    assertThat(ClusterHealth.shortages(view, statuses, vms))
        .extracting(ClusterHealth.Shortage::message)
        .containsExactly("if h1 fails, no other host has enough free memory for: b");

    VmRecord accepted = vms.get(1).with(new VmRecord.Settings(RestartSetting.OFF, 100));
    assertThat(ClusterHealth.shortages(view, statuses, List.of(vms.get(0), accepted, vms.get(2))))
        .isEmpty();
  }
}
