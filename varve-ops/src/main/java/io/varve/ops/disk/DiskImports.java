// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.disk;

import io.varve.api.ApiException;
import io.varve.api.disk.Disk;
import io.varve.api.disk.DiskRequest;
import io.varve.api.disk.ImportDisk;
import io.varve.api.disk.ImportedDisk;
import io.varve.api.disk.RegisterDisk;
import io.varve.engine.AlreadyExistsException;
import io.varve.engine.DiskAddress;
import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import io.varve.engine.Varve;
import io.varve.engine.VarveException;
import io.varve.engine.model.CloneOutcome;
import io.varve.engine.model.DiskView;
import io.varve.engine.model.ImportSpec;
import io.varve.engine.model.SnapshotView;
import io.varve.image.foreign.Ovf;
import io.varve.ops.Addresses;
import io.varve.ops.OperationContext;
import io.varve.ops.Stopwatch;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.regex.Pattern;
import java.util.stream.IntStream;

/// Brings images into pools, as copies or in place.
final class DiskImports {
  /// A `Path` reduces the two slashes of a URL to one.
  private static final Pattern URL = Pattern.compile("(?:https?|ftp):/");

  private DiskImports() {}

  static ImportedDisk importImage(ImportDisk request, OperationContext context) throws IOException {
    ImportSource source =
        ImportSource.of(image(Path.of(request.file()), request.format() != null), request.format());
    Target target = Target.of(context, request.pool(), request.name());
    Varve varve = context.varve();
    Stopwatch time = Stopwatch.start();
    List<CloneOutcome> made = importAll(varve, target, source.images());
    Map<String, List<String>> snapshots = new LinkedHashMap<>();
    for (CloneOutcome each : made) {
      if (each.disk().snapshots() > 0) {
        snapshots.put(
            each.disk().address(),
            varve.snapshots().list(DiskResults.address(each.disk())).stream()
                .map(SnapshotView::name)
                .toList());
      }
    }
    return new ImportedDisk(
        DiskResults.copy(made.getFirst()),
        source.description(),
        made.stream().skip(1).map(DiskResults::copy).toList(),
        snapshots,
        time.micros());
  }

  /// Checks the path, and makes it absolute.
  private static Path image(Path file, boolean formatDeclared) {
    Path image = ofFileUrl(file).toAbsolutePath().normalize();
    if (file.toString().isEmpty()) {
      throw ApiException.usage("the name of the image is empty", "give the path of an image file");
    }
    if (Files.isDirectory(image)) {
      throw ApiException.usage(file + " is a directory", "give the path of an image in it");
    }
    if (URL.matcher(file.toString()).lookingAt()) {
      throw ApiException.usage(
          "images are imported from files, not from URLs",
          "download it first, with curl -LO or wget, and import the file");
    }
    if (Files.exists(image)) {
      return image;
    }
    if (formatDeclared || ImageFormats.ofName(image) != null) {
      throw new NotFoundException(
          ProblemCode.FILE_NOT_FOUND, "no such image: " + image, "Check the path.");
    }
    throw ApiException.usage(
        "no such image: '" + file + "'",
        "give the disk first, then the image: varve disk import POOL/NAME FILE");
  }

  /// File managers copy a file as `file:///srv/my%20disk.img`.
  private static Path ofFileUrl(Path file) {
    String text = file.toString();
    if (!text.startsWith("file:/") || Files.exists(file)) {
      return file;
    }
    return Path.of(Ovf.decoded(text.substring("file:".length()).replaceFirst("^/localhost/", "/")));
  }

  /// Imports all disks of a file, or none.
  private static List<CloneOutcome> importAll(Varve varve, Target target, List<ImportSpec> images) {
    List<String> names =
        IntStream.range(0, images.size())
            .mapToObj(i -> i == 0 ? target.name() : target.name() + "-" + (i + 1))
            .toList();
    if (names.size() > 1) {
      requireFree(varve, target.pool(), names);
    }
    List<CloneOutcome> made = new ArrayList<>();
    try {
      for (ImportSpec image : images) {
        made.add(varve.disks().importImage(target.pool(), names.get(made.size()), image));
      }
      return made;
    } catch (RuntimeException e) {
      for (CloneOutcome each : made) {
        try {
          varve.disks().delete(DiskResults.address(each.disk()), true, Duration.ZERO);
        } catch (VarveException left) {
          e.addSuppressed(left);
        }
      }
      throw e;
    }
  }

  private static void requireFree(Varve varve, String pool, List<String> names) {
    for (DiskView disk : varve.disks().list(pool)) {
      if (names.contains(disk.name())) {
        throw new AlreadyExistsException(
            ProblemCode.DISK_EXISTS,
            "pool '%s' already has a disk '%s', and the file has %d disks"
                .formatted(pool, disk.name(), names.size()),
            "Choose another name.");
      }
    }
  }

  static Disk register(RegisterDisk request, OperationContext context) {
    Target target = Target.of(context, request.pool(), request.name());
    Path image = Path.of(request.file()).toAbsolutePath().normalize();
    return DiskResults.disk(context.varve().disks().register(target.pool(), target.name(), image));
  }

  static Disk unregister(DiskRequest request, OperationContext context) {
    DiskAddress address = Addresses.disk(request.pool(), request.disk());
    DiskView before = context.varve().disks().show(address);
    context.varve().disks().unregister(address);
    return DiskResults.disk(before);
  }
}
