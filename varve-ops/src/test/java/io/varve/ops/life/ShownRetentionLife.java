// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.life;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.api.backup.BackupOperations;
import io.varve.api.protection.HostProtection;
import io.varve.api.protection.ProtectionOperations;
import io.varve.api.schedule.RunUpkeep;
import io.varve.api.schedule.ScheduleOperations;
import io.varve.api.schedule.UpkeepReport;
import io.varve.api.system.OverviewRow;
import io.varve.api.vm.VmOperations;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;

/// A host with the README's rule, one VM in a pool and one with direct backups. The only retention
/// that its oracle knows is the one that the status shows.
final class ShownRetentionLife {
  static final List<String> VMS = List.of("app", "web");
  private static final String REPOSITORY = "repo::a";

  private final RetentionSite site;
  private final List<String> log;

  /// The different states of each VM's nights that must stay, oldest first.
  private final Map<String, Deque<Integer>> nightly = new HashMap<>();

  private final Map<String, Set<Integer>> named = new HashMap<>();
  private final Map<String, Integer> current = new HashMap<>();
  private int serials;

  ShownRetentionLife(RetentionSite site, Path image, List<String> log) throws IOException {
    this.site = site;
    this.log = log;
    Guest.create(site.host, "main", "app", "app", List.of("app"));
    SimulatedDomain web = site.host.libvirt.define("web", null);
    web.files.put("vda", PolicyBed.createImage(image));
    Files.writeString(web.variables, "variables");
    for (String vm : VMS) {
      write(vm);
      nightly.put(vm, new ArrayDeque<>(List.of(current.get(vm))));
      named.put(vm, new HashSet<>());
    }
    editRule(Map.of("keep", "2d", "direct", true, "to", List.of(REPOSITORY)));
  }

  private void write(String vm) throws IOException {
    current.put(vm, ++serials);
    site.write(vm, serials);
  }

  private void editRule(Map<String, ?> settings) throws IOException {
    Map<String, Object> fields = new HashMap<>(settings);
    fields.putAll(Map.of("libvirt", site.host.libvirt.uri(), "pool", "main"));
    HostProtection result = site.call(ProtectionOperations.PROTECT_HOST, fields);
    assertThat(result.ok()).as("%s", result).isTrue();
    check();
  }

  void keep(int days) throws IOException {
    log.add("--keep %dd".formatted(days));
    editRule(Map.of("keep", days + "d"));
  }

  /// @param idle the VMs that have written nothing
  void night(List<String> idle) throws IOException {
    log.add("a night without changes of " + idle);
    site.nextDay();
    for (String vm : VMS) {
      if (!idle.contains(vm)) {
        write(vm);
      }
      nightly.get(vm).remove(current.get(vm));
      nightly.get(vm).add(current.get(vm));
    }
    UpkeepReport report = site.host.call(ScheduleOperations.UPKEEP, new RunUpkeep(null, false));
    assertThat(report.ok()).as("%s", report).isTrue();
    check();
  }

  /// The next night has another state.
  void name(String vm) throws IOException {
    site.pass(Duration.ofMinutes(3));
    write(vm);
    log.add("%s@named-%d".formatted(vm, serials));
    site.call(VmOperations.SNAPSHOT, Map.of("vm", vm, "name", "named-" + serials));
    if (vm.equals("app")) {
      assertThat(
              site.call(
                      BackupOperations.CREATE,
                      Map.of("repository", "a", "what", "vm:app", "noSnapshot", true))
                  .failed())
          .isEmpty();
    }
    named.get(vm).add(serials);
    write(vm);
    check();
  }

  private void check() throws IOException {
    for (OverviewRow row : site.call(ProtectionOperations.STATUS, Map.of()).vms()) {
      String shown =
          Objects.requireNonNullElse(row.protection().destKeep(), row.protection().keep());
      Deque<Integer> states = nightly.get(row.name());
      while (states.size() > Integer.parseInt(shown.replace("d", ""))) {
        states.removeFirst();
      }
      List<Integer> restorable = site.restorable(REPOSITORY, row.name());
      assertThat(restorable)
          .as("the backups of %s, which shows %s", row.name(), shown)
          .containsAll(states);
      assertThat(restorable.containsAll(named.get(row.name())))
          .as("%s has %s", restorable, named)
          .isTrue();
    }
  }
}
