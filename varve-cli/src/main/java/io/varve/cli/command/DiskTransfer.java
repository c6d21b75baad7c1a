// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.cli.UsageException;
import io.varve.cli.text.Elapsed;
import io.varve.engine.DiskAddress;
import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import io.varve.engine.model.CloneOutcome;
import io.varve.engine.model.Count;
import io.varve.engine.model.DiskView;
import io.varve.engine.model.ExportSpec;
import io.varve.image.LayerFormat;
import io.varve.image.foreign.Ovf;
import io.varve.image.qcow2.Compression;
import io.varve.image.words.ShellWord;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/// Images into pools and out of them.
final class DiskTransfer {
  /// A path has one slash where an address has two.
  private static final Pattern WEB = Pattern.compile("(?:https?|ftp):/");

  private DiskTransfer() {}

  static LayerFormat declared(String format) throws IOException {
    String id = format.toLowerCase(Locale.ROOT);
    return LayerFormat.of(id.equals("vhd") ? "vpc" : id);
  }

  /// The format that the name of a file stands for, null for none.
  static @Nullable LayerFormat formatOfName(Path file) {
    String name = String.valueOf(file.getFileName()).toLowerCase(Locale.ROOT);
    return switch (name.substring(name.lastIndexOf('.') + 1)) {
      case "qcow2", "qcow" -> LayerFormat.QCOW2;
      case "raw", "img", "iso" -> LayerFormat.RAW;
      case "vmdk" -> LayerFormat.VMDK;
      case "vhdx", "avhdx" -> LayerFormat.VHDX;
      case "vhd", "avhd" -> LayerFormat.VPC;
      case "vdi" -> LayerFormat.VDI;
      case "qed" -> LayerFormat.QED;
      default -> null;
    };
  }

  /// File managers copy the address of a file, `file:///srv/my%20disk.img`, where a path is meant.
  /// A path has one slash where an address has more.
  private static Path ofAddress(Path file) {
    String text = file.toString();
    if (!text.startsWith("file:/") || Files.exists(file)) {
      return file;
    }
    return Path.of(Ovf.decoded(text.substring("file:".length()).replaceFirst("^/localhost/", "/")));
  }

  private static String copied(Session session, CloneOutcome outcome, long startNanos) {
    return "%s copied, %s shared, %s skipped as empty; %s"
        .formatted(
            session.size(outcome.copiedBytes()),
            session.size(outcome.sharedBytes()),
            session.size(outcome.skippedBytes()),
            Elapsed.human(Elapsed.since(startNanos)));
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

    @Parameters(index = "1", paramLabel = "FILE")
    Path file = Path.of("");

    @Option(
        names = {"-f", "--format"},
        paramLabel = "FORMAT",
        description = {
          "qcow2, raw, vmdk, vpc (or vhd), vhdx, vdi, qcow,",
          "  qed, parallels, bochs or cloop"
        })
    @Nullable String format;

    @Override
    void run(Session session) throws Exception {
      Path image = ofAddress(file).toAbsolutePath().normalize();
      if (file.toString().isEmpty()) {
        throw new UsageException(
            "the name of the image is empty", "give the path of an image file");
      }
      if (Files.isDirectory(image)) {
        throw new UsageException(file + " is a directory", "give the path of an image in it");
      }
      if (WEB.matcher(file.toString()).lookingAt()) {
        throw new UsageException(
            "images are imported from files, not from URLs",
            "download it first, with curl -LO or wget, and import the file");
      }
      if (!Files.exists(image)) {
        if (format != null || formatOfName(image) != null) {
          throw new NotFoundException(
              ProblemCode.FILE_NOT_FOUND, "no such image: " + image, "Check the path.");
        }
        throw new UsageException(
            "no such image: '" + file + "'",
            "give the disk first, then the image: varve disk import POOL/NAME FILE");
      }
      ImportSource source = ImportSource.of(image, format);
      Target target = Target.of(session.varve(), name);
      long start = System.nanoTime();
      List<CloneOutcome> made = new ImportedDisks(session.varve(), target).of(source.images());
      List<String> lines = new ArrayList<>();
      for (CloneOutcome each : made) {
        lines.add(
            "disk %s: %s, %s on the host"
                .formatted(
                    each.disk().address(),
                    session.size(each.disk().size()),
                    session.size(each.disk().space().allocatedBytes())));
      }
      lines.add("  " + source.told());
      lines.addAll(ImportedDisks.snapshots(session.varve(), made));
      lines.add("  " + copied(session, ImportedDisks.sum(made), start));
      session.answer(
          Shapes.copy(made.getFirst())
              .with("source", source.told())
              .with("furtherDisks", made.stream().skip(1).map(Shapes::copy).toList()),
          lines);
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

    @Parameters(index = "1", paramLabel = "FILE")
    Path file = Path.of("");

    @Override
    void run(Session session) {
      Target target = Target.of(session.varve(), name);
      DiskView disk =
          session
              .varve()
              .disks()
              .register(target.pool(), target.name(), file.toAbsolutePath().normalize());
      session.answer(
          Shapes.disk(disk),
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
      DiskAddress address = DiskAddress.parseDisk(disk);
      DiskView before = session.varve().disks().show(address);
      session.varve().disks().unregister(address);
      session.answer(
          Shapes.disk(before),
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

    @Parameters(index = "1", paramLabel = "FILE")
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
    @Nullable Compression compress;

    @Option(names = "--replace", description = "overwrite FILE if it exists")
    boolean replace;

    @Override
    void run(Session session) throws Exception {
      if (Files.isDirectory(file)) {
        throw new UsageException(
            file + " is a directory",
            "give a file in it: "
                + ShellWord.of(file.resolve(DiskAddress.parse(source).disk() + ".qcow2")));
      }
      LayerFormat declared = format == null ? formatOfName(file) : declared(format);
      if (declared == null) {
        throw new UsageException(
            "cannot determine the format from the name %s".formatted(file),
            "add --format qcow2 or --format raw");
      }
      Path target = file.toAbsolutePath().normalize();
      if (replace && Files.exists(target) && !session.confirmed("Overwrites " + target + ".")) {
        return;
      }
      long start = System.nanoTime();
      ExportSpec spec = new ExportSpec(declared, replace, compress);
      CloneOutcome outcome =
          session.varve().disks().exportImage(DiskAddress.parse(source), target, spec);
      session.answer(
          Shapes.copy(outcome).with("file", target.toString()),
          "%s: written to %s (%s)".formatted(source, target, declared.id()),
          "  " + copied(session, outcome, start));
    }
  }
}
