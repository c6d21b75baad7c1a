// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.files;

import io.varve.api.ApiException;
import io.varve.api.files.GuestVolume;
import io.varve.api.files.JournalState;
import io.varve.engine.replica.Destination;
import io.varve.image.words.ShellWord;
import io.varve.ops.files.PartitionTable.Partition;
import io.varve.ops.io.Tool;
import java.io.Closeable;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// Lists the volumes of a guest's disks, and starts the programs that read them when they are first
/// needed. Owns the programs until it is closed. Not thread-safe.
final class VolumeOpener implements Closeable {
  static final String UNSUPPORTED = "not supported";

  /// @param warning why the journal was not replayed
  record Opened(
      GuestFiles files, JournalState journal, @Nullable String warning, Subvolumes subvolumes) {
    Opened(GuestFiles files, JournalState journal) {
      this(files, journal, null, Subvolumes.NONE);
    }
  }

  private final GuestDisks disks;
  private final VolumeChoice choice;
  private final Map<String, String> environment;
  private final Resources workspaces = new Resources();
  private final List<Volume> volumes = new ArrayList<>();
  private final Map<Volume, Opened> opened = new HashMap<>();
  private final Map<Volume, IOException> mountFailures = new HashMap<>();
  private @Nullable Appliance appliance;
  private @Nullable IOException launchFailure;
  private final Map<Volume, ApplianceAttributes> attributes = new HashMap<>();
  private @Nullable Appliance attributeAppliance;

  /// @param environment provides `PATH` and `LIBGUESTFS_BACKEND_SETTINGS`
  VolumeOpener(GuestDisks disks, VolumeChoice choice, Map<String, String> environment)
      throws IOException {
    this.disks = disks;
    this.choice = choice;
    this.environment = environment;
    for (GuestDisks.Disk disk : disks.all()) {
      for (Partition each : disk.table().partitions()) {
        Content content = each.content();
        GuestVolume view =
            new GuestVolume(
                each.number(),
                null,
                content.label,
                content.isSupported() ? null : UNSUPPORTED,
                disks.all().size() > 1 ? disk.address() : null);
        volumes.add(new Volume(disk, each, content, view, DeviceNames.of(disk, each)));
      }
    }
  }

  /// All partitions, and the logical volumes if the appliance was started.
  List<Volume> known() {
    return List.copyOf(volumes);
  }

  /// All volumes. Starts the appliance if a disk has LVM.
  List<Volume> all() throws IOException {
    if (hasLvm()) {
      appliance();
    }
    return known();
  }

  private boolean hasLvm() {
    return volumes.stream().anyMatch(each -> each.content() == Content.LVM);
  }

  List<GuestVolume> views() {
    return volumes.stream().map(Volume::view).toList();
  }

  /// The volume that the caller selected, or the default of a disk without a root file system.
  Volume select() throws IOException {
    GuestDisks.Disk disk = disks.all().getFirst();
    List<Partition> partitions = disk.table().partitions();
    List<Partition> candidates = choice.candidates(partitions);
    String wanted = choice.logicalVolume();
    Stream<Volume> matches;
    if (wanted != null) {
      matches =
          all().stream()
              .filter(
                  each -> wanted.replaceFirst("^/dev/", "").equals(each.view().logicalVolume()));
    } else if (candidates.stream().anyMatch(each -> each.content() == Content.LVM)) {
      // A default is safe only if the candidates are exactly the physical volumes of the disk.
      boolean safe =
          candidates.equals(
              partitions.stream().filter(each -> each.content() == Content.LVM).toList());
      matches =
          all().stream()
              .filter(each -> safe && each.partition() == null && each.disk().equals(disk));
    } else {
      matches =
          volumes.stream()
              .filter(each ->
                  each.disk().equals(disk)
                      && each.partition() != null
                      && candidates.contains(each.partition()));
    }
    List<Volume> found = matches.filter(Volume::isReadable).toList();
    if (found.size() != 1) {
      throw noSingleVolume(disk);
    }
    return found.getFirst();
  }

  Opened open(Volume volume) throws IOException {
    if (!opened.containsKey(volume) && !mountFailures.containsKey(volume)) {
      Partition partition = volume.partition();
      if (partition == null || volume.needsAppliance()) {
        mountInAppliance(volume);
      } else {
        opened.put(
            volume,
            volume.content() == Content.EXT
                ? openExt(volume.disk(), partition)
                : openNtfs(volume.disk(), partition));
      }
    }
    IOException failure = mountFailures.get(volume);
    if (failure != null) {
      throw failure;
    }
    return Objects.requireNonNull(opened.get(volume));
  }

  private Opened openExt(GuestDisks.Disk disk, Partition partition) throws IOException {
    Tool debugfs = require("debugfs", "e2fsprogs");
    Optional<String> failure = Optional.empty();
    if (ExtJournal.needsReplay(disk.reader(), partition.start())) {
      Tool e2fsck = require("e2fsck", "e2fsprogs");
      Path file = asFile(workspace(), disk, partition, "-s");
      failure = ExtJournal.replay(e2fsck, file);
      disk.window().requireNoError();
      if (failure.isEmpty()) {
        return new Opened(new ExtFiles(new Debugfs(debugfs, file)), JournalState.REPLAYED);
      }
    }
    // A new export lacks the writes of a failed replay.
    GuestFiles files =
        new ExtFiles(new Debugfs(debugfs, asFile(workspace(), disk, partition, "-r")));
    return failure.isEmpty()
        ? new Opened(files, JournalState.CLEAN)
        : notReplayed(files, "ext journal", failure.get());
  }

  private Opened openNtfs(GuestDisks.Disk disk, Partition partition) throws IOException {
    Tool ntfs3g = require("ntfs-3g", "ntfs-3g");
    MountSpace space = workspace();
    Path file = asFile(space, disk, partition, "-r");
    Path root = space.files();
    // With ro, ntfs-3g also accepts a volume that Windows left dirty or hibernated.
    space.mount(root, ntfs3g, "-o", "ro,no_detach,nodev,nosuid,noexec", file, root);
    GuestFiles files = new MountedFiles(root, true, null);
    try {
      return NtfsLog.isClean(root)
          ? new Opened(files, JournalState.CLEAN)
          : notReplayed(files, "NTFS journal ($LogFile)", "only Windows can replay it");
    } catch (IOException e) {
      return notReplayed(files, "NTFS journal ($LogFile)", MountedFiles.reason(e));
    }
  }

  private static Opened notReplayed(GuestFiles files, String journal, String reason) {
    return new Opened(
        files,
        JournalState.NOT_REPLAYED,
        "the %s was not replayed, so recently changed files may be stale or missing (%s)"
            .formatted(journal, reason),
        Subvolumes.NONE);
  }

  private Appliance appliance() throws IOException {
    if (launchFailure != null) {
      throw launchFailure;
    }
    if (appliance == null) {
      try {
        Appliance started = launch();
        if (hasLvm()) {
          volumes.addAll(started.logicalVolumes());
        }
        appliance = started;
      } catch (IOException e) {
        launchFailure = e;
        throw e;
      }
    }
    return appliance;
  }

  private Appliance launch() throws IOException {
    Tool guestfish = require("guestfish", "guestfish libguestfs-xfs");
    List<GuestDisks.Disk> needed =
        volumes.stream().filter(Volume::needsAppliance).map(Volume::disk).distinct().toList();
    return Appliance.launch(guestfish, environment, workspace(), needed);
  }

  /// Uses a second appliance, because the first takes no commands while it serves files.
  private ApplianceAttributes attributes(Volume volume) throws IOException {
    if (attributeAppliance == null) {
      attributeAppliance = launch();
    }
    if (!attributes.containsKey(volume)) {
      attributes.put(volume, attributeAppliance.mountForAttributes(volume));
    }
    return Objects.requireNonNull(attributes.get(volume));
  }

  /// The appliance takes no commands while it serves files, so this mounts every volume that a path
  /// may lead to.
  private void mountInAppliance(Volume wanted) throws IOException {
    Appliance running = appliance();
    Map<Volume, Opened> mounted = new HashMap<>();
    for (Volume each : choice.isDefault() ? volumes : List.of(wanted)) {
      if (each.isReadable() && each.needsAppliance()) {
        try {
          mounted.put(each, running.mount(each, () -> attributes(each)));
        } catch (IOException e) {
          mountFailures.put(each, e);
        }
      }
    }
    for (GuestDisks.Disk disk : disks.all()) {
      // A full overlay is the cause of whatever the appliance reports.
      disk.window().requireNoError();
    }
    if (!mounted.isEmpty()) {
      running.expose();
      opened.putAll(mounted);
    }
  }

  private MountSpace workspace() throws IOException {
    MountSpace space = MountSpace.open();
    workspaces.add(space);
    return space;
  }

  /// @param option of nbdfuse: `-r` for read-only, or `-s` for one writing thread
  private Path asFile(MountSpace space, GuestDisks.Disk disk, Partition partition, String option)
      throws IOException {
    Path socket = space.directory().resolve("nbd");
    disk.window().export(partition.start(), socket);
    space.mount(
        space.disk(), require("nbdfuse", "libnbd-bin"), option, space.disk(), "--unix", socket);
    return space.disk().resolve("nbd");
  }

  private Tool require(String program, String packages) {
    return Tool.find(program, environment.getOrDefault("PATH", ""))
        .orElseThrow(() ->
            ApiException.usage(
                "%s is required to read %s, which has: %s"
                    .formatted(program, disks.name(), GuestVolume.describe(views())),
                "install it: apt install " + packages));
  }

  private ApiException noSingleVolume(GuestDisks.Disk disk) {
    List<String> warnings = disks.warnings();
    String all =
        GuestVolume.describe(views())
            + (warnings.isEmpty() ? "" : "; " + String.join("; ", warnings));
    List<Volume> options =
        volumes.stream()
            .filter(
                each -> each.isReadable() || (each.content() == Content.LVM && appliance == null))
            .toList();
    if (options.isEmpty()) {
      return ApiException.usage(
          "%s has no readable ext, XFS, Btrfs, FAT or NTFS file system; it has: %s"
              .formatted(disks.name(), all),
          Destination.repositoryIn(disk.address()).isPresent()
              ? "restore the backup, and open its disk with another program"
              : "attach the snapshot and open its NBD address with another program: varve attach "
                  + ShellWord.of(
                      disk.address() + disks.name().substring(disks.name().indexOf('@'))));
    }
    return ApiException.usage(
        (choice.isDefault()
                ? "%s has no default volume; it has: %s"
                : "the selection does not match exactly one readable volume; %s has: %s")
            .formatted(disks.name(), all),
        "select one with " + options(options));
  }

  /// How a request selects each of these volumes.
  String options(List<Volume> choices) {
    return choices.stream()
        .map(each ->
            each.option()
                + (each.disk().equals(disks.all().getFirst())
                    ? ""
                    : " of disk " + each.disk().address()))
        .distinct()
        .collect(Collectors.joining(" or "));
  }

  @Override
  public void close() throws IOException {
    workspaces.close();
  }
}
