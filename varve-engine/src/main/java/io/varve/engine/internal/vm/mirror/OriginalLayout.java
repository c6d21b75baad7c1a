// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.mirror;

import io.varve.engine.CancelledException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.VarveException;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.store.lifecycle.MirrorRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.recovery.Restores.Image.Action;
import io.varve.engine.replica.SnapshotContent;
import io.varve.engine.vm.VmImages.Image;
import io.varve.engine.vm.VmImages.Stop;
import io.varve.image.EncryptionException;
import io.varve.image.UnsupportedImageException;
import io.varve.image.words.ShellWord;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// Decides which image each disk of a restore is written to, and refuses every image that is not
/// the VM's alone. It writes nothing.
///
/// | The path in the snapshot's definition | The image is |
/// |---|---|
/// | is a disk of the VM's domain | that disk |
/// | backs that device, after an external snapshot | the overlay |
/// | is no longer a disk of the VM, and no other disk has taken its device | where the disk is now |
/// | is the file or device of the mirror's last pull | that one |
/// | is missing | created, if the path is trusted or fit for an image |
/// | is anything else | refused, unless the user trusts the definition |
public final class OriginalLayout {
  /// The VM to restore.
  ///
  /// @param name in Varve
  /// @param uuid of its domain, which need not exist
  /// @param present the drives of that domain
  /// @param stored the drives in the snapshot's definition
  /// @param trusted that definition is from this host, or `vouched`
  /// @param vouched the user has declared that its paths are the VM's
  /// @param keep see [io.varve.engine.recovery.Restores.Spec#keep]
  /// @param running its guest still has its images open, so their contents are not checked
  /// @param others the images of its disks that are not restored
  public record Vm(
      String name,
      String address,
      String uuid,
      List<Image> present,
      List<Image> stored,
      boolean trusted,
      boolean vouched,
      List<Path> keep,
      boolean running,
      Set<String> others) {}

  /// One disk of the snapshot.
  ///
  /// @param mirror null if this host has none yet
  /// @param content opens it at the source
  public record Disk(
      String device, long size, @Nullable MirrorRow mirror, Supplier<SnapshotContent> content) {}

  /// @param file the image's path without symbolic links
  /// @param attached the VM's domain has the image now, as [Image#device]
  public record Entry(Disk disk, Image image, Path file, boolean attached) {
    OriginalFile original() {
      return new OriginalFile(image, file);
    }

    public Path path() {
      return Objects.requireNonNull(image.file());
    }
  }

  private final Context context;
  private final Vm vm;
  private final List<Entry> entries = new ArrayList<>();
  private Map<Long, OriginalSpace> space = Map.of();

  /// The drives of the domain that have an image of the snapshot.
  private final List<Image> claimed = new ArrayList<>();

  public OriginalLayout(Context context, Vm vm, List<Disk> disks) throws IOException {
    this.context = context;
    this.vm = vm;
    for (Disk disk : disks) {
      Optional.ofNullable(attached(disk, stored(disk))).ifPresent(claimed::add);
    }
    for (Disk disk : disks) {
      Entry entry = locate(disk);
      for (Entry other : entries) {
        if (ImagePaths.isSame(other.file, entry.file)) {
          throw refusal(entry, "is also the image of " + other.disk.device, exclusion(disk));
        }
      }
      entries.add(entry);
    }
  }

  /// In the order of the disks.
  public List<Entry> entries() {
    return entries;
  }

  private Entry locate(Disk disk) throws IOException {
    if (Placeholder.is(disk.device)) {
      Path none = Placeholder.IMAGE;
      return new Entry(
          disk,
          new Image(disk.device, none, "raw", false, false, List.of(), true, null, null, "", null),
          none,
          true);
    }
    Image stored = stored(disk);
    Image attached =
        Optional.ofNullable(attached(disk, stored)).or(() -> moved(disk, stored)).orElse(null);
    Image image = attached == null ? stored : withOwner(attached, stored);
    Path path = image == null ? null : image.file();
    String obstacle = image == null ? "has no known image" : image.obstacle();
    if (path != null && attached != null && vm.keep.contains(path)) {
      obstacle = null;
    }
    if (path != null && !OriginalPlace.isValid(path)) {
      obstacle = "has an invalid path";
    }
    if (image == null || path == null || obstacle != null) {
      throw new RefusedException(
          ProblemCode.VM_REFUSED,
          "disk %s of VM '%s' %s".formatted(disk.device, vm.name, obstacle),
          exclusion(disk));
    }
    return new Entry(disk, image, ImagePaths.real(path), attached != null);
  }

  private @Nullable Image stored(Disk disk) {
    return vm.stored.stream()
        .filter(each -> each.device().equals(disk.device))
        .findFirst()
        .orElse(null);
  }

  /// The drive with which the VM's next backup would continue the disk.
  private Optional<Image> moved(Disk disk, @Nullable Image stored) {
    MirrorRow mirror = disk.mirror;
    if (mirror == null || mirror.medium() || stored == null || !stored.writable()) {
      return Optional.empty();
    }
    List<Image> free =
        vm.present.stream()
            .filter(each -> each.writable() && each.file() != null && !claimed.contains(each))
            .filter(each -> !vm.others.contains(String.valueOf(each.file())))
            .filter(
                each -> vm.stored.stream().noneMatch(it -> Objects.equals(it.file(), each.file())))
            .toList();
    return Stream.concat(
            free.stream().filter(each -> String.valueOf(each.file()).equals(mirror.source())),
            free.stream().filter(each -> each.device().equals(mirror.device())))
        .findFirst();
  }

  /// The drive that has the snapshot's image, on whichever device.
  private @Nullable Image attached(Disk disk, @Nullable Image stored) throws IOException {
    String pulled = disk.mirror == null ? null : disk.mirror.source();
    Path wanted =
        stored != null
            ? stored.file()
            : pulled != null && pulled.startsWith("/") ? Path.of(pulled) : null;
    Image overlay = null;
    for (Image each : vm.present) {
      Path file = each.file();
      if (wanted == null
          || file == null
          || (stored != null && stored.writable() != each.writable())) {
        continue;
      }
      if (ImagePaths.isSame(file, wanted)) {
        return each;
      }
      if (each.device().equals(disk.device)
          && ImagePaths.isBackedBy(file, each.format(), each.backingFiles(), wanted)) {
        overlay = each;
      }
    }
    return overlay;
  }

  private static Image withOwner(Image image, @Nullable Image stored) {
    return new Image(
        image.device(),
        image.file(),
        image.format(),
        image.block(),
        image.writable(),
        image.backingFiles(),
        image.complete(),
        image.obstacle(),
        stored == null ? null : stored.owner(),
        image.source(),
        stored == null ? null : stored.mountPoint());
  }

  private static String exclusion(Disk disk) {
    return "Restore the other disks with --exclude %s, and copy this one with 'varve disk export'."
        .formatted(disk.device);
  }

  private RefusedException refusal(Entry entry, String predicate, String cure) {
    return OriginalPlace.refusal(vm.name, entry.disk.device, entry.path(), predicate, cure);
  }

  /// Checks the images as they are now, and returns what to do with each. A refusal names the
  /// obstacles of all of them.
  ///
  /// @param begun the images that an interrupted attempt has written in place
  /// @param resumed that attempt may also have created images
  public List<Action> inspect(List<Path> begun, boolean resumed) throws IOException {
    for (Path file : begun) {
      if (Files.exists(file) && entries.stream().noneMatch(each -> each.file.equals(file))) {
        throw new RefusedException(
            ProblemCode.CONFLICT,
            "%s is partly restored, and this restore would leave it out".formatted(file),
            "Name a snapshot that has all disks, and exclude none of them.");
      }
    }
    Stop stop = VmConnector.factory(vm.address).images().lastStop(vm.uuid);
    if (stop == Stop.MIGRATED) {
      throw new RefusedException(
          ProblemCode.VM_REFUSED,
          "VM '%s' was migrated to another host, which may be using its disks".formatted(vm.name),
          "Restore it on that host, or migrate it back first.");
    }
    ImagePaths paths = new ImagePaths(context, vm.address);
    List<@Nullable Action> actions = new ArrayList<>();
    List<VarveException> obstacles = new ArrayList<>();
    for (Entry entry : entries) {
      try {
        actions.add(inspect(entry, paths, stop, begun.contains(entry.file), resumed));
      } catch (CancelledException e) {
        throw e;
      } catch (IOException | VarveException e) {
        actions.add(null);
        obstacles.add(Problems.of(e));
      }
    }
    space = OriginalSpace.of(context, entries, actions, vm.running);
    for (OriginalSpace each : space.values()) {
      each.shortage(context, vm.name, 0).ifPresent(obstacles::add);
    }
    if (!obstacles.isEmpty()) {
      throw combined(obstacles);
    }
    return actions.stream().map(Objects::requireNonNull).toList();
  }

  /// What the last [#inspect] needs, by the device number of each file system.
  public Map<Long, OriginalSpace> space() {
    return space;
  }

  static VarveException combined(List<VarveException> obstacles) {
    if (obstacles.size() == 1) {
      return obstacles.getFirst();
    }
    return new RefusedException(
        obstacles.getFirst().code(),
        obstacles.stream().map(VarveException::reason).collect(Collectors.joining("; ")),
        obstacles.stream().map(VarveException::cure).distinct().collect(Collectors.joining("\n")));
  }

  private Action inspect(Entry entry, ImagePaths paths, Stop stop, boolean written, boolean resumed)
      throws IOException {
    if (Placeholder.is(entry.disk.device) || (entry.attached && isKept(entry))) {
      return Action.KEEP;
    }
    if (paths.belongsToVarve(entry.file)) {
      throw refusal(
          entry,
          "belongs to a pool or to Varve's home",
          "That snapshot is of a VM whose disks were in a pool. Restore a copy with --pool and"
              + " --as.");
    }
    if (vm.running && entry.attached && Files.exists(entry.file)) {
      if (entry.image.writable()) {
        requireExclusive(entry, paths);
      }
      return entry.image.writable() ? Action.OVERWRITE : Action.KEEP;
    }
    Action action =
        Files.exists(entry.file) ? existing(entry, paths, written, resumed) : missing(entry, paths);
    if (action != Action.KEEP || entry.image.writable()) {
      requireExclusive(entry, paths);
    }
    if (action != Action.KEEP
        && entry.original().isDevice()
        && stop != Stop.REQUESTED
        && !written
        && !entry.original().isBlank()) {
      throw refusal(
          entry,
          "another host may be using: the VM was not last shut down on this one",
          "If it runs nowhere else, start it here with 'virsh start --paused', and stop it with 'virsh destroy'. If it cannot start, restore its other disks first, with --exclude %s. A new volume must start with 1 MiB of zeros."
              .formatted(entry.disk.device));
    }
    return action;
  }

  /// True if the image is used as it is.
  public boolean isKept(Entry entry) {
    return vm.keep.contains(entry.path()) && Files.exists(entry.file);
  }

  private Action missing(Entry entry, ImagePaths paths) throws IOException {
    OriginalPlace.requireCreatable(vm.name, entry.image, entry.file, entry.disk.size);
    if (!entry.attached && !wasPulled(entry) && !isAllowed(entry, paths)) {
      throw refusal(
          entry,
          "is an unusual place for an image, and only the source names it",
          "If you trust the source, add --trust-definition.");
    }
    return Action.CREATE;
  }

  /// Why a block device cannot take the snapshot, as a predicate; null if it can.
  private static @Nullable String deviceObstacle(Entry entry) throws IOException {
    if (entry.original().isReadOnlyDevice()) {
      return "is read-only";
    }
    long size = entry.original().deviceSize();
    long data =
        entry.image.format().equals("raw") || entry.disk.size <= size
            ? 0
            : OriginalSpace.estimate(entry, null);
    return data > size
        ? "has %d bytes, and the snapshot has about %d bytes of data".formatted(size, data)
        : null;
  }

  private boolean isAllowed(Entry entry, ImagePaths paths) {
    return vm.trusted || paths.isForImages(entry.file);
  }

  private static boolean wasPulled(Entry entry) {
    return entry.disk.mirror != null && entry.path().toString().equals(entry.disk.mirror.source());
  }

  /// A new file at the same path may be another VM's.
  private static boolean isOwn(Entry entry) {
    String created = entry.disk.mirror == null ? null : entry.disk.mirror.created();
    return entry.attached
        || (wasPulled(entry)
            && (entry.original().isDevice()
                || (created != null
                    && created.equals(MirrorRow.creationOf(entry.path().toString())))));
  }

  private Action existing(Entry entry, ImagePaths paths, boolean written, boolean resumed)
      throws IOException {
    OriginalFile original = entry.original();
    boolean own = isOwn(entry) || vm.vouched || written || isKept(entry);
    if (!own && (original.isDevice() || !isAllowed(entry, paths))) {
      throw foreign(entry);
    }
    try {
      String damage = original.damage();
      if (isKept(entry)) {
        if (damage != null) {
          throw refusal(entry, "is not sound: " + damage, moveAway(entry));
        }
        return Action.KEEP;
      }
      if (damage == null && !written && (resumed || !entry.image.writable()) && hasContent(entry)) {
        return Action.KEEP;
      }
      if (!own) {
        throw foreign(entry);
      }
      if (damage != null && original.isDevice() && !written && !original.isBlank()) {
        throw refusal(
            entry,
            "is not sound: " + damage,
            "Copy what you need from the device, and overwrite its first MiB with zeros.");
      }
      String obstacle = damage == null ? original.obstacle(entry.disk.size) : null;
      if (obstacle == null && original.isDevice()) {
        obstacle = deviceObstacle(entry);
      }
      if (damage != null && !original.isDevice()) {
        OriginalPlace.requireWritableFolder(vm.name, entry.image, entry.file);
      }
      if (obstacle != null) {
        throw refusal(
            entry,
            obstacle,
            original.isDevice()
                ? "Extend or replace the device, or make it writable."
                : moveAway(entry));
      }
      original.requireUnused();
      return damage == null ? Action.OVERWRITE : Action.REPLACE;
    } catch (EncryptionException _) {
      throw own ? refusal(entry, "is encrypted", exclusion(entry.disk)) : foreign(entry);
    } catch (UnsupportedImageException e) {
      throw own
          ? refusal(entry, "Varve cannot open: " + e.getMessage(), moveAway(entry))
          : foreign(entry);
    }
  }

  static String moveAway(Entry entry) {
    return "To get a new image instead, move this one away: " + moveCommand(entry.file);
  }

  public static String moveCommand(Path image) {
    return "mv -n %s %s".formatted(ShellWord.of(image.toString()), ShellWord.of(image + ".old"));
  }

  private RefusedException foreign(Entry entry) {
    return refusal(
        entry,
        "exists, and is not known to be this VM's",
        "If it is, and you trust the source, add --trust-definition. Otherwise move it away, or"
            + " restore a copy with --pool and --as.");
  }

  private boolean hasContent(Entry entry) throws IOException {
    try (SnapshotContent content = entry.disk.content.get()) {
      return entry.original().hasContent(content, context.progress("compare " + entry.disk.device));
    }
  }

  /// A lost image counts too: its overlays would read other data from a new one.
  private void requireExclusive(Entry entry, ImagePaths paths) throws IOException {
    String domain = paths.otherDomain(entry.file, vm.uuid);
    if (domain != null) {
      throw refusal(
          entry,
          "is a disk of domain '%s'".formatted(domain),
          "Detach it there. Or: " + exclusion(entry.disk));
    }
    List<Path> folders =
        entries.stream()
            .flatMap(each -> Stream.of(each.file, each.path()))
            .map(file -> file.resolveSibling(""))
            .toList();
    Path overlay = paths.overlayOf(entry.file, folders);
    if (overlay != null) {
      throw refusal(
          entry,
          "backs " + overlay,
          "Delete that overlay if it is obsolete, or make it standalone: qemu-img rebase -b '' "
              + ShellWord.of(overlay.toString()));
    }
  }
}
