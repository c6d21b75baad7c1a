// SPDX-License-Identifier: Apache-2.0
package io.varve.fuzz;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.varve.image.Layer;
import io.varve.image.LayerFormat;
import io.varve.image.foreign.ExtentSource;
import io.varve.image.foreign.FileContent;
import io.varve.image.foreign.ForeignFormats;
import io.varve.image.foreign.Ovf;
import io.varve.image.storage.Storage;
import io.varve.image.storage.internal.MemoryStorage;
import io.varve.image.storage.internal.SlicedStorage;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.util.List;

/// An OVA or a plain OVF descriptor, as [SparseFiles]. The disks are read in place.
public final class OvaTarget implements FuzzTarget {
  private static final int MAX_DISKS = 3;

  private final QemuImages qemu;

  OvaTarget(Sandbox sandbox) throws IOException {
    qemu = QemuImages.in(sandbox);
  }

  /// A descriptor with one disk in this file, and an empty one.
  public static String descriptor(String file) {
    return """
    <?xml version="1.0" encoding="UTF-8"?>
    <Envelope><!-- disks --><References>
    <File ovf:id="f" ovf:href="%s" ovf:compression='identity'/></References>
    <Disk ovf:fileRef="f" ovf:capacity="1" ovf:capacityAllocationUnits="byte &#42; 2^20"/>
    <Disk ovf:capacity="&#x31;&amp;"/></Envelope>
    """
        .formatted(file);
  }

  /// An archive with a descriptor and one disk.
  ///
  /// @param format as `tar` names it
  public static byte[] archive(QemuImages qemu, String format, String name) throws IOException {
    Files.write(
        qemu.directory().resolve(name), qemu.compressed("vmdk", "subformat=streamOptimized"));
    Files.writeString(qemu.directory().resolve("vm.ovf"), descriptor(name.replace(" ", "%20")));
    qemu.run(List.of("tar", "--format=" + format, "-cf", "vm.ova", "./vm.ovf", name));
    return qemu.read("vm.ova");
  }

  @Override
  public List<Seed> seeds() throws IOException {
    String longName = "d".repeat(100) + ".vmdk";
    return List.of(
        ForeignTarget.seed("ustar", archive(qemu, "ustar", "a disk.vmdk")),
        ForeignTarget.seed("gnu", archive(qemu, "gnu", longName)),
        ForeignTarget.seed("pax", archive(qemu, "pax", longName)),
        ForeignTarget.seed("ovf", descriptor("disk.vmdk").getBytes(UTF_8)),
        ForeignTarget.seed(
            "ovf-utf-16", descriptor("disk.vmdk").getBytes(StandardCharsets.UTF_16)));
  }

  @Override
  public void run(byte[] input, Trial trial) throws IOException {
    MemoryStorage file = SparseFiles.decode(input).getFirst();
    // Megabytes of padding would only slow the search.
    file.truncate(Math.min(file.size(), 1 << 18));
    if (FileContent.of(file) != FileContent.OVA) {
      if (Ovf.ofDescription(file).isEmpty()) {
        trial.refused("it lists no disk");
      }
      return;
    }
    for (Ovf.Disk disk : Ovf.ofArchive(file).stream().limit(MAX_DISKS).toList()) {
      Storage part = new SlicedStorage(file.reopen(true), disk.offset(), disk.length());
      LayerFormat format = FileContent.of(part).format();
      if (format != null && format != LayerFormat.QCOW2) {
        try (Layer layer = ForeignFormats.open(format, part, ExtentSource.NONE)) {
          ForeignTarget.read(layer, trial);
        }
      }
    }
  }
}
