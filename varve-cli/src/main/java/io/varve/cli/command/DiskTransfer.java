// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.ApiException;
import io.varve.api.disk.CompressionType;
import io.varve.api.disk.Disk;
import io.varve.api.disk.DiskCopy;
import io.varve.api.disk.DiskOperations;
import io.varve.api.disk.ExportDisk;
import io.varve.api.disk.ExportedDisk;
import io.varve.api.disk.ImportDisk;
import io.varve.api.disk.ImportedDisk;
import io.varve.api.disk.RegisterDisk;
import io.varve.cli.UsageException;
import io.varve.cli.text.Elapsed;
import io.varve.engine.DiskAddress;
import io.varve.engine.text.Count;
import io.varve.ops.Enums;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/// Images into pools and out of them.
final class DiskTransfer {
  private DiskTransfer() {}

  /// A local path stays as it was typed, because errors quote it and it may be a URL.
  private static String path(Session session, Path file) {
    return session.isRemote() ? session.serverPath(file) : file.toString();
  }

  private static String copied(Session session, List<DiskCopy> copies, long micros) {
    return "  " + SpaceText.copied(session, copies) + "; " + Elapsed.ofMicros(micros);
  }

  /// Copies an image into a pool.
  @Command(
      name = "import",
      description = {
        "Copies an image into a pool as a new disk. FILE is not modified. Holes and zeros are",
        "skipped.",
        "",
        "The format is detected from the content unless --format is given, and is shown in the",
        "output. A file without a format signature is imported as raw if its name ends with",
        ".raw, .img or .iso. A .vmdk may refer to data files in its directory. Each disk of an",
        "OVA becomes a disk: NAME, NAME-2 and so on.",
        "",
        "For a Hyper-V or ESXi VM with snapshots, give the newest image (.avhdx, .avhd, .vmdk).",
        "Its parent images must be in the same directory, and become snapshots.",
      },
      footerHeading = "%nExamples:%n",
      footer = {
        "  varve disk import main/shop shop.qcow2",
        "  varve disk import main/web noble-server-cloudimg-amd64.img",
        "  varve disk import main/mail mail.ova",
        "  varve disk import main/win win_3F2504E0.avhdx",
        "  varve disk import main/old /dev/vg0/old --format raw",
      })
  static final class Import extends Action {
    @Parameters(index = "0", paramLabel = "[POOL/]NAME")
    String name = "";

    @Parameters(
        index = "1",
        paramLabel = "FILE",
        description = "with --server, a path on the server")
    Path file = Path.of("");

    @Option(
        names = {"-f", "--format"},
        paramLabel = "FORMAT",
        description =
            "qcow2, raw, vmdk, vpc (or vhd), vhdx, vdi, qcow, qed, parallels, bochs or cloop")
    @Nullable String format;

    @Override
    void run(Session session) {
      if (name.startsWith("/") || name.startsWith("./") || name.startsWith("../")) {
        throw new UsageException(
            "'" + name + "' is a path, not the name of a disk",
            "give the disk first, then the image: varve disk import POOL/NAME FILE");
      }
      DiskAddress target = DiskAddress.parseDisk(name);
      ImportedDisk imported =
          session.call(
              DiskOperations.IMPORT,
              new ImportDisk(target.pool(), target.disk(), path(session, file), format));
      List<DiskCopy> made =
          Stream.concat(Stream.of(imported.copy()), imported.furtherDisks().stream()).toList();
      List<String> lines = new ArrayList<>();
      made.forEach(each -> lines.add(SpaceText.newDisk(session, each.disk())));
      lines.add("  " + imported.source());
      for (List<String> snapshots : imported.importedSnapshots().values()) {
        lines.add(
            "  with %s: @%s"
                .formatted(Count.of(snapshots.size(), "snapshot"), String.join(", @", snapshots)));
      }
      lines.add(copied(session, made, imported.durationMicros()));
      session.answer(imported, lines);
    }
  }

  /// Takes an image in place.
  @Command(
      name = "register",
      description = {
        "Registers an existing qcow2 image on external storage as a disk, in place. Nothing is",
        "copied. Varve adds a header extension, which QEMU ignores.",
      },
      footerHeading = "%nExample:%n",
      footer = "  varve disk register san/db /mnt/lun7/db.qcow2")
  static final class Register extends Action {
    @Parameters(index = "0", paramLabel = "[POOL/]NAME")
    String name = "";

    @Parameters(
        index = "1",
        paramLabel = "FILE",
        description = "with --server, a path on the server")
    Path file = Path.of("");

    @Override
    void run(Session session) {
      DiskAddress target = DiskAddress.parseDisk(name);
      Disk disk =
          session.call(
              DiskOperations.REGISTER,
              new RegisterDisk(target.pool(), target.disk(), path(session, file)));
      session.answer(
          disk,
          "disk %s: %s in place, %s, %s"
              .formatted(
                  disk.address(),
                  disk.file(),
                  session.size(disk.size()),
                  Count.of(disk.snapshots(), "snapshot")));
    }
  }

  /// Hands an image back.
  @Command(
      name = "unregister",
      description = {
        "Removes a disk on external storage from Varve and keeps its image, including its",
        "compute snapshots. This is the inverse of register.",
      },
      footerHeading = "%nExample:%n",
      footer = "  varve disk unregister san/db")
  static final class Unregister extends Action {
    @Parameters(paramLabel = "DISK")
    String disk = "";

    @Override
    void run(Session session) {
      Disk before = session.call(DiskOperations.UNREGISTER, DiskGroup.request(disk));
      session.answer(
          before,
          "%s: unregistered; the image remains at %s".formatted(before.address(), before.file()));
    }
  }

  /// Writes a disk or a snapshot into a file of its own.
  @Command(
      name = "export",
      description = {
        "Exports a disk or a snapshot (DISK@SNAP) to a standalone image. The VM may be running;",
        "the image then has the content of the disk at the start of the command. The format is",
        "taken from --format, or else from the file name extension.",
      },
      footerHeading = "%nExamples:%n",
      footer = {
        "  varve disk export shop@clean /backup/shop.qcow2",
        "  varve disk export shop /backup/small.qcow2 --compress zstd",
        "  varve disk export shop /tmp/shop.img --format raw",
      })
  static final class Export extends Action {
    @Parameters(index = "0", paramLabel = "DISK[@SNAP]")
    String source = "";

    @Parameters(
        index = "1",
        paramLabel = "FILE",
        description = "with --server, a path on the server")
    Path file = Path.of("");

    @Option(
        names = {"-f", "--format"},
        paramLabel = "FORMAT",
        description = "qcow2 or raw")
    @Nullable String format;

    @Option(
        names = "--compress",
        paramLabel = "zlib|zstd",
        description = {
          "compress a qcow2 FILE: zlib works everywhere; zstd is much faster and needs QEMU 5.1",
          "or newer"
        })
    @Nullable CompressionType compress;

    @Option(names = "--replace", description = "overwrite FILE if it exists")
    boolean replace;

    @Override
    void run(Session session) throws Exception {
      try {
        export(session, replace && !session.asks());
      } catch (ApiException e) {
        if (!replace || !session.asks() || !e.is("file-exists")) {
          throw e;
        }
        if (session.confirmed("Overwrites " + file.toAbsolutePath().normalize() + ".")) {
          export(session, true);
        }
      }
    }

    private void export(Session session, boolean overwrite) {
      DiskAddress from = DiskAddress.parse(source);
      ExportedDisk exported =
          session.call(
              from.snapshot() == null ? DiskOperations.EXPORT : DiskOperations.EXPORT_SNAPSHOT,
              new ExportDisk(
                  from.pool(),
                  from.disk(),
                  from.snapshot(),
                  path(session, file),
                  format,
                  overwrite,
                  compress));
      session.answer(
          exported,
          "%s: written to %s (%s)"
              .formatted(source, exported.file(), Enums.word(exported.format())),
          copied(session, List.of(exported.copy()), exported.durationMicros()));
    }
  }
}
