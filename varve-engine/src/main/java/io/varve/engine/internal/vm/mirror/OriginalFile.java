// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.mirror;

import io.varve.engine.BusyException;
import io.varve.engine.ProblemCode;
import io.varve.engine.StoreException;
import io.varve.engine.file.AtomicFile;
import io.varve.engine.internal.store.lifecycle.StoredValues;
import io.varve.engine.internal.store.pool.Ownership;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.tree.AutomaticNames;
import io.varve.engine.replica.SnapshotContent;
import io.varve.engine.vm.VmBackup;
import io.varve.engine.vm.VmImages;
import io.varve.ffi.FileStat;
import io.varve.image.BackingChainException;
import io.varve.image.CorruptImageException;
import io.varve.image.LayerFormat;
import io.varve.image.WrongFormatException;
import io.varve.image.chain.Chain;
import io.varve.image.chain.ChainOptions;
import io.varve.image.chain.OpenGate;
import io.varve.image.diff.internal.DiskDigest;
import io.varve.image.op.Progress;
import io.varve.image.op.internal.ImageDamage;
import io.varve.image.qcow2.Qcow2Create;
import io.varve.image.qcow2.Qcow2CreateOptions;
import io.varve.image.qcow2.Qcow2Info;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.qcow2.bitmap.BitmapState;
import io.varve.image.storage.FileAccess;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.ImageUse;
import io.varve.image.storage.LockMode;
import java.io.Closeable;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFileAttributeView;
import java.nio.file.attribute.PosixFilePermission;
import java.nio.file.attribute.UserPrincipalLookupService;
import java.nio.file.attribute.UserPrincipalNotFoundException;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.HexFormat;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/// An image that a VM has outside the pools. This is the only class that writes guest data there.
///
/// @param file the image's path without symbolic links
record OriginalFile(VmImages.Image image, Path file) {
  /// libvirt starts QEMU in the root directory.
  private static final OpenGate QEMU = OpenGate.anyPlainFile().withDataFilesFrom(Path.of("/"));

  /// A partition table or a superblock starts within this range.
  private static final int HEAD = 1 << 20;

  /// Receives the progress and the warnings of a write.
  record Reports(Progress writing, Progress reading, Consumer<String> warnings) {
    void warn(String text) {
      warnings.accept(text);
    }
  }

  /// @throws BackingChainException if it would not read as it does for the VM
  Chain open(boolean writable) throws IOException {
    List<Path> opened = new ArrayList<>();
    OpenGate recording =
        (layer, backing) -> {
          Path admitted = QEMU.admit(layer, backing);
          opened.add(ImagePaths.real(admitted));
          return admitted;
        };
    ChainOptions options =
        ChainOptions.readOnly(recording.withDataFilesFrom(Path.of("/")))
            .withWritable(writable)
            .withDirectIo(isDevice());
    // A relative backing file is resolved against the path that QEMU opens.
    Chain chain =
        Chain.open(Objects.requireNonNull(image.file()), LayerFormat.of(image.format()), options);
    List<Path> found = opened.stream().distinct().toList();
    List<Path> defined = new ArrayList<>();
    for (Path each : image.backingFiles()) {
      defined.add(ImagePaths.real(each));
    }
    if (!defined.equals(image.complete() ? found : found.stream().limit(defined.size()).toList())) {
      chain.close();
      throw new BackingChainException("the domain names other backing files than its header");
    }
    return chain;
  }

  boolean isDevice() {
    return Files.exists(file) && !Files.isRegularFile(file);
  }

  /// The damage of an existing image or its backing files; null if they are sound.
  @Nullable String damage() throws IOException {
    try (Chain chain = open(false)) {
      return ImageDamage.find(chain, true).orElse(null);
    } catch (CorruptImageException
        | WrongFormatException
        | BackingChainException
        | NoSuchFileException e) {
      return String.valueOf(e.getMessage());
    }
  }

  /// Why a sound image cannot take a snapshot of this size, as a predicate; null if it can.
  @Nullable String obstacle(long size) throws IOException {
    if (!isDevice()
        && !Files.getPosixFilePermissions(file).contains(PosixFilePermission.OWNER_WRITE)) {
      return "is read-only";
    }
    try (Chain chain = open(false)) {
      if (chain.top() instanceof Qcow2Layer layer) {
        Qcow2Info info = layer.info();
        if (info.externalDataFile()) {
          return "has an external data file";
        }
        if (info.version() == 2 && info.snapshots() > 0 && chain.size() != size) {
          return "cannot be resized, because it is a version 2 image with internal snapshots";
        }
      } else if (isDevice() && chain.size() < size) {
        return "has %d bytes, and the snapshot has %d".formatted(chain.size(), size);
      }
    }
    return null;
  }

  /// Linux opens such a device for writing, and then fails each write.
  boolean isReadOnlyDevice() throws IOException {
    FileStat stat = FileStat.of(file);
    Path flag = Path.of("/sys/dev/block/%d:%d/ro".formatted(stat.ownMajor(), stat.ownMinor()));
    return stat.isBlockDevice() && Files.exists(flag) && Files.readString(flag).strip().equals("1");
  }

  long deviceSize() throws IOException {
    try (FileStorage storage = FileStorage.open(file, FileAccess.READ_ONLY, LockMode.FORCE_SHARE)) {
      return storage.size();
    }
  }

  /// Fails if a process on any host has it open, or if it is a mounted device. Writes nothing.
  void requireUnused() throws IOException {
    FileStorage.open(file, FileAccess.READ_WRITE, LockMode.WRITER).close();
    if (ImageUse.of(file).read()) {
      throw new BusyException(
          ProblemCode.BUSY, "another process has " + file + " open", "Stop it, then try again.");
    }
  }

  /// True if it starts with zeros, as a new volume does.
  boolean isBlank() throws IOException {
    try (FileStorage storage = FileStorage.open(file, FileAccess.READ_ONLY, LockMode.FORCE_SHARE)) {
      storage.dropCache();
      ByteBuffer head = ByteBuffer.allocateDirect((int) Math.min(HEAD, storage.size()));
      storage.read(0, head);
      return head.flip().equals(ByteBuffer.allocate(head.limit()));
    }
  }

  /// Reads both sides completely, unless their sizes differ.
  boolean hasContent(SnapshotContent content, Progress progress) throws IOException {
    try (Chain chain = open(false)) {
      return chain.size() == content.size()
          && HexFormat.of().formatHex(DiskDigest.of(chain, progress)).equals(content.digest());
    }
  }

  /// Writes the blocks that differ, as a guest would, so that internal snapshots keep their data
  /// and dirty bitmaps record the change.
  ///
  /// @param changes null to compare everything
  void overwrite(
      SnapshotContent content, @Nullable List<SnapshotContent.Extent> changes, Reports reports)
      throws IOException {
    try (Chain chain = open(true)) {
      if (isRawDevice() && chain.size() > content.size()) {
        reports.warn(
            "%s is larger than the snapshot; the rest of it stays as it is"
                .formatted(image.file()));
      } else if (chain.size() != content.size()) {
        removeCrashedBitmaps(chain, reports);
        chain.resize(content.size());
      }
      copy(content, chain, changes, reports.writing);
    }
    readBack(file, () -> open(false), content, reports.reading);
  }

  private boolean isRawDevice() {
    return isDevice() && image.format().equals("raw");
  }

  /// They prevent a resize, and no program can use them.
  private void removeCrashedBitmaps(Chain chain, Reports reports) throws IOException {
    if (chain.top() instanceof Qcow2Layer layer) {
      for (BitmapState bitmap : layer.bitmaps().list()) {
        if (bitmap.inconsistent()) {
          layer.bitmaps().remove(bitmap.name());
          reports.warn(
              "removed the bitmap '%s' of %s, which a crash had made unusable"
                  .formatted(StoredValues.printable(bitmap.name()), image.file()));
        }
      }
    }
  }

  /// Fails unless the drive returns a sound image with the snapshot's contents.
  ///
  /// @param written is flushed
  private void readBack(
      Path written, Problems.Body<Chain> opener, SnapshotContent content, Progress progress)
      throws IOException {
    try (FileStorage storage =
        FileStorage.open(written, FileAccess.READ_ONLY, LockMode.FORCE_SHARE)) {
      storage.dropCache();
    }
    try (Chain chain = opener.run()) {
      Optional<String> damage = ImageDamage.find(chain, true);
      if (damage.isPresent()) {
        throw notAsWritten(damage.get());
      }
      if (isRawDevice() ? chain.size() < content.size() : chain.size() != content.size()) {
        throw notAsWritten("it has %d bytes instead of %d".formatted(chain.size(), content.size()));
      }
      OptionalLong offset =
          new ImageComparison(content, new ChainImage(chain, progress)).firstDifference();
      if (offset.isPresent()) {
        throw notAsWritten("it differs at offset " + offset.getAsLong());
      }
    } catch (CorruptImageException | WrongFormatException e) {
      throw notAsWritten(String.valueOf(e.getMessage()));
    }
  }

  /// The code of damage would blame the source.
  private StoreException notAsWritten(String reason) {
    return new StoreException(
        ProblemCode.IO_ERROR,
        "%s does not read back as it was written: %s".formatted(image.file(), reason),
        "Check its drive, and that no other program writes to it. Then repeat the command.");
  }

  private static void copy(
      SnapshotContent content,
      Chain target,
      @Nullable List<SnapshotContent.Extent> changes,
      Progress progress)
      throws IOException {
    VmBackup.Image present = new ChainImage(target);
    VmBackup.Image source =
        new VmBackup.Image() {
          @Override
          public long size() {
            return content.size();
          }

          /// Includes the target's data, so that a block of zeros is compared before it is zeroed.
          @Override
          public BitSet data(long offset, long length) throws IOException {
            BitSet blocks = present.data(offset, length);
            content
                .map(offset, length)
                .forEach(each -> ChainImage.mark(blocks, each.offset() - offset, each.length()));
            return blocks;
          }

          @Override
          public @Nullable BitSet changed(long offset, long length) {
            return null;
          }

          @Override
          public void read(long offset, ByteBuffer buffer) {
            content.read(offset, buffer);
          }
        };
    MirrorCopy copy = new MirrorCopy(source, target, progress, _ -> {});
    if (changes == null) {
      copy.run();
    } else {
      copy.run(changes);
    }
    target.flush();
  }

  /// Creates an empty qcow2 image on a blank device.
  void format(long size) throws IOException {
    try (FileStorage device = FileStorage.open(file, FileAccess.READ_WRITE, LockMode.WRITER)) {
      Qcow2Create.create(device, Qcow2CreateOptions.ofSize(size));
      device.flush();
    }
  }

  /// The file of a new image until it is complete. A kill leaves it for the next attempt to delete.
  Path temporary() {
    return file.resolveSibling("." + file.getFileName() + ".varve-restore");
  }

  /// Creates a standalone image. It gets its name only when it has been read back, and never
  /// deletes a file.
  ///
  /// @param replace a damaged image has the name, and is renamed first
  void create(SnapshotContent content, boolean replace, Reports reports) throws IOException {
    Path folder = file.resolveSibling("");
    createFolder(folder);
    Path temporary = temporary();
    Files.deleteIfExists(temporary);
    try (Closeable _ = () -> Files.deleteIfExists(temporary)) {
      LayerFormat format = LayerFormat.of(image.format());
      try (FileStorage storage = FileStorage.createPrivate(temporary, LockMode.WRITER)) {
        if (format == LayerFormat.QCOW2) {
          Qcow2Create.create(storage, Qcow2CreateOptions.ofSize(content.size()));
        } else {
          storage.truncate(content.size());
        }
      }
      try (Chain chain = Chain.open(temporary, format, ChainOptions.readWrite(OpenGate.closed()))) {
        copy(content, chain, null, reports.writing);
      }
      if (replace) {
        Ownership.of(file).giveTo(temporary);
      } else {
        setOwner(temporary, reports);
      }
      try (FileStorage storage =
          FileStorage.open(temporary, FileAccess.READ_WRITE, LockMode.WRITER)) {
        storage.flush();
      }
      readBack(
          temporary,
          () -> Chain.open(temporary, format, ChainOptions.readOnly(OpenGate.closed())),
          content,
          reports.reading);
      if (replace) {
        String aside =
            AutomaticNames.free(
                file.getFileName() + ".before-restore",
                name -> Files.exists(folder.resolve(name), LinkOption.NOFOLLOW_LINKS));
        AtomicFile.of(file).renameTo(aside);
        reports.warn("the damaged image is kept as " + folder.resolve(aside));
      }
      AtomicFile.of(temporary).renameTo(String.valueOf(file.getFileName()));
    }
  }

  /// QEMU's user must be able to enter it, whatever the umask is.
  private static void createFolder(Path folder) throws IOException {
    if (!Files.isDirectory(folder)) {
      createFolder(folder.resolveSibling(""));
      AtomicFile.createFolder(folder);
      Files.setPosixFilePermissions(folder, Ownership.permissions(0755));
      Ownership.of(folder.resolveSibling("")).giveOwnerTo(folder);
    }
  }

  private void setOwner(Path created, Reports reports) throws IOException {
    VmImages.Owner owner = image.owner();
    String reason = "the snapshot does not record its owner";
    if (owner != null) {
      UserPrincipalLookupService names = created.getFileSystem().getUserPrincipalLookupService();
      PosixFileAttributeView view =
          Files.getFileAttributeView(
              created, PosixFileAttributeView.class, LinkOption.NOFOLLOW_LINKS);
      try {
        view.setGroup(names.lookupPrincipalByGroupName(owner.group()));
        view.setOwner(names.lookupPrincipalByName(owner.user()));
        view.setPermissions(Ownership.permissions(owner.mode() | 0600));
        return;
      } catch (UserPrincipalNotFoundException _) {
        reason = "this host lacks its owner %s:%s".formatted(owner.user(), owner.group());
      }
    }
    Ownership.of(file.resolveSibling("")).giveOwnerTo(created);
    reports.warn("%s has the owner of its directory, because %s".formatted(file, reason));
  }
}
