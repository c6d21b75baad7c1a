// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.life;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.api.ApiException;
import io.varve.api.copy.CopyOperations;
import io.varve.api.copy.ReplicaComparison;
import io.varve.api.copy.ReplicaComparisons;
import io.varve.api.copy.Transfers;
import io.varve.api.copy.VerifyReplicas;
import io.varve.api.schedule.ScheduleOperations;
import io.varve.api.schedule.SetSchedule;
import io.varve.api.schedule.UpkeepReport;
import io.varve.api.scrub.Scrub;
import io.varve.api.scrub.ScrubOperations;
import io.varve.api.system.AttentionItem;
import io.varve.engine.DiskAddress;
import io.varve.engine.ProblemCode;
import io.varve.engine.VarveException;
import io.varve.engine.integrity.ScrubSpec;
import io.varve.engine.recovery.Restores;
import io.varve.engine.replica.ReplicaDisk;
import io.varve.engine.replica.ReplicaReader;
import io.varve.engine.view.Internals;
import io.varve.ops.life.ProtectedVm.Damage;
import io.varve.ops.life.SimulatedSsh.Cut;
import java.io.IOException;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.function.Predicate;
import java.util.random.RandomGenerator;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// Random steps in the lives of several VMs. See [VmLifeModelTest] for the invariants.
final class VmLife {
  private static final int MOST_VMS = 4;
  private static final List<String> NAMES = List.of("web", "db", "mail", "shop");
  private static final List<String> REQUESTS =
      List.of("have", "put", "state", "head", "head", "rename", "label", "succeed");
  private static final Pattern REPAIR =
      Pattern.compile("varve scrub (\\w+) --repair --from '?([^ ']+)'?( --trust-source)?$");

  private final Site site;
  private final RandomGenerator random;
  private final List<String> log;
  private final List<ProtectedVm> vms = new ArrayList<>();

  /// The guests with flipped bytes in their own pools.
  private final Set<Guest> rotten = new HashSet<>();

  private final Set<Rot> flipped = new HashSet<>();
  private @Nullable Host lost;
  private int serial;

  /// False while no step has reached the backup host since the last trial restores.
  private boolean vaultUsed;

  /// @param log receives a line for each step
  VmLife(Site site, RandomGenerator random, List<String> log) throws IOException {
    this.site = site;
    this.random = random;
    this.log = log;
    site.nas.call(ScheduleOperations.SET, hourly("pool:vault", "3h"));
    create(site.kvm1, "web", List.of(newName("disk"), newName("disk")));
    create(site.kvm2, "web", List.of(newName("disk")));
    requireRestores();
  }

  void step() throws IOException {
    Guest guest = pick(guests().filter(each -> each.host != lost).toList());
    if (guest == null || random.nextInt(5) < 2) {
      siteStep();
    } else {
      guestStep(guest);
    }
    requireRestores();
  }

  private void guestStep(Guest guest) throws IOException {
    String device = pick(List.copyOf(guest.disks.keySet()));
    String snapshot = pick(List.copyOf(guest.snapshots.keySet()));
    String name = freeName(guest.host);
    switch (random.nextInt(18)) {
      case 0 -> local("edit", guest, () -> guest.edit(++serial));
      case 1 -> {
        if (guest.disks.size() < 3) {
          local("add a disk to", guest, () -> guest.addDisk(newName("disk")));
        }
      }
      case 2 -> {
        if (guest.disks.size() > 1) {
          local("remove " + device + " of", guest, () -> guest.removeDisk(device));
        }
      }
      case 3 -> local("grow " + device + " of", guest, () -> guest.grow(device));
      case 4, 5, 6 -> local("snapshot", guest, () -> guest.snapshot(newName("s")));
      case 7, 8 -> {
        if (snapshot != null) {
          local("revert to " + snapshot, guest, () -> guest.revert(snapshot));
          if (rotten.contains(guest)) {
            guest.acceptVariables();
          }
        }
      }
      case 9 -> local("rename to " + name, guest, () -> guest.rename(name));
      case 10 ->
          local("rename " + device + " of", guest, () -> guest.renameDisk(device, newName("disk")));
      case 11 ->
          local("move", guest, () -> guest.move(guest.pool.equals("main") ? "fast" : "main"));
      case 12 -> upkeep(guest.host, cut());
      default -> write(guest);
    }
  }

  private void siteStep() throws IOException {
    Host host = lost == null ? pick(List.of(site.kvm1, site.kvm2)) : site.other(lost);
    ProtectedVm vm = pick(vms);
    ProtectedVm orphan = pick(vms, each -> each.source != null && each.source.host == lost);
    ProtectedVm twice = pick(vms, each -> each.former != null && each.former.host != lost);
    if (orphan != null && orphan.former == null && random.nextInt(3) > 0) {
      failOver(orphan, host);
      return;
    }
    if (twice != null && random.nextInt(3) == 0) {
      settle(twice);
      return;
    }
    switch (random.nextInt(20)) {
      case 0, 1, 2 -> upkeep(host, cut());
      case 3, 4, 5, 6 -> {
        log.add(lost == null ? "lose " + host : "return of " + lost);
        lost = lost == null ? host : null;
      }
      case 7 -> drill(vm, host);
      case 8 -> replace(host);
      case 9 -> flipInReplica(vm);
      case 10 -> flipInSource(pick(guests().toList()));
      case 11 -> scrubVault();
      case 12 -> repair(vm);
      case 13, 14, 15 -> breakAndFix(host, pick(List.of(HostFault.values())));
      default -> upkeep(host, null);
    }
  }

  /// Damage in a guest's pool may prevent an operation, which then changes nothing.
  private void local(String step, Guest guest, Runnable operation) {
    log.add(step + " " + guest);
    try {
      operation.run();
    } catch (VarveException e) {
      if (!rotten.contains(guest)) {
        throw e;
      }
      log.add("  refused: " + e.reason());
    }
  }

  private void write(Guest guest) throws IOException {
    for (int i = random.nextInt(1, 4); i > 0; i--) {
      String device = pick(List.copyOf(guest.disks.keySet()));
      int cell = random.nextInt(guest.state.disks().get(device).size());
      int value = 1 + ++serial % 250;
      log.add("write %d to cell %d of %s of %s".formatted(value, cell, device, guest));
      guest.write(device, cell, value);
    }
    if (random.nextBoolean()) {
      guest.setVariables(serial);
    }
  }

  private void create(Host host, String name, List<String> disks) throws IOException {
    protect(Guest.create(host, "main", name, newName("domain"), disks));
  }

  private void protect(Guest guest) throws IOException {
    log.add("protect " + guest);
    write(guest);
    vms.add(new ProtectedVm(guest));
    follow(vms.getLast(), false);
  }

  /// Starts the replication of a VM's source, with or without a schedule.
  private void follow(ProtectedVm vm, boolean takeOver) {
    Guest guest = vm.source;
    if (random.nextBoolean()) {
      log.add("schedule " + guest);
      guest.host.call(ScheduleOperations.SET, hourly("vm:" + guest.name, "2h"));
    }
    vaultUsed = true;
    boolean complete = false;
    try {
      Transfers result = guest.send(takeOver);
      complete =
          result.failed().isEmpty()
              && result.copies().stream().allMatch(each -> each.problem() == null);
      log.add("send " + guest + (complete ? "" : ": " + result));
    } catch (ApiException e) {
      log.add("send " + guest + ": " + e.getMessage());
      // The request has not set up the replication, which would make upkeep fail.
      guest.host.varve.copies().follow("vm:" + guest.name, Site.VAULT, true);
    }
    assertThat(complete || !isSound(vm)).as("the transfer of an intact VM is complete").isTrue();
    vm.sent(complete);
  }

  private static SetSchedule hourly(String what, String keep) {
    return new SetSchedule(what, keep, null, "100", null, null, null, null);
  }

  /// Deletes a VM, and creates another one with the same names.
  private void replace(Host host) throws IOException {
    ProtectedVm vm = pick(vms, each -> isSound(each) && each.source.host == host);
    if (vms.size() >= MOST_VMS) {
      return;
    }
    if (vm == null || vm.former != null || !vm.source.pool.equals("main")) {
      create(host, freeName(host), List.of(newName("disk")));
      return;
    }
    Guest old = vm.source;
    log.add("replace " + old);
    follow(vm, false);
    old.delete();
    vm.source = null;
    create(host, old.name, List.copyOf(old.disks.values()));
  }

  private boolean isSound(ProtectedVm vm) {
    return vm.source != null && !rotten.contains(vm.source) && vm.damage == Damage.NONE;
  }

  private Cut cut() {
    return random.nextInt(3) == 0
        ? new Cut("", random.nextLong(1L << random.nextInt(8, 18)))
        : new Cut(pick(REQUESTS), random.nextInt(3));
  }

  private void upkeep(Host host, @Nullable Cut cut) throws IOException {
    log.add("upkeep on " + host + (cut == null ? "" : " with " + cut));
    if (cut != null) {
      site.ssh.cut(cut);
    }
    vaultUsed = true;
    UpkeepReport report = site.upkeep(host);
    report
        .events()
        .forEach(
            event -> log.add("  %s %s: %s".formatted(event.kind(), event.subject(), event.text())));
    boolean mustSucceed = cut == null;
    for (ProtectedVm vm : vms) {
      if (vm.former != null && vm.former.host == host) {
        mustSucceed = false;
        assertThat(report.exitCode()).as("upkeep of the former host of %s", vm).isNotZero();
        if (cut == null && isSound(vm) && !rotten.contains(vm.former)) {
          assertThat(report.events())
              .anyMatch(event -> event.text().contains("now lives on host '" + vm.source.host));
        }
      } else if (vm.source != null && vm.source.host == host) {
        mustSucceed &= isSound(vm);
        vm.sent(report.exitCode() == 0 || (cut == null && isSound(vm)));
        if (report.exitCode() == 0 && vm.damage == Damage.KNOWN) {
          assertThat(site.trial(vm.name, vm.id)).isEqualTo(vm.source.state);
        }
      }
    }
    if (mustSucceed) {
      assertThat(report.exitCode()).as("upkeep with %s", report.jobs()).isZero();
    }
    List<AttentionItem> problems = host.problems();
    if (problems.isEmpty()) {
      requireProtected(host);
    }
    problems.forEach(item -> log.add("  ! " + item));
  }

  /// The third invariant.
  private void requireProtected(Host host) throws IOException {
    for (ProtectedVm vm : vms) {
      Guest guest = vm.source;
      if (guest != null
          && guest.host == host
          && !rotten.contains(guest)
          && vm.damage != Damage.UNREAD) {
        guest
            .disks
            .keySet()
            .forEach(device ->
                assertThat(guest.domain.files)
                    .containsEntry(device, host.varve.disks().path(guest.address(device))));
        assertThat(SimulatedLibvirt.at(guest.domain.address).read()).isEqualTo(guest.state);
        assertThat(site.trial(vm.name, vm.id)).isEqualTo(guest.state);
      }
    }
  }

  /// Returns false if the host has no VM, or a problem already.
  boolean breakAndFix(Host host, HostFault fault) throws IOException {
    upkeep(host, null);
    ProtectedVm vm =
        pick(vms, each -> isSound(each) && each.source.host == host && each.former == null);
    if (vm == null || !host.problems().isEmpty() || !rotten.isEmpty()) {
      return false;
    }
    Guest guest = vm.source;
    log.add(fault + " for " + guest);
    fault.inject(site, guest);
    if (fault == HostFault.FOREIGN_OVERLAY || fault == HostFault.COPIED_LAYER) {
      write(guest);
      // An overlay is reported once a snapshot is overdue.
      site.upkeep(host);
    }
    // Upkeep would correct that definition.
    if (fault != HostFault.OLD_DEFINITION) {
      site.upkeep(host);
    }
    List<AttentionItem> problems = host.problems();
    assertThat(problems).hasSize(1);
    log.add("  " + problems.getFirst().fix().description());
    host.apply(problems.getFirst().fix());
    guest.domain = SimulatedLibvirt.at(guest.domain.address);
    guest.snapshots.clear();
    write(guest);
    upkeep(host, null);
    assertThat(host.problems()).as("after the fix").isEmpty();
    return true;
  }

  /// The first invariant.
  private void requireRestores() throws IOException {
    for (ProtectedVm vm : vaultUsed ? vms : List.<ProtectedVm>of()) {
      try {
        restored(vm, trial(vm));
      } catch (VarveException e) {
        if (vm.damage == Damage.NONE && vm.replicated) {
          throw new AssertionError("the intact replica of " + vm + " cannot be restored", e);
        }
      }
    }
    vaultUsed = false;
  }

  /// A name yields the right VM, or is refused with the candidates.
  private GuestState trial(ProtectedVm vm) throws IOException {
    // Only snapshots record a former name. If those are damaged, it means the VM that has it now.
    if (vm.damage != Damage.NONE && site.isRenamed(vm)) {
      return site.trial(vm.name, vm.id);
    }
    try {
      return site.trial(vm.name, null);
    } catch (VarveException e) {
      if (e.code() != ProblemCode.CONFLICT) {
        throw e;
      }
      assertThat(e.cure()).as(e.reason()).contains(vm.selector());
      return site.trial(vm.name, vm.id);
    }
  }

  /// No later restore may yield an earlier state.
  private static void restored(ProtectedVm vm, GuestState state) {
    assertThat(state).as("the restored %s", vm).isIn(vm.states);
    vm.states.removeAll(vm.states.stream().takeWhile(each -> !each.equals(state)).toList());
  }

  /// Null if damage has prevented it.
  private @Nullable Guest restore(ProtectedVm vm, Host host, @Nullable String as)
      throws IOException {
    try {
      return site.restore(host, pick(host.pools), vm.selector(), as);
    } catch (ApiException e) {
      if (vm.damage == Damage.NONE && vm.replicated) {
        throw e;
      }
      log.add("  refused: " + e.getMessage());
      Restores restores = Internals.of(host.varve).restores();
      restores.pending().forEach(restores::abort);
      return null;
    }
  }

  private void failOver(ProtectedVm vm, Host host) throws IOException {
    log.add("restore " + vm + " on " + host);
    for (Guest each : guests().toList()) {
      if (each.host == host && each.name.equals(vm.name)) {
        each.rename(freeName(host));
      }
    }
    Guest guest = restore(vm, host, null);
    if (guest != null) {
      restored(vm, guest.state);
      assertThat(guest.id()).isEqualTo(vm.id);
      vm.former = vm.source;
      vm.source = guest;
      if (random.nextBoolean()) {
        write(guest);
      }
      follow(vm, false);
    }
  }

  /// The copy is deleted, or becomes a VM of its own.
  private void drill(ProtectedVm vm, Host host) throws IOException {
    log.add("drill of " + vm + " on " + host);
    Guest copy = restore(vm, host, newName("drill"));
    if (copy == null) {
      return;
    }
    String uuid = vm.states.iterator().next().uuid();
    assertThat(copy.state.uuid()).isNotEqualTo(uuid);
    restored(vm, copy.state.withUuid(uuid));
    if (vms.size() < MOST_VMS && random.nextBoolean()) {
      copy.rename(freeName(host));
      protect(copy);
    } else {
      copy.delete();
    }
  }

  /// The three ways out for a VM's former host.
  private void settle(ProtectedVm vm) throws IOException {
    Guest former = vm.former;
    int choice = random.nextInt(4);
    boolean sound = vm.damage == Damage.NONE && !rotten.contains(former);
    if (choice == 0 && !rotten.contains(former)) {
      log.add("delete the former " + former);
      former.delete();
      vm.former = null;
      return;
    } else if (choice == 1 && sound) {
      log.add("take over with " + former);
    } else {
      log.add("fail back " + vm + " into " + former);
      try {
        site.failBack(former, vm.selector());
      } catch (ApiException e) {
        boolean unrelated = vm.source != null && vm.source.originalDevices.isEmpty();
        if (sound && !(unrelated && e.getMessage().contains("snapshot in common"))) {
          throw e;
        }
        log.add("  refused: " + e.getMessage());
        assertThat(former.domain.definition()).contains("<memory>" + former.state.memory() + "<");
        return;
      }
      restored(vm, former.state);
    }
    vm.former = vm.source;
    vm.source = former;
    follow(vm, choice == 1 && sound);
  }

  private void flipInReplica(ProtectedVm vm) throws IOException {
    List<Rot> places = Rot.inStates(site.nas, "vault", vm.states.iterator().next().uuid());
    try (ReplicaReader reader = site.replicas()) {
      for (ReplicaDisk disk : reader.list().disks()) {
        if (vm.id.equals(disk.vmId())) {
          places.addAll(Rot.inSnapshots(site.nas, DiskAddress.disk("vault", disk.name())));
        }
      }
    }
    if (flip(places)) {
      vm.damage = Damage.UNREAD;
      site.forgetTrials();
      vaultUsed = true;
    }
  }

  /// Damage before the first checksum looks like a guest's write, so the checksums come first.
  /// Headers stay intact, because the guest must be able to open its disks.
  private void flipInSource(Guest guest) throws IOException {
    Internals.of(guest.host.varve).integrity().update(ScrubSpec.of(guest.pool));
    List<Rot> places = Rot.inStates(guest.host, guest.pool, guest.domain.uuid);
    for (String device : guest.disks.keySet()) {
      places.addAll(Rot.inSnapshots(guest.host, guest.address(device)));
    }
    places.removeIf(each -> each.offset() == 0 && each.file().toString().endsWith(".qcow2"));
    if (flip(places)) {
      rotten.add(guest);
    }
  }

  private boolean flip(List<Rot> places) throws IOException {
    Rot place = pick(places, each -> !flipped.contains(each));
    if (place != null) {
      log.add("flip " + place);
      flipped.add(place);
      place.flip();
    }
    return place != null;
  }

  /// The backup host's own upkeep, with retention, and a scrub.
  private void scrubVault() {
    log.add("upkeep and scrub on nas");
    site.forgetTrials();
    vaultUsed = true;
    boolean intact = vms.stream().allMatch(each -> each.damage == Damage.NONE);
    UpkeepReport report = site.upkeep(site.nas);
    boolean clean =
        Internals.of(site.nas.varve).integrity().scrub(ScrubSpec.of("vault")).damage().isEmpty();
    if (intact) {
      assertThat(report.exitCode()).as("%s", report).isZero();
      assertThat(clean).as("the scrub of an intact pool").isTrue();
    }
    vms.stream()
        .filter(each -> each.damage != Damage.NONE)
        .forEach(each -> each.damage = clean ? Damage.NONE : Damage.KNOWN);
  }

  /// Runs the commands that `replica verify` prints.
  private void repair(ProtectedVm vm) {
    Guest guest = vm.source;
    if (guest == null || guest.host == lost) {
      return;
    }
    log.add("verify " + guest);
    vaultUsed = true;
    List<String> cures = cures(guest);
    assertThat(cures.isEmpty() || !isSound(vm)).as("an intact VM needs %s", cures).isTrue();
    for (String cure : cures) {
      log.add("  " + cure);
      site.forgetTrials();
      Matcher command = REPAIR.matcher(cure);
      assertThat(command.find()).as(cure).isTrue();
      boolean replica = command.group(1).equals("vault");
      // All simulated hosts have the kernel's host name.
      String from = replica ? guest.host + ":" + guest.pool : command.group(2);
      Scrub scrub =
          new Scrub(
              command.group(1), null, "0", false, true, from, command.group(3) != null, false);
      log.add("  " + (replica ? site.nas : guest.host).call(ScrubOperations.SCRUB, scrub));
    }
    if (rotten.contains(guest) != (vm.damage != Damage.NONE)) {
      assertThat(cures(guest)).as("differences after the repair").isEmpty();
    }
  }

  private List<String> cures(Guest guest) {
    ReplicaComparisons result =
        guest.host.call(
            CopyOperations.VERIFY, new VerifyReplicas("vm:" + guest.name, Site.VAULT, false));
    result.comparisons().stream()
        .filter(each -> !each.equal())
        .forEach(each -> log.add("  differs: " + each));
    return result.comparisons().stream()
        .map(ReplicaComparison::cure)
        .filter(Objects::nonNull)
        .distinct()
        .toList();
  }

  private Stream<Guest> guests() {
    return vms.stream().flatMap(vm -> Stream.of(vm.source, vm.former)).filter(Objects::nonNull);
  }

  /// Other hosts may use it, and this one may have done so.
  private String freeName(Host host) {
    String name =
        pick(
            NAMES,
            each -> guests().noneMatch(guest -> guest.host == host && guest.name.equals(each)));
    return name == null ? newName("vm") : name;
  }

  private String newName(String prefix) {
    return prefix + ++serial;
  }

  private <T> @Nullable T pick(List<T> all, Predicate<T> filter) {
    return pick(all.stream().filter(filter).toList());
  }

  private <T> @Nullable T pick(List<T> all) {
    return all.isEmpty() ? null : all.get(random.nextInt(all.size()));
  }
}
