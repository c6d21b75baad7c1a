// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.disk;

import io.varve.api.ApiException;
import io.varve.api.disk.CompressionType;
import io.varve.api.disk.DiskFormat;
import io.varve.api.disk.ExportDisk;
import io.varve.api.disk.ExportedDisk;
import io.varve.engine.DiskAddress;
import io.varve.engine.Disks;
import io.varve.engine.model.CloneOutcome;
import io.varve.engine.model.ExportSpec;
import io.varve.image.LayerFormat;
import io.varve.image.qcow2.Compression;
import io.varve.image.words.ShellWord;
import io.varve.ops.Addresses;
import io.varve.ops.Enums;
import io.varve.ops.OperationContext;
import io.varve.ops.Stopwatch;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;

/// Writes disks and snapshots to standalone images.
final class DiskExports {
  private DiskExports() {}

  static ExportedDisk export(ExportDisk request, OperationContext context) throws IOException {
    DiskAddress source = Addresses.of(request.pool(), request.disk(), request.snapshot());
    Path file = Path.of(request.file());
    if (Files.isDirectory(file)) {
      throw ApiException.usage(
          file + " is a directory",
          "give a file in it: " + ShellWord.of(file.resolve(source.disk() + ".qcow2")));
    }
    LayerFormat format =
        request.format() == null
            ? ImageFormats.ofName(file)
            : ImageFormats.declared(request.format());
    if (format == null) {
      throw ApiException.usage(
          "cannot determine the format from the name " + file,
          "add `format` qcow2 or `format` raw");
    }
    Path target = file.toAbsolutePath().normalize();
    CompressionType compress = request.compress();
    ExportSpec spec =
        new ExportSpec(
            format,
            request.replace(),
            compress == null ? null : Enums.convert(compress, Compression.class));
    Disks disks = context.varve().disks();
    Stopwatch time = Stopwatch.start();
    CloneOutcome outcome = disks.exportImage(source, target, spec);
    return new ExportedDisk(
        DiskResults.copy(outcome),
        target.toString(),
        Enums.convert(format, DiskFormat.class),
        time.micros());
  }
}
