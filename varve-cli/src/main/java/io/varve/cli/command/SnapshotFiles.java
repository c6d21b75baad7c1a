// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.cli.UsageException;
import io.varve.cli.files.GuestFile;
import io.varve.cli.files.GuestFileSystem;
import io.varve.cli.files.Volume;
import io.varve.cli.files.VolumeChoice;
import io.varve.cli.text.Table;
import io.varve.cli.text.Table.Column;
import io.varve.engine.DiskAddress;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/// The command line of [GuestFileSystem].
@Command(
    name = "files",
    description = {
      "Lists or copies files from a guest file system in a snapshot.",
      "Reads ext2, ext3, ext4, XFS and NTFS on MBR and GPT partitions, and ext and XFS on LVM. The"
          + " ext or XFS journal is replayed on a scratch overlay; the snapshot is never modified."
          + " The NTFS journal is not replayed, and a warning reports pending changes in it.",
      "",
      "ext needs e2fsprogs and nbdfuse. NTFS needs ntfs-3g, nbdfuse and root. XFS and LVM need"
          + " guestfish, which boots a small VM. If KVM does not work on this host, set"
          + " LIBGUESTFS_BACKEND_SETTINGS=force_tcg.",
      "",
      "PATH starts at the root of the selected file system. For NTFS it is case-sensitive and has"
          + " no drive letter: /Users/Ann. Junctions count as links. Owners, ACLs and alternate"
          + " streams of NTFS are not copied.",
      "",
      "A listing marks directories with /, links with @, FIFOs with |, sockets with = and devices"
          + " with #. Links are copied as links; a link within PATH is resolved in the guest. A"
          + " directory copy skips FIFOs, sockets and devices, and names them.",
      "",
      "For other file systems, attach the snapshot and open its NBD address with a program such as"
          + " guestfish.",
    },
    footerHeading = "%nExamples:%n",
    footer = {
      "  varve snapshot files shop@lunch",
      "  varve snapshot files shop@lunch /etc/hosts --to hosts.old",
    })
final class SnapshotFiles extends Action {
  @Parameters(index = "0", paramLabel = "DISK@NAME")
  String snapshot = "";

  @Parameters(
      index = "1",
      arity = "0..1",
      paramLabel = "PATH",
      description = "file or directory in the guest (default: /)")
  String path = "/";

  @Option(names = "--to", paramLabel = "FILE", description = "copy PATH to this new path")
  @Nullable Path to;

  @Option(
      names = "--partition",
      paramLabel = "N",
      description =
          "partition to read; logical partitions count from 5 (default: the only ext partition, or"
              + " the only readable volume)")
  @Nullable Integer partition;

  @Option(names = "--volume", paramLabel = "VG/LV", description = "LVM logical volume to read")
  @Nullable String volume;

  @Override
  void run(Session session) throws IOException {
    DiskAddress address = DiskAddress.parseSnapshot(snapshot);
    GuestFileSystem.requireAbsolute(path);
    Path target = to;
    if (target != null) {
      GuestFileSystem.requireNew(target);
    }
    if (partition != null && volume != null) {
      throw new UsageException(
          "--partition and --volume are mutually exclusive", "use only one of them");
    }
    VolumeChoice choice = new VolumeChoice(partition, volume);
    session.looking("reading " + snapshot);
    try (GuestFileSystem files =
        GuestFileSystem.open(session.varve(), address, choice, session.terminal().environment())) {
      if (choice.isDefault()) {
        noteOtherVolumes(session, files);
      }
      files.warnings().forEach(each -> session.note("warning: " + each));
      if (target == null) {
        list(session, files);
      } else {
        copy(session, files, target);
      }
    }
  }

  private static void noteOtherVolumes(Session session, GuestFileSystem files) {
    List<Volume> others = new ArrayList<>(files.volumes());
    others.remove(files.volume());
    if (!others.isEmpty()) {
      session.note("note: reading volume " + files.volume().describe());
      session.note("  other volumes (--partition, --volume): " + Volume.describe(others));
    }
  }

  private void list(Session session, GuestFileSystem files) throws IOException {
    List<GuestFile> entries = files.list(path);
    Table table = new Table(Column.left("NAME"), Column.right("SIZE"));
    entries.forEach(each ->
        table.row(
            each.name() + each.kind().mark(), each.isFolder() ? "" : session.size(each.size())));
    Map<String, Object> json = json(files);
    json.put(
        "files",
        entries.stream()
            .map(each ->
                Shapes.shape()
                    .with("name", each.name())
                    .with("folder", each.isFolder())
                    .with("kind", each.kind().word())
                    .with("size", each.size()))
            .toList());
    session.answer(json, table, path + " is empty");
  }

  private void copy(Session session, GuestFileSystem files, Path target) throws IOException {
    Path absolute = target.toAbsolutePath();
    List<String> leftOut = files.copy(path, absolute);
    List<String> lines = new ArrayList<>();
    lines.add("copied %s from %s to %s".formatted(path, snapshot, target));
    if (Files.isSymbolicLink(absolute)) {
      lines.add("  it is a link; for the content, copy " + Files.readSymbolicLink(absolute));
    }
    leftOut.forEach(each -> lines.add("  left out special file: " + each));
    Map<String, Object> json = json(files);
    json.put("to", absolute.toString());
    json.put("leftOut", leftOut);
    session.answer(json, lines);
  }

  private Map<String, Object> json(GuestFileSystem files) {
    Map<String, Object> json = new LinkedHashMap<>();
    json.put("snapshot", snapshot);
    json.put("path", path);
    json.put("volume", json(files.volume()));
    json.put("volumes", files.volumes().stream().map(SnapshotFiles::json).toList());
    json.put("journal", Shapes.word(files.journal()));
    json.put("warnings", files.warnings());
    return json;
  }

  private static Object json(Volume volume) {
    return Shapes.shape()
        .with("partition", volume.partition())
        .with("logicalVolume", volume.logicalVolume())
        .with("type", volume.type())
        .with("problem", volume.problem());
  }
}
