// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.files;

import io.varve.api.ApiException;
import io.varve.api.files.GuestVolume;
import io.varve.api.files.JournalState;
import io.varve.engine.DiskAddress;
import io.varve.image.words.ShellWord;
import io.varve.ops.files.PartitionTable.Partition;
import io.varve.ops.io.Tool;
import java.io.Closeable;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/// Selects a volume of a snapshot and starts the programs that read it. Owns the snapshot, the
/// export and the programs until it is closed.
final class VolumeOpener implements Closeable {
  static final String UNSUPPORTED = "not supported";

  record Opened(GuestVolume volume, GuestFiles files, JournalState journal) {}

  private final SnapshotWindow window;
  private final DiskAddress snapshot;
  private final Map<String, String> environment;
  private final DiskReader disk;
  private final List<GuestVolume> volumes = new ArrayList<>();
  private final List<String> warnings = new ArrayList<>();
  private @Nullable Workspace workspace;
  private boolean lvmListed;

  VolumeOpener(SnapshotWindow window, DiskAddress snapshot, Map<String, String> environment) {
    this.window = window;
    this.snapshot = snapshot;
    this.environment = environment;
    disk = new DiskReader(window.size(), window::read);
  }

  List<GuestVolume> volumes() {
    return List.copyOf(volumes);
  }

  List<String> warnings() {
    return List.copyOf(warnings);
  }

  Opened open(VolumeChoice choice) throws IOException {
    PartitionTable table = PartitionTable.read(disk);
    table.partitions().forEach(each -> volumes.add(VolumeOpener.volume(each)));
    warnings.addAll(table.problems());
    List<Partition> candidates = choice.candidates(table.partitions());
    if (candidates.stream().anyMatch(each -> each.content() == Content.LVM)) {
      return openLvm(table, choice, candidates);
    }
    if (candidates.size() != 1) {
      throw noSingleVolume(choice);
    }
    Partition partition = candidates.getFirst();
    return switch (partition.content()) {
      case EXT -> openExt(partition);
      case NTFS -> openNtfs(partition);
      default -> {
        Workspace space = export(0);
        String device = "/dev/sda" + (partition.slot() == 0 ? "" : partition.slot());
        yield mount(launch(space, table), space, device, VolumeOpener.volume(partition));
      }
    };
  }

  private Opened openExt(Partition partition) throws IOException {
    Tool debugfs = require("debugfs", "e2fsprogs");
    JournalState journal = JournalState.CLEAN;
    if (ExtJournal.needsReplay(disk, partition.start())) {
      Tool e2fsck = require("e2fsck", "e2fsprogs");
      Path file = asFile(export(partition.start()), "-s");
      Optional<String> failure = ExtJournal.replay(e2fsck, file);
      window.requireNoError();
      if (failure.isEmpty()) {
        return new Opened(
            VolumeOpener.volume(partition),
            new ExtFiles(new Debugfs(debugfs, file)),
            JournalState.REPLAYED);
      }
      journal = notReplayed("ext journal", failure.get());
    }
    // A new export also discards the writes of a failed replay.
    Path file = asFile(export(partition.start()), "-r");
    return new Opened(
        VolumeOpener.volume(partition), new ExtFiles(new Debugfs(debugfs, file)), journal);
  }

  private Opened openNtfs(Partition partition) throws IOException {
    Tool ntfs3g = require("ntfs-3g", "ntfs-3g");
    Workspace space = export(partition.start());
    Path file = asFile(space, "-r");
    Path root = space.files();
    // With ro, ntfs-3g also accepts a volume that Windows left dirty or hibernated.
    space.mount(root, ntfs3g, "-o", "ro,no_detach,nodev,nosuid,noexec", file, root);
    JournalState journal;
    try {
      journal =
          NtfsLog.isClean(root)
              ? JournalState.CLEAN
              : notReplayed("NTFS journal ($LogFile)", "only Windows can replay it");
    } catch (IOException e) {
      journal = notReplayed("NTFS journal ($LogFile)", MountedFiles.reason(e));
    }
    return new Opened(VolumeOpener.volume(partition), new MountedFiles(root, true), journal);
  }

  private JournalState notReplayed(String journal, String reason) {
    warnings.add(
        "the %s was not replayed, so recently changed files may be stale or missing (%s)"
            .formatted(journal, reason));
    return JournalState.NOT_REPLAYED;
  }

  private Opened openLvm(PartitionTable table, VolumeChoice choice, List<Partition> candidates)
      throws IOException {
    Workspace space = export(0);
    Appliance appliance = launch(space, table);
    List<GuestVolume> logical = appliance.logicalVolumes();
    volumes.addAll(logical);
    lvmListed = true;
    String wanted = choice.logicalVolume();
    List<GuestVolume> matches =
        logical.stream()
            .filter(each -> each.problem() == null)
            .filter(each ->
                wanted == null || wanted.replaceFirst("^/dev/", "").equals(each.logicalVolume()))
            .toList();
    // A default is safe only if the candidates are exactly the physical volumes of the disk.
    List<Partition> physical =
        table.partitions().stream().filter(each -> each.content() == Content.LVM).toList();
    if (matches.size() != 1 || !candidates.equals(physical)) {
      throw noSingleVolume(choice);
    }
    GuestVolume volume = matches.getFirst();
    return mount(appliance, space, "/dev/" + volume.logicalVolume(), volume);
  }

  private Appliance launch(Workspace space, PartitionTable table) throws IOException {
    Tool guestfish = require("guestfish", "guestfish libguestfs-xfs");
    return Appliance.launch(guestfish, environment, space, socket(space), table.sectorSize());
  }

  private Opened mount(Appliance appliance, Workspace space, String device, GuestVolume volume)
      throws IOException {
    try {
      appliance.mount(device, volume.describe());
    } finally {
      // A full overlay is the cause of whatever the appliance reports.
      window.requireNoError();
    }
    return new Opened(volume, new MountedFiles(space.files(), false), JournalState.REPLAYED);
  }

  /// Exports the snapshot from `start` with an empty overlay, in place of any earlier export.
  private Workspace export(long start) throws IOException {
    if (workspace != null) {
      workspace.close();
    }
    Workspace space = new Workspace();
    workspace = space;
    window.export(start, socket(space));
    return space;
  }

  private static Path socket(Workspace space) {
    return space.directory().resolve("nbd");
  }

  /// @param option of nbdfuse: `-r` for read-only, or `-s` for one writing thread
  private Path asFile(Workspace space, String option) throws IOException {
    space.mount(
        space.disk(),
        require("nbdfuse", "libnbd-bin"),
        option,
        space.disk(),
        "--unix",
        socket(space));
    return space.disk().resolve("nbd");
  }

  private Tool require(String program, String packages) {
    return Tool.find(program, environment.getOrDefault("PATH", ""))
        .orElseThrow(() ->
            ApiException.usage(
                "%s is required to read %s, which has: %s"
                    .formatted(program, snapshot, GuestVolume.describe(volumes)),
                "install it: apt install " + packages));
  }

  private ApiException noSingleVolume(VolumeChoice choice) {
    String all =
        GuestVolume.describe(volumes)
            + (warnings.isEmpty() ? "" : "; " + String.join("; ", warnings));
    List<String> options = new ArrayList<>();
    for (GuestVolume each : volumes) {
      boolean container = each.type().equals(Content.LVM.label) && lvmListed;
      if (each.problem() == null && !container) {
        options.add(
            each.partition() == null
                ? "`volume` " + each.logicalVolume()
                : "`partition` " + each.partition());
      }
    }
    if (options.isEmpty()) {
      return ApiException.usage(
          "%s has no readable ext, XFS or NTFS file system; it has: %s".formatted(snapshot, all),
          "attach the snapshot and open its NBD address with another program: varve attach "
              + ShellWord.of(snapshot));
    }
    return ApiException.usage(
        (choice.isDefault()
                ? "%s has no default volume; it has: %s"
                : "the selection does not match exactly one readable volume; %s has: %s")
            .formatted(snapshot, all),
        "select one with " + String.join(" or ", options));
  }

  static GuestVolume volume(Partition partition) {
    Content content = partition.content();
    return new GuestVolume(
        partition.number(), null, content.label, content.isSupported() ? null : UNSUPPORTED);
  }

  @Override
  public void close() throws IOException {
    try (window) {
      if (workspace != null) {
        workspace.close();
      }
    }
  }
}
