// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.files;

import io.varve.api.ApiException;
import io.varve.api.files.GuestVolume;
import java.io.IOException;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;

/// A guest's directory tree: a root file system, and those that are mounted on it. A volume is
/// opened only if a path leads to it.
///
/// A canonical path has no `.`, `..` or trailing slash, and no link before its last name. That of
/// the root directory is empty.
///
/// @param mounts by canonical mount point, without the root
/// @param rootDisk the guest's name for the root's disk, such as `/dev/vda`, if its fstab shows it
record GuestTree(
    VolumeOpener volumes,
    Location root,
    NavigableMap<String, FstabEntry> mounts,
    Optional<String> rootDisk) {
  private static final int MAX_LINKS = 40;

  /// A tree without mounts.
  GuestTree(VolumeOpener volumes, Location root) {
    this(volumes, root, new TreeMap<>(), Optional.empty());
  }

  static String normalize(String path) {
    Deque<String> names = new ArrayDeque<>();
    for (String name : path.split("/", -1)) {
      if (name.equals("..")) {
        names.pollLast();
      } else if (!name.isEmpty() && !name.equals(".")) {
        names.add("/" + name);
      }
    }
    return String.join("", names);
  }

  static String shown(String canonical) {
    return canonical.isEmpty() ? "/" : canonical;
  }

  /// Empty if there is no such file.
  List<FstabEntry> fstab() throws IOException {
    Optional<String> file = existing("/etc/fstab");
    return file.isEmpty() ? List.of() : FstabEntry.parse(locate(file.get()).text());
  }

  /// This tree with the mounts of its fstab.
  GuestTree mounted() throws IOException {
    NavigableMap<String, FstabEntry> all = new TreeMap<>();
    for (FstabEntry entry : fstab()) {
      all.put(existing(entry.point()).orElse(normalize(entry.point())), entry);
    }
    Optional<String> disk =
        Optional.ofNullable(all.remove("")).flatMap(entry -> entry.kernelDisk(root.volume()));
    GuestTree listed = new GuestTree(volumes, root, new TreeMap<>(all), disk);
    for (var bind : listed.mounts.entrySet()) {
      if (bind.getValue().options().contains("rbind")) {
        String device = bind.getValue().device();
        String source = existing(device).orElse(normalize(device));
        listed
            .below(source)
            .forEach((point, entry) -> {
              if (!point.equals(bind.getKey())) {
                all.putIfAbsent(bind.getKey() + point.substring(source.length()), entry);
              }
            });
      }
    }
    return new GuestTree(volumes, root, all, disk);
  }

  /// The canonical path of a file, or of its target if it is a link; empty if there is none.
  Optional<String> existing(String path) throws IOException {
    try {
      return Optional.of(canonical(path, true));
    } catch (ApiException _) {
      return Optional.empty();
    }
  }

  /// Resolves one name at a time, because a link may lead to another file system.
  ///
  /// @param follow also resolves a link at the end
  /// @throws ApiException if there is no such file
  String canonical(String path, boolean follow) throws IOException {
    List<String> names = new ArrayList<>(List.of(path.split("/", -1)));
    String at = "";
    int links = 0;
    while (!names.isEmpty()) {
      String next = normalize(at + "/" + names.removeFirst());
      // The way to a mount point may cross a file system that cannot be read.
      if (next.length() <= at.length() || mounts.containsKey(next) || !below(next).isEmpty()) {
        at = next;
        continue;
      }
      Location location = locate(next);
      GuestFile file = find(location, path);
      if (file.kind() == GuestFile.Kind.LINK && (follow || !names.isEmpty())) {
        if (++links > MAX_LINKS) {
          throw GuestFiles.missing(path, ": too many symbolic links");
        }
        String target = location.text();
        names.addAll(0, List.of(target.split("/")));
        at = target.startsWith("/") ? "" : at;
      } else if (file.isFolder() || names.isEmpty()) {
        at = next;
      } else {
        throw GuestFiles.missing(path, "");
      }
    }
    return at;
  }

  /// @param path as the caller gave it, for the message
  GuestFile find(Location location, String path) throws IOException {
    try {
      return location.find();
    } catch (ApiException e) {
      String detail = path + e.problem().detail().substring(shown(location.path()).length());
      if (volumes.known().size() == 1) {
        throw ApiException.usage(detail, e.problem().cure());
      }
      throw ApiException.usage(
          "%s, on volume %s".formatted(detail, location.volume().view().describe()),
          "%s, or select a volume with `partition` or `volume`: %s"
              .formatted(e.problem().cure(), GuestVolume.describe(volumes.views())));
    }
  }

  /// The mounts inside a directory, parents first.
  SortedMap<String, FstabEntry> below(String canonical) {
    // '0' follows '/'.
    return mounts.subMap(canonical + "/", canonical + "0");
  }

  /// The innermost mount that contains a path; empty for the root file system.
  Optional<Map.Entry<String, FstabEntry>> mountOf(String canonical) {
    return mounts.descendingMap().entrySet().stream()
        .filter(mount -> (canonical + "/").startsWith(mount.getKey() + "/"))
        .findFirst();
  }

  /// @throws ApiException if the path is on a file system that cannot be read
  Location locate(String canonical) throws IOException {
    var mount = mountOf(canonical).orElse(null);
    return mount == null
        ? root.resolve(canonical)
        : open(mount.getValue()).resolve(canonical.substring(mount.getKey().length()));
  }

  private Location open(FstabEntry entry) throws IOException {
    if (entry.isBind()) {
      NavigableMap<String, FstabEntry> devices = new TreeMap<>(mounts);
      devices.values().removeIf(FstabEntry::isBind);
      GuestTree plain = new GuestTree(volumes, root, devices, rootDisk);
      String source = plain.canonical(entry.device(), true);
      if (mountOf(source)
          .map(Map.Entry::getValue)
          .filter(other -> other.isBind() && !other.equals(entry))
          .isPresent()) {
        throw unreadable(entry, "is itself on a bind mount");
      }
      return plain.locate(source);
    }
    if (!entry.isOnDevice()) {
      throw unreadable(entry, "is not a volume on the guest's disks");
    }
    List<Volume> found = matches(entry, volumes.known());
    if (found.isEmpty()) {
      found = matches(entry, volumes.all());
    }
    if (found.size() != 1) {
      throw unreadable(
          entry,
          found.isEmpty() ? "Varve cannot find in this snapshot" : "matches several volumes");
    }
    VolumeOpener.Opened opened = volumes.open(found.getFirst());
    return new Location(
        found.getFirst(),
        opened,
        opened.subvolumes().of(entry).orElseThrow(() -> unreadable(entry, "lacks that subvolume")));
  }

  /// The kernel's names for other disks than the root's depend on the order in which it found them.
  List<Volume> matches(FstabEntry entry, List<Volume> among) {
    return among.stream()
        .filter(Volume::isReadable)
        .filter(each ->
            entry.names(each)
                || (rootDisk.isPresent()
                    && each.disk().equals(root.volume().disk())
                    && rootDisk.equals(entry.kernelDisk(each))))
        .toList();
  }

  private ApiException unreadable(FstabEntry entry, String why) {
    return ApiException.usage(
        "the guest mounts %s from %s (%s), which %s"
            .formatted(entry.point(), entry.device(), entry.type(), why),
        entry.isOnDevice()
            ? "name its disk, select its volume with `partition` or `volume`, and give the path"
                + " within that volume. Found: "
                + GuestVolume.describe(volumes.views())
            : "read the files at their source");
  }
}
