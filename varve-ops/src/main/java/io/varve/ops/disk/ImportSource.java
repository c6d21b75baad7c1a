// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.disk;

import io.varve.api.ApiException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.model.ImportSpec;
import io.varve.image.ImageException;
import io.varve.image.LayerFormat;
import io.varve.image.WrongFormatException;
import io.varve.image.foreign.FileContent;
import io.varve.image.foreign.Ovf;
import io.varve.image.qcow2.InternalSnapshot;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.qcow2.Qcow2Options;
import io.varve.image.storage.FileAccess;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import io.varve.image.storage.Storage;
import io.varve.image.storage.internal.SlicedStorage;
import io.varve.image.words.ShellWord;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// What a file that a person imports becomes. The format that the user declares counts; else what
/// the content plainly is, whatever the name stands for; else the name.
///
/// @param images one for each disk
/// @param description what the file was taken for, as a sentence
record ImportSource(List<ImportSpec> images, String description) {

  static ImportSource of(Path file, @Nullable String declared) throws IOException {
    if (declared != null) {
      LayerFormat format = ImageFormats.declared(declared);
      return one(
          ImportSpec.declared(file, format), "imported as %s (--format)".formatted(format.id()));
    }
    try (FileStorage storage = FileStorage.open(file, FileAccess.READ_ONLY, LockMode.NONE)) {
      if (storage.size() == 0) {
        throw refused(file, "empty", "copy it again from its source");
      }
      FileContent content = FileContent.of(storage);
      if (content == FileContent.OVA) {
        return disks(file, storage);
      }
      LayerFormat named = ImageFormats.ofName(file);
      if (content == FileContent.UNMARKED) {
        return unmarked(file, named);
      }
      LayerFormat format = content.format();
      if (format == null) {
        throw refused(file, content.words(), ImportCures.of(content, file, storage));
      }
      return marked(file, content, format, named);
    }
  }

  private static ImportSource one(ImportSpec image, String description) {
    return new ImportSource(List.of(image), image.file().getFileName() + ": " + description);
  }

  private static ImportSource marked(
      Path file, FileContent content, LayerFormat format, @Nullable LayerFormat named)
      throws IOException {
    Path descriptor = content == FileContent.VMDK ? ImportCures.descriptorOf(file) : null;
    if (descriptor != null) {
      throw refused(
          file, "one part of a VMDK", "import the whole VMDK: " + ShellWord.of(descriptor));
    }
    String words =
        content.words()
            + (format == LayerFormat.QCOW2 ? memoryIn(file) : "")
            + NewerImage.above(file, format);
    boolean olderQcow = format == LayerFormat.QCOW && named == LayerFormat.QCOW2;
    if (format == named || olderQcow) {
      return one(ImportSpec.declared(file, format), words);
    }
    if (content == FileContent.VMDK_DESCRIPTOR) {
      throw refused(
          file,
          content.words() + ", which refers to other files, and its name does not end with .vmdk",
          "if you trust it, add `format` vmdk; the files that it refers to are then read");
    }
    String whatever = named == null ? "" : ", although its name suggests " + named.id();
    String otherwise = named == LayerFormat.RAW ? " (--format raw imports the file as it is)" : "";
    return one(ImportSpec.found(file, format), words + whatever + otherwise);
  }

  /// A snapshot inside may hold the memory of its VM, which has no place in a pool.
  private static String memoryIn(Path file) throws IOException {
    FileStorage storage = FileStorage.open(file, FileAccess.READ_ONLY, LockMode.NONE);
    try (Qcow2Layer image = Qcow2Layer.open(storage, Qcow2Options.readOnly())) {
      List<String> names =
          image.snapshots().list().stream()
              .filter(snapshot -> snapshot.vmStateSize() > 0)
              .map(InternalSnapshot::name)
              .toList();
      return names.isEmpty()
          ? ""
          : "; the VM memory saved in %s is not imported".formatted(String.join(", ", names));
    } catch (ImageException _) {
      // The import tells what is wrong, with its cure.
      return "";
    }
  }

  private static ImportSource unmarked(Path file, @Nullable LayerFormat named) throws IOException {
    String text = ImportCures.ofText(file);
    if (text != null) {
      throw refused(file, "text, not a disk image", text);
    }
    if (named == LayerFormat.RAW) {
      String words = "a raw disk" + NewerImage.above(file, LayerFormat.RAW);
      return one(ImportSpec.declared(file, LayerFormat.RAW), words);
    }
    if (named == null) {
      throw ApiException.usage(
          "cannot determine the format of %s from its name or content".formatted(file),
          "add `format` raw if it is a raw disk image");
    }
    throw new WrongFormatException(
        "%s: its name suggests %s, but it has no image format signature. %s"
            .formatted(file, named.id(), ImportCures.ofUnmarked(file)));
  }

  static RefusedException refused(Path file, String what, String cure) {
    return new RefusedException(ProblemCode.IMPORT_REFUSED, file + " is " + what, cure);
  }

  private static ImportSource disks(Path ova, Storage archive) throws IOException {
    List<ImportSpec> images = new ArrayList<>();
    List<String> names = new ArrayList<>();
    for (Ovf.Disk disk : Ovf.ofArchive(archive)) {
      String name = disk.file();
      if (name == null) {
        names.add("an empty disk of %s, which is skipped".formatted(disk.capacity()));
        continue;
      }
      LayerFormat format = formatInPlace(archive, disk);
      if (format == null) {
        throw refused(
            ova,
            "an OVA with a disk that cannot be read in place: " + name,
            "unpack it, and import each disk: tar -xf " + ShellWord.of(ova));
      }
      images.add(new ImportSpec(ova, format, disk.offset(), disk.length(), false));
      names.add(name);
    }
    if (images.isEmpty()) {
      throw refused(ova, "an OVA without a disk", "create an empty one: varve disk create");
    }
    return new ImportSource(
        images, "%s: an OVA with %s".formatted(ova.getFileName(), String.join(", ", names)));
  }

  /// Null for an image that has to be unpacked first.
  private static @Nullable LayerFormat formatInPlace(Storage ova, Ovf.Disk disk)
      throws IOException {
    FileContent content = FileContent.of(new SlicedStorage(ova, disk.offset(), disk.length()));
    return switch (content) {
      case QCOW2, VMDK, VHD, VHDX, VDI -> content.format();
      default -> null;
    };
  }
}
