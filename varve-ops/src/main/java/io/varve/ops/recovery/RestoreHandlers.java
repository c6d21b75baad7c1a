// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.recovery;

import io.varve.api.ApiException;
import io.varve.api.recovery.PendingRestore;
import io.varve.api.recovery.RestoreOperations;
import io.varve.api.recovery.RestoreRequest;
import io.varve.api.recovery.RestoreVm;
import io.varve.api.recovery.RestoredDisk;
import io.varve.api.recovery.RestoredVm;
import io.varve.api.recovery.ZeroedRange;
import io.varve.api.vm.ImageAction;
import io.varve.api.vm.OriginalImage;
import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import io.varve.engine.recovery.Restores;
import io.varve.engine.recovery.Restores.Mode;
import io.varve.engine.replica.Destination;
import io.varve.engine.replica.ReplicaReader;
import io.varve.ops.Handlers;
import io.varve.ops.OperationContext;
import io.varve.ops.machine.LibvirtDomains;
import io.varve.ops.machine.VmResults;
import io.varve.ops.peer.Destinations;
import io.varve.ops.peer.ReplicaLinks;
import io.varve.ops.pool.BackupPoolGuard;
import io.varve.ops.pool.RecordsPool;
import io.varve.ops.repository.RepositoryArchive;
import io.varve.ops.repository.SelectedBackup;
import java.io.Closeable;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import java.util.UUID;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;

/// The handlers of [RestoreOperations].
public final class RestoreHandlers {
  private RestoreHandlers() {}

  /// Protects a VM that a restore has brought back under its own name.
  public interface Protector {
    Protector NONE = (_, _, _, _, _) -> null;

    /// @param replica the name of its first disk at the source
    /// @param isNew false if it was restored over a registered VM, which keeps its protection
    /// @return its protection, in words; null if that stays as it is
    @Nullable String protect(
        OperationContext context,
        Restores.Spec spec,
        String replica,
        Restores.Transport transport,
        boolean isNew);
  }

  public static void register(Handlers handlers, Protector protector) {
    handlers.add(
        RestoreOperations.RESTORE,
        (request, context) -> restore(request, context, UnaryOperator.identity(), protector));
    handlers.add(
        RestoreOperations.LIST,
        (_, context) ->
            context.internals().restores().pending().stream().map(RestoreHandlers::of).toList());
    handlers.add(RestoreOperations.LIST_VMS, RestorableVms::list);
    handlers.add(
        RestoreOperations.RESUME, (request, context) -> resume(request, context, protector));
    handlers.add(RestoreOperations.ABORT, RestoreHandlers::abort);
  }

  public static RestoredVm restore(RestoreVm request, OperationContext context) throws IOException {
    return restore(request, context, UnaryOperator.identity());
  }

  /// @param amend adds what no request for a single VM has
  public static RestoredVm restore(
      RestoreVm request, OperationContext context, UnaryOperator<Restores.Spec> amend)
      throws IOException {
    return restore(request, context, amend, Protector.NONE);
  }

  private static RestoredVm restore(
      RestoreVm typed,
      OperationContext context,
      UnaryOperator<Restores.Spec> amend,
      Protector protector)
      throws IOException {
    List<String> parts = List.of(typed.source().split("#", 2));
    Destination source = Destinations.parse(parts.getFirst());
    String vm = source.disk();
    if (vm == null) {
      throw ApiException.usage(
          "'%s' names a pool, but no VM in it".formatted(typed.source()),
          "write: %s/VM".formatted(source));
    }
    RestoreVm request = Replacement.resolve(typed, source, vm, context);
    if (request.disksOnly() && (request.live() || request.start())) {
      throw ApiException.usage("`disksOnly` restores no VM that could start", "omit `disksOnly`");
    }
    if (request.disksOnly() && !networks(request.network()).isEmpty()) {
      throw ApiException.usage("`disksOnly` restores no VM that has networks", "omit `network`");
    }
    if (source.isRepository() ? request.failback() || parts.size() > 1 : request.asOf() != null) {
      throw source.isRepository()
          ? ApiException.usage(
              "`failback` and VM#ID need a replica, not a backup",
              "use `replace` or restore into new disks, and select a backup as VM@ID")
          : ApiException.usage("`asOf` needs a backup repository", "write: repo::NAME/VM");
    }
    Restores.Place place = place(request, vm, context);
    String pool = place.pool();
    if (!request.toOriginal() || !source.isRepository()) {
      RecordsPool.requireOther(pool, context);
    }
    boolean restarts = request.restart() && Replacement.restarts(vm, context);
    Restores.Spec requested =
        Restores.Spec.of(
                source.isRepository()
                    ? backup(request, source.name(), vm, pool, context).toString()
                    : source.withoutDisk().toString(),
                vm,
                pool)
            .snapshot(source.isRepository() ? null : request.snapshot())
            .name(Objects.requireNonNullElse(request.as(), vm))
            .libvirt(place.libvirt())
            .trusted(request.trustDefinition())
            .mode(restarts && !request.live() ? Mode.START : mode(request))
            .vmId(parts.size() == 1 ? null : vmId(parts.getLast()))
            .exclude(devices(request.exclude()))
            .allowDamage(request.allowDamage())
            .networks(networks(request.network()))
            .target(target(request))
            .build();
    Restores.Spec spec = amend.apply(requested);
    Restores restores = context.internals().restores();
    Links links = new Links(context, spec, request.interactive());
    if (request.failback() && (request.live() || request.as() != null)) {
      throw ApiException.usage(
          "`failback` excludes `live` and `as`", "omit them, or restore into new disks");
    }
    boolean stops = restarts && Replacement.isRunning(vm, context);
    if (request.dryRun() || stops) {
      Restores.Plan plan = restores.preview(spec.toBuilder().willStop(stops).build(), links);
      if (request.dryRun()) {
        return of(spec, plan, null);
      }
      return Replacement.withGuestOff(vm, context, () -> run(links, true, protector));
    }
    return run(links, true, protector);
  }

  private static RestoredVm run(Links links, boolean mayStart, Protector protector) {
    Restores.Spec spec = links.spec;
    OperationContext context = links.context;
    boolean isNew =
        spec.target() == Restores.Target.NEW_DISKS
            || (spec.target() == Restores.Target.ORIGINAL_IMAGES
                && context.internals().vmDirectory().find(spec.name()).isEmpty());
    Restores.Plan plan = context.internals().restores().restore(spec, links, mayStart);
    return of(
        spec,
        plan,
        plan.address() != null && spec.name().equals(spec.vm())
            ? protector.protect(context, spec, plan.disks().getFirst().replica(), links, isNew)
            : null);
  }

  private static Restores.Target target(RestoreVm request) {
    if (request.toOriginal()) {
      return Restores.Target.ORIGINAL_IMAGES;
    }
    if (request.failback()) {
      return Restores.Target.FAILBACK;
    }
    return request.replace() ? Restores.Target.EXISTING_DISKS : Restores.Target.NEW_DISKS;
  }

  private static Restores.Place place(RestoreVm request, String vm, OperationContext context) {
    String given = request.pool();
    if (request.toOriginal() && given == null) {
      if (context.varve().vms().list().stream().noneMatch(each -> each.name().equals(vm))) {
        throw ApiException.usage(
            "VM '%s' is not registered, so its mirrors need a pool".formatted(vm),
            "name one with `pool`");
      }
      Restores.Place own = context.internals().restores().placeOf(vm);
      context.concerns(own.pool());
      return new Restores.Place(
          own.pool(), request.libvirt() == null ? own.libvirt() : request.libvirt());
    }
    if (!request.replace() || request.toOriginal()) {
      if (given == null) {
        throw ApiException.usage(
            "`pool` is missing", "name the pool to restore to, or use `replace`");
      }
      boolean defines =
          !request.disksOnly()
              && !((request.toOriginal() || request.failback())
                  && context.internals().vmDirectory().find(vm).isPresent());
      return new Restores.Place(
          given,
          defines ? new LibvirtDomains(context).connection(request.libvirt()) : request.libvirt());
    }
    Restores.Place own = context.internals().restores().placeOf(vm);
    if (given != null && !given.equals(own.pool())) {
      throw ApiException.usage(
          "`replace` restores VM '%s' in its own pool '%s'".formatted(vm, own.pool()),
          "omit `pool`");
    }
    if (request.libvirt() != null
        && !request.libvirt().equals(Objects.requireNonNullElse(own.libvirt(), "qemu:///system"))) {
      throw ApiException.usage(
          "`replace` restores VM '%s' in its own hypervisor".formatted(vm), "omit `libvirt`");
    }
    if (given == null) {
      new BackupPoolGuard(context).ofMirrors(vm).ifPresent(context::warn);
    }
    context.concerns(own.pool());
    return own;
  }

  /// A repeated command continues with its backup, even if there is a newer one by now.
  private static SelectedBackup backup(
      RestoreVm request, String repository, String vm, String pool, OperationContext context)
      throws IOException {
    for (Restores.Pending pending : context.internals().restores().interrupted()) {
      Restores.Spec spec = Objects.requireNonNull(pending.spec());
      SelectedBackup begun = SelectedBackup.parse(spec.source());
      if (begun != null
          && request.snapshot() == null
          && List.of(repository, vm, pool, Objects.requireNonNullElse(request.as(), vm))
              .equals(List.of(begun.repository(), spec.vm(), spec.pool(), spec.name()))) {
        return request.asOf() == null
            ? begun
            : new SelectedBackup(repository, begun.id(), request.asOf());
      }
    }
    return SelectedBackup.select(context, repository, vm, request.snapshot(), request.asOf());
  }

  private static UUID vmId(String text) {
    try {
      return UUID.fromString(text);
    } catch (IllegalArgumentException _) {
      throw ApiException.usage(
          "'%s' is not the id of a VM".formatted(text),
          "omit it; if the name is ambiguous, the error lists the ids");
    }
  }

  static List<String> devices(@Nullable List<String> exclude) {
    List<String> devices = Objects.requireNonNullElse(exclude, List.of());
    if (!devices.stream().allMatch(device -> device.matches("[\\w./\\[\\]-]+"))) {
      throw ApiException.usage("`exclude` takes the name of one device", "write: `exclude` vdb");
    }
    return devices;
  }

  /// The new names of networks and bridges, by their old ones.
  public static Map<String, String> networks(@Nullable List<String> pairs) {
    Map<String, String> names = new TreeMap<>();
    for (String pair : Objects.requireNonNullElse(pairs, List.<String>of())) {
      String[] parts = pair.split("=", 2);
      if (!pair.matches("[^=/\\p{Cc}]{1,100}=[^=/\\p{Cc}]{1,100}")
          || names.put(parts[0], parts[1]) != null) {
        throw ApiException.usage(
            "`network` takes OLD=NEW, once for each old network or bridge",
            "write: `network` office=default");
      }
    }
    return names;
  }

  private static Mode mode(RestoreVm request) {
    if (request.live()) {
      return Mode.LIVE;
    }
    return request.start() ? Mode.START : request.disksOnly() ? Mode.DISKS_ONLY : Mode.DEFINE;
  }

  /// A VM that is off stays off: its guest may have been shut down on purpose.
  private static RestoredVm resume(
      RestoreRequest request, OperationContext context, Protector protector) {
    Restores.Pending pending = find(request, context);
    Restores.Spec spec = pending.spec();
    if (spec == null) {
      throw new NotFoundException(
          ProblemCode.FILE_NOT_FOUND,
          "the restore of '" + request.name() + "' was started from another home",
          "Repeat its varve vm restore command, which continues it.");
    }
    return run(new Links(context, spec, false), false, protector);
  }

  private static PendingRestore abort(RestoreRequest request, OperationContext context) {
    Restores.Pending pending = find(request, context);
    Restores restores = context.internals().restores();
    Restores.Spec spec = pending.spec();
    if (spec == null) {
      restores.abort(pending);
    } else {
      restores.abort(pending, transport(context, spec));
    }
    return of(pending);
  }

  private static Restores.Pending find(RestoreRequest request, OperationContext context) {
    List<Restores.Pending> matches =
        context.internals().restores().pending().stream()
            .filter(each -> each.name().equals(request.name()))
            .filter(each -> request.pool() == null || each.pool().equals(request.pool()))
            .toList();
    if (matches.size() > 1) {
      throw ApiException.usage(
          "several pools have an unfinished restore of VM '%s': %s"
              .formatted(
                  request.name(),
                  String.join(", ", matches.stream().map(Restores.Pending::pool).toList())),
          "choose one with `pool`");
    }
    Restores.Pending pending =
        matches.stream()
            .findFirst()
            .orElseThrow(() ->
                new NotFoundException(
                    ProblemCode.VM_NOT_FOUND,
                    "no restore of a VM '" + request.name() + "' is unfinished",
                    "List them: varve vm restore --list"));
    context.concerns(pending.pool());
    return pending;
  }

  static Restores.Transport transport(OperationContext context, Restores.Spec spec) {
    return new Links(context, spec, false);
  }

  private record Links(OperationContext context, Restores.Spec spec, boolean interactive)
      implements Restores.Transport {
    @Override
    public ReplicaReader connect() throws IOException {
      SelectedBackup backup = SelectedBackup.parse(spec.source());
      if (backup != null) {
        return backup.read(context);
      }
      if (spec.target() == Restores.Target.ORIGINAL_IMAGES
          && spec.source().equals(spec.pool())
          && context.internals().mirrors().settings(spec.name()).isPresent()) {
        return ReplicaLinks.readOriginals(context, Destinations.parse(spec.source()));
      }
      // A live restore reconnects while nobody watches.
      return ReplicaLinks.read(
          context, Destinations.parse(spec.source()), !interactive || spec.mode() == Mode.LIVE);
    }

    @Override
    public Closeable export(Path socket, ReplicaReader reader, List<Restores.Disk> disks)
        throws IOException {
      return new ReplicaExports(reader, disks, this::connect, context::warn, spec.allowDamage())
          .serve(socket);
    }

    @Override
    public Restores.@Nullable Archive archive() {
      SelectedBackup backup = SelectedBackup.parse(spec.source());
      return backup == null ? null : new RepositoryArchive(context, backup);
    }

    @Override
    public void serving(Restores.Plan plan) {
      context.event(of(spec, plan, null));
    }
  }

  private static PendingRestore of(Restores.Pending pending) {
    return new PendingRestore(
        pending.pool(), pending.name(), pending.active(), pending.live(), pending.historyOnly());
  }

  private static RestoredVm of(
      Restores.Spec spec, Restores.Plan plan, @Nullable String protection) {
    return new RestoredVm(
        spec.name(),
        plan.snapshot(),
        plan.taken(),
        plan.address(),
        plan.disks().stream()
            .map(disk ->
                new RestoredDisk(
                    disk.device().isEmpty() ? null : disk.device(),
                    disk.address(spec).toString(),
                    disk.replica(),
                    disk.size(),
                    plan.damaged().getOrDefault(disk.snapshot(), List.of()).stream()
                        .map(range -> new ZeroedRange(range.offset(), range.length()))
                        .toList()))
            .toList(),
        plan.snapshots(),
        plan.files(),
        VmResults.changes(plan.changes()),
        plan.lost(),
        plan.images().stream()
            .map(image ->
                new OriginalImage(
                    image.device(),
                    image.path().toString(),
                    image.format(),
                    ImageAction.valueOf(image.action().name())))
            .toList(),
        protection);
  }
}
