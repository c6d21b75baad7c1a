// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.access.guard;

import io.varve.engine.BusyException;
import io.varve.engine.ProblemCode;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.internal.access.drift.Drift;
import io.varve.engine.internal.access.machine.RegisteredVm;
import io.varve.engine.internal.access.machine.VmSession;
import io.varve.engine.internal.store.pool.BackingName;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.row.RowType;
import io.varve.engine.internal.store.tree.OwnFiles;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.vm.VmDescription.Survey;
import io.varve.engine.vm.VmDisk;
import io.varve.engine.vm.VmStorage;
import io.varve.image.ExtentKind;
import io.varve.image.GuestOffset;
import io.varve.image.Layer;
import io.varve.image.LayerExtent;
import io.varve.image.chain.Chain;
import io.varve.image.chain.ChainExtent;
import io.varve.image.qcow2.Qcow2Layer;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;

/// Finds a file with a VM's newest writes that an older definition has cut off from the VM.
public record StrandedFiles(Context context) {
  private static final int PIECE = 1 << 20;

  /// The last foreign file that upkeep saw in place of a disk. It lapses with that active layer.
  private record Diversion(UUID disk, UUID layer, String file, boolean overlay) {}

  private static final RowType<Diversion> ROWS =
      RowType.<Diversion>of(
              "diversion",
              Diversion::disk,
              (row, out) -> out.id(row.disk).id(row.layer).text(row.file).flag(row.overlay),
              in -> new Diversion(in.id(), in.id(), in.text(), in.flag()))
          .ownedBy(Diversion::disk);

  /// The files in each folder of layers that are no layers.
  private record Strays(Map<Path, List<Path>> byFolder) {}

  public static void remember(Context context, Drift drift) {
    DiskRow disk = drift.disk().disk();
    context.write(tx ->
        ROWS.in(tx, disk.pool())
            .put(
                new Diversion(
                    disk.id(),
                    disk.activeLayer(),
                    drift.device().file().toString(),
                    drift.kind() == Drift.Kind.OVERLAY)));
  }

  /// The user has chosen the disk over that file.
  public static void forget(Context context, DiskRow disk) {
    context.write(tx -> ROWS.in(tx, disk.pool()).delete(disk.id()));
  }

  public void requireNone(VmSession session, RegisteredVm vm, List<VmDisk> devices)
      throws IOException {
    Optional<BusyException> refusal = find(session, vm, devices);
    if (refusal.isPresent()) {
      throw refusal.get();
    }
  }

  public Optional<BusyException> find(VmSession session, RegisteredVm vm, List<VmDisk> devices)
      throws IOException {
    VmStorage storage = session.vm().storage();
    if (storage == null || !vm.hasDefinition()) {
      return Optional.empty();
    }
    List<Path> recorded =
        storage.snapshots().reversed().stream()
            .sorted(Comparator.comparing(each -> !each.current()))
            .flatMap(record -> record.disks().stream())
            .flatMap(disk -> disk.overlays().reversed().stream())
            .toList();
    for (Map.Entry<Path, VmDisk> each : candidates(vm, devices, recorded).entrySet()) {
      if (!storage.filesOfOtherVms().containsKey(each.getKey())) {
        return Optional.of(refusal(vm, each.getValue(), each.getKey()));
      }
    }
    return Optional.empty();
  }

  /// False if [#find] would find nothing. It does not ask the hypervisor.
  public boolean mayExist(RegisteredVm vm, Survey seen) throws IOException {
    return seen.mayHaveSnapshots()
        || !candidates(vm, seen.description().disks(), List.of()).isEmpty();
  }

  /// @param recorded the overlays of the hypervisor's snapshots
  private Map<Path, VmDisk> candidates(RegisteredVm vm, List<VmDisk> devices, List<Path> recorded)
      throws IOException {
    Map<Path, VmDisk> found = new LinkedHashMap<>();
    List<Drift> drifts = vm.drifts(context).ofFiles(devices);
    for (VmDisk device : devices) {
      Drift drift =
          drifts.stream().filter(each -> each.device().equals(device)).findFirst().orElse(null);
      ResolvedDisk disk = drift == null ? new OwnFiles(context).disk(device.file()) : drift.disk();
      // The other overlays of a VM that is on one are branches.
      if (disk != null
          && disk.poolDir().virtual()
          && device.writable()
          && (drift == null || drift.kind() != Drift.Kind.OVERLAY)) {
        stranded(disk, device, recorded).forEach(file -> found.putIfAbsent(file, device));
      }
    }
    return found;
  }

  private static BusyException refusal(RegisteredVm vm, VmDisk device, Path file) {
    return new BusyException(
        ProblemCode.CONFLICT,
        "%s no longer uses %s, which may have its newest data".formatted(device.device(), file),
        ("To keep that data, shut the VM down, make the file the source of %s with virsh edit, and"
             + " run 'varve vm take-in %s'. An overlay is inconsistent if the guest has run without"
             + " it. To give the data up, move the file to another directory outside the pool.")
            .formatted(device.device(), vm.name()));
  }

  private List<Path> stranded(ResolvedDisk disk, VmDisk device, List<Path> recorded)
      throws IOException {
    DiskRow row = disk.disk();
    Path active = disk.poolDir().file(PoolDirectory.fileName(row.activeLayer()));
    Optional<Diversion> seen =
        context
            .read(tx -> ROWS.in(tx, row.pool()).get(row.id()))
            .filter(each -> each.layer.equals(row.activeLayer()));
    Set<Path> candidates = new LinkedHashSet<>(recorded);
    seen.ifPresent(each -> candidates.add(Path.of(each.file)));
    candidates.addAll(strays(disk.poolDir()));
    List<Path> stranded = new ArrayList<>();
    for (Path file : Files.exists(active) ? candidates : Set.<Path>of()) {
      List<Path> chain = BackingName.chain(file);
      int depth = chain.indexOf(active.toRealPath());
      boolean copy =
          seen.filter(each -> !each.overlay && Path.of(each.file).equals(file)).isPresent();
      if ((copy ? !chain.isEmpty() : depth > 0)
          && !BackingName.chain(device.file()).contains(chain.getFirst())
          && (copy || isUncommitted(chain.subList(0, depth), active))) {
        stranded.add(file);
      }
    }
    return stranded;
  }

  private List<Path> strays(PoolDirectory poolDir) throws IOException {
    Map<Path, List<Path>> cached =
        context.cache().get(Strays.class, () -> new Strays(new ConcurrentHashMap<>())).byFolder;
    List<Path> strays = cached.get(poolDir.folder());
    if (strays == null) {
      strays =
          LayerFiles.list(poolDir.folder()).stream()
              .filter(file -> PoolDirectory.layerOf(file).isEmpty())
              .toList();
      cached.put(poolDir.folder(), strays);
    }
    return strays;
  }

  /// Backup scripts leave committed overlays behind. The layer then maps all their data, and has
  /// the same bytes unless it was written later.
  private static boolean isUncommitted(List<Path> overlays, Path active) throws IOException {
    List<Layer> layers = new ArrayList<>();
    try (Qcow2Layer base = LayerFiles.openToInspect(active)) {
      boolean newer = false;
      for (Path file : overlays) {
        layers.add(LayerFiles.openToInspect(file));
        newer |= Files.getLastModifiedTime(file).compareTo(Files.getLastModifiedTime(active)) > 0;
      }
      Chain above = Chain.of(layers);
      Chain below = Chain.of(List.of(base));
      ByteBuffer one = ByteBuffer.allocate(PIECE);
      ByteBuffer other = ByteBuffer.allocate(PIECE);
      for (long at = 0, length; at < above.size(); at += length) {
        GuestOffset offset = GuestOffset.of(at);
        ChainExtent extent = above.where(offset, above.size() - at);
        length = extent.length();
        if (!extent.readsAsZero()) {
          LayerExtent own = at < base.size() ? base.lookup(offset, Math.min(length, PIECE)) : null;
          if (own == null || own.kind() == ExtentKind.NONE) {
            return true;
          }
          length = own.length();
          if (newer) {
            above.read(offset, one.clear().limit((int) length));
            below.read(offset, other.clear().limit((int) length));
            if (!one.flip().equals(other.flip())) {
              return true;
            }
          }
        }
      }
      return false;
    } finally {
      for (Layer layer : layers) {
        layer.close();
      }
    }
  }
}
