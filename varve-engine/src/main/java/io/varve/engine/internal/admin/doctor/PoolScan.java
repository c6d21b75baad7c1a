// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.admin.doctor;

import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.PoolRow;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.RenameMarkers;
import io.varve.engine.internal.store.tree.FileFacts;
import io.varve.engine.model.RescanReport.Finding;
import io.varve.image.BackingReference;
import io.varve.image.WrongFormatException;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.qcow2.format.VarveIdentity;
import io.varve.image.words.ShellWord;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;

/// Reads the headers of all files of a pool. Changes nothing.
public final class PoolScan {
  private final PoolDirectory poolDir;
  private final Map<UUID, FoundLayer> layers = new LinkedHashMap<>();
  private final Set<UUID> missing = new HashSet<>();
  private final List<Finding> findings = new ArrayList<>();

  private final Map<UUID, String> newNames;

  private PoolScan(PoolDirectory poolDir) throws IOException {
    this.poolDir = poolDir;
    this.newNames = RenameMarkers.all(poolDir);
  }

  /// @param known the registered images of an external pool, which may be in any directory
  static PoolScan of(PoolDirectory poolDir, List<Path> known) throws IOException {
    PoolScan scan = new PoolScan(poolDir);
    Set<Path> files = new LinkedHashSet<>(scan.files());
    known.stream().filter(Files::exists).forEach(files::add);
    for (Path file : files) {
      if (poolDir.virtual()) {
        scan.readLayer(file);
      } else if (known.contains(file) || !scan.isUnfinished(file)) {
        scan.readExternal(file);
      }
    }
    return scan;
  }

  Map<UUID, FoundLayer> layers() {
    return layers;
  }

  /// Adds a layer that only the metadata describes.
  void addMissing(FoundLayer layer) {
    layers.put(layer.id(), layer);
    missing.add(layer.id());
  }

  boolean hasFile(UUID layer) {
    return layers.containsKey(layer) && !missing.contains(layer);
  }

  /// The name of the layer's disk, including any pending rename.
  String diskName(FoundLayer layer) {
    return newNames.getOrDefault(layer.disk(), layer.identity().diskName());
  }

  String pool() {
    return poolDir.row().name();
  }

  List<Finding> findings() {
    return findings;
  }

  private List<Path> files() throws IOException {
    if (!Files.isDirectory(poolDir.folder())) {
      return Files.exists(poolDir.folder()) ? List.of(poolDir.folder()) : List.of();
    }
    return LayerFiles.list(poolDir.folder());
  }

  private void readLayer(Path file) {
    String name = String.valueOf(file.getFileName());
    if (name.endsWith(PoolDirectory.UNFINISHED)) {
      found(file, "it is incomplete: its creation was interrupted", "Delete it.");
    } else if (!name.endsWith(PoolDirectory.SUFFIX)) {
      found(file, "it is not a layer", "Move it out of the pool.");
    } else {
      read(file, name, false);
    }
  }

  /// A command in another home may still be writing the file, and will rename it when done.
  private boolean isUnfinished(Path file) {
    boolean unfinished = file.toString().endsWith(PoolDirectory.SUFFIX + PoolDirectory.UNFINISHED);
    if (unfinished) {
      found(
          file,
          "it is incomplete: a command is creating it or was interrupted",
          "Wait for that command. If none is running, delete the file.");
    }
    return unfinished;
  }

  private void readExternal(Path file) {
    if (!Files.isDirectory(file)) {
      read(file, file.toString(), true);
    }
  }

  private void read(Path file, String storedName, boolean external) {
    try (Qcow2Layer layer = LayerFiles.openToInspect(file)) {
      Optional<VarveIdentity> own = layer.identity();
      if (own.isEmpty()) {
        found(
            file,
            "it has no Varve identity; another program created it",
            external ? registering(file) : "Move it out of the pool, and import it from there.");
        return;
      }
      FoundLayer found =
          new FoundLayer(
              file,
              storedName,
              own.get(),
              layer.size(),
              !FileFacts.holdsAnything(layer),
              layer.snapshots().list());
      if (isPlausible(found, layer.backing(), external)) {
        layers.put(found.id(), found);
      }
    } catch (WrongFormatException e) {
      if (!external) {
        found(file, "it is not a qcow2 image: " + e.getMessage(), "Move it out of the pool.");
      }
    } catch (IOException e) {
      found(
          file, "it cannot be read: " + e.getMessage(), "Repair or restore it, then rescan again.");
    }
  }

  private boolean isPlausible(
      FoundLayer found, Optional<BackingReference> backing, boolean external) {
    FoundLayer twin = layers.get(found.id());
    if (twin != null) {
      found(found.file(), "it is a copy of " + twin.file(), "Move it away, or import it.");
      return false;
    }
    if (external) {
      return true;
    }
    if (!found.spelled().equals(PoolDirectory.fileName(found.id()))) {
      found(
          found.file(),
          "its file name does not match its layer id " + found.id(),
          "Rename it to " + PoolDirectory.fileName(found.id()) + ", then rescan again.");
      return false;
    }
    UUID parent = found.parent();
    String expected = parent == null ? null : PoolDirectory.fileName(parent);
    String named = backing.map(BackingReference::name).orElse(null);
    if (!Objects.equals(expected, named)) {
      found(
          found.file(),
          "its header names the backing file " + named + ", but its identity names " + expected,
          "Another program rebased it. Import it to use its data.");
      return false;
    }
    return true;
  }

  /// Omits images that are copies of a disk in another pool.
  PoolScan withoutCopies(CatalogTx tx) {
    for (FoundLayer layer : List.copyOf(layers.values())) {
      DiskRow twin = tx.disk(layer.disk()).orElse(null);
      if (twin != null && !twin.pool().equals(poolDir.row().id())) {
        layers.remove(layer.id());
        String pool = tx.pool(twin.pool()).map(PoolRow::name).orElse("?");
        found(
            layer.file(),
            "it is a copy of disk " + pool + "/" + twin.name(),
            registering(layer.file()));
      }
    }
    return this;
  }

  private String registering(Path file) {
    return "To use it as a disk: varve disk register "
        + pool()
        + "/NAME "
        + ShellWord.of(file)
        + ".";
  }

  void found(Path file, String problem, String cure) {
    findings.add(new Finding(file, problem, cure));
  }
}
