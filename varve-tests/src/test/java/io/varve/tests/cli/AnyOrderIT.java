// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.testkit.Effort;
import io.varve.testkit.LibvirtDaemon;
import java.io.IOException;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import tools.jackson.databind.JsonNode;

/// The README's commands for snapshots, schedules, clones and backups, on a new host with three
/// running VMs. An exhaustive run has all 24 orders; any other has each pair in both orders.
@Tag("libvirt")
class AnyOrderIT {
  private static final List<String> VMS = List.of("app", "db", "shop");

  enum Job {
    SNAPSHOT,
    SCHEDULE,
    CLONE,
    BACKUP
  }

  private static LibvirtDaemon daemon;
  private DirectBed bed;
  private MirrorBed vms;

  @BeforeAll
  static void startDaemon() throws IOException {
    daemon = LibvirtDaemon.start();
  }

  @AfterAll
  static void stopDaemon() throws IOException {
    if (daemon != null) {
      daemon.close();
    }
  }

  @BeforeEach
  void createHost() throws IOException {
    bed = new DirectBed(daemon);
    vms = bed.vms;
    bed.removePools();
  }

  @AfterEach
  void removeDomains() throws IOException {
    bed.close();
  }

  static Stream<List<Job>> orders() {
    List<Job> jobs = List.of(Job.values());
    return Effort.isExhaustive()
        ? permutations(jobs)
        : Stream.of(
            jobs, jobs.reversed(), List.of(Job.BACKUP, Job.SCHEDULE, Job.SNAPSHOT, Job.CLONE));
  }

  private static Stream<List<Job>> permutations(List<Job> jobs) {
    return jobs.isEmpty()
        ? Stream.of(List.of())
        : jobs.stream()
            .flatMap(first ->
                permutations(jobs.stream().filter(each -> each != first).toList())
                    .map(rest -> Stream.concat(Stream.of(first), rest.stream()).toList()));
  }

  @ParameterizedTest
  @MethodSource("orders")
  void eachOrderEndsTheSame(List<Job> order) throws IOException {
    Map<String, Long> processes = new HashMap<>();
    Map<String, List<byte[]>> before = new HashMap<>();
    for (String vm : VMS) {
      vms.define(vm);
      vms.virsh("start --paused " + vm);
      vms.write(vm);
      processes.put(vm, bed.qemuPid(vm));
      before.put(vm, vms.contents(vm));
    }

    order.forEach(this::run);

    for (String vm : VMS) {
      assertThat(bed.qemuPid(vm)).as("the QEMU of %s", vm).isEqualTo(processes.get(vm));
      vms.write(vm);
    }
    bed.night();
    vms.ok("status");
    assertThat(vms.ok("pool list") + vms.ok("vm list") + vms.ok("status"))
        .doesNotContain("records");
    for (String vm : VMS) {
      assertThat(settings(vm))
          .containsEntry("keep", "12h,7d")
          .containsEntry("to", "repo::usb")
          .containsEntry("quiesce", "yes");
      bed.assertNewestIsCurrent("usb", vm);
      vms.ok("vm revert %s@first --restart --yes".formatted(vm));
      MirrorBed.assertEqual(vms.contents(vm), before.get(vm));
      MirrorBed.assertEqual(vms.contents(vm + "-copy"), before.get(vm));
      bed.assertNewestIsCurrent("usb", vm + "-copy");
    }
  }

  private void run(Job job) {
    if (job == Job.BACKUP) {
      bed.protectAll();
      return;
    }
    for (String vm : VMS) {
      vms.ok(
          switch (job) {
            case SNAPSHOT -> "vm snapshot %s@first --adopt".formatted(vms.address(vm));
            case CLONE -> "vm clone %s %s-copy --adopt".formatted(vms.address(vm), vm);
            default -> "vm protect %s --keep 12h".formatted(vms.address(vm));
          });
    }
  }

  private Map<String, String> settings(String vm) {
    return bed.host
        .cli
        .ok("vm", "protect", vm, "--show", "--json")
        .json()
        .findValue("settings")
        .valueStream()
        .collect(
            Collectors.toMap(
                each -> each.get("setting").asString(),
                each ->
                    each.get("values")
                        .valueStream()
                        .map(JsonNode::asString)
                        .collect(Collectors.joining(" "))));
  }
}
