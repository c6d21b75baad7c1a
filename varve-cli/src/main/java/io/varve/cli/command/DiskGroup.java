// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.disk.CreateDisk;
import io.varve.api.disk.Disk;
import io.varve.api.disk.DiskAttachment;
import io.varve.api.disk.DiskDetails;
import io.varve.api.disk.DiskList;
import io.varve.api.disk.DiskOperations;
import io.varve.api.disk.DiskRequest;
import io.varve.api.disk.ListDisks;
import io.varve.api.disk.RenameDisk;
import io.varve.api.disk.ResizeDisk;
import io.varve.api.disk.ResizePreview;
import io.varve.api.disk.ResizedDisk;
import io.varve.cli.text.Table;
import io.varve.cli.text.Table.Column;
import io.varve.engine.DiskAddress;
import io.varve.engine.text.Count;
import io.varve.ops.Enums;
import io.varve.ops.Glob;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/// `varve disk`: what a guest sees.
@Command(
    name = "disk",
    description = {
      "Manages disks. Address a disk as DISK, or as POOL/DISK if several pools use the name.",
      "",
      "On virtual storage (a directory that Varve manages), a disk is a qcow2 backing chain.",
      "On external storage (an existing directory or block device), it is a single image.",
    },
    subcommands = {
      DiskGroup.Create.class,
      DiskTransfer.Import.class,
      DiskTransfer.Register.class,
      DiskTransfer.Unregister.class,
      DiskTransfer.Export.class,
      AdoptAction.class,
      ApplyAction.class,
      ReplicaGroup.Receive.class,
      DiskGroup.ListAll.class,
      DiskGroup.Show.class,
      PathAction.class,
      DiskSet.class,
      DiskGroup.Rename.class,
      MoveActions.OfDisk.class,
      DiskGroup.Resize.class,
      DiskDelete.class,
      DiskUndelete.class,
      DiskBytes.Read.class,
      DiskBytes.Write.class,
      DiskBytes.Zero.class,
      DiskBytes.Discard.class,
    },
    footerHeading = "%nExamples:%n",
    footer = {"  varve disk import main/shop shop.qcow2", "  varve disk list"})
final class DiskGroup {
  private static String none(String pool) {
    return "no disks yet: varve disk create %s/NAME 10G, or varve disk import %s/NAME FILE"
        .formatted(pool, pool);
  }

  /// A snapshot as people name it: a disk's own without the disk's name.
  private static @Nullable String address(@Nullable String snapshot) {
    return snapshot == null || snapshot.contains("@") ? snapshot : "@" + snapshot;
  }

  static DiskRequest request(String disk) {
    DiskAddress address = DiskAddress.parseDisk(disk);
    return new DiskRequest(address.pool(), address.disk());
  }

  /// Makes an empty disk.
  @Command(
      name = "create",
      description = {
        "Creates an empty disk. It is thin-provisioned: it uses space on the host only as it is",
        "written. The command prints the qcow2 file for the VM to open.",
      },
      footerHeading = "%nExamples:%n",
      footer = {
        "  varve disk create main/shop 40G",
        "  varve disk create san/db 1.5T --extended-l2   # cheaper first writes",
      })
  static final class Create extends Action {
    @Parameters(index = "0", paramLabel = "[POOL/]NAME")
    String name = "";

    @Parameters(
        index = "1",
        paramLabel = "SIZE",
        converter = DiskSizeConverter.class,
        description = "virtual size: 10G, 1.5T, or bytes; rounded up to a multiple of 512")
    long size;

    @Option(
        names = "--cluster-size",
        paramLabel = "SIZE",
        converter = SizeConverter.class,
        description =
            "cluster size: a power of two from 512 to 2M (default: 64K, or 128K above 128G with"
                + " subclusters)")
    @Nullable Long clusterSize;

    @Option(
        names = "--extended-l2",
        description =
            "use 32 subclusters per cluster, so that a first write copies less (QEMU 5.2 or newer);"
                + " the default on virtual storage")
    boolean extendedL2;

    @Option(
        names = "--qcow2-version",
        paramLabel = "N",
        defaultValue = "3",
        description = "qcow2 version: 3, or 2 for very old readers (default: 3)")
    int version;

    @Option(
        names = "--format-device",
        description = "if the pool is a block device, overwrite its content")
    boolean formatDevice;

    @Override
    void run(Session session) throws Exception {
      DiskAddress target = DiskAddress.parseDisk(name);
      String pool = target.pool() == null ? "the pool" : "pool " + target.pool();
      if (formatDevice
          && !session.confirmed("Overwrites the content of the device of " + pool + ".")) {
        return;
      }
      Disk disk =
          session.call(
              DiskOperations.CREATE,
              new CreateDisk(
                  target.pool(),
                  target.disk(),
                  size + "B",
                  clusterSize == null ? null : clusterSize + "B",
                  extendedL2,
                  version,
                  formatDevice));
      session.answer(disk, SpaceText.newDisk(session, disk), "  " + disk.file());
    }
  }

  /// Lists disks.
  @Command(
      name = "list",
      aliases = "ls",
      description = {
        "Lists disks. ON HOST is the space that the active layer uses. REFERENCED is the data",
        "that the disk reads from all its layers, and EXCLUSIVE is the part that nothing else",
        "reads. IF DELETED is the space freed by deleting the disk and its snapshots.",
      },
      footerHeading = "%nExamples:%n",
      footer = {
        "  varve disk list",
        "  varve disk list main",
        "  varve disk list 'sh*'",
        "  varve disk list --deleted",
      })
  static final class ListAll extends Action {
    @Parameters(
        arity = "0..1",
        paramLabel = "POOL|DISK",
        description = "list only these; * and ? are wildcards")
    @Nullable String pool;

    @Option(names = "--deleted", description = "list recoverable deleted disks instead")
    boolean deleted;

    @Override
    void run(Session session) {
      if (deleted) {
        DiskUndelete.list(session, pool);
        return;
      }
      session.looking("reading the indexes");
      DiskList list =
          session.call(DiskOperations.LIST, new ListDisks(null, pool, false, null, null));
      Table table =
          new Table(
                  Column.left("DISK"),
                  Column.right("SIZE"),
                  Column.right("ON HOST"),
                  Column.right("SNAPSHOTS"),
                  Column.right("DEPTH"),
                  Column.left("PARENT"),
                  Column.right("REFERENCED"),
                  Column.right("EXCLUSIVE"),
                  Column.right("IF DELETED"))
              .spare("REFERENCED", "DEPTH", "EXCLUSIVE", "IF DELETED", "PARENT");
      for (DiskDetails each : list.disks()) {
        Disk disk = each.disk();
        List<Object> cells =
            new ArrayList<>(
                List.of(
                    disk.address(),
                    session.size(disk.size()),
                    session.size(disk.space().allocatedBytes()),
                    disk.snapshots(),
                    disk.depth(),
                    disk.problem() != null
                        ? "! " + disk.problem()
                        : Objects.requireNonNullElse(address(disk.parent()), "-")));
        cells.addAll(SpaceText.cells(session, each.account()));
        table.row(cells.toArray());
      }
      // A plain name without a match is that of an empty pool; any other is refused.
      session.answer(
          list,
          table.withColumn(
              "OWNER",
              list.disks().stream()
                  .map(
                      each -> each.owner() == null ? null : PoolSharingCommands.owner(each.owner()))
                  .toList()),
          pool == null
              ? none("POOL")
              : Glob.isOne(pool) ? "nothing matches '" + pool + "'" : none(pool));
      list.lowSpace().forEach(low -> session.note(PoolText.lowSpace(session, low)));
    }
  }

  /// Shows one disk.
  @Command(
      name = "show",
      description = "Shows a disk: its size, file, chain and space.",
      footerHeading = "%nExample:%n",
      footer = "  varve disk show shop")
  static final class Show extends Action {
    @Parameters(paramLabel = "DISK")
    String disk = "";

    @Override
    void run(Session session) {
      session.looking("reading the index of " + disk);
      DiskDetails details = session.call(DiskOperations.SHOW, request(disk));
      List<String> lines = new ArrayList<>();
      lines.add("disk " + details.disk().address());
      lines.addAll(session.table(facts(session, details), "  "));
      session.answer(details, lines);
    }

    private static Table facts(Session session, DiskDetails details) {
      Disk disk = details.disk();
      Table facts = new Table(Column.left(""), Column.left(""));
      facts.row("size", session.size(disk.size()));
      facts.row("file", disk.file());
      facts.row(
          "format", Enums.word(disk.format()) + " (" + Enums.word(disk.poolKind()) + " storage)");
      facts.row("made", session.time(disk.created()));
      facts.row(
          "chain",
          Objects.requireNonNullElse(details.depthWarning(), Count.of(disk.depth(), "layer")));
      facts.row("snapshots", disk.snapshots());
      facts.row(
          "parent",
          disk.parent() == null
              ? "no snapshot"
              : address(disk.parent())
                  + (disk.changedSinceParent() ? ", changed since" : ", unchanged since"));
      if (disk.clonedFrom() != null) {
        facts.row("clone of", disk.clonedFrom());
      }
      facts.row("active layer", SpaceText.line(session, disk.space()));
      SpaceText.facts(session, facts, details.account());
      String limits =
          details.settings() == null ? null : DiskSet.limits(session, details.settings());
      if (limits != null) {
        facts.row("limits", limits + ", while it is served");
      }
      if (details.settings() != null) {
        facts.row("I/O mode", PoolText.ioMode(details.settings().ioMode()));
      }
      if (details.owner() != null) {
        facts.row("owner", PoolSharingCommands.owner(details.owner()));
      }
      if (details.attachments() != null) {
        details.attachments().forEach(each -> facts.row("attachment", describe(each)));
      }
      if (disk.problem() != null) {
        facts.row("problem", disk.problem());
      }
      return facts;
    }

    private static String describe(DiskAttachment attachment) {
      return "%s on host %s%s%s"
          .formatted(
              Enums.word(attachment.state()).replace('-', ' '),
              attachment.host(),
              attachment.vm() == null ? "" : ", VM " + attachment.vm(),
              attachment.writesLost() ? "; acknowledged writes were lost" : "");
    }
  }

  /// Renames a disk.
  @Command(
      name = "rename",
      aliases = "mv",
      description = {
        "Renames a disk within its pool. No file is moved, and snapshots and clones are not",
        "affected.",
        "",
        "On virtual storage the disk may be in use. On external storage, stop its VM first. VMs",
        "request disks from 'varve serve' by name, so detach a served disk first and attach it",
        "again afterwards.",
      },
      footerHeading = "%nExample:%n",
      footer = "  varve disk rename main/shop shop-old")
  static final class Rename extends Action {
    @Parameters(index = "0", paramLabel = "DISK")
    String disk = "";

    @Parameters(
        index = "1",
        paramLabel = "NEW-NAME",
        description = "the new name, without the pool")
    String newName = "";

    @Override
    void run(Session session) {
      DiskAddress address = DiskAddress.parseDisk(disk);
      Disk renamed =
          session.call(
              DiskOperations.RENAME, new RenameDisk(address.pool(), address.disk(), newName));
      session.answer(
          renamed, "disk %s: renamed from %s".formatted(renamed.address(), address.disk()));
    }
  }

  /// Changes a disk's size.
  @Command(
      name = "resize",
      description = {
        "Changes the virtual size of a disk. Growing uses almost no space, and the new range",
        "reads as zeros. Shrinking discards the data beyond the new size; it requires --shrink",
        "and a confirmation. The disk of a running VM can grow, unless it is served over NBD.",
        "Snapshots keep their size.",
      },
      footerHeading = "%nExample:%n",
      footer = {"  varve disk resize shop 80G", "  varve disk resize shop +10G"})
  static final class Resize extends Action {
    @Parameters(index = "0", paramLabel = "DISK")
    String disk = "";

    @Parameters(
        index = "1",
        paramLabel = "SIZE",
        description = "the new size (80G), or the amount to add (+10G)")
    String size = "";

    @Option(names = "--shrink", description = "allow a smaller size")
    boolean shrink;

    @Override
    void run(Session session) throws Exception {
      DiskAddress address = DiskAddress.parseDisk(disk);
      ResizeDisk request = new ResizeDisk(address.pool(), address.disk(), size, shrink);
      if (shrink && session.asks()) {
        ResizePreview preview = session.call(DiskOperations.PREVIEW_RESIZE, request);
        String question =
            "Shrinks %s from %s to %s. Data beyond the new size is lost."
                .formatted(
                    preview.disk(), session.size(preview.size()), session.size(preview.newSize()));
        if (preview.newSize() < preview.size() && !session.confirmed(question)) {
          return;
        }
      }
      ResizedDisk resized = session.call(DiskOperations.RESIZE, request);
      session.answer(
          resized,
          "disk %s: %s, was %s"
              .formatted(
                  resized.disk().address(),
                  session.size(resized.disk().size()),
                  session.size(resized.previousSize())));
    }
  }
}
