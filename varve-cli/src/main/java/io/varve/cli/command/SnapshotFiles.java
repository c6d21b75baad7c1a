// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.cli.UsageException;
import io.varve.cli.io.Partitions;
import io.varve.cli.io.Tool;
import io.varve.cli.text.Table;
import io.varve.cli.text.Table.Column;
import io.varve.engine.DiskAddress;
import io.varve.engine.Varve;
import io.varve.server.SnapshotWindow;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/// Single files out of a snapshot.
@Command(
    name = "files",
    description = {
      "Lists a folder of the file system in a snapshot, or copies a file or folder out of it.",
      "Reads ext2, ext3 and ext4 with debugfs, and NTFS with ntfs-3g; both need nbdfuse.",
      "Nothing is written to the snapshot, and no server is needed. What the guest had in its",
      "journal only is missing.",
      "",
      "For NTFS, be root and write PATH as a listing spells it, without a drive: /Users/Ann.",
      "A junction counts as a link. A copy has no owners, access lists or alternate streams.",
      "",
      "A listing marks folders with /, links with @, fifos with |, sockets with = and devices with"
          + " #.",
      "A link is copied as a link; one within PATH is followed in the guest. The copy of a folder",
      "leaves out fifos, sockets and devices.",
      "",
      "For other file systems, attach the snapshot and give its NBD address to a program that"
          + " knows",
      "them, such as guestfish.",
    },
    footerHeading = "%nExamples:%n",
    footer = {
      "  varve snapshot files shop@lunch",
      "  varve snapshot files shop@lunch /etc/hosts --to hosts.old",
    })
final class SnapshotFiles extends Action {
  @Parameters(index = "0", paramLabel = "DISK@NAME")
  String snapshot = "";

  @Parameters(index = "1", arity = "0..1", paramLabel = "PATH", description = "in the guest")
  String path = "/";

  @Option(names = "--to", paramLabel = "FILE", description = "copies it to this new file or folder")
  @Nullable Path to;

  @Option(
      names = "--partition",
      paramLabel = "N",
      description = "that of the partition table, unless just one has ext, or just one is readable")
  @Nullable Integer partition;

  @Override
  void run(Session session) throws IOException {
    DiskAddress address = DiskAddress.parseSnapshot(snapshot);
    if (!path.startsWith("/")) {
      throw new UsageException("'%s' is no full path".formatted(path), "write it from the root: /");
    }
    GuestVolume volume = volume(session.varve(), address);
    String programs = session.terminal().variable("PATH");
    try (SnapshotWindow window = SnapshotWindow.open(session.varve(), address, volume.start());
        FuseMount disk = new FuseMount(programs);
        FuseMount tree = new FuseMount(programs)) {
      disk.start(require("nbdfuse", "libnbd-bin", programs), "-r", disk.point(), window.uri());
      Path file = disk.point().resolve("nbd");
      GuestFiles files =
          switch (volume.type()) {
            case EXT -> new ExtFiles(new Debugfs(require("debugfs", "e2fsprogs", programs), file));
            case NTFS -> NtfsFiles.mount(require("ntfs-3g", "ntfs-3g", programs), file, tree);
          };
      read(session, files);
    }
  }

  private static Tool require(String name, String packaged, String searchPath) {
    return Tool.find(name, searchPath)
        .orElseThrow(() ->
            new UsageException(
                "this needs the program " + name, "install it: apt install " + packaged));
  }

  private void read(Session session, GuestFiles files) throws IOException {
    Path target = to;
    if (target == null) {
      list(session, files);
    } else {
      copy(session, files, target);
    }
  }

  private GuestVolume volume(Varve varve, DiskAddress address) throws IOException {
    Partitions.Reader disk =
        (offset, length) -> {
          ByteArrayOutputStream bytes = new ByteArrayOutputStream();
          varve.data().read(address, offset, length, bytes);
          return bytes.toByteArray();
        };
    return GuestVolume.choose(disk, address.toString(), partition);
  }

  private void list(Session session, GuestFiles files) throws IOException {
    GuestFile found = files.find(path);
    List<GuestFile> entries = found.isFolder() ? files.list(path) : List.of(found);
    Table table = new Table(Column.left("NAME"), Column.right("SIZE"));
    entries.forEach(each ->
        table.row(
            each.name() + each.kind().mark, each.isFolder() ? "" : session.size(each.size())));
    session.answer(
        Shapes.shape()
            .with("snapshot", snapshot)
            .with("path", path)
            .with(
                "files",
                entries.stream()
                    .map(each ->
                        Shapes.shape()
                            .with("name", each.name())
                            .with("folder", each.isFolder())
                            .with("kind", each.kind().word())
                            .with("size", each.size()))
                    .toList()),
        table,
        path + " is empty");
  }

  private void copy(Session session, GuestFiles files, Path target) throws IOException {
    Path whole = target.toAbsolutePath();
    Path above = whole.getParent();
    if (above == null || Files.exists(whole, LinkOption.NOFOLLOW_LINKS)) {
      throw new UsageException(whole + " is there already", "name a new file with --to");
    }
    if (!Files.isDirectory(above)) {
      throw new UsageException("there is no folder " + above, "make it first");
    }
    GuestFile source = files.find(path);
    if (!source.hasContent()) {
      throw new UsageException(
          "%s is a %s, and has no content to copy".formatted(path, source.kind().word()),
          "name a file, a link or a folder");
    }
    List<String> leftOut = files.copy(path, whole);
    List<String> lines = new ArrayList<>();
    lines.add("copied %s of %s to %s".formatted(path, snapshot, target));
    if (Files.isSymbolicLink(whole)) {
      lines.add(
          "  it is a link; for the content, copy the guest's " + Files.readSymbolicLink(whole));
    }
    leftOut.forEach(each -> lines.add("  left out, as it has no content: " + each));
    session.answer(
        Shapes.shape()
            .with("snapshot", snapshot)
            .with("path", path)
            .with("to", whole.toString())
            .with("leftOut", leftOut),
        lines);
  }
}
