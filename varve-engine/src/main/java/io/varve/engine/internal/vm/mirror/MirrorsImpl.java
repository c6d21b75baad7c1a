// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.mirror;

import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.internal.access.machine.RecordedDisk;
import io.varve.engine.internal.access.machine.RegisteredVm;
import io.varve.engine.internal.access.machine.RemovedVms;
import io.varve.engine.internal.access.machine.VmCatalog;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.access.machine.VmMembership;
import io.varve.engine.internal.access.machine.VmProtection;
import io.varve.engine.internal.access.machine.VmSession;
import io.varve.engine.internal.store.lifecycle.MirrorRow;
import io.varve.engine.internal.store.lifecycle.ReplicaRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolLocks;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.tree.FreeNames;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.view.DiskPlacement;
import io.varve.engine.view.Mirrors;
import io.varve.engine.vm.RunningVm;
import io.varve.engine.vm.VmBackup;
import io.varve.engine.vm.VmGoneException;
import io.varve.engine.vm.VmIdentity;
import java.io.IOException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// Implements [Mirrors].
public record MirrorsImpl(MirrorDisks mirrors, VmProtection protection) implements Mirrors {
  private VmCatalog catalog() {
    return mirrors.connector().catalog();
  }

  @Override
  public Optional<Mirrors.Settings> settings(String vm) {
    return Problems.guard(() -> catalog().find(vm).map(RegisteredVm::mirrors));
  }

  @Override
  public Optional<Boolean> bitmapsBeforeAdoption(String vm) {
    return Problems.guard(() -> catalog().bitmapsBeforeAdoption(vm));
  }

  @Override
  public Mirrors.Contents contents(String pool) {
    return Problems.guard(() -> {
      UUID id = new Resolver(mirrors.context()).pool(pool).row().id();
      return mirrors
          .context()
          .read(tx -> {
            Map<String, String> sources = new HashMap<>();
            Set<String> media = new HashSet<>();
            Set<String> direct = new HashSet<>();
            int replicas = 0;
            List<DiskRow> disks = tx.disksOfPool(id);
            for (DiskRow disk : disks) {
              String address = pool + "/" + disk.name();
              MirrorRow mirror = MirrorRow.ROWS.in(tx, id).get(disk.id()).orElse(null);
              if (mirror != null && mirror.direct()) {
                direct.add(address);
              }
              if (mirror == null) {
                replicas += ReplicaRow.of(tx, disk).isPresent() ? 1 : 0;
              } else if (mirror.medium()) {
                media.add(address);
              } else {
                sources.put(address, Objects.requireNonNullElse(mirror.source(), ""));
              }
            }
            return new Mirrors.Contents(disks.size(), replicas, sources, media, direct);
          });
    });
  }

  @Override
  public void storeHostSettings(String vm, String text) {
    Problems.guard(() -> {
      for (ResolvedDisk mirror : mirrors.of(vm).values()) {
        if (!text.equals(mirrors.row(mirror).settings())) {
          DiskRow disk = mirror.disk();
          // A pull may be changing the other fields.
          mirrors
              .context()
              .write(tx ->
                  MirrorRow.ROWS
                      .in(tx, disk.pool())
                      .get(disk.id())
                      .ifPresent(
                          row -> MirrorRow.ROWS.in(tx, disk.pool()).put(row.withSettings(text))));
        }
      }
      return true;
    });
  }

  @Override
  public Optional<Mirrors.Domain> domain(String address) {
    return Problems.guard(() -> {
      try (VmSession session = VmConnector.hypervisor(address, address)) {
        RunningVm vm = session.vm();
        String manager = vm.backup().manager();
        VmIdentity identity = Objects.requireNonNull(vm.identity());
        String named = VmConnector.addressBeside(address, identity.name());
        // Two URIs may lead to one daemon.
        Optional<RegisteredVm> known =
            catalog().all().stream()
                .filter(each ->
                    each.id() == null
                        ? each.guestAddress().equals(named)
                        : identity.id().equals(each.id()))
                .findFirst();
        if (known.isEmpty()) {
          known = predecessor(vm, identity);
        }
        return Optional.of(
            new Mirrors.Domain(
                named,
                identity.id(),
                identity.name(),
                known.map(RegisteredVm::name).orElse(null),
                vm.stored() != null,
                vm.backup().firstDisk().isPresent(),
                mirrors.selection().usesPools(vm),
                manager,
                known
                    .filter(RegisteredVm::isMirrored)
                    .map(each -> formerUuids(each, identity))
                    .orElse(List.of())));
      } catch (VmGoneException _) {
        return Optional.empty();
      }
    });
  }

  /// The VM that an unregistered domain continues, because it has its images.
  private Optional<RegisteredVm> predecessor(RunningVm domain, VmIdentity identity)
      throws IOException {
    Optional<String> source = domain.backup().firstDisk();
    VmMembership membership = new VmMembership(mirrors.context());
    for (RegisteredVm vm : source.isEmpty() ? List.<RegisteredVm>of() : catalog().all()) {
      if (membership.firstMirror(vm).map(MirrorRow::source).equals(source) && isAt(vm, identity)) {
        return Optional.of(vm);
      }
    }
    return Optional.empty();
  }

  private boolean isAt(RegisteredVm vm, VmIdentity identity) throws IOException {
    try (VmSession session = mirrors.connector().hypervisor(vm)) {
      return identity.equals(session.vm().identity());
    } catch (VmGoneException _) {
      return false;
    }
  }

  private List<String> formerUuids(RegisteredVm vm, VmIdentity identity) {
    return new VmMembership(mirrors.context())
        .mirrors(vm).values().stream()
            .map(mirrors::row)
            .flatMap(row ->
                Stream.concat(Stream.of(row.domain()), Stream.ofNullable(row.formerDomain())))
            .filter(uuid -> !uuid.equals(identity.id()))
            .distinct()
            .toList();
  }

  @Override
  public Map<String, String> domains(String address) {
    return Problems.guard(() -> VmConnector.identities(address)).stream()
        .collect(
            Collectors.toMap(
                VmIdentity::id, each -> VmConnector.addressBeside(address, each.name())));
  }

  @Override
  public Mirrors.Plan enable(
      String address, @Nullable String successorOf, Mirrors.Settings settings, boolean dryRun) {
    Mirrors.Domain domain =
        domain(address)
            .orElseThrow(() ->
                new NotFoundException(
                    ProblemCode.VM_NOT_FOUND,
                    "there is no domain " + address,
                    "List the domains: virsh list --all"));
    if (!domain.persistent()) {
      throw new RefusedException(
          ProblemCode.VM_REFUSED,
          "domain '%s' is transient".formatted(domain.name()),
          "Make it persistent with virsh define.");
    }
    return Problems.guard(() -> {
      String name =
          domain.vm() != null
              ? domain.vm()
              : successorOf != null ? successorOf : freeName(domain, settings);
      RegisteredVm known = catalog().find(name).orElse(null);
      InPlaceDriver driver = InPlaceDriver.of(settings);
      boolean switched =
          known != null && known.isMirrored() && known.placement() != DiskPlacement.of(settings);
      if (known != null) {
        requireNoOwnDisks(known);
      }
      try (VmSession session = VmConnector.hypervisor(name, address);
          PoolLocks.Held _ =
              dryRun || known == null || !known.isMirrored()
                  ? PoolLocks.nothing()
                  : mirrors.release().lock(known)) {
        List<Mirrors.Disk> planned =
            mirrors.plan(
                session, settings, mirrors.selection().select(session, settings, _ -> true));
        if (!dryRun) {
          if (known != null && (!settings.bitmaps() || switched)) {
            MirrorRelease.cleanDomain(mirrors.context(), mirrors.connector(), known);
          }
          catalog().publisher().setMirrors(name, domain.address(), domain.uuid(), settings);
          List<VmBackup.Source> sources = new ArrayList<>(session.vm().backup().sources());
          Mirrors.Settings before = known == null ? null : known.mirrors();
          // A disk that stays excluded may have taken the device of one that has gone.
          sources.removeIf(
              each -> before != null && before.excludes(each) && settings.excludes(each));
          mirrors.recordDetached(session, sources);
          Map<VmBackup.Source, ResolvedDisk> mirrored = mirrors.match(name, sources);
          for (VmBackup.Source source : sources) {
            ResolvedDisk mirror = mirrored.get(source);
            if (mirror != null && settings.excludes(source)) {
              protection.release(name, mirror);
            }
          }
          driver.create(mirrors, session, planned, switched);
          if (known == null) {
            mirrors.recordFormerAsDetached(name, sources);
          }
          protection.resume(name);
        }
        VmBackup backup = session.vm().backup();
        List<String> unsaved =
            new ArrayList<>(
                MirrorSources.unsaved(session, settings, Set.of(VmBackup.Kind.values())));
        unsaved.addAll(backup.otherDependencies());
        return new Mirrors.Plan(
            name,
            planned,
            dryRun ? driver.space(mirrors, session, planned, known) : null,
            unsaved,
            !backup.yieldsToStart()
                && planned.stream().anyMatch(disk -> !Placeholder.is(disk.device())));
      }
    });
  }

  @Override
  public long estimateData(String address, List<String> devices) {
    return Problems.guard(() -> {
      try (VmSession session = VmConnector.hypervisor(address, address)) {
        return MirrorSources.estimateData(session, devices, new ArrayList<>());
      }
    });
  }

  /// An outdated definition may name other images than the VM's disks.
  private void requireNoOwnDisks(RegisteredVm vm) throws IOException {
    catalog().requirePools(vm.name());
    if (!vm.isMirrored()
        && catalog().pools(vm.name()).stream()
            .anyMatch(pool -> new Resolver(mirrors.context()).pool(pool).virtual())) {
      throw new RefusedException(
          ProblemCode.VM_REFUSED,
          "VM '%s' has a disk in a pool, so its disks cannot be mirrored".formatted(vm.name()),
          "Omit --leave-disks and --direct.");
    }
  }

  /// A VM that was removed, or is registered in another home, keeps its name unless this domain
  /// continues its mirrors. Its schedule would otherwise be mistaken for the domain's.
  private String freeName(Mirrors.Domain domain, Mirrors.Settings settings) throws IOException {
    Set<UUID> continued = formerMirrors(domain, settings);
    Set<String> taken = new HashSet<>();
    catalog().all().forEach(vm -> taken.add(vm.name()));
    for (RegisteredVm vm : catalog().listed()) {
      if (!taken.contains(vm.name()) && hasNone(vm.recordedDisks(), continued)) {
        taken.add(vm.name());
      }
    }
    for (RemovedVms.Removed vm : new RemovedVms(mirrors.context()).all()) {
      if (hasNone(vm.disks(), continued)) {
        taken.add(vm.name());
      }
    }
    return FreeNames.derive(domain.name(), taken);
  }

  private static boolean hasNone(List<RecordedDisk> disks, Set<UUID> ids) {
    return disks.stream().map(RecordedDisk::id).filter(Objects::nonNull).noneMatch(ids::contains);
  }

  /// The mirrors that [MirrorDisks#plan] will use again for an unregistered domain.
  private Set<UUID> formerMirrors(Mirrors.Domain domain, Mirrors.Settings settings)
      throws IOException {
    Context context = mirrors.context();
    UUID pool = mirrors.poolOf(settings).map(poolDir -> poolDir.row().id()).orElse(null);
    if (pool == null) {
      return Set.of();
    }
    try (VmSession session = VmConnector.hypervisor(domain.name(), domain.address())) {
      List<String> devices =
          session.vm().backup().sources().stream()
              .filter(source -> !settings.excludes(source))
              .map(VmBackup.Source::device)
              .collect(Collectors.toCollection(() -> new ArrayList<>(List.of(VmBackup.NO_DISK))));
      return context.read(tx -> tx.disksOfPool(pool)).stream()
          .flatMap(disk -> MirrorRow.of(context, disk).stream())
          .filter(row -> row.domain().equals(domain.uuid()) && devices.contains(row.device()))
          .map(MirrorRow::disk)
          .collect(Collectors.toSet());
    }
  }

  @Override
  public List<VmBackup.Source> sources(String address) {
    return Problems.guard(() -> {
      try (VmSession session = VmConnector.hypervisor(address, address)) {
        return session.vm().backup().sources();
      } catch (VmGoneException _) {
        return List.of();
      }
    });
  }

  @Override
  public void cleanUp(String name) {
    Problems.guard(() -> {
      RegisteredVm vm = catalog().require(name);
      Mirrors.Settings settings = Objects.requireNonNull(vm.mirrors());
      try (PoolLocks.Held _ = mirrors.release().lock(vm)) {
        MirrorRelease.cleanDomain(mirrors.context(), mirrors.connector(), vm);
        catalog()
            .publisher()
            .setMirrors(
                name, vm.address(), Objects.requireNonNull(vm.id()), settings.withoutBitmaps());
        mirrors.release().discardPartial(vm);
      }
      return true;
    });
  }
}
