// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.admin.doctor;

import io.varve.engine.DiskAddress;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.access.machine.RecordedDisk;
import io.varve.engine.internal.access.machine.RegisteredVm;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.access.machine.VmSession;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.Exposure;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.Ownership;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.PoolLocks;
import io.varve.engine.internal.store.pool.SetAside;
import io.varve.engine.internal.store.state.StateFolder;
import io.varve.engine.internal.store.tree.OwnFiles;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.model.DoctorReport.Kind;
import io.varve.engine.vm.VmDisk;
import io.varve.engine.vm.VmException;
import io.varve.image.WrongFormatException;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.words.ShellWord;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.InvalidPathException;
import java.nio.file.LinkOption;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Finds guest data that every local user can read, and makes it private unless a registered VM may
/// depend on that permission.
final class ExposureDoctor {
  private static final String PROBLEM = "it holds guest data and is open to every local user";
  private static final List<String> FOLDERS =
      List.of(
          PoolDirectory.CHECKSUMS,
          PoolDirectory.RECEIVING,
          PoolDirectory.RESTORING,
          StateFolder.NAME,
          SetAside.FOLDER);

  private final Context context;
  private final Resolver resolver;
  private final VmConnector connector;
  private final PoolDirectory poolDir;
  private final Findings found;

  /// The disks that registered VMs write to.
  private final Set<UUID> written = new HashSet<>();

  /// The disks whose active layer does not show who reads them, each with the reason.
  private final Map<UUID, String> uncertain = new HashMap<>();

  ExposureDoctor(
      Context context,
      Resolver resolver,
      VmConnector connector,
      PoolDirectory poolDir,
      Findings found) {
    this.context = context;
    this.resolver = resolver;
    this.connector = connector;
    this.poolDir = poolDir;
    this.found = found;
  }

  void run(boolean fix) throws IOException {
    if (exposed().isEmpty()) {
      return;
    }
    // A VM that hangs must not keep the pool locked.
    for (RegisteredVm vm : connector.catalog().all()) {
      inspect(vm);
    }
    for (RegisteredVm vm : connector.catalog().listed()) {
      if (vm.address().isEmpty()) {
        unknown(vm, "VM '%s' is registered in another home; try again from there.");
      }
    }
    PoolLocks locks = context.locks();
    try (PoolLocks.Held _ = fix ? locks.wholePool(poolDir) : locks.wholePoolToLook(poolDir)) {
      List<LayerRow> layers = layers();
      Exposure exposure = new Exposure(poolDir, layers);
      Map<Path, String> needed = new HashMap<>();
      uncertain.forEach((disk, reason) ->
          Exposure.readBy(Set.of(disk), layers)
              .forEach(layer -> needed.put(poolDir.file(layer), reason)));
      for (LayerRow layer : Exposure.readBy(written, layers)) {
        if (Files.exists(poolDir.file(layer)) && exposure.hasUnknownWriter(poolDir.file(layer))) {
          needed.put(
              poolDir.file(layer),
              "It backs a layer that users other than its owner may write to, and their VM may need"
                  + " it.");
        }
      }
      for (Path file : exposed()) {
        Ownership closed = needed.containsKey(file) ? null : exposure.closed(file);
        if (closed != null) {
          found.mend(
              Kind.EXPOSED, file, PROBLEM, "make it private", () -> Exposure.apply(closed, file));
        } else {
          found.report(
              Kind.EXPOSED,
              file,
              PROBLEM,
              needed.getOrDefault(file, "Several users need it.")
                  + " Make sure that QEMU and Varve can open it as its owner or group, then run:"
                  + " chmod o= "
                  + ShellWord.of(file));
        }
      }
    }
  }

  private List<LayerRow> layers() {
    return context.read(tx -> tx.layersOfPool(poolDir.row().id()));
  }

  private List<Path> exposed() throws IOException {
    List<Path> files = new ArrayList<>();
    for (LayerRow layer : layers()) {
      collect(poolDir.file(layer), files);
    }
    if (poolDir.virtual()) {
      for (String folder : FOLDERS) {
        collect(poolDir.root().resolve(folder), files);
      }
    }
    return files;
  }

  private static void collect(Path path, List<Path> files) throws IOException {
    if (Exposure.isExposed(path)) {
      files.add(path);
    } else if (Files.isDirectory(path, LinkOption.NOFOLLOW_LINKS)) {
      try {
        if (Exposure.isReachable(path)) {
          for (Path entry : LayerFiles.list(path)) {
            collect(entry, files);
          }
        }
      } catch (NoSuchFileException _) {
        // Its operation has just ended.
      }
    }
  }

  private void inspect(RegisteredVm vm) throws IOException {
    try (VmSession session = connector.hypervisor(vm.name())) {
      Set<VmDisk> devices = new HashSet<>(session.vm().disks());
      session.vm().references().forEach(reference -> devices.add(reference.disk()));
      for (VmDisk device : devices) {
        inspect(device);
      }
    } catch (VmException _) {
      unknown(vm, "VM '%s' may need this access and cannot be reached; try again while it runs.");
    }
  }

  /// The device may be an overlay outside the pool on one of its layers.
  private void inspect(VmDisk device) throws IOException {
    OwnFiles own = new OwnFiles(context);
    Set<Path> seen = new HashSet<>();
    for (Path file = device.file();
        file != null && Files.exists(file) && seen.add(file.toRealPath());
        file = backingFile(file)) {
      LayerRow layer = own.layer(file);
      if (layer != null) {
        if (seen.size() == 1 && device.writable()) {
          written.add(layer.disk());
        } else {
          uncertain.put(layer.disk(), "A VM only reads it, possibly as another user.");
        }
        return;
      }
    }
  }

  private @Nullable Path backingFile(Path file) {
    try (Qcow2Layer image = LayerFiles.openToInspect(file)) {
      return image.backing().map(backing -> file.resolveSibling(backing.name())).orElse(null);
    } catch (WrongFormatException _) {
      return null;
    } catch (IOException | InvalidPathException _) {
      String reason = "It may back a VM's image that Varve cannot inspect.";
      layers().forEach(layer -> uncertain.putIfAbsent(layer.disk(), reason));
      return null;
    }
  }

  private void unknown(RegisteredVm vm, String reason) {
    for (RecordedDisk disk : vm.recordedDisks()) {
      Optional.ofNullable(disk.id())
          .or(() -> resolver.idOf(DiskAddress.parse(disk.address()).diskOnly().toString()))
          .ifPresent(id -> uncertain.put(id, reason.formatted(vm.name())));
    }
  }
}
