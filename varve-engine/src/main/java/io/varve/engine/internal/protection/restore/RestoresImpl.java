// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.restore;

import io.varve.engine.BusyException;
import io.varve.engine.DiskAddress;
import io.varve.engine.DiskData;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.VarveException;
import io.varve.engine.catalog.PoolRow;
import io.varve.engine.integrity.Integrity;
import io.varve.engine.internal.access.machine.RegisteredVm;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.disk.snapshot.storage.DiskSnapshots;
import io.varve.engine.internal.protection.replication.ReplicationDependencies;
import io.varve.engine.internal.protection.replication.TreeFetch;
import io.varve.engine.internal.protection.restore.live.RestoreOverlays;
import io.varve.engine.internal.protection.restore.live.SourceHold;
import io.varve.engine.internal.protection.schedule.EngineServices;
import io.varve.engine.internal.store.journal.Args;
import io.varve.engine.internal.store.lifecycle.RestoreRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.Fence;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.PoolLocks;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.tree.Plan;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.internal.vm.core.VmReattachment;
import io.varve.engine.internal.vm.mirror.OriginalPlace;
import io.varve.engine.recovery.Histories;
import io.varve.engine.recovery.LocalVms;
import io.varve.engine.recovery.PlannedRestores;
import io.varve.engine.recovery.Restores;
import io.varve.engine.replica.ReplicaReader;
import io.varve.engine.text.Names;
import io.varve.engine.vm.RunningVm;
import io.varve.engine.vm.StoredVm;
import io.varve.engine.vm.VmDisk;
import io.varve.engine.vm.VmGoneException;
import io.varve.engine.vm.VmState;
import java.io.IOException;
import java.net.URLDecoder;
import java.net.URLEncoder;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.UUID;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// Implements [Restores]. The pool records that a restore is unfinished, and the home how to reach
/// its source and its domain.
public final class RestoresImpl implements Restores {
  private final Resolver resolver;
  private final VmConnector connector;
  private final ReplicationDependencies replication;
  private final EngineServices services;
  private final RestoreDependencies dependencies;
  private final Context context;
  private final HomeRecords specs;

  public RestoresImpl(
      Context context,
      Resolver resolver,
      VmConnector connector,
      ReplicationDependencies replication,
      EngineServices services,
      DiskData data,
      Integrity integrity,
      DiskSnapshots diskSnapshots) {
    this.resolver = resolver;
    this.connector = connector;
    this.replication = replication;
    this.services = services;
    this.dependencies =
        new RestoreDependencies(
            context, connector, replication, services, data, integrity, diskSnapshots);
    this.context = context;
    this.specs = new HomeRecords(context.config().home().resolve("restores"));
  }

  private PoolLocks.Held lock(String pool, String name) throws IOException {
    PoolDirectory poolDir = resolver.pool(pool);
    if (!poolDir.virtual()) {
      throw new RefusedException(
          ProblemCode.NOT_ALLOWED_HERE,
          "pool '" + pool + "' is external storage, which a VM cannot be restored to",
          "Create a pool on virtual storage: varve pool create NAME DIR.");
    }
    poolDir.requirePresent();
    PoolLocks.Held lock =
        context.locks().tryJob(poolDir, new RestoreOverlays(poolDir, Names.check("VM", name)).id());
    if (lock == null) {
      throw new BusyException(
          ProblemCode.BUSY,
          "another process is restoring VM '" + name + "'",
          "Wait for it, or stop that command or varve serve.");
    }
    return lock;
  }

  @Override
  public Place placeOf(String vm) {
    return Problems.guard(() -> {
      RegisteredVm entry = ReplacedVm.require(connector.catalog(), vm);
      String address = entry.guestAddress();
      int end = entry.hasDefinition() ? address.indexOf('#') : -1;
      return new Place(
          connector.catalog().pools(vm).getFirst(),
          end < 0 ? null : address.substring(address.indexOf(':') + 1, end));
    });
  }

  @Override
  public List<Stored> survey(ReplicaReader reader, String source, @Nullable Instant before) {
    return surveyOf(reader, source, before).list();
  }

  @Override
  public Stored reselect(ReplicaReader reader, String source, Stored vm, State state) {
    return surveyOf(reader, source, null).describe(vm, state);
  }

  private SourceSurvey surveyOf(ReplicaReader reader, String source, @Nullable Instant before) {
    return new SourceSurvey(
        reader,
        reader.list(),
        source,
        before,
        context.config().clock().instant(),
        context.config().progress()::warning);
  }

  @Override
  public void requirePlaces(
      String vm, @Nullable String libvirt, Point point, PlannedRestores planned) {
    String definition = point.definition();
    if (definition == null) {
      return;
    }
    Problems.guard(() -> {
      String address = RestoredDomain.address(Spec.of("", vm, "").libvirt(libvirt).build(), vm);
      OriginalPlace.requireAll(
          vm,
          VmConnector.factory(address).images().stored(definition, false),
          point.disks(),
          planned);
      return true;
    });
  }

  @Override
  public Plan preview(Spec spec, Transport transport) {
    return Problems.guard(() -> {
      try (PoolLocks.Held lock = lock(spec.pool(), spec.name());
          ReplicaReader reader = transport.connect()) {
        VmRestore restore = new VmRestore(dependencies, spec, transport, lock.fence(), reader);
        restore.requireUndamaged();
        return restore.plan();
      }
    });
  }

  @Override
  public Plan restore(Spec spec, Transport transport, boolean mayStart) {
    return Problems.guard(() -> {
      Plan plan;
      try (PoolLocks.Held lock = lock(spec.pool(), spec.name());
          ReplicaReader reader = transport.connect()) {
        VmRestore restore = new VmRestore(dependencies, spec, transport, lock.fence(), reader);
        plan = restore.plan();
        specs.put(key(spec.pool(), spec.name()), encode(spec));
        try {
          plan = restore.run(plan, mayStart);
        } catch (IOException | VarveException e) {
          if (!restore.isRecorded()) {
            specs.delete(key(spec.pool(), spec.name()));
            throw e;
          }
          context
              .config()
              .progress()
              .warning(
                  restore.lacksOnlyHistory()
                      ? "the VM is restored, but not its other snapshots. Copy them: varve vm"
                          + " restore --resume "
                          + spec.name()
                      : unfinished(spec, lock.fence().poolDir()));
          throw e;
        }
        specs.delete(key(spec.pool(), spec.name()));
      }

      return plan;
    });
  }

  public LocalVms localVms(VmReattachment reattachment) {
    return new LocalVmsImpl(dependencies, reattachment);
  }

  @Override
  public Histories histories() {
    return new HistoriesImpl(context, replication, services);
  }

  private static String unfinished(Spec spec, PoolDirectory poolDir) {
    return "the restore is unfinished%s. Continue it: varve vm restore --resume %s"
        .formatted(
            new RestoreOverlays(poolDir, spec.name()).exist()
                ? ", and the guest pauses when it needs the replica; its writes are safe"
                : "",
            spec.name());
  }

  private static String key(String pool, String name) {
    return pool + "/" + name;
  }

  private static Args encode(Spec spec) {
    return new Args()
        .with("source", spec.source())
        .with("vm", spec.vm())
        .with("pool", spec.pool())
        .with("name", spec.name())
        .with("libvirt", spec.libvirt())
        .with("trusted", spec.trusted())
        .with("mode", spec.mode())
        .withList("exclude", spec.exclude())
        .withList(
            "keep",
            spec.keep().stream()
                .map(path -> URLEncoder.encode(path.toString(), StandardCharsets.UTF_8))
                .toList())
        .with(
            "networks",
            spec.networks().entrySet().stream()
                .map(each -> each.getKey() + "=" + each.getValue())
                .collect(Collectors.joining("/")))
        .with("shared-networks", spec.sharedNetworks())
        .with("allow-damage", spec.allowDamage())
        .with("to-original", spec.target() == Target.ORIGINAL_IMAGES)
        .with("replace", spec.replace());
  }

  /// The name of a network may contain spaces, but no slash.
  private static Map<String, String> networks(Args args) {
    return Stream.of(Objects.requireNonNullElse(args.textOrNull("networks"), "").split("/"))
        .map(pair -> pair.split("=", 2))
        .filter(pair -> pair.length == 2)
        .collect(Collectors.toMap(pair -> pair[0], pair -> pair[1]));
  }

  private static Spec decode(Args args) {
    return Spec.of(args.text("source"), args.text("vm"), args.text("pool"))
        .name(args.text("name"))
        .libvirt(args.textOrNull("libvirt"))
        .trusted(args.flag("trusted"))
        .mode(Mode.valueOf(args.text("mode")))
        .exclude(args.textOrNull("exclude") == null ? List.of() : args.list("exclude"))
        .keep(
            (args.textOrNull("keep") == null ? List.<String>of() : args.list("keep"))
                .stream()
                    .map(path -> Path.of(URLDecoder.decode(path, StandardCharsets.UTF_8)))
                    .toList())
        .networks(networks(args))
        .sharedNetworks(Boolean.parseBoolean(args.textOrNull("shared-networks")))
        .allowDamage(Boolean.parseBoolean(args.textOrNull("allow-damage")))
        .target(
            Boolean.parseBoolean(args.textOrNull("replace"))
                ? Target.EXISTING_DISKS
                : Boolean.parseBoolean(args.textOrNull("to-original"))
                    ? Target.ORIGINAL_IMAGES
                    : Target.NEW_DISKS)
        .build();
  }

  @Override
  public List<Pending> pending() {
    return Problems.guard(() -> {
      List<Pending> pending = new ArrayList<>();
      List<Spec> known = specs.all(context, RestoresImpl::decode);
      for (PoolRow pool : context.respondingPools()) {
        PoolDirectory poolDir = new PoolDirectory(pool);
        for (RestoreRow row : context.read(tx -> RestoreRow.ROWS.in(tx, pool.id()).list())) {
          RestoreOverlays overlays = new RestoreOverlays(poolDir, row.vm());
          Spec spec =
              known.stream()
                  .filter(each -> each.pool().equals(pool.name()) && each.name().equals(row.vm()))
                  .findFirst()
                  .orElse(null);
          pending.add(
              new Pending(
                  pool.name(),
                  row.vm(),
                  context.locks().isTaken(poolDir, overlays.id()),
                  overlays.exist()
                      || (row.historyOnly() && spec != null && spec.mode() == Mode.LIVE),
                  spec,
                  row.historyOnly()));
        }
      }
      return pending;
    });
  }

  @Override
  public List<Pending> interrupted() {
    return Problems.guard(() -> specs.all(context, RestoresImpl::decode)).isEmpty()
        ? List.of()
        : pending().stream().filter(each -> each.spec() != null && !each.active()).toList();
  }

  @Override
  public void abort(Pending restore) {
    Problems.guard(() -> {
      try (PoolLocks.Held lock = lock(restore.pool(), restore.name())) {
        UUID pool = lock.fence().poolDir().row().id();
        Optional<RestoreRow> row =
            context.read(tx -> RestoreRow.ROWS.in(tx, pool).get(restore.name()));
        if (row.isPresent() && row.get().target() == RestoreRow.Target.ORIGINAL_IMAGES) {
          OriginalImages.abort(dependencies, row.get());
        } else if (row.isPresent() && !row.get().historyOnly()) {
          abort(row.get(), restore.spec(), lock.fence());
        }
        context.write(tx -> RestoreRow.ROWS.in(tx, pool).delete(restore.name()));
        return specs.delete(key(restore.pool(), restore.name()));
      }
    });
  }

  @Override
  public void abort(Pending restore, Transport transport) {
    abort(restore);
    Spec spec = restore.spec();
    boolean streamed =
        spec != null
            && spec.target() == Target.ORIGINAL_IMAGES
            && OriginalImages.holdsBackup(connector.catalog(), restore.name(), transport);
    if (streamed || restore.live() || (spec != null && spec.mode() == Mode.LIVE)) {
      new SourceHold(context, resolver.pool(restore.pool()), restore.name()).abandon(transport);
    }
  }

  private void abort(RestoreRow row, @Nullable Spec spec, Fence fence) throws IOException {
    PoolDirectory poolDir = fence.poolDir();
    RestoreOverlays overlays = new RestoreOverlays(poolDir, row.vm());
    if (row.replaces() && connector.catalog().find(row.vm()).isPresent()) {
      ReplacedVm vm = new ReplacedVm(dependencies, overlays);
      vm.leaveOverlays(row.disks());
      vm.undoFirmware();
      context
          .config()
          .progress()
          .warning(
              "VM '%s' may be partly restored. Before you start it, restore it again or revert it"
                  .formatted(row.vm()));
    }
    List<DiskAddress> disks =
        row.disks().stream()
            .filter(_ -> !row.replaces())
            .map(name -> DiskAddress.disk(poolDir.row().name(), name))
            .filter(disk -> TreeFetch.isFetched(replication, disk, row.disks()))
            .toList();
    if (spec != null && spec.mode() != Mode.DISKS_ONLY && !row.replaces()) {
      undefine(
          RestoredDomain.address(spec, row.domain()),
          overlays,
          disks.stream().map(services.disks()::path).toList());
    }
    for (int i = 0; i < row.disks().size(); i++) {
      if (Files.exists(overlays.file(i))) {
        LayerFiles.requireUnwritten(overlays.file(i));
      }
    }
    for (DiskAddress disk : disks) {
      services.disks().delete(disk, true, Duration.ZERO);
    }
    FirmwareUndo.of(context, overlays).delete();
    overlays.delete(fence);
  }

  /// Leaves a domain of that name alone if it has none of the restore's files.
  private static void undefine(String address, RestoreOverlays overlays, List<Path> active)
      throws IOException {
    try (RunningVm vm = VmConnector.hypervisor(address, address).vm()) {
      StoredVm stored = vm.stored();
      if (stored == null
          || vm.disks().stream()
              .map(VmDisk::file)
              .noneMatch(file -> file.startsWith(overlays.folder()) || active.contains(file))) {
        return;
      }
      if (vm.state() != VmState.OFF) {
        throw new RefusedException(
            ProblemCode.VM_RUNS,
            "VM '" + overlays.vm() + "' is running",
            "Stop it with virsh destroy, or continue the restore: varve vm restore --resume "
                + overlays.vm());
      }
      stored.delete();
    } catch (VmGoneException _) {
      // The restore had not defined it yet.
    }
  }
}
