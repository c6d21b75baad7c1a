// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.mirror;

import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.internal.access.machine.RegisteredVm;
import io.varve.engine.internal.store.lifecycle.MirrorRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.replica.SnapshotContent;
import io.varve.engine.vm.VmImages;
import io.varve.ffi.FileStat;
import io.varve.image.EncryptionException;
import io.varve.image.ImageInUseException;
import io.varve.image.UnsupportedImageException;
import io.varve.image.op.Progress;
import io.varve.image.words.ShellWord;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/// Examines an image that a VM has outside the pools, and writes nothing.
///
/// @param path of the image
public record OriginalSurvey(VmImages.Image image, Path path) {
  private static final long SECTOR = 512;

  /// Empty if the image has no path on this host.
  public static Optional<OriginalSurvey> of(VmImages.Image image) {
    return Optional.ofNullable(image.file())
        .filter(Path::isAbsolute)
        .map(path -> new OriginalSurvey(image, path));
  }

  private OriginalFile original() throws IOException {
    return new OriginalFile(image, ImagePaths.real(path));
  }

  /// True for a regular file or a block device. Opening anything else may block.
  public boolean isImage() throws IOException {
    return Files.isRegularFile(path) || (Files.exists(path) && FileStat.of(path).isBlockDevice());
  }

  /// True if the last pull of a mirror has read this image, and not an earlier file at its path.
  public boolean isSourceOf(@Nullable MirrorRow mirror) {
    if (mirror == null || !path.toString().equals(mirror.source())) {
      return false;
    }
    String created = MirrorRow.creationOf(path.toString());
    return created == null || mirror.created() == null || created.equals(mirror.created());
  }

  /// True for a block device that starts with zeros, as a new volume does.
  public boolean isBlankDevice() throws IOException {
    return original().isDevice() && original().isBlank();
  }

  /// Checks its whole chain, so the path must be trusted.
  ///
  /// @param size that its disk is known to have had. Nothing else shows that a raw file is
  ///   truncated
  public boolean isDamaged(long size) throws IOException {
    return damage() != null
        || (image.format().equals("raw")
            && Files.isRegularFile(path)
            && Math.ceilDiv(Files.size(path), SECTOR) < size / SECTOR);
  }

  private @Nullable String damage() throws IOException {
    try {
      return original().damage();
    } catch (EncryptionException | UnsupportedImageException | ImageInUseException _) {
      // These are no signs of damage, and QEMU may well open it.
      return null;
    }
  }

  /// The image, and the backing files that the headers name.
  public List<Path> chain() throws IOException {
    List<Path> chain = new ArrayList<>(List.of(path));
    for (Path at = image.format().equals("qcow2") ? ImagePaths.backingFile(path) : null;
        at != null && !chain.contains(at.normalize()) && chain.size() < ImagePaths.MAX_DEPTH;
        at = ImagePaths.backingFile(at)) {
      chain.add(at.normalize());
    }
    return chain;
  }

  /// Reads both sides completely. False if Varve cannot open the image.
  public boolean hasContent(SnapshotContent content, Progress progress) throws IOException {
    try {
      return original().hasContent(content, progress);
    } catch (EncryptionException | UnsupportedImageException | ImageInUseException _) {
      return false;
    }
  }

  /// Refuses an image that a guest must not write to. An overlay may have newer data.
  ///
  /// @param vm its domain need not exist
  public void requireAttachable(Context context, RegisteredVm vm) throws IOException {
    Path file = ImagePaths.real(path);
    ImagePaths paths = new ImagePaths(context, vm.guestAddress());
    String domain = paths.otherDomain(file, Objects.requireNonNull(vm.id()));
    Path overlay = paths.overlayOf(file, List.of(file.resolveSibling(""), path.resolveSibling("")));
    if (domain != null && image.obstacle() == null) {
      throw new RefusedException(
          ProblemCode.VM_REFUSED,
          "%s of VM '%s' is a disk of domain '%s'".formatted(path, vm.name(), domain),
          "Detach it there.");
    }
    if (overlay != null) {
      throw new RefusedException(
          ProblemCode.VM_REFUSED,
          "%s of VM '%s' backs %s, which may have newer data".formatted(path, vm.name(), overlay),
          "Move that overlay to another directory if it is obsolete. Otherwise merge it first:"
              + " qemu-img commit "
              + ShellWord.of(overlay.toString()));
    }
    String damage = damage();
    if (damage != null) {
      throw new RefusedException(
          ProblemCode.VM_REFUSED,
          "%s of VM '%s' is not sound: %s".formatted(path, vm.name(), damage),
          "Restore the VM, which keeps that file: varve vm restore SOURCE/%s --replace"
              .formatted(vm.name()));
    }
  }
}
