// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.relocate;

import io.varve.api.pool.CreatePool;
import io.varve.engine.file.MountPoints;
import io.varve.engine.model.PoolView;
import io.varve.engine.model.Relocation;
import io.varve.engine.model.VmAdoptSpec;
import io.varve.engine.vm.VmBackup;
import io.varve.ops.OperationContext;
import io.varve.ops.machine.VmResults;
import io.varve.ops.pool.CopyPlacement;
import io.varve.ops.pool.PoolHandlers;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFileAttributeView;
import java.nio.file.attribute.PosixFilePermissions;
import java.nio.file.attribute.UserPrincipal;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// The pool into which `adopt` moves the disks of a domain.
///
/// It is on the mount of the first disk, so that nothing is copied. A pool elsewhere is never
/// chosen: it may be a backup drive that has no backups yet.
///
/// @param newDirectory null if the pool exists. It is below the directory of the image, where
///   permissions and security policies already let QEMU open images
public record AdoptionPool(String name, @Nullable Path newDirectory) {
  /// @param planned the pools of the other domains of the same request
  public static AdoptionPool choose(
      Path image, List<AdoptionPool> planned, OperationContext context) throws IOException {
    Path parent = Objects.requireNonNull(image.getParent());
    List<PoolView> all = context.internals().poolsWithoutSpace();
    CopyPlacement placement = new CopyPlacement(context, all);
    List<PoolView> usable = new ArrayList<>();
    for (PoolView pool : all) {
      if (canAdopt(pool)
          && MountPoints.isSameMount(pool.path(), parent)
          && !placement.isBackupPool(pool.name())) {
        usable.add(pool);
      }
    }
    if (!usable.isEmpty()) {
      Comparator<PoolView> preferred =
          Comparator.comparing((PoolView pool) -> image.startsWith(pool.path()))
              .thenComparing(PoolView::disks)
              .thenComparing(pool -> pool.name().equals("main"));
      return new AdoptionPool(Collections.max(usable, preferred).name(), null);
    }

    Set<String> names = new HashSet<>(context.internals().poolNames());
    for (AdoptionPool other : planned) {
      Path directory = other.newDirectory;
      if (directory != null
          && MountPoints.isSameMount(Objects.requireNonNull(directory.getParent()), parent)) {
        return other;
      }
      names.add(other.name);
    }
    String name = numbered("main").filter(each -> !names.contains(each)).findFirst().orElseThrow();
    Path directory =
        numbered("varve")
            .map(parent::resolve)
            .filter(each -> all.stream().noneMatch(pool -> pool.path().equals(each)))
            .filter(AdoptionPool::isFree)
            .findFirst()
            .orElseThrow();
    return new AdoptionPool(name, directory);
  }

  public static boolean canAdopt(PoolView pool) {
    return pool.problem() == null && !VmResults.takesComputeSnapshots(pool);
  }

  private static Stream<String> numbered(String stem) {
    return Stream.iterate(1, n -> n + 1).map(n -> n == 1 ? stem : stem + "-" + n);
  }

  /// Also true if an interrupted creation has left nothing but empty directories and lock files.
  private static boolean isFree(Path directory) {
    if (!Files.exists(directory, LinkOption.NOFOLLOW_LINKS)) {
      return true;
    }
    try (Stream<Path> entries = Files.walk(directory)) {
      return entries.allMatch(each ->
          Files.isDirectory(each, LinkOption.NOFOLLOW_LINKS)
              || each.endsWith("varve-pool.lock")
              || each.endsWith("work/reserve"));
    } catch (IOException | UncheckedIOException _) {
      // It belongs to another user.
      return false;
    }
  }

  /// The dry run of an adoption into this pool.
  public Relocation preview(VmAdoptSpec spec, OperationContext context) {
    return newDirectory == null
        ? context.varve().relocations().adopt(spec)
        : context
            .internals()
            .previewAdoption(spec, Objects.requireNonNull(newDirectory.getParent()));
  }

  /// The image files among the disks of a domain, without symbolic links.
  public static List<Path> images(List<VmBackup.Source> sources, List<String> exclude)
      throws IOException {
    List<Path> images = new ArrayList<>();
    for (VmBackup.Source source : sources) {
      if (source.kind() == VmBackup.Kind.DISK
          && !exclude.contains(source.device())
          && source.description().startsWith("/")) {
        Path file = Path.of(source.description()).toRealPath();
        if (Files.isRegularFile(file)) {
          images.add(file);
        }
      }
    }
    return images;
  }

  /// Creates the pool, unless it exists. It belongs to the owner of the images' directory.
  public void create(OperationContext context) throws IOException {
    Path directory = newDirectory;
    if (directory == null || context.internals().poolNames().contains(name)) {
      return;
    }
    UserPrincipal owner = Files.getOwner(Objects.requireNonNull(directory.getParent()));
    if (Files.getAttribute(Path.of("/proc/self"), "unix:uid").equals(0)) {
      Files.createDirectories(directory);
      // That owner could replace the directory by a link.
      PosixFileAttributeView view =
          Files.getFileAttributeView(
              directory, PosixFileAttributeView.class, LinkOption.NOFOLLOW_LINKS);
      view.setPermissions(PosixFilePermissions.fromString("rwxr-xr-x"));
      view.setOwner(owner);
    }
    PoolHandlers.create(
        new CreatePool(name, directory.toString(), null, null, false, false, false), context);
  }
}
