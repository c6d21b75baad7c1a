// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.files;

import io.varve.api.ApiException;
import io.varve.api.files.FileSource;
import io.varve.ops.Problems;
import io.varve.ops.io.Folders;
import java.io.Closeable;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;

/// One path in the files of a snapshot, open for reading. The snapshot is never modified. Not
/// thread-safe; several instances may be open at once.
///
/// The path is the guest's own, and may lead to any file system in its fstab. If the caller selects
/// a volume, or no root file system is found, it is a path within one volume. A request that cannot
/// work as given throws [ApiException].
final class GuestFileSystem {
  /// Begins the warning about a file system that a copy lacks.
  static final String NOT_COPIED = "not copied: ";

  private final String snapshot;
  private final String path;
  private final Set<String> warnings;
  private final boolean guestPaths;
  private final GuestTree tree;
  private final String canonical;
  private final Location location;
  private final GuestFile file;

  /// The mount points inside the path whose file systems a copy of one volume leaves out.
  private final List<String> notFollowed = new ArrayList<>();

  private final List<ConfiguredMounts.Mount> configured = new ArrayList<>();

  /// Finds the file, and replays the journals on its way on scratch overlays.
  GuestFileSystem(GuestDisks disks, VolumeOpener volumes, VolumeChoice choice, String path)
      throws IOException {
    this.path = path;
    snapshot = disks.name();
    warnings = new LinkedHashSet<>(disks.warnings());
    Optional<Location> root =
        choice.isDefault()
            ? new RootSearch(volumes, warnings).find(disks.named())
            : Optional.empty();
    guestPaths = root.isPresent();
    try {
      tree = root.isPresent() ? new GuestTree(volumes, root.get()).mounted() : oneVolume(volumes);
      canonical = resolve();
      location = tree.locate(canonical);
      file = tree.find(location, path);
    } catch (ApiException e) {
      // What could not be read may be the reason.
      String detail = e.problem().detail();
      throw ApiException.usage(
          warnings.stream()
              .filter(each -> !each.contains(detail) && !detail.contains(each))
              .map(each -> "; " + each)
              .collect(Collectors.joining("", detail, "")),
          e.problem().cure());
    }
    warnOfJournal(location);
    tree.mountOf(canonical).map(Map.Entry::getValue).ifPresent(this::warnIfManual);
    if (!guestPaths) {
      checkHiddenMounts();
    } else if (!tree.mounts().containsKey(canonical) && isEmptyDirectory()) {
      new UnlistedMounts(tree).refuse(canonical, configured);
      warnings.add(
          "%s is empty on volume %s; a snapshot does not record what was mounted there by hand"
              .formatted(path, location.volume().view().describe()));
    }
  }

  private String resolve() throws IOException {
    String resolved;
    try {
      resolved = tree.canonical(path, false);
    } catch (ApiException e) {
      findConfiguredMounts(GuestTree.normalize(path));
      throw e;
    }
    findConfiguredMounts(resolved);
    return resolved;
  }

  private void findConfiguredMounts(String resolved) {
    if (!guestPaths) {
      return;
    }
    try {
      configured.addAll(new ConfiguredMounts(tree, resolved).find());
    } catch (IOException | ApiException e) {
      warnings.add(
          "the guest's mount units and autofs maps are unknown: " + Problems.of(e).detail());
    }
    configured.stream()
        .filter(mount -> mount.contains(resolved))
        .forEach(mount -> warnings.add(mount.describe() + "; it reads the directory underneath"));
  }

  private void warnIfManual(FstabEntry entry) {
    if (entry.isManual()) {
      warnings.add(
          "%s is read from %s, which the guest may not have mounted (noauto)"
              .formatted(entry.point(), entry.device()));
    }
  }

  private static GuestTree oneVolume(VolumeOpener volumes) throws IOException {
    Volume volume = volumes.select();
    return new GuestTree(volumes, new Location(volume, volumes.open(volume), ""));
  }

  private boolean isEmptyDirectory() throws IOException {
    return file.isFolder() && location.isEmpty();
  }

  private void warnOfJournal(Location read) {
    Optional.ofNullable(read.opened().warning()).ifPresent(warnings::add);
  }

  /// A selected volume shows what is underneath its mount points, which is not what the guest sees.
  private void checkHiddenMounts() throws IOException {
    GuestTree mounted;
    try {
      mounted = tree.mounted();
    } catch (IOException e) {
      warnings.add("the guest's mount points are unknown: " + e.getMessage());
      return;
    }
    notFollowed.addAll(mounted.below(canonical).keySet());
    FstabEntry entry = mounted.mountOf(canonical).map(Map.Entry::getValue).orElse(null);
    if (entry != null) {
      String message =
          "the guest mounts %s from %s, and not from volume %s"
              .formatted(entry.point(), entry.device(), location.volume().view().describe());
      if (isEmptyDirectory()) {
        throw ApiException.usage(
            message, "leave out `partition` and `volume`, or select that file system");
      }
      warnings.add(message);
    }
  }

  /// Describes what has been read so far.
  FileSource source() {
    List<String> all = new ArrayList<>(warnings);
    if (guestPaths) {
      new UnlistedMounts(tree).warning().ifPresent(all::add);
    }
    return new FileSource(
        snapshot,
        path,
        location.volume().view(),
        tree.volumes().views(),
        location.opened().journal(),
        List.copyOf(all),
        guestPaths ? tree.root().volume().view() : null);
  }

  /// Lists a directory. For any other file, returns its own entry.
  List<GuestFile> list() throws IOException {
    return file.isFolder() ? location.list() : List.of(file);
  }

  /// Copies a file, link or directory to a new path on the host. The target appears when the copy
  /// has ended.
  ///
  /// @param owners gives it the guest's owners; otherwise it is a [PrivateCopy]
  /// @return the guest paths of the devices, FIFOs and sockets, which are not copied
  /// @throws IOException naming each file that could not be copied; the target has all others
  List<String> copy(Path target, boolean owners) throws IOException {
    Path staging = Files.createTempDirectory(requireNew(target), ".varve-files");
    GuestFiles.Copy copy;
    try (Closeable _ = () -> Folders.delete(staging)) {
      PrivateCopy.prepare(staging);
      if (owners && !Files.getAttribute(staging, "unix:uid").equals(0)) {
        throw ApiException.usage(
            "only root can give files in %s the guest's owners".formatted(staging.getParent()),
            "run it as root, or download the files with their owners as a tar archive");
      }
      copy = stage(staging, owners);
      copy.failures().addAll(new OwnerRestore().apply(copy, canonical));
      if (copy.failures().isEmpty() || Files.exists(copy.file(), LinkOption.NOFOLLOW_LINKS)) {
        Files.move(copy.file(), target);
      }
    }
    copy.requireComplete(target.toString());
    return copy.leftOut();
  }

  /// Makes a [PrivateCopy] of the path and of the file systems below it, in a private directory.
  ///
  /// @param owners also reads the attributes
  GuestFiles.Copy stage(Path staging, boolean owners) throws IOException {
    if (!file.hasContent()) {
      throw ApiException.usage(
          "%s is a %s and has no content to copy".formatted(path, file.kind().word()),
          "specify a file, a symbolic link or a directory");
    }
    GuestFiles.Copy top = copyOf(location, canonical, staging, owners);
    NavigableMap<String, GuestAttributes> attributes = top.attributes();
    List<String> leftOut = new ArrayList<>(top.leftOut());
    List<String> failures = new ArrayList<>(top.failures());
    notFollowed.forEach(point -> warnings.add(NOT_COPIED + "the file system mounted at " + point));
    for (ConfiguredMounts.Mount mount : configured) {
      if (!mount.contains(canonical)) {
        (mount.optional() ? warnings : failures).add(NOT_COPIED + mount.describe());
      }
    }
    for (var mount : tree.below(canonical).entrySet()) {
      String point = mount.getKey();
      try {
        Location source = tree.locate(point);
        warnOfJournal(source);
        warnIfManual(mount.getValue());
        GuestFiles.Copy part = copyOf(source, point, staging, owners);
        leftOut.addAll(part.leftOut());
        failures.addAll(part.failures());
        String relative = GuestFile.raw(point.substring(canonical.length()));
        // '0' follows '/'.
        attributes.subMap(relative + "/", relative + "0").clear();
        attributes.remove(relative);
        graft(part.file(), top.file(), point.substring(canonical.length() + 1));
        part.attributes().forEach((below, each) -> attributes.put(relative + below, each));
      } catch (ApiException e) {
        (mount.getValue().isOptional() ? warnings : failures)
            .add(NOT_COPIED + e.problem().detail());
      } catch (IOException e) {
        failures.add(point + ": " + MountedFiles.reason(e));
      }
    }
    dropPrivileges(attributes);
    return new GuestFiles.Copy(top.file(), leftOut, failures, attributes);
  }

  private GuestFiles.Copy copyOf(Location source, String guestPath, Path staging, boolean owners)
      throws IOException {
    if (owners && !source.opened().files().hasOwners()) {
      warnings.add(
          "volume %s has no Unix owners, so the copy of %s is private"
              .formatted(source.volume().view().describe(), GuestTree.shown(guestPath)));
    }
    return source.copy(guestPath, staging, owners);
  }

  /// A guest's setuid program would give its rights to any user of the host.
  private void dropPrivileges(Map<String, GuestAttributes> attributes) {
    List<String> programs = new ArrayList<>();
    for (var each : attributes.entrySet()) {
      if (each.getValue().isPrivileged()) {
        programs.add(canonical + GuestFile.readable(each.getKey()));
        each.setValue(each.getValue().withoutPrivileges());
      }
    }
    if (!programs.isEmpty()) {
      warnings.add("copied without setuid, setgid and capabilities: " + GuestFiles.some(programs));
    }
  }

  /// Replaces a mount point in a copy by the copy of its file system. Follows no link, which would
  /// lead to the host's files.
  private static void graft(Path part, Path top, String relative) throws IOException {
    Path parent = top;
    Path point = top;
    for (String name : relative.split("/", -1)) {
      if (Files.isSymbolicLink(point)) {
        throw new IOException("the mount point is behind a symbolic link");
      }
      parent =
          Files.createDirectories(
              point,
              PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rwx------")));
      point = parent.resolve(name);
    }
    FileTime modified = Files.getLastModifiedTime(parent);
    try {
      if (Files.exists(point, LinkOption.NOFOLLOW_LINKS)) {
        Folders.delete(point);
      }
      Files.move(part, point);
    } finally {
      Files.setLastModifiedTime(parent, modified);
    }
  }

  /// Checks a guest path; callers may do so before they open the file system.
  static void requireAbsolute(String path) {
    if (!path.startsWith("/")) {
      throw ApiException.usage(
          "'%s' is not an absolute path".formatted(path), "start the path with /");
    }
  }

  /// Checks the target of a copy and returns its directory; callers may do so before they open the
  /// file system.
  static Path requireNew(Path target) {
    Path absolute = target.toAbsolutePath();
    Path parent = absolute.getParent();
    if (parent == null || Files.exists(absolute, LinkOption.NOFOLLOW_LINKS)) {
      throw ApiException.usage(absolute + " already exists", "specify a new path with `to`");
    }
    if (!Files.isDirectory(parent)) {
      throw ApiException.usage("no such directory: " + parent, "create it first");
    }
    return parent;
  }
}
