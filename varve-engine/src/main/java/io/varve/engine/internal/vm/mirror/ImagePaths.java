// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.mirror;

import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.PoolRow;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.vm.DiskReference;
import io.varve.engine.vm.VmLink.DomainFile;
import io.varve.engine.vm.VmLink.StoragePool;
import io.varve.ffi.FileStat;
import io.varve.image.storage.FileAccess;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.DirectoryStream;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.InvalidPathException;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// What else on this host depends on a path, and where an untrusted definition may have images.
/// Reads only the headers of other files.
final class ImagePaths {
  static final int MAX_DEPTH = 256;
  private static final int QCOW_MAGIC = 0x514649fb;
  private static final int LONGEST_NAME = 1023;
  private static final Path DEFAULT_POOL = Path.of("/var/lib/libvirt/images");
  private static final Pattern IMAGE_NAME = Pattern.compile("(?i)[^.].*\\.(qcow2?|img|raw|iso)");

  /// A new file here could become the configuration or the code of a privileged program.
  private static final Pattern SYSTEM =
      Pattern.compile(
          "/(etc|usr|bin|sbin|lib\\w*|boot|proc|sys|dev(?!/shm/)|run(?!/media/)|var/spool|var/lib/libvirt/(qemu|swtpm|varve))/.*");

  private final Context context;
  private final List<DomainFile> defined;
  private final List<Path> storagePools = new ArrayList<>();

  /// Those of them that the administrator has defined.
  private final List<Path> trustedPools = new ArrayList<>();

  /// @param address of any VM of the hypervisor
  ImagePaths(Context context, String address) throws IOException {
    this.context = context;
    this.defined = VmConnector.definedFiles(context, address);
    for (StoragePool pool : VmConnector.storagePools(address)) {
      storagePools.add(real(pool.directory()));
      if (!pool.restored()) {
        trustedPools.add(storagePools.getLast());
      }
    }
  }

  /// Resolves symbolic links, also those whose target is missing.
  static Path real(Path path) throws IOException {
    Path at = path.toAbsolutePath();
    for (int links = 0; Files.isSymbolicLink(at) && !Files.exists(at); links++) {
      if (links == MAX_DEPTH) {
        throw new FileSystemException(path.toString(), null, "too many symbolic links");
      }
      at = at.resolveSibling(Files.readSymbolicLink(at));
    }
    Path parent = at.getParent();
    return parent == null || Files.exists(at)
        ? at.toRealPath()
        : real(parent).resolve(at.getFileName()).normalize();
  }

  static boolean isSame(Path one, Path other) throws IOException {
    return Files.exists(one) && Files.exists(other)
        ? Files.isSameFile(one, other)
        : real(one).equals(real(other));
  }

  /// True if it is, or on another host was, a file of Varve.
  boolean belongsToVarve(Path file) throws IOException {
    for (PoolRow pool : context.read(CatalogTx::pools)) {
      PoolDirectory poolDir = new PoolDirectory(pool);
      if (poolDir.virtual() && file.startsWith(real(poolDir.root()))) {
        return true;
      }
    }
    return file.startsWith(real(context.config().home()))
        || (file.resolveSibling("").endsWith("layers") && PoolDirectory.layerOf(file).isPresent());
  }

  /// True if nothing but a hypervisor would read a file there.
  boolean isForImages(Path file) {
    return !SYSTEM.matcher(file.toString()).matches()
        && (IMAGE_NAME.matcher(String.valueOf(file.getFileName())).matches()
            || file.startsWith(DEFAULT_POOL)
            || trustedPools.stream().anyMatch(pool -> pool.equals(file.getParent())));
  }

  /// The name of another domain that has this file as a disk; null if none has.
  @Nullable String otherDomain(Path file, String uuid) throws IOException {
    for (DomainFile each : defined) {
      if (!each.vm().id().equals(uuid) && isSame(each.reference().disk().file(), file)) {
        return each.vm().name();
      }
    }
    return null;
  }

  /// An image that this file backs; null if there is none. It searches the disks of all domains,
  /// libvirt's storage pools, and these directories.
  @Nullable Path overlayOf(Path file, Collection<Path> folders) throws IOException {
    for (DomainFile each : defined) {
      DiskReference disk = each.reference();
      if (isBackedBy(disk.disk().file(), disk.format(), disk.backingFiles(), file)) {
        return disk.disk().file();
      }
    }
    for (Path folder : Stream.concat(folders.stream(), storagePools.stream()).distinct().toList()) {
      // The regular files beside a block device are links such as /dev/core.
      if (Files.isDirectory(folder) && !folder.equals(Path.of("/dev"))) {
        try (DirectoryStream<Path> files = Files.newDirectoryStream(folder, Files::isRegularFile)) {
          for (Path other : files) {
            if (isBackedBy(other, "qcow2", List.of(), file)) {
              return other;
            }
          }
        }
      }
    }
    return null;
  }

  /// @param named the backing files in its definition
  static boolean isBackedBy(Path top, String format, List<Path> named, Path file)
      throws IOException {
    for (Path each : named) {
      if (isSame(each, file)) {
        return true;
      }
    }
    Path at = format.equals("qcow2") ? backingFile(top) : null;
    for (int depth = 0; at != null && depth < MAX_DEPTH; depth++) {
      if (isSame(at, file)) {
        return true;
      }
      at = backingFile(at);
    }
    return false;
  }

  /// Reads only that field, so that it also works for an image that is encrypted, damaged or in
  /// use. Null if the file is no qcow2 overlay.
  static @Nullable Path backingFile(Path image) throws IOException {
    if (!Files.isReadable(image)
        || !(Files.isRegularFile(image) || FileStat.of(image).isBlockDevice())) {
      return null;
    }
    try (FileStorage file = FileStorage.open(image, FileAccess.READ_ONLY, LockMode.NONE)) {
      ByteBuffer header = ByteBuffer.allocate(20);
      if (file.size() < header.capacity()) {
        return null;
      }
      file.read(0, header);
      long offset = header.getLong(8);
      int length = header.getInt(16);
      if (header.getInt(0) != QCOW_MAGIC
          || offset <= 0
          || length <= 0
          || length > LONGEST_NAME
          || offset > file.size() - length) {
        return null;
      }
      ByteBuffer name = ByteBuffer.allocate(length);
      file.read(offset, name);
      return image.resolveSibling(new String(name.array(), StandardCharsets.UTF_8));
    } catch (NoSuchFileException | InvalidPathException _) {
      // It was deleted meanwhile, or names no file.
      return null;
    }
  }
}
