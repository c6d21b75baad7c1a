// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.relocate;

import io.varve.engine.InvalidRequestException;
import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.internal.disk.core.Resize;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.PoolFile;
import io.varve.engine.model.AdoptSpec;
import io.varve.engine.text.Names;
import io.varve.image.BackingChainException;
import io.varve.image.BackingReference;
import io.varve.image.LayerFormat;
import io.varve.image.WrongFormatException;
import io.varve.image.chain.OpenGate;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.qcow2.check.CheckReport;
import io.varve.image.qcow2.check.Qcow2Check;
import io.varve.image.storage.FileKey;
import io.varve.image.words.ShellWord;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Follows and validates the chains to adopt, without changing anything.
///
/// A backing file must be in its overlay's directory or be named by the user, so that an untrusted
/// image cannot pull an arbitrary host file into a pool.
public final class AdoptScan {
  private final Context context;
  private final PoolDirectory poolDir;
  private final AdoptSpec spec;
  private final Map<FileKey, Found> found = new LinkedHashMap<>();
  private final Set<FileKey> named = new HashSet<>();
  private final List<String> notes = new ArrayList<>();

  /// A file of a chain before adoption.
  private record Found(
      Path file,
      UUID layer,
      @Nullable FileKey base,
      @Nullable BackingReference backing,
      int disk,
      boolean top,
      long size,
      String mode) {}

  public AdoptScan(Context context, PoolDirectory poolDir, AdoptSpec spec) {
    this.context = context;
    this.poolDir = poolDir;
    this.spec = spec;
  }

  public List<String> notes() {
    return notes;
  }

  public AdoptPlan plan() throws IOException {
    for (Path base : spec.bases()) {
      named.add(FileKey.of(real(base)));
    }
    for (int i = 0; i < spec.disks().size(); i++) {
      follow(real(spec.disks().get(i).file()), i);
    }
    for (Path base : spec.bases()) {
      if (!found.containsKey(FileKey.of(real(base)))) {
        throw new InvalidRequestException(
            ProblemCode.INVALID_REQUEST,
            base + " is in none of the chains",
            "Omit it, or name the overlay that it backs.");
      }
    }
    requireTops();
    AdoptNeighbours neighbours = new AdoptNeighbours(found.keySet());
    neighbours.requireNone(found.values().stream().map(Found::file).toList());
    notes.addAll(neighbours.unreadableNotes());
    return toPlan();
  }

  private static Path real(Path file) throws IOException {
    if (!Files.exists(file)) {
      throw new NotFoundException(
          ProblemCode.FILE_NOT_FOUND, "there is no file " + file, "Check the path.");
    }
    return file.toRealPath();
  }

  private void follow(Path top, int disk) throws IOException {
    Set<FileKey> own = new HashSet<>();
    Path file = top;
    Path above = null;
    while (file != null) {
      FileKey key = FileKey.of(file);
      if (!own.add(key)) {
        throw refused(file, "its backing chain is a loop", "Repair the chain first.");
      }
      if (above != null && !named.contains(key) && !isBeside(file, above)) {
        throw refused(
            file,
            "it is in a different directory than " + above + ", which names it as its backing file",
            "Name it too, if it belongs to the chain: backing files in other directories must be"
                + " named explicitly.");
      }
      Found known = found.get(key);
      if (known != null) {
        if (above == null) {
          throw refused(file, "it was named twice, or it backs another of the disks", "");
        }
        return;
      }
      Found next = inspect(file, disk, above == null);
      found.put(key, next);
      above = file;
      file = next.backing == null ? null : resolve(file, next.backing);
    }
  }

  private static boolean isBeside(Path file, Path above) {
    return LayerFiles.folderOf(file).equals(LayerFiles.folderOf(above));
  }

  private Path resolve(Path file, BackingReference backing) throws IOException {
    if (backing.format() == null) {
      throw refused(
          file,
          "it names the backing file '"
              + backing.name()
              + "' without its format, which is never guessed",
          "State it, if it is a qcow2 file: qemu-img rebase -u -f qcow2 -b %s -F qcow2 %s. Otherwise flatten the chain and import the result: %s"
              .formatted(ShellWord.of(backing.name()), ShellWord.of(file), flattened(file)));
    }
    if (!LayerFormat.QCOW2.id().equals(backing.format())) {
      throw refused(
          file,
          "its backing file '" + backing.name() + "' is of format " + backing.format(),
          "Flatten the chain and import the result: " + flattened(file));
    }
    try {
      Path base = OpenGate.anyPlainFile().admit(file, backing);
      return Files.exists(base) ? base.toRealPath() : moved(file, base);
    } catch (BackingChainException _) {
      throw refused(
          file,
          "it names its backing file with a protocol or options: '" + backing.name() + "'",
          "If that is a file of this host, write its plain name, which moves no data: qemu-img"
              + " rebase -u -f qcow2 -b NAME -F qcow2 "
              + ShellWord.of(file));
    }
  }

  /// Resolves a stale backing path to the user-supplied file with the same name.
  private Path moved(Path file, Path base) throws IOException {
    Path name = base.getFileName();
    List<Path> given =
        spec.bases().stream().filter(each -> Objects.equals(each.getFileName(), name)).toList();
    if (given.size() == 1) {
      return real(given.getFirst());
    }
    Path beside = file.resolveSibling(name);
    throw refused(
        file,
        "its backing file " + base + " does not exist",
        Files.exists(beside)
            ? "If it is " + beside + ", name that file too, after this one."
            : "Find it, and name that file too, after this one.");
  }

  private static String flattened(Path file) {
    return "qemu-img convert -f qcow2 -O qcow2 %s %s"
        .formatted(
            ShellWord.of(file),
            ShellWord.of(file.resolveSibling(file.getFileName() + ".flat.qcow2")));
  }

  /// The address of the disk with this index.
  private String disk(int number) {
    return poolDir.row().name() + "/" + spec.disks().get(number).name();
  }

  private String importing(Path file, int disk) {
    return "varve disk import %s %s.".formatted(disk(disk), ShellWord.of(file));
  }

  private String hintForLayer(Path file, int disk) {
    String copy = "import a copy: " + importing(file, disk);
    for (Path at = file.toAbsolutePath().getParent(); at != null; at = at.getParent()) {
      if (PoolFile.isIn(at)) {
        String rescan = "varve pool rescan " + ShellWord.of(at);
        return "Register the pool that it belongs to: " + rescan + "; or " + copy;
      }
    }
    return "For a separate disk, " + copy;
  }

  private Found inspect(Path file, int disk, boolean top) throws IOException {
    requireMovable(file, disk);
    try (Qcow2Layer layer = LayerFiles.openToInspect(file)) {
      if (layer.identity().isPresent()) {
        throw refused(
            file,
            "it is already a Varve layer, of disk '" + layer.identity().get().diskName() + "'",
            hintForLayer(file, disk));
      }
      Resize.requireSize(layer.size());
      requireSound(context, file, layer);
      int inside = layer.info().snapshots();
      if (inside > 0) {
        notes.add(
            "%s contains internal snapshots (%d), %s"
                .formatted(
                    file,
                    inside,
                    top
                        ? ("which cannot be combined with storage snapshots. Import it as another"
                               + " disk to convert them: varve disk import %s-2 \"$(varve disk path"
                               + " %s)\"")
                            .formatted(disk(disk), disk(disk))
                        : "which stay in the file and are not shown"));
      }
      BackingReference backing = layer.backing().orElse(null);
      FileKey base = null;
      if (backing != null) {
        base = FileKey.of(resolve(file, backing));
      }
      String mode = PosixFilePermissions.toString(Files.getPosixFilePermissions(file));
      return new Found(file, context.newId(), base, backing, disk, top, layer.size(), mode);
    } catch (WrongFormatException _) {
      throw refused(
          file,
          "it is not a qcow2 image",
          "Import it, whatever its format is: " + importing(file, disk));
    }
  }

  private void requireMovable(Path file, int disk) throws IOException {
    if (!Files.isRegularFile(file)) {
      throw refused(file, "it is not a regular file", "Import a copy: " + importing(file, disk));
    }
    if (spec.copy()) {
      return;
    }
    if (Files.getAttribute(file, "unix:nlink") instanceof Integer links && links > 1) {
      throw refused(
          file,
          "it has " + links + " names (hard links), and the others would still refer to it",
          "Remove the others, or take a copy (--copy).");
    }
    if (FileKey.of(file).device() != FileKey.of(poolDir.folder()).device()) {
      throw refused(
          file,
          "it is on a different file system than pool '" + poolDir.row().name() + "'",
          "Take a copy (--copy), or make a pool on its file system.");
    }
  }

  static void requireSound(Context context, Path file, Qcow2Layer layer) throws IOException {
    if (layer.info().dirty()) {
      return;
    }
    CheckReport report = Qcow2Check.check(layer.storage(), context.progress("check")::advance);
    if (!report.sound() || layer.info().corrupt()) {
      LayerFiles.requireUnwritten(file);
      throw refused(
          file,
          "it is damaged: " + report.corruptions() + " errors",
          "Keep a copy of it, then repair it: qemu-img check -r all " + ShellWord.of(file));
    }
  }

  /// Refuses an active layer that is also the backing file of another adopted file.
  private void requireTops() {
    for (Found file : found.values()) {
      Found base = file.base == null ? null : found.get(file.base);
      if (base != null && base.top) {
        throw refused(
            base.file,
            "it would be the active layer of a disk, but it backs " + file.file,
            "Name the top file of each chain.");
      }
    }
  }

  static RefusedException refused(Path file, String why, String cure) {
    return new RefusedException(
        ProblemCode.IMPORT_REFUSED, file + " cannot be adopted: " + why, cure);
  }

  private AdoptPlan toPlan() {
    List<AdoptPlan.Disk> disks = new ArrayList<>();
    for (int i = 0; i < spec.disks().size(); i++) {
      int number = i;
      Found top =
          found.values().stream().filter(f -> f.top && f.disk == number).findFirst().orElseThrow();
      disks.add(new AdoptPlan.Disk(context.newId(), spec.disks().get(i).name(), top.layer));
    }
    List<Found> ordered = basesFirst();
    SnapshotNames names = new SnapshotNames(ordered.stream().filter(f -> !f.top).count());
    List<AdoptedFile> files = new ArrayList<>();
    for (Found file : ordered) {
      Found base = file.base == null ? null : found.get(file.base);
      files.add(
          new AdoptedFile(
              file.file,
              file.layer,
              base == null ? null : base.layer,
              file.disk,
              file.top ? null : names.next(file),
              file.top ? null : context.newId(),
              file.backing == null ? null : file.backing.name(),
              file.backing == null ? null : file.backing.format(),
              file.mode,
              file.size));
    }
    return new AdoptPlan(disks, files, spec.copy(), context.now());
  }

  private List<Found> basesFirst() {
    List<Found> ordered = new ArrayList<>();
    Set<FileKey> placed = new HashSet<>();
    for (FileKey key : found.keySet()) {
      List<Found> chain = new ArrayList<>();
      for (FileKey at = key; at != null && placed.add(at); ) {
        Found file = found.get(at);
        if (file == null) {
          break;
        }
        chain.addFirst(file);
        at = file.base;
      }
      ordered.addAll(chain);
    }
    return ordered;
  }

  /// Names of snapshots: those that the user gave, or those of the files.
  private final class SnapshotNames {
    private final Map<Integer, Set<String>> taken = new HashMap<>();
    private int used;

    SnapshotNames(long wanted) {
      if (!spec.snapshots().isEmpty() && spec.snapshots().size() != wanted) {
        throw new InvalidRequestException(
            ProblemCode.INVALID_REQUEST,
            "%d snapshot names for %d backing files".formatted(spec.snapshots().size(), wanted),
            "Give one for each, oldest first, or none; --dry-run shows them.");
      }
    }

    String next(Found file) {
      Set<String> own = taken.computeIfAbsent(file.disk, _ -> new HashSet<>());
      if (!spec.snapshots().isEmpty()) {
        String name = Names.check("snapshot", spec.snapshots().get(used++));
        if (!own.add(name)) {
          throw new InvalidRequestException(
              ProblemCode.INVALID_REQUEST,
              "the snapshot name '" + name + "' is given twice",
              "Give each frozen file a name of its own.");
        }
        return name;
      }
      String stem = stem(file.file);
      String name = stem;
      for (int i = 2; !own.add(name); i++) {
        name = stem + "-" + i;
      }
      return name;
    }

    private String stem(Path file) {
      String name = String.valueOf(file.getFileName()).replaceFirst("\\.(qcow2?|img|disk)$", "");
      String plain =
          name.replaceAll("[^\\p{L}\\p{M}\\p{N}._-]|\\.{2,}", "-")
              .replaceFirst("^[^\\p{L}\\p{N}]+", "");
      String cut = plain.substring(0, Math.min(50, plain.length()));
      return Optional.of(cut).filter(Names::isValid).orElse("base");
    }
  }
}
