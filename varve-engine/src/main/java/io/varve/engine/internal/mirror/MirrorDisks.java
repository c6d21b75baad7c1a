// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.mirror;

import io.varve.engine.BusyException;
import io.varve.engine.DiskAddress;
import io.varve.engine.Names;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.internal.disk.DisksImpl;
import io.varve.engine.internal.job.OperationRunner;
import io.varve.engine.internal.lifecycle.MirrorRow;
import io.varve.engine.internal.machine.VmConnector;
import io.varve.engine.internal.machine.VmMembership;
import io.varve.engine.internal.machine.VmSession;
import io.varve.engine.internal.metadata.ClusterRow;
import io.varve.engine.internal.open.Sources;
import io.varve.engine.internal.pool.Context;
import io.varve.engine.internal.pool.FreeSpaceGuard;
import io.varve.engine.internal.pool.Ownership;
import io.varve.engine.internal.pool.PoolDirectory;
import io.varve.engine.internal.row.RowTable;
import io.varve.engine.internal.snapshot.storage.RevertDisk;
import io.varve.engine.internal.snapshot.storage.TakeSnapshot;
import io.varve.engine.internal.tree.FreeNames;
import io.varve.engine.internal.tree.ResolvedDisk;
import io.varve.engine.internal.tree.Resolver;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.view.Mirrors;
import io.varve.engine.vm.VmBackup;
import io.varve.image.op.Progress;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.function.UnaryOperator;

/// Creates and updates the mirrors of VMs.
public record MirrorDisks(
    Context context,
    VmConnector connector,
    OperationRunner operations,
    Sources sources,
    DisksImpl disks,
    TakeSnapshot takeSnapshot,
    RevertDisk revert) {
  MirrorSources selection() {
    return new MirrorSources(context, connector);
  }

  public MirrorRelease release() {
    return new MirrorRelease(context, connector, operations, revert);
  }

  /// By device.
  Map<String, ResolvedDisk> of(String vm) throws IOException {
    return connector.catalog().find(vm).map(new VmMembership(context)::mirrors).orElse(Map.of());
  }

  /// Chooses the mirror of each source. One that the device had earlier is used again.
  List<Mirrors.Disk> plan(
      VmSession session, Mirrors.Settings settings, List<VmBackup.Source> selected)
      throws IOException {
    Map<String, ResolvedDisk> known = new LinkedHashMap<>(of(session.name()));
    PoolDirectory poolDir =
        known.isEmpty()
            ? new Resolver(context).pool(settings.pool())
            : known.values().iterator().next().poolDir();
    poolDir.requirePresent();
    if (!poolDir.virtual() || ClusterRow.isShared(context, poolDir)) {
      throw new RefusedException(
          ProblemCode.NOT_ALLOWED_HERE,
          "pool '%s' is external storage or shared in a cluster, so it cannot store mirrors"
              .formatted(poolDir.row().name()),
          "Use a local pool: varve pool create NAME DIR");
    }
    String domain = Objects.requireNonNull(session.vm().identity()).id();
    Set<String> taken = new HashSet<>();
    if (!selected.stream().map(VmBackup.Source::device).allMatch(known::containsKey)) {
      for (DiskRow disk : context.read(tx -> tx.disksOfPool(poolDir.row().id()))) {
        taken.add(disk.name());
        MirrorRow.of(context, disk)
            .filter(row -> row.domain().equals(domain))
            .ifPresent(row -> known.putIfAbsent(row.device(), new ResolvedDisk(poolDir, disk)));
      }
    }
    List<Mirrors.Disk> planned = new ArrayList<>();
    for (VmBackup.Source source : selected) {
      ResolvedDisk mirror = known.get(source.device());
      String name =
          planned.isEmpty() && !taken.contains(session.name())
              ? session.name()
              : Names.withSuffix(session.name(), "-" + source.device());
      String address =
          mirror != null
              ? mirror.address()
              : poolDir.row().name() + "/" + FreeNames.derive(name, taken);
      planned.add(
          new Mirrors.Disk(
              source.device(),
              source.description(),
              address,
              session.vm().backup().size(source.device()),
              source.supportsBitmap()));
    }
    return planned;
  }

  /// Remembers the mirrors that have none of these sources. Call it before [#create].
  void recordDetached(VmSession session, List<VmBackup.Source> present) throws IOException {
    Map<String, ResolvedDisk> gone = new LinkedHashMap<>(of(session.name()));
    present.forEach(source -> gone.remove(source.device()));
    new VmMembership(context).addDetached(session.name(), List.copyOf(gone.values()));
  }

  /// Creates the missing mirrors, and records the planned ones as the VM's disks.
  void create(VmSession session, List<Mirrors.Disk> planned) throws IOException {
    String domain = Objects.requireNonNull(session.vm().identity()).id();
    Resolver resolver = new Resolver(context);
    for (Mirrors.Disk each : planned) {
      DiskAddress address = DiskAddress.parseDisk(each.mirror());
      if (resolver.idOf(each.mirror()).isEmpty()
          || MirrorRow.of(context, resolver.disk(address).disk()).isEmpty()) {
        Path file =
            disks
                .create(
                    Objects.requireNonNull(address.pool()),
                    address.disk(),
                    DiskSpec.of(Math.max(VmBackup.BLOCK, each.size())))
                .file();
        // Clones and boot tests inherit the owner.
        Ownership.of(resolver.disk(address).poolDir().folder()).giveOwnerTo(file);
      }
      DiskRow disk = resolver.disk(address).disk();
      if (MirrorRow.of(context, disk).filter(row -> row.domain().equals(domain)).isEmpty()) {
        context.write(tx ->
            MirrorRow.ROWS
                .in(tx, disk.pool())
                .put(new MirrorRow(disk.id(), domain, each.device(), null, null)));
      }
    }
    connector
        .catalog()
        .recordDisks(session.name(), planned.stream().map(Mirrors.Disk::mirror).toList());
  }

  void update(ResolvedDisk mirror, UnaryOperator<MirrorRow> change) {
    context.write(tx -> {
      RowTable<MirrorRow> rows = MirrorRow.ROWS.in(tx, mirror.disk().pool());
      rows.put(change.apply(rows.get(mirror.disk().id()).orElseThrow()));
    });
  }

  /// Holds only the image lock while it copies, so the mirror's snapshots and clones stay usable.
  void fill(ResolvedDisk mirror, String device, VmBackup.Image image) throws IOException {
    DiskAddress address = DiskAddress.parseDisk(mirror.address());
    if (image.size() != mirror.disk().size()) {
      operations.onDisk(
          address,
          found -> {
            disks.resize().resize(found, image.size(), true);
            return true;
          });
    }
    try (Sources.Opened opened =
        operations.opening(
            address,
            found ->
                sources.open(
                    requireSame(mirror, found), address, true, UnaryOperator.identity()))) {
      Progress progress =
          FreeSpaceGuard.watched(
              context, mirror.poolDir().folder(), context.progress("pull " + device));
      new MirrorCopy(image, opened.chain(), progress).run();
      opened.chain().flush();
    }
  }

  static ResolvedDisk requireSame(ResolvedDisk mirror, ResolvedDisk found) {
    if (!found.disk().id().equals(mirror.disk().id())) {
      throw new BusyException(
          ProblemCode.CONFLICT,
          "mirror '%s' was renamed during its update".formatted(mirror.address()),
          "Try again.");
    }
    return found;
  }
}
