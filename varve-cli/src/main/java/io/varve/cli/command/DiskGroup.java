// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.cli.UsageException;
import io.varve.cli.text.Table;
import io.varve.cli.text.Table.Column;
import io.varve.engine.DiskAddress;
import io.varve.engine.model.Count;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.DiskView;
import io.varve.engine.model.SpaceAccount;
import io.varve.ops.ByteSize;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.TypeConversionException;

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
      CopyGroup.Send.class,
      CopyGroup.Receive.class,
      DiskGroup.ListAll.class,
      DiskGroup.Show.class,
      PathAction.class,
      DiskGroup.Rename.class,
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
        defaultValue = "64K",
        description = "cluster size: a power of two from 512 to 2M (default: 64K)")
    long clusterSize;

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
      Target target = Target.of(session.varve(), name);
      String question = "Overwrites the content of the device of pool %s.".formatted(target.pool());
      if (formatDevice && !session.confirmed(question)) {
        return;
      }
      if (clusterSize > Integer.MAX_VALUE) {
        throw new UsageException("unsupported cluster size", "choose 512 to 2M");
      }
      DiskSpec spec =
          new DiskSpec(
              Sectors.roundUp(size),
              (int) clusterSize,
              extendedL2 ? Boolean.TRUE : null,
              version,
              formatDevice);
      DiskView disk = session.varve().disks().create(target.pool(), target.name(), spec);
      session.answer(
          Shapes.disk(disk),
          "disk %s: %s, %s on the host"
              .formatted(
                  disk.address(),
                  session.size(disk.size()),
                  session.size(disk.space().allocatedBytes())),
          "  " + disk.file());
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
      Filter filter = new Filter(pool);
      List<DiskView> disks = filter.disks(session.varve());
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
      Accounts accounts =
          Accounts.ofDisks(session, disks.stream().map(DiskView::pool).distinct().toList());
      for (DiskView disk : disks) {
        SpaceAccount account = accounts.of(disk.address());
        table.row(
            disk.address(),
            session.size(disk.size()),
            session.size(disk.space().allocatedBytes()),
            disk.snapshots(),
            disk.depth(),
            disk.problem() != null ? "! " + disk.problem() : or(address(disk.parent()), "-"),
            account == null ? "-" : session.size(account.referencedBytes()),
            account == null ? "-" : session.size(account.exclusiveBytes()),
            Accounts.freed(session, account));
      }
      session.answer(
          Shapes.list(
              "disks",
              disks.stream()
                  .map(disk ->
                      Shapes.disk(disk)
                          .with("account", Accounts.shape(accounts.of(disk.address()))))
                  .toList()),
          table,
          pool != null && filter.isPool(session.varve())
              ? none(pool)
              : filter.nothing(none("POOL")));
      StoreWarning.beside(session, disks);
    }
  }

  private static String none(String pool) {
    return "no disks yet: varve disk create %s/NAME 10G, or varve disk import %s/NAME FILE"
        .formatted(pool, pool);
  }

  /// A snapshot as people name it: a disk's own without the disk's name.
  private static @Nullable String address(@Nullable String snapshot) {
    return snapshot == null || snapshot.contains("@") ? snapshot : "@" + snapshot;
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
      DiskView view = session.varve().disks().show(DiskAddress.parseDisk(disk));
      SpaceAccount account = Accounts.of(session, DiskAddress.disk(view.pool(), view.name()));
      session.answer(
          Shapes.disk(view).with("account", Accounts.shape(account)),
          lines(session, view, account));
    }

    private static List<String> lines(
        Session session, DiskView disk, @Nullable SpaceAccount account) {
      Table facts = new Table(Column.left(""), Column.left(""));
      facts.row("size", session.size(disk.size()));
      facts.row("file", disk.file());
      facts.row("format", disk.format().id() + " (" + Shapes.word(disk.poolKind()) + " storage)");
      facts.row("made", session.time(disk.created()));
      String deep = PoolCompaction.warning(session, disk.pool(), disk.depth());
      facts.row("chain", deep == null ? Count.of(disk.depth(), "layer") : deep);
      facts.row("snapshots", disk.snapshots());
      facts.row(
          "parent",
          disk.parent() == null
              ? "no snapshot"
              : address(disk.parent())
                  + (disk.changedSince() ? ", changed since" : ", unchanged since"));
      if (disk.clonedFrom() != null) {
        facts.row("clone of", disk.clonedFrom());
      }
      facts.row("active layer", SpaceText.line(session, disk.space()));
      Accounts.facts(session, facts, account);
      if (disk.problem() != null) {
        facts.row("problem", disk.problem());
      }
      List<String> lines = new ArrayList<>();
      lines.add("disk " + disk.address());
      lines.addAll(session.table(facts, "  "));
      return lines;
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
      DiskView view = session.varve().disks().rename(address, newName);
      session.answer(
          Shapes.disk(view), "disk %s: renamed from %s".formatted(view.address(), address.disk()));
    }
  }

  /// Changes a disk's size.
  @Command(
      name = "resize",
      description = {
        "Changes the virtual size of a disk. Growing uses almost no space, and the new range",
        "reads as zeros. Shrinking discards the data beyond the new size; it requires --shrink",
        "and a confirmation.",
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
      long given = size(size);
      DiskView before = session.varve().disks().show(address);
      long wanted = Sectors.roundUp(size.startsWith("+") ? before.size() + given : given);
      String question =
          "Shrinks %s from %s to %s. Data beyond the new size is lost."
              .formatted(before.address(), session.size(before.size()), session.size(wanted));
      if (shrink && wanted < before.size() && !session.confirmed(question)) {
        return;
      }
      DiskView after = session.varve().disks().resize(address, wanted, shrink);
      session.answer(
          Shapes.disk(after),
          "disk %s: %s, was %s"
              .formatted(after.address(), session.size(after.size()), session.size(before.size())));
    }
  }

  private static long size(String text) {
    try {
      return text.startsWith("+")
          ? ByteSize.parse(text.substring(1))
          : DiskSizeConverter.read(text);
    } catch (IllegalArgumentException | TypeConversionException e) {
      throw new UsageException(
          "SIZE: " + e.getMessage(), "give the new size (80G), or the amount to add (+10G)");
    }
  }

  static String or(@Nullable String text, String otherwise) {
    return text == null ? otherwise : text;
  }
}
