// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.vm;

import io.varve.api.ApiException;
import io.varve.api.Problem;
import io.varve.api.relocate.AdoptVm;
import io.varve.api.relocate.RelocatedDisk;
import io.varve.api.relocate.RelocationReport;
import io.varve.api.vm.CloneVm;
import io.varve.api.vm.DomainAdoption;
import io.varve.api.vm.PreviewAdoptions;
import io.varve.engine.AlreadyExistsException;
import io.varve.engine.DiskAddress;
import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.VarveException;
import io.varve.engine.model.ExcludedDisk;
import io.varve.engine.model.Relocation;
import io.varve.engine.model.VmAdoptSpec;
import io.varve.engine.model.VmStatus;
import io.varve.engine.model.VmView;
import io.varve.engine.text.Names;
import io.varve.engine.view.Mirrors;
import io.varve.engine.view.SnapshotCoverage;
import io.varve.engine.view.VmDirectory;
import io.varve.engine.vm.VmBackup;
import io.varve.image.words.ShellWord;
import io.varve.ops.OperationContext;
import io.varve.ops.Problems;
import io.varve.ops.machine.LibvirtDomains;
import io.varve.ops.machine.UncoveredDisks;
import io.varve.ops.machine.VmResults;
import io.varve.ops.relocate.AdoptionPool;
import io.varve.ops.relocate.AdoptionSet;
import io.varve.ops.relocate.LostPools;
import io.varve.ops.relocate.RelocateHandlers;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// The adoptions that precede a snapshot or a clone with `adopt`. Planning changes nothing, so that
/// a request is checked before its first disk moves.
///
/// The adoption of a VM that has disks in a pool is repeated, which completes an interrupted one.
final class DomainAdoptions {
  /// @param domain `NAME` or `URI#NAME`
  /// @param image the first image outside the pools, if there is one
  /// @param exclude the devices that are not adopted
  /// @param outside the devices that stay outside the pools, without the stored exclusions
  private record Step(
      String domain,
      @Nullable Path image,
      AdoptionPool pool,
      List<String> exclude,
      List<ExcludedDisk> outside,
      DomainAdoption preview) {}

  private final OperationContext context;
  private final List<String> vms = new ArrayList<>();
  private final List<Step> steps = new ArrayList<>();
  private final Map<String, DomainAdoption> done = new LinkedHashMap<>();

  /// The devices that the request excludes, and those that its VMs have.
  private final List<String> once;

  private final List<String> devices = new ArrayList<>();

  private DomainAdoptions(@Nullable List<String> once, OperationContext context) {
    this.once = Objects.requireNonNullElse(once, List.of());
    this.context = context;
  }

  static DomainAdoptions plan(List<String> names, boolean adopt, OperationContext context)
      throws IOException {
    return plan(names, adopt, null, context);
  }

  /// @param adopt false for a plan without steps
  /// @param exclude devices that are not adopted this time
  static DomainAdoptions plan(
      List<String> names, boolean adopt, @Nullable List<String> exclude, OperationContext context)
      throws IOException {
    DomainAdoptions plan = new DomainAdoptions(exclude, context);
    if (!adopt) {
      for (String name : names) {
        plan.vms.add(
            name.contains("://") ? VmLists.registeredAs(name, context).orElse(name) : name);
      }
      return plan;
    }
    context.varve().vms().recover();
    for (String name : names) {
      LostPools.addThoseOf(name, context);
    }
    return plan.addAll(names);
  }

  static List<DomainAdoption> preview(PreviewAdoptions request, OperationContext context)
      throws IOException {
    return new DomainAdoptions(request.exclude(), context)
        .addAll(request.vms()).steps.stream()
            .map(Step::preview)
            .filter(DomainAdoptions::moves)
            .toList();
  }

  private DomainAdoptions addAll(List<String> names) throws IOException {
    VmLists.check(names);
    for (String name : names) {
      vms.add(add(name));
    }
    VmLists.check(vms);
    if (!steps.isEmpty()) {
      SnapshotCoverage.requireDevices(once, devices);
    }
    Map<String, Path> newPools = new HashMap<>();
    for (Step step : steps) {
      Path directory = step.pool.newDirectory();
      if (directory != null) {
        newPools.put(step.pool.name(), Objects.requireNonNull(directory.getParent()));
      }
    }
    AdoptionSet.check(
        steps.stream().map(step -> step.preview.report()).toList(), newPools, context);
    return this;
  }

  /// Returns the name that the VM will have.
  private String add(String name) throws IOException {
    VmDirectory directory = context.internals().vmDirectory();
    LibvirtDomains domains = new LibvirtDomains(context);
    boolean listed = directory.find(name).isPresent();
    // The pools of a lost home list their VMs, whose domains are no longer registered.
    List<String> unregistered =
        listed && directory.guest(name).isPresent() ? List.of() : domains.search(name);
    if (listed && !(unregistered.size() == 1 && usesPools(unregistered.getFirst()))) {
      return addRegistered(name);
    }
    if (unregistered.size() == 1) {
      return addDomain(VmAddresses.domain(unregistered.getFirst()), null, List.of());
    }
    if (!unregistered.isEmpty()) {
      return addDomain(domains.qualify(name), null, List.of());
    }
    // A valid name may be the former one of a renamed VM, and does not select it.
    Optional<String> registered =
        Names.isValid(name)
            ? Optional.empty()
            : name.contains("://")
                ? domains.find(name).map(Mirrors.Domain::vm)
                : VmLists.registeredAs(name, context);
    if (registered.isPresent()) {
      return addRegistered(registered.get());
    }
    throw new NotFoundException(
        ProblemCode.VM_NOT_FOUND,
        "there is no VM '%s'".formatted(name),
        "List the VMs and domains: varve vm list");
  }

  private boolean usesPools(String address) {
    return context
        .internals()
        .mirrors()
        .domain(address)
        .filter(Mirrors.Domain::inPools)
        .isPresent();
  }

  /// Leaves mirrored and served VMs, plain QEMU, and disks that were excluded as they are.
  private String addRegistered(String name) throws IOException {
    VmView vm = context.internals().rollbacks().inspect(name);
    vm.disks().forEach(disk -> devices.add(disk.device()));
    vm.excluded().forEach(disk -> devices.add(disk.device()));

    if (!VmAddresses.isLibvirt(vm.address())
        || vm.status() == VmStatus.UNREACHABLE
        || !context.storage(name).isAdoptedOnDemand()) {
      return name;
    }
    String pool =
        context.internals().mirrors().placement(name).isInPlace()
            ? null
            : VmResults.pools(vm).stream().findFirst().orElse(null);
    if (pool != null
        && context.internals().poolsWithoutSpace().stream()
            .noneMatch(each -> each.name().equals(pool) && AdoptionPool.canAdopt(each))) {
      return name;
    }
    return addDomain(
        VmAddresses.domain(vm.address()),
        pool == null ? null : new AdoptionPool(pool, null),
        UncoveredDisks.excluded(vm));
  }

  /// @param own the pool that has its other disks, or null
  /// @param stored the devices of its stored exclusions
  private String addDomain(String domain, @Nullable AdoptionPool own, List<String> stored)
      throws IOException {
    String address = VmAddresses.LIBVIRT + domain;
    List<VmBackup.Source> sources = context.internals().mirrors().sources(address);
    sources.forEach(source -> devices.add(source.device()));
    List<String> exclude =
        sources.stream()
            .filter(source -> source.description().startsWith("/"))
            .map(VmBackup.Source::device)
            .filter(device -> stored.contains(device) || once.contains(device))
            .toList();
    List<Path> images = AdoptionPool.images(sources, exclude);
    Path outside = images.stream().filter(this::isOutsidePools).findFirst().orElse(null);
    AdoptionPool pool = own;
    if (pool == null) {
      if (images.isEmpty()) {
        throw new RefusedException(
            ProblemCode.IMPORT_REFUSED,
            "domain '%s' has no writable image file, so `adopt` cannot choose a file system"
                .formatted(domain),
            ("To copy its disks into a pool: varve vm adopt %s --pool POOL. To leave them where"
                    + " they are: varve vm protect %<s --leave-disks --pool POOL --keep 7d")
                .formatted(ShellWord.of(domain)));
      }
      pool =
          AdoptionPool.choose(images.getFirst(), steps.stream().map(Step::pool).toList(), context);
    }
    VmAdoptSpec spec = new VmAdoptSpec(address, null, pool.name(), exclude, false, true);
    Path directory = pool.newDirectory();
    Relocation preview = pool.preview(spec, context);
    String vm = Objects.requireNonNull(preview.vm());
    String manager =
        own != null
            ? null
            : new LibvirtDomains(context).find(domain).map(Mirrors.Domain::manager).orElse(null);
    if (manager != null) {
      context.warn(
          "%s seems to manage %s, and expects its disks where they are; 'varve vm protect --leave-disks' does not move them"
              .formatted(manager, vm));
    }
    preview.excluded().forEach(disk -> devices.add(disk.device()));
    RelocationReport report = RelocateHandlers.report(preview);
    boolean creates = directory != null && steps.stream().map(Step::pool).noneMatch(pool::equals);
    steps.add(
        new Step(
            domain,
            outside,
            pool,
            exclude,
            preview.excluded().stream().filter(disk -> !stored.contains(disk.device())).toList(),
            new DomainAdoption(
                vm,
                pool.name(),
                creates ? String.valueOf(directory) : null,
                report,
                undo(vm, outside, report),
                own != null)));
    return vm;
  }

  /// Releases the VM to the directory of an adopted image. An image that stays there may have the
  /// name of a released file, and may back other domains.
  ///
  /// @param image null for the default directory
  private static String undo(String vm, @Nullable Path image, RelocationReport report) {
    if (image == null) {
      return "varve vm release " + vm;
    }
    String release = "varve vm release " + vm + " --to ";
    for (RelocatedDisk disk : report.disks()) {
      Path file = image.resolveSibling(DiskAddress.parseDisk(disk.to()).disk() + ".qcow2");
      boolean moves =
          !report.done() && disk.copyBytes() == 0 && disk.from().equals(file.toString());
      if (!moves && Files.exists(file, LinkOption.NOFOLLOW_LINKS)) {
        String other = ShellWord.of(image.resolveSibling(vm + "-released"));
        return "mkdir -p " + other + " && " + release + other;
      }
    }
    return release + ShellWord.of(Objects.requireNonNull(image.getParent()));
  }

  private boolean isOutsidePools(Path image) {
    return context.internals().poolsWithoutSpace().stream()
        .noneMatch(pool -> image.startsWith(pool.path()));
  }

  private static boolean moves(DomainAdoption adoption) {
    return !adoption.report().disks().isEmpty();
  }

  /// The names of the VMs after the adoptions, in the order of the request.
  List<String> vms() {
    return List.copyOf(vms);
  }

  /// True if a VM has no disk in a pool yet.
  boolean isPending(String vm) {
    return pending().anyMatch(each -> each.vm().equals(vm));
  }

  private Stream<DomainAdoption> pending() {
    return steps.stream()
        .map(Step::preview)
        .filter(each -> context.storage(each.vm()).pools().isEmpty());
  }

  /// Refuses a name that a new snapshot could not have after the adoptions.
  void requireFreeSnapshot(String name) {
    for (Step step : steps) {
      Names.check("snapshot", name);
      if (step.preview.report().disks().stream()
          .anyMatch(disk -> disk.snapshots().contains(name))) {
        throw new AlreadyExistsException(
            ProblemCode.SNAPSHOT_EXISTS,
            "the adoption of '%s' creates the snapshot '%s' itself"
                .formatted(step.preview.vm(), name),
            "Choose another name.");
      }
    }
  }

  /// Refuses a snapshot that would lack a disk even after the adoptions.
  void requireComplete() {
    for (Step step : steps) {
      if (moves(step.preview)) {
        SnapshotCoverage.requireComplete(step.preview.vm(), step.outside, once);
      }
    }
  }

  /// Refuses clones that would be refused after the adoptions.
  ///
  /// @param snapshot null if the request takes one
  void requireClonable(CloneVm request, @Nullable String snapshot, List<String> names)
      throws IOException {
    for (DomainAdoption original :
        pending().filter(each -> each.vm().equals(request.vm())).toList()) {
      if (snapshot != null
          && !original.report().disks().stream()
              .allMatch(disk -> disk.snapshots().contains(snapshot))
          && !context.storage(original.vm()).survivesAdoption(snapshot)) {
        throw new NotFoundException(
            ProblemCode.SNAPSHOT_NOT_FOUND,
            "domain '%s' has no snapshot '%s'".formatted(original.vm(), snapshot),
            "Omit the snapshot to clone its present state.");
      }
      if (request.resume() && snapshot == null) {
        Step step =
            steps.stream().filter(each -> each.preview.equals(original)).findAny().orElseThrow();
        context
            .internals()
            .cloneUpkeep()
            .requireResumable(
                original.vm(), VmAddresses.LIBVIRT + step.domain, names.size(), request.network());
      }
      String target = request.targetPool();
      if (target != null && !target.equals(original.pool())) {
        context.varve().pools().show(target);
        if (request.instant() || !request.full()) {
          throw ApiException.usage(
              "only a full clone of '%s' can be in another pool than '%s'"
                  .formatted(original.vm(), original.pool()),
              "use `full`, without `instant`");
        }
      }
      Set<String> taken = new HashSet<>(vms);
      context.internals().vmDirectory().list().forEach(vm -> taken.add(vm.name()));
      List<String> domains = new LibvirtDomains(context).unregistered();
      for (String name : names) {
        if (taken.contains(Names.check("VM", name))
            || domains.stream().anyMatch(address -> LibvirtDomains.isAt(address, name))) {
          throw new AlreadyExistsException(
              ProblemCode.VM_EXISTS,
              "the name '%s' is taken".formatted(name),
              "Choose another name.");
        }
      }
    }
  }

  interface Request<R> {
    R run() throws IOException;
  }

  /// Runs the adoptions, and then the request. A failure reports the adoptions that stay.
  <R> R runBefore(Request<R> request) throws IOException {
    try {
      for (Step step : steps) {
        adopt(step);
      }
      return request.run();
    } catch (IOException | VarveException | ApiException e) {
      if (done.isEmpty()) {
        throw e;
      }
      Problem problem = Problems.of(e);
      String adopted =
          done.values().stream()
              .map(each ->
                  each.partial()
                      ? "the new disks of %s were adopted into pool '%s'"
                          .formatted(each.vm(), each.pool())
                      : "%s was adopted into pool '%s' (to undo that: %s)"
                          .formatted(each.vm(), each.pool(), each.undo()))
              .collect(Collectors.joining("; "));
      throw new ApiException(problem.withDetail(problem.detail() + ". Before that, " + adopted), e);
    }
  }

  private void adopt(Step step) throws IOException {
    step.pool.create(context);
    RelocationReport report =
        RelocateHandlers.adopt(
            new AdoptVm(step.domain, step.pool.name(), null, step.exclude, false, false),
            List.of(),
            context);
    DomainAdoption plan = step.preview;
    DomainAdoption result =
        new DomainAdoption(
            plan.vm(),
            plan.pool(),
            plan.newDirectory(),
            report,
            undo(plan.vm(), step.image, report),
            plan.partial());
    if (moves(result)) {
      done.put(plan.vm(), result);
    }
  }

  /// Null unless disks of this VM were moved.
  @Nullable DomainAdoption of(String vm) {
    return done.get(vm);
  }
}
