// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.pool;

import io.varve.engine.BusyException;
import io.varve.engine.ProblemCode;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.model.NodeRole;
import io.varve.image.ImageException;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.qcow2.Qcow2Options;
import io.varve.image.qcow2.format.HeaderArea;
import io.varve.image.qcow2.format.VarveIdentity;
import io.varve.image.storage.FileAccess;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import io.varve.image.storage.internal.ForwardingStorage;
import io.varve.image.words.ShellWord;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.InvalidPathException;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/// Finds the files in a pool that the metadata does not list, and their backing files, which must
/// not be deleted, merged or punched. Such a file comes from another program, or the metadata was
/// restored from an older copy.
///
/// A listed file may also have another backing file than its row records, even one of another
/// family, if the metadata is from a copy of the pool. The first query about a frozen layer
/// therefore reads every header. Those of other families are read once for each command.
///
/// Not thread-safe.
public final class UnknownReaders {
  /// Matches within a path, a `file:` name or a `json:` name.
  private static final Pattern LAYER =
      Pattern.compile(
          "[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}" + Pattern.quote(PoolDirectory.SUFFIX));

  private static final int USUAL_HEADER = 4096;

  private final PoolDirectory poolDir;

  /// The readers, by the name of their backing file.
  private final Map<String, Path> readers;

  /// The identities of the unlisted files, by file name.
  private final Map<String, VarveIdentity> identities = new HashMap<>();

  /// Files that differ from their rows.
  private final Set<Path> others = new HashSet<>();

  /// The rows that have a file, by their ids.
  private final Map<UUID, LayerRow> known = new LinkedHashMap<>();

  /// The rows whose headers a command has found to agree with them.
  private record Agreeing(Set<LayerRow> rows) {}

  private final Agreeing agreeing;
  private final Set<UUID> comparedFamilies = new HashSet<>();
  private final Set<UUID> comparedLayers = new HashSet<>();
  private boolean compared;
  private final Context context;
  private @Nullable Map<UUID, DomainNeeds.Need> needs;

  private UnknownReaders(Context context, PoolDirectory poolDir, Map<String, Path> readers) {
    this.agreeing =
        context.cache().get(Agreeing.class, () -> new Agreeing(ConcurrentHashMap.newKeySet()));
    this.poolDir = poolDir;
    this.context = context;
    this.readers = readers;
  }

  /// Scans the folder of a virtual pool. Images on external storage have no backing files.
  public static UnknownReaders of(Context context, PoolDirectory poolDir) throws IOException {
    UnknownReaders found = new UnknownReaders(context, poolDir, new HashMap<>());
    if (poolDir.virtual() && Files.isDirectory(poolDir.folder())) {
      Map<String, LayerRow> rows = new HashMap<>();
      context
          .read(tx -> tx.layersOfPool(poolDir.row().id()))
          .forEach(row -> rows.put(row.file(), row));
      List<Path> unlisted = new ArrayList<>();
      for (Path file : LayerFiles.listUnsorted(poolDir.folder())) {
        LayerRow row = rows.get(file.getFileName().toString());
        if (row == null) {
          unlisted.add(file);
        } else {
          found.known.put(row.id(), row);
        }
      }
      unlisted.sort(null);
      for (Path file : unlisted) {
        found.addUnlisted(file);
      }
      RefusedLayers.all(poolDir).forEach(found::addRefused);
    }
    return found;
  }

  /// Refuses to change an image on external storage that backs an overlay next to it, as `virsh
  /// snapshot-create --disk-only` creates one.
  public static void requireNoneOn(Context context, PoolDirectory poolDir, LayerRow image)
      throws IOException {
    Path file = poolDir.file(image);
    if (poolDir.virtual() || !Files.isRegularFile(file)) {
      return;
    }
    Set<Path> known = new HashSet<>();
    context
        .read(tx -> tx.layersOfPool(poolDir.row().id()))
        .forEach(row -> known.add(poolDir.file(row)));
    for (Path other : LayerFiles.list(LayerFiles.folderOf(file))) {
      if (!known.contains(other)
          && Files.isRegularFile(other)
          && isBackedBy(context, other, file)) {
        throw new BusyException(
            ProblemCode.CONFLICT,
            other + " is an overlay of " + file + ", and may contain the newest data of its VM",
            "Commit it (virsh blockcommit, qemu-img commit), delete it, or make it standalone:"
                + " qemu-img rebase -b '' "
                + ShellWord.of(other));
      }
    }
  }

  /// External storage may hold files of others that Varve may not read. They cause a warning.
  private static boolean isBackedBy(Context context, Path overlay, Path base) {
    try {
      String name = BackingName.of(overlay);
      return name.startsWith("json:") || name.startsWith("file:")
          ? name.contains(base.toString())
          : !name.isEmpty() && Files.isSameFile(overlay.resolveSibling(name), base);
    } catch (NoSuchFileException | InvalidPathException _) {
      // The overlay or its backing file does not exist.
      return false;
    } catch (IOException e) {
      context.warn("%s may be an overlay of %s".formatted(overlay, base), e);
      return false;
    }
  }

  /// @throws IOException if the file cannot be read: it may be an overlay of any layer
  private void addUnlisted(Path file) throws IOException {
    if (!Files.isRegularFile(file)) {
      return;
    }
    try {
      Matcher name = LAYER.matcher(BackingName.of(file));
      while (name.find()) {
        readers.putIfAbsent(name.group(), file);
      }
      identity(file).ifPresent(own -> identities.put(file.getFileName().toString(), own));
    } catch (NoSuchFileException | ImageException _) {
      // It was deleted meanwhile, or it is not a Varve layer and so has no identity.
    }
  }

  /// A refused layer and its backing file must stay as they are until the next rescan.
  private void addRefused(UUID layer) {
    LayerRow row = known.get(layer);
    if (row != null) {
      Path file = poolDir.file(row);
      others.add(file);
      readers.putIfAbsent(row.file(), file);
      if (row.parent() != null) {
        readers.putIfAbsent(PoolDirectory.fileName(row.parent()), file);
      }
    }
  }

  /// Compares all headers with their rows now, so that later queries read no file.
  public UnknownReaders compared() {
    if (!compared) {
      compared = true;
      known.values().forEach(this::compareHeader);
    }
    return this;
  }

  /// Records a file whose backing file differs from its row. A file with an [StateMismatch] counts
  /// as its own reader.
  private void compareHeader(LayerRow row) {
    if (!comparedLayers.add(row.id())) {
      return;
    }
    Path file = poolDir.file(row);
    try {
      VarveIdentity header = identity(file).orElse(null);
      if (header == null) {
        return;
      }
      if (StateMismatch.is(row, header)) {
        readers.putIfAbsent(row.file(), file);
        others.add(file);
      }
      UUID parent = header.parentId();
      if (parent != null && !parent.equals(row.parent())) {
        readers.putIfAbsent(PoolDirectory.fileName(parent), file);
        others.add(file);
      }
      if (others.contains(file)) {
        agreeing.rows.remove(row);
      } else {
        agreeing.rows.add(row);
      }
    } catch (IOException _) {
      // Nothing can be read through a damaged file.
    }
  }

  /// Takes no image lock: the file may be the target of another disk's block copy, which QEMU does
  /// not start beside any reader. Parsing a short header is twice as fast as opening the layer.
  private static Optional<VarveIdentity> identity(Path file) throws IOException {
    ByteBuffer start = ByteBuffer.allocate(USUAL_HEADER);
    try (FileStorage storage = FileStorage.open(file, FileAccess.READ_ONLY, LockMode.NONE)) {
      storage.read(0, start);
      HeaderArea header = HeaderArea.parseStart(start.flip());
      if (header != null) {
        return header.identity();
      }
      try (Qcow2Layer layer =
          Qcow2Layer.open(ForwardingStorage.handleOn(storage), Qcow2Options.readOnly())) {
        return layer.identity();
      }
    }
  }

  /// Returns true if an unlisted file is this snapshot.
  public boolean hasSnapshot(UUID snapshot) {
    return identities.values().stream().anyMatch(own -> snapshot.equals(own.snapshotId()));
  }

  /// Returns true if an unlisted file other than these layers is backed by one of them, or belongs
  /// to one of the disks.
  public boolean goOnFrom(Collection<UUID> layers, Collection<UUID> disks) {
    Set<String> own = new HashSet<>();
    for (UUID layer : layers) {
      own.add(PoolDirectory.fileName(layer));
      own.add(PoolDirectory.fileName(layer) + PoolDirectory.UNFINISHED);
    }
    return identities.entrySet().stream()
        .filter(other -> !own.contains(other.getKey()))
        .map(Map.Entry::getValue)
        .anyMatch(other ->
            disks.contains(other.diskId())
                || (other.parentId() != null && layers.contains(other.parentId())));
  }

  /// Returns true if an unlisted file or a libvirt domain reads this layer.
  public boolean read(UUID layer) {
    return readByFile(layer) || need(layer) != null;
  }

  /// A cached need is confirmed, because this command may have ended it.
  private DomainNeeds.@Nullable Need need(UUID layer) {
    if (needs == null
        && poolDir.virtual()
        && Problems.guard(() -> context.domains().read(context, false)).containsKey(layer)) {
      needs = Problems.guard(() -> context.domains().read(context, true));
    }
    return needs == null ? null : needs.get(layer);
  }

  /// Returns true if an unlisted file of the pool reads this layer.
  public boolean readByFile(UUID layer) {
    LayerRow row = known.get(layer);
    // Metadata that lists a layer as active predates all its overlays, so none of them has a row.
    if (row == null) {
      compared();
    } else if (row.role() != NodeRole.ACTIVE && !compared && comparedFamilies.add(row.family())) {
      known.values().stream()
          .filter(each -> each.family().equals(row.family()) || !agreeing.rows.contains(each))
          .forEach(this::compareHeader);
    }
    return readers.containsKey(PoolDirectory.fileName(layer));
  }

  /// Fails if an unlisted file reads one of these layers.
  public void requireNone(Collection<LayerRow> layers) {
    for (LayerRow layer : layers) {
      if (read(layer.id())) {
        throw new BusyException(ProblemCode.CONFLICT, why(layer.id()), cure(layer.id()));
      }
    }
  }

  /// The reason why this layer must be kept.
  public String why(UUID layer) {
    String name = PoolDirectory.fileName(layer);
    Path file = poolDir.file(name);
    DomainNeeds.Need need = need(layer);
    if (need != null) {
      return file + " must stay: " + need.problem();
    }
    UUID reader = PoolDirectory.layerOf(readers.getOrDefault(name, file)).orElse(null);
    if (reader != null && RefusedLayers.has(poolDir, reader)) {
      return RefusedLayers.why(poolDir, reader);
    }
    return file.equals(readers.get(name))
        ? StateMismatch.why(file)
        : "%s is backed by %s, but the pool's metadata does not list it"
            .formatted(readers.get(name), name);
  }

  public String cure(UUID layer) {
    DomainNeeds.Need need = need(layer);
    if (need != null) {
      return need.cure();
    }
    Path reader = readers.get(PoolDirectory.fileName(layer));
    return reader == null
            || others.contains(reader)
            || identities.containsKey(reader.getFileName().toString())
        ? "Rebuild the metadata from the files: varve pool rescan " + poolDir.row().name()
        : "Another program created it. Delete it, or make it standalone: qemu-img rebase -b '' "
            + ShellWord.of(reader);
  }

  /// Those of the layers that no unlisted file reads.
  public List<LayerRow> without(List<LayerRow> layers) {
    return layers.stream().filter(layer -> !read(layer.id())).toList();
  }
}
