// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.life;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.api.backup.BackupOperations;
import io.varve.api.copy.CopyOperations;
import io.varve.api.protection.HostProtection;
import io.varve.api.protection.ProtectionOperations;
import io.varve.api.protection.ProtectionReport;
import io.varve.api.recovery.AcceptRestore;
import io.varve.api.recovery.RestoreHost;
import io.varve.api.recovery.RestoreOperations;
import io.varve.api.recovery.RestoreVm;
import io.varve.api.schedule.RunUpkeep;
import io.varve.api.schedule.ScheduleOperations;
import io.varve.api.schedule.UpkeepReport;
import io.varve.api.vm.DeleteVm;
import io.varve.api.vm.VmOperations;
import io.varve.ops.life.RetentionPromises.Rule;
import io.varve.ops.life.RetentionPromises.State;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Collectors;

/// An administrator's commands on a [RetentionSite]. Each one updates the [RetentionPromises], and
/// then checks that all reachable destinations keep them.
final class RetentionLife {
  /// The image of `web` stays in place, and the others are in a pool.
  static final List<String> VMS = List.of("app", "db", "web");

  private static final List<String> DESTINATIONS = List.of("repo::a", "repo::b", "vault");
  private static final Duration MINUTES = Duration.ofMinutes(3);

  private final RetentionSite site;
  private final List<String> log;
  private final Map<String, RetentionPromises> promises = new HashMap<>();

  /// By serial.
  private final Map<Integer, State> states = new HashMap<>();

  private final Map<String, State> current = new HashMap<>();

  /// The VMs that have a retention of their own.
  private final Set<String> own = new HashSet<>();

  private Rule rule;

  RetentionLife(RetentionSite site, Path image, Rule rule, List<String> log) throws IOException {
    this.site = site;
    this.rule = rule;
    this.log = log;
    for (String vm : List.of("app", "db")) {
      Guest.create(site.host, "main", vm, vm, List.of(vm));
    }
    SimulatedDomain web = site.host.libvirt.define("web", null);
    web.files.put("vda", PolicyBed.createImage(image));
    Files.writeString(web.variables, "variables");
    for (String vm : VMS) {
      write(vm, false);
      DESTINATIONS.forEach(to -> promises.put(to + "/" + vm, new RetentionPromises(rule)));
    }
    editRule(Map.of("keep", "2d", "destKeep", rule.toString(), "to", DESTINATIONS, "away", away()));
    backedUp();
  }

  private static List<String> away() {
    return List.of("365d");
  }

  private RetentionPromises of(String to, String vm) {
    return promises.get(to + "/" + vm);
  }

  private void begin(String format, Object... arguments) {
    site.pass(MINUTES);
    log.add(site.today() + ": " + format.formatted(arguments));
  }

  private State write(String vm, boolean manual) throws IOException {
    State state = new State(states.size(), site.today(), manual);
    site.write(vm, state.serial());
    states.put(state.serial(), state);
    current.put(vm, state);
    return state;
  }

  private UpkeepReport upkeep() {
    return site.host.call(ScheduleOperations.UPKEEP, new RunUpkeep(null, false));
  }

  private void backedUp() throws IOException {
    for (String vm : VMS) {
      site.reachable().forEach(to -> of(to, vm).backUp(current.get(vm)));
    }
    check();
  }

  void night() throws IOException {
    site.nextDay();
    begin("night with %s", site.connectedDrives());
    promises.values().forEach(each -> each.age(site.today()));
    for (String vm : VMS) {
      write(vm, false);
    }
    UpkeepReport report = upkeep();
    assertThat(report.ok()).as("%s", report).isTrue();
    backedUp();
  }

  /// The console's "Back up now".
  void backUpNow(String vm, String to) throws IOException {
    begin("backup of %s to %s", vm, to);
    State state = write(vm, true);
    if (RetentionSite.DRIVES.contains(to)) {
      Map<String, String> request =
          Map.of("repository", RetentionSite.repository(to), "what", "vm:" + vm);
      assertThat(site.call(BackupOperations.CREATE, request).failed()).isEmpty();
    } else {
      assertThat(site.call(CopyOperations.SEND, Map.of("what", "vm:" + vm, "to", to)).failed())
          .isEmpty();
    }
    of(to, vm).backUp(state);
    check();
  }

  private void editRule(Map<String, ?> settings) {
    Map<String, Object> fields = new HashMap<>(settings);
    fields.putAll(Map.of("libvirt", site.host.libvirt.uri(), "pool", "main"));
    HostProtection result = site.call(ProtectionOperations.PROTECT_HOST, fields);
    assertThat(result.ok()).as("%s", result).isTrue();
  }

  private void typed(String vm, Rule typed) {
    DESTINATIONS.forEach(to -> of(to, vm).type(typed, site.today()));
  }

  void setRule(Rule changed) throws IOException {
    begin("the rule keeps %s", changed);
    rule = changed;
    editRule(Map.of("destKeep", changed.toString()));
    VMS.stream().filter(vm -> !own.contains(vm)).forEach(vm -> typed(vm, changed));
    check();
  }

  private void protect(Map<String, ?> fields) {
    ProtectionReport report = site.call(ProtectionOperations.PROTECT, fields);
    assertThat(report.ok()).as("%s", report).isTrue();
  }

  void setOwn(String vm, Rule changed) throws IOException {
    begin("%s keeps %s", vm, changed);
    protect(Map.of("vm", vm, "destKeep", changed.toString()));
    own.add(vm);
    typed(vm, changed);
    check();
  }

  void followRule(String vm) throws IOException {
    begin("%s follows the rule", vm);
    protect(Map.of("vm", vm, "unset", List.of("dest-keep")));
    own.remove(vm);
    typed(vm, rule);
    check();
  }

  /// A drive that the host does not know is added to the rule, without a retention.
  void connect(List<String> drives) throws IOException {
    begin("connect %s", drives);
    site.connect(drives);
    if (site.addDrives()) {
      editRule(Map.of("to", site.known(), "away", away()));
    }
    check();
  }

  /// One upkeep runs with a wrong clock. Nothing is promised about the state that it saves.
  void jump(Duration skew) throws IOException {
    begin("upkeep with the clock off by %d days", skew.toDays());
    for (String vm : VMS) {
      write(vm, false);
    }
    site.skew = skew;
    upkeep();
    site.skew = Duration.ZERO;
    check();
  }

  /// After a night, the VM is deleted by mistake, and restored alone.
  void restoreVm(String vm, String from) throws IOException {
    night();
    begin("delete %s, and restore it from %s", vm, from);
    SimulatedDomain domain = site.host.libvirt.find(vm);
    site.host.call(VmOperations.DELETE, new DeleteVm(vm, "none", false, false, false));
    domain.stored().delete();
    site.host.call(
        RestoreOperations.RESTORE,
        RestoreVm.of(from + "/" + vm).pool("main").libvirt(site.host.libvirt.uri()).build());
    restored(vm);
    upkeep();
    check();
  }

  /// After a night, the host is lost, and a new one takes over.
  void restoreHost(String from) throws IOException {
    night();
    begin("lose the host, and restore it from %s", from);
    for (Path file : site.host.libvirt.find("web").files.values()) {
      Files.delete(file);
    }
    site.loseHost();
    site.host.call(
        RestoreOperations.RESTORE_HOST,
        RestoreHost.of(from, "main").libvirt(site.host.libvirt.uri()).takeOver(true).build());
    for (String vm : VMS) {
      restored(vm);
    }
    if (!site.known().containsAll(DESTINATIONS)) {
      editRule(Map.of("to", site.known(), "away", away()));
      site.host.call(RestoreOperations.ACCEPT, new AcceptRestore(from, false, false));
    }
    upkeep();
    check();
  }

  private void restored(String vm) throws IOException {
    assertThat(RetentionSite.serial(site.host.libvirt.find(vm)))
        .as("the restored state of %s", vm)
        .isEqualTo(current.get(vm).serial());
    DESTINATIONS.forEach(to -> of(to, vm).restore());
  }

  private void check() throws IOException {
    for (String to : site.reachable()) {
      for (String vm : VMS) {
        Set<State> restorable =
            site.restorable(to, vm).stream().map(states::get).collect(Collectors.toSet());
        assertThat(of(to, vm).broken(restorable))
            .as(
                "lost states of %s, of which %s keeps %s: it has %s",
                vm, to, of(to, vm), restorable)
            .isEmpty();
      }
    }
  }

  /// Restores every copy again. Then a short rule must delete all but the newest ones, whatever has
  /// happened before.
  void finish() throws IOException {
    connect(RetentionSite.DRIVES);
    night();
    site.forgetTrials();
    check();
    for (String vm : List.copyOf(own)) {
      followRule(vm);
    }
    setRule(new Rule(2, 0));
    int recent = states.size();
    for (int i = 0; i < 4; i++) {
      night();
    }
    for (String to : DESTINATIONS) {
      for (String vm : VMS) {
        List<Integer> kept = site.restorable(to, vm);
        if (RetentionSite.DRIVES.contains(to)) {
          assertThat(kept).as("the backups of %s in %s", vm, to).hasSize(2);
        } else {
          // A replica's retention runs before the night's transfer, and spares named snapshots.
          assertThat(kept)
              .as("the snapshots of %s in %s, from %d", vm, to, recent)
              .filteredOn(serial -> serial >= recent)
              .hasSizeBetween(2, 3);
        }
      }
    }
    assertThat(site.host.problems()).isEmpty();
  }
}
