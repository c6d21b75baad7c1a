// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.core;

import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.VarveException;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.model.ImportSpec;
import io.varve.engine.text.Count;
import io.varve.image.BackingChainException;
import io.varve.image.EncryptionException;
import io.varve.image.ImageException;
import io.varve.image.ImageException.Obstacle;
import io.varve.image.ImageInUseException;
import io.varve.image.Layer;
import io.varve.image.UnsupportedImageException;
import io.varve.image.WrongFormatException;
import io.varve.image.foreign.ForeignCheck;
import io.varve.image.foreign.ForeignFormats;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.qcow2.Qcow2Options;
import io.varve.image.qcow2.check.CheckReport;
import io.varve.image.qcow2.check.Finding;
import io.varve.image.qcow2.check.Qcow2Check;
import io.varve.image.storage.FileAccess;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import io.varve.image.storage.Storage;
import io.varve.image.storage.internal.SlicedStorage;
import io.varve.image.words.ShellWord;
import java.io.IOException;
import java.nio.file.Path;
import java.util.Optional;
import java.util.Set;
import java.util.regex.Pattern;

/// Validates a foreign image before it becomes a disk: it must be standalone and have a consistent
/// index. A truncated copy would otherwise read as zeros beyond its end, which might go unnoticed
/// until the original has been deleted.
public final class Intake {
  private static final String COPY_AGAIN = "Copy it again from its source and compare checksums.";

  /// Matches the extent files of a VMDK that has a separate descriptor.
  private static final Pattern PART_OF_VMDK =
      Pattern.compile("(.*)-(?:[sf]\\d{3}|flat|delta|sesparse)\\.vmdk");

  /// Formats whose parent image has the same format and is in the same directory.
  private static final Set<String> PARENTS = Set.of("vmdk", "vpc", "vhdx");

  private Intake() {}

  /// Like [#requireFit(Context, Path)], but the image may be in an archive. No tool can repair it
  /// there, so the suggested fix is to unpack it.
  public static void requireFit(Context context, ImportSpec spec) throws IOException {
    if (spec.whole()) {
      requireFit(context, spec.file());
      return;
    }
    Storage archive = FileStorage.open(spec.file(), FileAccess.READ_ONLY, LockMode.FORCE_SHARE);
    Storage image = new SlicedStorage(archive, spec.offset(), spec.length());
    try (Qcow2Layer layer = Qcow2Layer.open(image, Qcow2Options.readOnly())) {
      requireFit(context, layer, spec.file());
    } catch (RefusedException e) {
      throw inArchive(spec, e.reason(), e);
    } catch (ImageException e) {
      throw inArchive(spec, String.valueOf(e.getMessage()), e);
    }
  }

  private static RefusedException inArchive(ImportSpec spec, String reason, Exception why) {
    return new RefusedException(
        ProblemCode.IMPORT_REFUSED,
        "an image in the archive cannot be read in place: " + reason,
        "Unpack it, and import the disk: tar -xf " + ShellWord.of(spec.file()),
        why);
  }

  /// Validates the image without changing it.
  public static void requireFit(Context context, Path image) throws IOException {
    try (Qcow2Layer layer = LayerFiles.openToInspect(image)) {
      requireFit(context, layer, image);
    } catch (EncryptionException e) {
      throw refused(image, e);
    } catch (UnsupportedImageException e) {
      if (e.obstacle() == Obstacle.EXTERNAL_DATA_FILE) {
        throw refused(image, e);
      }
      throw e;
    }
  }

  private static void requireFit(Context context, Qcow2Layer layer, Path image) throws IOException {
    requireAlone(layer, image);
    requireSound(context, layer, image);
  }

  /// Like [#requireFit], for the read-only foreign formats.
  ///
  /// @param spec the image's source
  public static void requireWhole(Layer image, ImportSpec spec) throws IOException {
    if (ForeignFormats.encrypted(image)) {
      throw new RefusedException(
          ProblemCode.IMPORT_REFUSED,
          spec.file() + " is encrypted",
          decrypted(spec.format().id(), spec.file()));
    }
    if (image.size() == 0) {
      throw new RefusedException(
          ProblemCode.IMPORT_REFUSED,
          spec.file() + " contains no data: its disk is empty",
          COPY_AGAIN);
    }
    Optional<String> lost = ForeignCheck.cutShort(image);
    if (lost.isPresent()) {
      throw new RefusedException(
          ProblemCode.IMPORT_REFUSED,
          "the image is truncated: " + lost.get(),
          spec.whole() ? saved(spec.file()) : COPY_AGAIN);
    }
  }

  /// The error for an image that cannot be opened, with a suggested fix.
  public static VarveException refused(Path image, ImageException why) {
    return refused(image, "qcow2", why);
  }

  /// Like [#refused(Path, ImageException)].
  ///
  /// @param format the format in which the image was opened
  public static VarveException refused(Path image, String format, ImageException why) {
    String reason = String.valueOf(why.getMessage());
    String cure =
        switch (why) {
          case ImageInUseException _ -> null;
          case EncryptionException _ -> decrypted(format, image);
          case UnsupportedImageException _ when why.obstacle() == Obstacle.EXTERNAL_DATA_FILE ->
              "Convert it to a standalone image, and import that: " + converted("qcow2", image);
          case BackingChainException _ when !PARENTS.contains(format) ->
              "If you trust it, convert the chain to a standalone image, and import that: "
                  + converted(format, image);
          case WrongFormatException _ ->
              "Import a copy: varve disk import POOL/NAME %s; it detects the format."
                  .formatted(ShellWord.of(image));
          case BackingChainException _ when why.obstacle() == Obstacle.REFERENCE_REFUSED ->
              "If you trust it, add --format %s; the files that it refers to are then read."
                  .formatted(format);
          case BackingChainException _ ->
              "Shut the VM down, copy all of its files into one directory, and import the same file"
                  + " again.";
          case UnsupportedImageException _ when why.obstacle() == Obstacle.UNREPLAYED_LOG ->
              "Shut its VM down. Then replay the log, which modifies the file: qemu-img check -r"
                  + " all "
                  + ShellWord.of(image);
          case UnsupportedImageException _ ->
              "Export it from the program that created it as a plain VMDK, VHD, VHDX or VDI.";
          default -> PART_OF_VMDK.matcher(image.toString()).matches() ? ofPart(image) : COPY_AGAIN;
        };
    // Drop the library's generic advice in favour of the specific fix.
    String plain =
        reason.replaceFirst("; (merge it|restore it, or name|state it|convert to).*", "");
    return cure == null
        ? Problems.of(why)
        : new RefusedException(ProblemCode.IMPORT_REFUSED, plain, cure, why);
  }

  private static String ofPart(Path image) {
    String whole = PART_OF_VMDK.matcher(image.toString()).replaceFirst("$1.vmdk");
    return "It is one part of a VMDK. Copy the VM's other files to the same directory, and import"
        + " the descriptor: varve disk import POOL/NAME "
        + ShellWord.of(whole);
  }

  /// Suggests salvaging the image, which replaces unreadable data with zeros.
  private static String saved(Path file) {
    return COPY_AGAIN
        + " If there is no better copy, salvage what is readable, and import that: qemu-img convert"
        + " --salvage -O qcow2 %s %s"
            .formatted(ShellWord.of(file), ShellWord.of(beside(file, ".saved.qcow2")));
  }

  private static String converted(String format, Path file) {
    return "qemu-img convert -f %s -O qcow2 %s %s"
        .formatted(format, ShellWord.of(file), ShellWord.of(beside(file, ".flat.qcow2")));
  }

  private static String decrypted(String format, Path file) {
    String options =
        "driver=%s,encrypt.key-secret=s,file.filename=%s"
            .formatted(format, file.toString().replace(",", ",,"));
    return "Decrypt it, and import that: printf %s PASSPHRASE >key && qemu-img convert --object"
        + " secret,id=s,file=key --image-opts "
        + ShellWord.of(options)
        + " -O qcow2 "
        + ShellWord.of(beside(file, ".plain.qcow2"));
  }

  private static Path beside(Path file, String ending) {
    return file.resolveSibling(file.getFileName() + ending);
  }

  /// File names in an image are untrusted, so a backing file is never followed.
  private static void requireAlone(Qcow2Layer layer, Path image) throws IOException {
    if (layer.backing().isPresent() && layer.identity().isPresent()) {
      String disk = layer.identity().get().diskName();
      throw new RefusedException(
          ProblemCode.IMPORT_REFUSED,
          "%s is a layer of the Varve disk '%s', and has backing files".formatted(image, disk),
          "Copy the whole disk: varve clone full POOL/%s POOL/NEW-NAME".formatted(disk));
    }
    if (layer.backing().isPresent()) {
      throw new RefusedException(
          ProblemCode.IMPORT_REFUSED,
          image
              + " names a backing file ("
              + layer.backing().get().name()
              + "), which is not followed",
          "If you trust it, adopt the whole chain: varve disk adopt POOL/NAME %s; or flatten"
                  .formatted(ShellWord.of(image))
              + " it, and import that: "
              + converted("qcow2", image));
    }
  }

  /// Skips a dirty image, whose refcounts are expected to be stale and are rebuilt before a write.
  private static void requireSound(Context context, Qcow2Layer layer, Path image)
      throws IOException {
    if (layer.info().dirty()) {
      return;
    }
    CheckReport report = Qcow2Check.check(layer.storage(), context.progress("check")::advance);
    if (report.sound()) {
      return;
    }
    LayerFiles.requireUnwritten(image);
    String first =
        report.findings().stream()
            .filter(finding -> finding.kind() != Finding.Kind.LEAK)
            .map(Finding::text)
            .findFirst()
            .orElse("no details");
    throw new RefusedException(
        ProblemCode.IMPORT_REFUSED,
        "%s is damaged or truncated: %s, the first is: %s"
            .formatted(
                image, Count.of(report.corruptions() + report.checkErrors(), "error"), first),
        saved(image));
  }
}
