// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.protection;

import io.varve.api.ApiException;
import io.varve.api.protection.ProtectVm;
import io.varve.api.protection.ProtectionPart;
import io.varve.engine.DiskAddress;
import io.varve.engine.InvalidRequestException;
import io.varve.engine.ProblemCode;
import io.varve.engine.model.VmView;
import io.varve.engine.replica.Destination;
import io.varve.engine.view.Mirrors;
import io.varve.engine.vm.VmBackup;
import io.varve.image.words.ShellWord;
import io.varve.ops.Addresses;
import io.varve.ops.ByteSize;
import io.varve.ops.OperationContext;
import io.varve.ops.machine.LibvirtDomains;
import io.varve.ops.policy.HostRules;
import io.varve.ops.policy.RequestSettings;
import io.varve.ops.policy.Setting;
import io.varve.ops.pool.RecordsPool;
import io.varve.ops.relocate.RelocateHandlers;
import io.varve.ops.vm.VmAddresses;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// Plans the mirrors of a VM whose disks stay where they are.
///
/// @param successorOf see [Mirrors#enable]
/// @param excluded the devices that have an excluded disk
record MirrorSteps(
    OperationContext context,
    PlacementSteps placement,
    String address,
    @Nullable String successorOf,
    Mirrors.Settings settings,
    List<String> excluded,
    Mirrors.Plan preview) {
  /// From this size on, the plan recommends bitmaps.
  private static final long LARGE = 100L << 30;

  /// Null unless the request asks for mirrors, or the VM has them.
  ///
  /// @param inUpkeep the rule for all domains is a set-up that exists
  static @Nullable MirrorSteps of(PolicyChange change, @Nullable VmView known, boolean inUpkeep) {
    OperationContext context = change.context;
    ProtectVm request = change.request;
    Mirrors mirrors = context.internals().mirrors();
    String address =
        known == null
            ? VmAddresses.LIBVIRT + new LibvirtDomains(context).qualify(request.vm())
            : known.address();
    String vm = change.now.vm();
    Mirrors.Settings before = change.now.records().mirrors();
    if (before == null && !change.asksForMirrors()) {
      if (request.bitmaps() != null || request.plainMirror()) {
        Setting.BITMAPS.requireEffectIn(change.after);
      }
      return null;
    }
    if (change.given.isSet(Setting.TAKE_IN)) {
      Setting.TAKE_IN.requireEffectIn(change.after);
    }
    if (!VmAddresses.isLibvirt(address)) {
      throw ApiException.usage(
          "`leaveDisks` and `direct` need a libvirt domain whose disks are outside the pools",
          "omit them");
    }
    String successorOf = null;
    if (known != null) {
      // This follows a rename of the domain.
      VmView now = context.varve().vms().show(known.name());
      address = now.address();
      if (now.program() == null) {
        if (now.problem() != null
            || !change.asksForMirrors()
            || mirrors.domain(address).filter(each -> each.vm() == null).isEmpty()) {
          throw ProtectionPlan.failure(
              "VM '%s' cannot be protected now: %s"
                  .formatted(vm, Objects.requireNonNullElse(now.problem(), "its domain is gone")),
              Objects.requireNonNullElse(
                  now.cure(),
                  "To continue its history with an unregistered domain of the same name, add"
                      + " `leaveDisks`."));
        }
        successorOf = vm;
      }
    }
    List<VmBackup.Source> sources = mirrors.sources(address);
    PlacementSteps placement = PlacementSteps.of(change.after, context);
    Mirrors.Settings settings =
        settings(
            change,
            before != null
                ? before
                : new Mirrors.Settings(
                    placement.choosePool(change.mirrorPool()), List.of(), false, false),
            sources);
    placement.requireDestinations(change, inUpkeep);
    requireReadable(request, settings, sources);
    boolean leavesRecords = vm != null && before != null && !placement.canStayIn(before.pool());
    if (leavesRecords) {
      settings = settings.withPool(moveRecords(change, Objects.requireNonNull(vm)));
    }
    Mirrors.Plan preview = mirrors.enable(address, successorOf, settings, true);
    if (leavesRecords && request.dryRun()) {
      preview = inPool(preview, settings.pool());
    }
    String pool = Addresses.pool(preview.disks().getFirst().mirror());
    if (change.mirrorPool() != null
        && !pool.equals(change.mirrorPool())
        && !RecordsPool.isHidden(pool, context)) {
      throw ApiException.usage(
          "the mirrors of VM '%s' are in pool %s".formatted(vm, pool),
          "omit `pool`; or move them: varve vm move %1$s --pool %2$s; or run the VM from there: varve vm adopt %3$s --pool %2$s"
              .formatted(vm, request.pool(), ShellWord.of(VmAddresses.domain(address))));
    }
    if (before == null) {
      requireSpace(request, preview, pool);
      if (!inUpkeep && !change.isRestore) {
        requireScratch(preview);
      }
    }
    List<String> excluded =
        sources.stream().filter(settings::excludes).map(VmBackup.Source::device).toList();
    return new MirrorSteps(context, placement, address, successorOf, settings, excluded, preview);
  }

  /// Mirrors need a pool that can have disks. Moving the empty records there changes nothing else.
  private static String moveRecords(PolicyChange change, String vm) {
    OperationContext context = change.context;
    String pool =
        RelocateHandlers.poolOrOnly(
            change.request.pool() != null ? change.request.pool() : change.rulePool(), context);
    context.varve().relocations().moveVm(vm, pool, false, change.request.dryRun());
    return pool;
  }

  private static Mirrors.Plan inPool(Mirrors.Plan plan, String pool) {
    List<Mirrors.Disk> disks =
        plan.disks().stream()
            .map(each ->
                new Mirrors.Disk(
                    each.device(),
                    each.source(),
                    each.kind(),
                    pool + "/" + DiskAddress.parseDisk(each.mirror()).disk(),
                    each.size(),
                    each.supportsBitmap()))
            .toList();
    return new Mirrors.Plan(plan.vm(), disks, null, plan.unsaved(), plan.blocksStart());
  }

  private static Mirrors.Settings settings(
      PolicyChange change, Mirrors.Settings before, List<VmBackup.Source> sources) {
    Exclusions requested = change.exclusions();
    List<Mirrors.Exclusion> exclude =
        new ArrayList<>(requested.replace() ? List.of() : before.boundTo(sources).exclude());
    List<String> devices = sources.stream().map(VmBackup.Source::device).toList();
    // Without sources, the domain itself is refused next.
    for (String device : sources.isEmpty() ? List.<String>of() : requested.devices()) {
      if (!devices.contains(device)) {
        throw new InvalidRequestException(
            ProblemCode.INVALID_REQUEST,
            "VM '%s' has no disk '%s'".formatted(change.request.vm(), device),
            "Name one of: " + String.join(", ", devices));
      }
      String source = sources.get(devices.indexOf(device)).description();
      exclude.removeIf(each -> each.matches(device, source));
      exclude.add(new Mirrors.Exclusion(device, source));
    }
    return new Mirrors.Settings(
        before.pool(),
        List.copyOf(exclude),
        change.after.get(Setting.BITMAPS),
        change.after.get(Setting.PLAIN_MIRROR),
        change.after.get(Setting.DIRECT));
  }

  /// Refuses the disks that can have no mirror. Its fixes repeat the request, and move no disk.
  private static void requireReadable(
      ProtectVm typed, Mirrors.Settings settings, List<VmBackup.Source> sources) {
    List<VmBackup.Source> refused =
        sources.stream()
            .filter(each -> each.kind() == VmBackup.Kind.DISK)
            .filter(each -> !settings.excludes(each) && settings.obstacle(each) != null)
            .toList();
    if (refused.isEmpty()) {
      return;
    }
    ProtectVm inPlace = typed.toBuilder().leaveDisks(true).build();
    List<String> devices = refused.stream().map(VmBackup.Source::device).toList();
    String cure =
        "Leave out %s: %s"
            .formatted(
                String.join(", ", devices),
                RequestSettings.command(
                    inPlace.toBuilder()
                        .exclude(Stream.concat(typed.exclude().stream(), devices.stream()).toList())
                        .build()));
    if (refused.stream().allMatch(each -> each.obstacle() == null)) {
      List<String> unset = new ArrayList<>(typed.unset());
      unset.remove(Setting.PLAIN_MIRROR.word());
      cure =
          "Accept that: %s. %s"
              .formatted(
                  RequestSettings.command(
                      inPlace.toBuilder().plainMirror(true).unset(unset).build()),
                  cure);
    }
    throw ProtectionPlan.failure(
        "VM '%s': %s"
            .formatted(
                HostRules.name(VmAddresses.LIBVIRT + typed.vm()),
                refused.stream()
                    .map(each -> "disk " + each.device() + " " + settings.obstacle(each))
                    .collect(Collectors.joining("; "))),
        cure);
  }

  /// The first mirrors tie a VM to their pool. If only the schedule's limit is in their way, they
  /// are created, because raising it needs the schedule.
  private static void requireSpace(ProtectVm typed, Mirrors.Plan preview, String pool) {
    Mirrors.Space space = preview.space();
    if (space != null && space.peak() > space.usable()) {
      throw ProtectionPlan.failure(
          "pool '%s' has too little free space for VM '%s': its mirrors need about %s, and %s are available below its limit and its reserve"
              .formatted(
                  pool,
                  preview.vm(),
                  ByteSize.human(space.peak()),
                  ByteSize.human(space.available())),
          "Back it up to a repository without mirrors: %s. Or free some space on its file system, or choose another pool: %s"
              .formatted(
                  RequestSettings.command(
                      typed.toBuilder()
                          .direct(true)
                          .to(
                              !typed.to().isEmpty()
                                      && typed.to().stream()
                                          .allMatch(to -> Destination.repositoryIn(to).isPresent())
                                  ? typed.to()
                                  : List.of("repo::NAME"))
                          .build()),
                  RequestSettings.command(
                      typed.toBuilder().leaveDisks(true).pool("OTHER").build())));
    }
  }

  private static void requireScratch(Mirrors.Plan preview) {
    Mirrors.Space space = preview.space();
    if (space != null && space.scratch().hazard() != null) {
      throw ProtectionPlan.failure(
          "VM '%s' cannot be read safely while it runs: %s"
              .formatted(preview.vm(), space.scratch().hazard()),
          "Free twice that much on one of those file systems.");
    }
  }

  /// For a domain that is about to be adopted.
  static void recommend(ProtectionPlan plan, String domain, OperationContext context) {
    context
        .internals()
        .mirrors()
        .domain(VmAddresses.LIBVIRT + domain)
        .map(Mirrors.Domain::manager)
        .ifPresent(tool -> {
          String text =
              "%s seems to manage this domain, and expects its disks where they are; --leave-disks is recommended"
                  .formatted(tool);
          plan.attempt(ProtectionPart.DISKS, text, () -> text);
        });
  }

  List<String> disks() {
    return preview.disks().stream().map(Mirrors.Disk::mirror).toList();
  }

  /// Where the VM has its disks, by their mirrors. Media are left out.
  Map<String, String> sources() {
    return preview.disks().stream()
        .filter(disk -> disk.kind() != VmBackup.Kind.MEDIUM)
        .collect(Collectors.toMap(Mirrors.Disk::mirror, Mirrors.Disk::source));
  }

  void add(ProtectionPlan plan) {
    String text = placement.describeDisks(preview);
    plan.require(
        ProtectionPart.DISKS,
        text,
        () -> {
          placement.createPool(settings.pool());
          context.internals().mirrors().enable(address, successorOf, settings, false);

          return text;
        });
    if (successorOf != null) {
      plan.notes.add(
          "a new domain continues this history; retention deletes the former one's snapshots in"
              + " time");
    }
    Mirrors.Space space = preview.space();
    if (space != null && space.peak() > space.available()) {
      plan.notes.add(
          "only %s are free below the pool's limit, so the snapshots will fail"
              .formatted(ByteSize.human(space.available())));
    }
    if (preview.blocksStart()) {
      plan.notes.add(
          "without Varve's libvirt hook, the VM cannot start while a snapshot reads its disks");
    }
    preview.unsaved().forEach(each -> plan.notes.add("not protected: " + each));
    excluded.forEach(device -> plan.notes.add("not protected: %s (excluded)".formatted(device)));
    long tracked =
        preview.disks().stream()
            .filter(Mirrors.Disk::supportsBitmap)
            .mapToLong(Mirrors.Disk::size)
            .sum();
    if (settings.bitmaps()) {
      preview.disks().stream()
          .filter(disk -> disk.kind() == VmBackup.Kind.READ_ONLY_DISK)
          .forEach(disk ->
              plan.notes.add(
                  "%s is read-only, so it is read in full while the VM runs"
                      .formatted(disk.device())));
      plan.notes.add(
          "changes are tracked through QEMU's monitor, so libvirt marks a running domain as"
              + " tainted; --no-bitmaps avoids that, and reads everything each time");
    } else if (tracked >= LARGE) {
      plan.notes.add(
          "each snapshot reads up to %s; --bitmaps is recommended, which reads only the changes"
              .formatted(ByteSize.human(tracked)));
    }
    if (settings.plain()) {
      plan.notes.add(placement.describePlain());
    }
  }

  static boolean isDiskless(Mirrors.Plan preview) {
    return preview.disks().getFirst().device().equals(VmBackup.NO_DISK);
  }
}
