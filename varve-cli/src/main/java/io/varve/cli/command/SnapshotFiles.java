// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.files.CopiedFiles;
import io.varve.api.files.CopyFiles;
import io.varve.api.files.DownloadFiles;
import io.varve.api.files.FileEntry;
import io.varve.api.files.FileKind;
import io.varve.api.files.FileList;
import io.varve.api.files.FileOperations;
import io.varve.api.files.FileSource;
import io.varve.api.files.GuestVolume;
import io.varve.api.files.ListFiles;
import io.varve.cli.UsageException;
import io.varve.cli.text.Table;
import io.varve.cli.text.Table.Column;
import io.varve.engine.DiskAddress;
import io.varve.engine.replica.Destination;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/// `varve snapshot files`.
@Command(
    name = "files",
    description = {
      "Lists or copies a guest's files from a snapshot or a backup.",
      "The snapshot is never modified.",
    },
    footer = {
      "  varve snapshot files shop@lunch",
      "  varve snapshot files shop@lunch /etc/hosts --to hosts.old",
    })
@OptionGroup(
    title = "Common options",
    options = {"--to", "--stdout", "--owners"})
@OptionGroup(
    title = "Select a file system",
    options = {"--partition", "--volume"},
    text =
        "By default, Varve finds the root file system, and follows its /etc/fstab to"
            + " other volumes and to the VM's other disks. On a data disk, and with these"
            + " options, PATH starts at the top of one file system.")
@OptionGroup(
    title = "File systems",
    text =
        "ext2, ext3 and ext4 need e2fsprogs and nbdfuse. XFS, Btrfs, FAT and LVM need"
            + " guestfish, which boots a small VM; if KVM does not work on this host, set"
            + " LIBGUESTFS_BACKEND_SETTINGS=force_tcg. Journals are replayed on a scratch"
            + " overlay. For other file systems, attach the snapshot and open its NBD address"
            + " with a program such as guestfish.")
@OptionGroup(
    title = "NTFS",
    text =
        "It needs ntfs-3g, nbdfuse and root. PATH is case-sensitive and has no drive"
            + " letter: /Users/Ann. Junctions count as links. Owners, ACLs and alternate streams"
            + " are not copied. The journal is not replayed, and a warning reports pending"
            + " changes in it.")
@OptionGroup(
    title = "Special files",
    text =
        "A listing marks directories with /, links with @, FIFOs with |, sockets with ="
            + " and devices with #. Links are copied as links; a link within PATH is resolved in"
            + " the guest. A directory copy skips FIFOs, sockets and devices, and names them.")
final class SnapshotFiles extends Action {
  @Parameters(
      index = "0",
      paramLabel = "VM@NAME",
      description =
          "snapshot of a VM or a disk; for a backup, repo::REPO/VM[@NAME] (default: the newest)")
  String snapshot = "";

  @Parameters(
      index = "1",
      arity = "0..1",
      paramLabel = "PATH",
      description = "file or directory in the guest (default: /)")
  String path = "/";

  @Option(
      names = "--to",
      paramLabel = "FILE",
      description = "copy PATH to this new path; with --server, a path on the server")
  @Nullable Path to;

  @Option(
      names = "--partition",
      paramLabel = "N",
      description = "read only this partition; logical partitions count from 5")
  @Nullable Integer partition;

  @Option(
      names = "--volume",
      paramLabel = "VG/LV",
      description = "read only this LVM logical volume")
  @Nullable String volume;

  @Option(
      names = "--stdout",
      description =
          "write the file to standard output; a directory or a link is written as a tar archive")
  boolean stdout;

  @Option(
      names = "--owners",
      description =
          "keep the guest's owners, modes, ACLs, extended attributes and hard links; otherwise"
              + " only you can read the copy. --to then needs root, and --stdout writes a tar"
              + " archive")
  boolean owners;

  @Override
  void run(Session session) throws IOException {
    int inRepository =
        Destination.repositoryIn(snapshot).isPresent() ? snapshot.indexOf('/') + 1 : 0;
    String newest = inRepository > 0 && !snapshot.contains("@") ? "@" + FileOperations.NEWEST : "";
    DiskAddress address = DiskAddress.parseSnapshot(snapshot.substring(inRepository) + newest);
    String pool = inRepository == 0 ? address.pool() : snapshot.substring(0, inRepository - 1);
    String name = SnapshotGroup.nameOf(address);
    if (stdout && (to != null || session.json())) {
      throw new UsageException("--stdout excludes --to and --json", "use only one of them");
    }
    if (owners && to == null && !stdout) {
      throw new UsageException("--owners applies only to a copy", "add --to or --stdout");
    }
    if (stdout) {
      Downloads.requireRedirect(session, "... > FILE, or ... | tar -x");
      Downloads.print(
          session,
          session.call(
              FileOperations.DOWNLOAD,
              new DownloadFiles(pool, address.disk(), name, path, partition, volume, owners)));
      return;
    }
    session.looking("reading " + snapshot);
    if (to == null) {
      print(
          session,
          session.call(
              FileOperations.LIST,
              new ListFiles(
                  pool, address.disk(), name, path, partition, volume, null, null, null)));
    } else {
      print(
          session,
          session.call(
              FileOperations.COPY,
              new CopyFiles(
                  pool,
                  address.disk(),
                  name,
                  path,
                  partition,
                  volume,
                  session.serverPath(to),
                  owners)));
    }
  }

  private void note(Session session, FileSource source) {
    List<GuestVolume> others = new ArrayList<>(source.volumes());
    others.remove(source.volume());
    others.removeIf(
        each -> each.disk() != null && !each.disk().equals(source.volumes().getFirst().disk()));
    if (!snapshot.contains("@")) {
      session.note("note: the newest backup is " + source.snapshot());
    }
    if (partition == null && volume == null && source.root() == null && !others.isEmpty()) {
      session.note("note: found no root file system; reading volume " + source.volume().describe());
      session.note("  other volumes (--partition, --volume): " + GuestVolume.describe(others));
    }
    source.warnings().forEach(each -> session.note("warning: " + each));
  }

  private void print(Session session, FileList list) {
    note(session, list.source());
    Table table = new Table(Column.left("NAME"), Column.right("SIZE"));
    for (FileEntry each : list.files()) {
      table.row(each.name() + mark(each.kind()), each.folder() ? "" : session.size(each.size()));
    }
    session.answer(list, table, path + " is empty");
  }

  /// As in `ls -F`.
  private static String mark(FileKind kind) {
    return switch (kind) {
      case FILE -> "";
      case FOLDER -> "/";
      case LINK -> "@";
      case FIFO -> "|";
      case SOCKET -> "=";
      case DEVICE -> "#";
    };
  }

  private void print(Session session, CopiedFiles copied) {
    note(session, copied.source());
    List<String> lines = new ArrayList<>();
    lines.add("copied %s from %s to %s".formatted(path, snapshot, to));
    if (copied.linkTarget() != null) {
      lines.add("  it is a link; for the content, copy " + copied.linkTarget());
    }
    copied.leftOut().forEach(each -> lines.add("  left out special file: " + each));
    session.answer(copied, lines);
  }
}
