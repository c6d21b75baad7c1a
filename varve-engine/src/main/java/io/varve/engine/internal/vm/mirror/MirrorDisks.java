// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.mirror;

import io.varve.engine.BusyException;
import io.varve.engine.DiskAddress;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.internal.access.job.OperationRunner;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.access.machine.VmMembership;
import io.varve.engine.internal.access.machine.VmSession;
import io.varve.engine.internal.access.open.Sources;
import io.varve.engine.internal.disk.core.DisksImpl;
import io.varve.engine.internal.disk.snapshot.storage.RevertDisk;
import io.varve.engine.internal.disk.snapshot.storage.TakeSnapshot;
import io.varve.engine.internal.store.lifecycle.MirrorRow;
import io.varve.engine.internal.store.lifecycle.ReplicationRow;
import io.varve.engine.internal.store.metadata.ClusterRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.FreeSpaceGuard;
import io.varve.engine.internal.store.pool.Ownership;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.ReadRate;
import io.varve.engine.internal.store.row.RowTable;
import io.varve.engine.internal.store.tree.DiskChanges;
import io.varve.engine.internal.store.tree.FreeNames;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.text.Names;
import io.varve.engine.view.Mirrors;
import io.varve.engine.vm.VmBackup;
import io.varve.image.op.Progress;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.function.BiPredicate;
import java.util.function.UnaryOperator;
import java.util.stream.Stream;

/// Creates and updates the mirrors of VMs.
public record MirrorDisks(
    Context context,
    VmConnector connector,
    OperationRunner operations,
    Sources sources,
    DisksImpl disks,
    TakeSnapshot takeSnapshot,
    RevertDisk revert) {
  public MirrorDisks {
    operations = operations.includingMirrors();
    // The page cache belongs to the guests.
    sources = sources.withDirectIo(true);
  }

  MirrorSources selection() {
    return new MirrorSources(context, connector);
  }

  public MirrorRelease release() {
    return new MirrorRelease(context, connector, operations, revert);
  }

  MirrorSpace space(String vm, PoolDirectory poolDir) throws IOException {
    return MirrorSpace.of(context, connector.catalog(), vm, poolDir);
  }

  MirrorRow row(ResolvedDisk mirror) {
    return MirrorRow.of(context, mirror.disk()).orElseThrow();
  }

  boolean hasSnapshot(ResolvedDisk mirror) {
    return !context.read(tx -> tx.snapshots(mirror.disk().id())).isEmpty();
  }

  /// By device.
  Map<String, ResolvedDisk> of(String vm) throws IOException {
    return connector.catalog().find(vm).map(new VmMembership(context)::mirrors).orElse(Map.of());
  }

  /// The present and the former ones.
  List<ResolvedDisk> all(String vm) throws IOException {
    return Stream.concat(of(vm).values().stream(), former(vm).stream()).toList();
  }

  /// Chooses the mirror of each source. One that the disk or its device had earlier is used again.
  List<Mirrors.Disk> plan(
      VmSession session, Mirrors.Settings settings, List<VmBackup.Source> selected)
      throws IOException {
    List<ResolvedDisk> known = new ArrayList<>(of(session.name()).values());
    PoolDirectory poolDir =
        known.isEmpty() ? poolOf(settings).orElse(null) : known.getFirst().poolDir();
    if (poolDir != null) {
      requireLocal(poolDir);
      String domain = Objects.requireNonNull(session.vm().identity()).id();
      known.addAll(new VmMembership(context).otherMirrors(poolDir, domain, known));
    }
    Map<VmBackup.Source, ResolvedDisk> matched = match(session.name(), selected, known);
    Set<String> taken = new HashSet<>();
    if (poolDir != null && matched.size() < selected.size()) {
      context
          .read(tx -> tx.disksOfPool(poolDir.row().id()))
          .forEach(disk -> taken.add(disk.name()));
    }
    String pool = poolDir == null ? settings.pool() : poolDir.row().name();
    List<Mirrors.Disk> planned = new ArrayList<>();
    for (VmBackup.Source source : selected) {
      ResolvedDisk mirror = matched.get(source);
      String name =
          planned.isEmpty() && !taken.contains(session.name())
              ? session.name()
              : Names.withSuffix(session.name(), "-" + source.device());
      String address =
          mirror != null ? mirror.address() : pool + "/" + FreeNames.derive(name, taken);
      planned.add(
          new Mirrors.Disk(
              source.device(),
              source.description(),
              source.kind(),
              address,
              source.equals(Placeholder.SOURCE) ? 0 : session.vm().backup().size(source.device()),
              source.supportsBitmap()));
    }
    return planned;
  }

  /// See [InPlaceDriver#pool].
  Optional<PoolDirectory> poolOf(Mirrors.Settings settings) {
    return InPlaceDriver.of(settings).pool(context, settings.pool());
  }

  private void requireLocal(PoolDirectory poolDir) throws IOException {
    poolDir.requirePresent();
    if (!poolDir.virtual() || ClusterRow.isShared(context, poolDir)) {
      throw new RefusedException(
          ProblemCode.NOT_ALLOWED_HERE,
          "pool '%s' is external storage or shared in a cluster, so it cannot store mirrors"
              .formatted(poolDir.row().name()),
          "Use a local pool: varve pool create NAME DIR");
    }
  }

  /// Where the scratch files of a direct backup go if neither the images' file system nor the
  /// system drive can take them.
  VmBackup.Pool scratchOfDirect(Path folder) {
    return new VmBackup.Pool(
        folder, FreeSpaceGuard.in(context, folder).kept(), context.config().reserve(), false);
  }

  /// A disk may have got another device, or another file through an external snapshot. Only its own
  /// source continues the mirror of a detached disk, whose last snapshots another disk would
  /// displace.
  private Map<VmBackup.Source, ResolvedDisk> match(
      String vm, List<VmBackup.Source> sources, List<ResolvedDisk> mirrors) throws IOException {
    Set<UUID> detached = new VmMembership(context).detached(vm).keySet();
    BiPredicate<VmBackup.Source, MirrorRow> sameSource =
        (source, row) -> source.description().equals(row.source());
    BiPredicate<VmBackup.Source, MirrorRow> sameDevice =
        (source, row) ->
            source.device().equals(row.device())
                && (source.kind() == VmBackup.Kind.MEDIUM) == row.medium();
    List<ResolvedDisk> left = new ArrayList<>(mirrors);
    Map<VmBackup.Source, ResolvedDisk> matched = new HashMap<>();
    BiPredicate<VmBackup.Source, MirrorRow> replaces =
        sameDevice.and((_, row) -> row.source() == null || !detached.contains(row.disk()));
    for (var fits : List.of(sameSource.and(sameDevice), sameSource, replaces)) {
      for (VmBackup.Source source : sources) {
        left.stream()
            .filter(mirror -> !matched.containsKey(source) && fits.test(source, row(mirror)))
            .findFirst()
            .ifPresent(mirror -> {
              matched.put(source, mirror);
              left.remove(mirror);
            });
      }
    }
    return matched;
  }

  /// The present or former mirror of each source that has one.
  Map<VmBackup.Source, ResolvedDisk> match(String vm, List<VmBackup.Source> sources)
      throws IOException {
    List<ResolvedDisk> known = new ArrayList<>(of(vm).values());
    known.addAll(former(vm));
    return match(vm, sources, known);
  }

  /// Remembers the mirrors that have none of these sources, except those of ejected media. Call it
  /// before [#create].
  void recordDetached(VmSession session, List<VmBackup.Source> present) throws IOException {
    Set<String> kept = new HashSet<>();
    match(session.name(), present).values().forEach(mirror -> kept.add(mirror.address()));
    List<ResolvedDisk> gone =
        of(session.name()).values().stream()
            .filter(mirror -> !kept.contains(mirror.address()) && !row(mirror).medium())
            .toList();
    new VmMembership(context).addDetached(session.name(), gone);
  }

  /// Only the home records which removals were accepted, so a new registration asks again. Call it
  /// after [#create].
  ///
  /// @param sources including the excluded ones
  void recordFormerAsDetached(String vm, List<VmBackup.Source> sources) throws IOException {
    List<ResolvedDisk> gone = new ArrayList<>(former(vm));
    gone.removeAll(match(vm, sources).values());
    gone.removeIf(mirror -> row(mirror).medium() || row(mirror).source() == null);
    new VmMembership(context).addDetached(vm, gone);
  }

  /// Creates the missing mirrors, and records the planned ones as the VM's disks.
  ///
  /// @param direct they are only records
  void create(VmSession session, List<Mirrors.Disk> planned, boolean direct) throws IOException {
    createMissing(session, planned, direct);
    connector
        .catalog()
        .recordDisks(session.name(), planned.stream().map(Mirrors.Disk::mirror).toList());
    former(session.name()).forEach(this::endUpdates);
  }

  /// The first half of [#create], which leaves the VM's record as it is.
  void createMissing(VmSession session, List<Mirrors.Disk> planned, boolean direct)
      throws IOException {
    String domain = Objects.requireNonNull(session.vm().identity()).id();
    Resolver resolver = new Resolver(context);
    // First, because the present mirrors link the others to a domain's former UUID.
    List<ResolvedDisk> earlier = new ArrayList<>(former(session.name()));
    earlier.addAll(of(session.name()).values());
    earlier.forEach(mirror -> update(mirror, row -> row.withDomain(domain)));
    for (Mirrors.Disk each : planned) {
      DiskAddress address = DiskAddress.parseDisk(each.mirror());
      if (resolver.idOf(each.mirror()).isEmpty()
          || MirrorRow.of(context, resolver.disk(address).disk()).isEmpty()) {
        createDisk(address, each.size());
      }
      DiskRow disk = resolver.disk(address).disk();
      Optional<MirrorRow> stored = MirrorRow.of(context, disk);
      MirrorRow row =
          stored
              .orElse(MirrorRow.empty(disk.id(), domain, each.device()))
              .withSource(each.device(), each.source(), each.kind() == VmBackup.Kind.MEDIUM);
      MirrorRow wanted = direct ? row.asDirect() : row;
      if (!stored.equals(Optional.of(wanted))) {
        context.write(tx -> MirrorRow.ROWS.in(tx, disk.pool()).put(wanted));
      }
    }
  }

  /// The caller makes it a mirror.
  public void createDisk(DiskAddress address, long size) throws IOException {
    Path file =
        disks
            .create(
                Objects.requireNonNull(address.pool()),
                address.disk(),
                DiskSpec.of(Math.max(VmBackup.BLOCK, size)))
            .file();
    // Clones and boot tests inherit the owner.
    Ownership.of(new Resolver(context).disk(address).poolDir().folder()).giveOwnerTo(file);
  }

  /// The replicas of a former mirror get no more snapshots, which is no failure.
  private void endUpdates(ResolvedDisk mirror) {
    UUID pool = mirror.disk().pool();
    for (ReplicationRow row : context.read(tx -> ReplicationRow.ofPool(tx, pool))) {
      if (row.disk().equals(mirror.disk().id()) && row.followed()) {
        context.write(tx -> ReplicationRow.ROWS.in(tx, pool).put(row.withFollowed(false)));
      }
    }
  }

  List<ResolvedDisk> former(String vm) throws IOException {
    return new VmMembership(context).formerMirrors(connector.catalog().require(vm));
  }

  void update(ResolvedDisk mirror, UnaryOperator<MirrorRow> change) {
    if (!change.apply(row(mirror)).equals(row(mirror))) {
      context.write(tx -> {
        RowTable<MirrorRow> rows = MirrorRow.ROWS.in(tx, mirror.disk().pool());
        rows.put(change.apply(rows.get(mirror.disk().id()).orElseThrow()));
      });
    }
  }

  /// Holds only the image lock while it copies, so the mirror's snapshots and clones stay usable.
  ///
  /// @return false if the mirror had these contents already
  boolean fill(ResolvedDisk mirror, VmBackup.Image image, Progress progress) throws IOException {
    boolean resized = resize(mirror, image.size());
    try (Sources.Opened opened = open(mirror)) {
      ReadRate rate = ReadRate.of(context, mirror.poolDir());
      boolean written = new MirrorCopy(image, opened.chain(), progress, rate::acquire).run();
      opened.chain().flush();
      return written || resized;
    }
  }

  /// Returns false if it had that size already.
  boolean resize(ResolvedDisk mirror, long size) {
    return size != mirror.disk().size()
        && operations.onDisk(
            DiskAddress.parseDisk(mirror.address()),
            found -> {
              disks.resize().resize(requireSame(mirror, found), size, true);
              return true;
            });
  }

  /// Makes the active layer read as zeros, and frees its data.
  public void clear(ResolvedDisk mirror) throws IOException {
    try (Sources.Opened opened = open(mirror)) {
      MirrorCopy.clear(opened.chain(), 0, opened.chain().size());
      opened.chain().flush();
    }
  }

  /// Frees the data of the mirrors whose first pull is incomplete.
  void emptyNew(String vm) throws IOException {
    for (ResolvedDisk mirror : of(vm).values()) {
      if (row(mirror).layer() == null
          && !hasSnapshot(mirror)
          && !DiskChanges.isUnchanged(context, mirror)) {
        clear(mirror);
      }
    }
  }

  private Sources.Opened open(ResolvedDisk mirror) {
    DiskAddress address = DiskAddress.parseDisk(mirror.address());
    return operations.openingToWrite(
        address,
        found -> sources.open(requireSame(mirror, found), address, true, UnaryOperator.identity()));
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
