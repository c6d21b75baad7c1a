// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.model.Consistency;
import io.varve.engine.vm.VmBackup;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmStorage;
import io.varve.ffi.FileStat;
import io.varve.image.BackingReference;
import io.varve.image.GuestOffset;
import io.varve.image.ImageException;
import io.varve.image.ImageInUseException;
import io.varve.image.Layer;
import io.varve.image.LayerFormat;
import io.varve.image.chain.Chain;
import io.varve.image.chain.ChainExtent;
import io.varve.image.chain.ChainOptions;
import io.varve.image.chain.OpenGate;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.qcow2.bitmap.BitmapState;
import io.varve.image.storage.FileState;
import io.varve.image.storage.LockMode;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.UUID;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// The local images of a domain that is off, opened as its QEMU would open them. Any thread may
/// close them.
final class StoppedDisks implements VmBackup.Reading {
  private static final String TOKEN = "off:";
  private static final long SECOND = 1_000_000_000;

  /// libvirt starts QEMU in the root directory.
  static final OpenGate QEMU = OpenGate.anyPlainFile().withDataFilesFrom(Path.of("/"));

  private final Map<String, Chain> chains = new LinkedHashMap<>();
  private final Map<String, ChainImage> images = new HashMap<>();
  private final Map<Path, FileStat> files = new LinkedHashMap<>();
  private final List<String> layout = new ArrayList<>();
  private final Consistency consistency;
  private volatile boolean closed;

  private StoppedDisks(Consistency consistency) {
    this.consistency = consistency;
  }

  static StoppedDisks open(
      Definition definition, List<String> devices, LockMode lock, Consistency consistency)
      throws IOException {
    StoppedDisks disks = new StoppedDisks(consistency);
    try {
      for (String device : devices) {
        disks.add(definition, device, lock);
      }
      return disks;
    } catch (IOException | RuntimeException e) {
      try (disks) {
        throw e;
      }
    }
  }

  static boolean supports(DefinedDisk disk) {
    return disk.file().isPresent()
        && Stream.of("encryption", "slices", "dataStore", "host")
            .noneMatch(element -> DomainStorage.contains(disk, element));
  }

  /// False for a block device and a network disk, whose writers on other hosts no lock excludes.
  static boolean isLockable(DefinedDisk disk) {
    return disk.file().isPresent()
        && !DomainStorage.contains(disk, "host")
        && disk.chain().stream().allMatch(file -> Files.isRegularFile(file) || !Files.exists(file));
  }

  /// Like [#isLockable], but it also knows the backing files that only the headers name.
  boolean isLocked() {
    return files.values().stream().allMatch(FileStat::isRegularFile);
  }

  private void add(Definition definition, String device, LockMode lock) throws IOException {
    DefinedDisk disk =
        definition.disk(device).orElseThrow(() -> unreadable(device, "it was removed", null));
    if (!supports(disk)) {
      throw unreadable(device, "only QEMU can open it", null);
    }
    Path top = disk.file().orElseThrow();
    if (Files.notExists(top)) {
      throw new VmException(
          "disk %s cannot be opened: %s is missing".formatted(device, top),
          "If its storage is not mounted, mount it. To get a lost image back from a snapshot: varve"
              + " vm revert VM@SNAPSHOT");
    }
    VmStorage.Drive drive = DomainStorage.drive(disk, top, definition);
    List<Path> paths = new ArrayList<>(List.of(top));
    Set<Path> dataFiles = new LinkedHashSet<>();
    OpenGate gate =
        new OpenGate() {
          @Override
          public Path admit(Path layer, BackingReference backing) throws IOException {
            Path file = QEMU.admit(layer, backing);
            if (!paths.contains(file)) {
              paths.add(file);
            }
            return file;
          }

          @Override
          public Path admitDataFile(Path layer, String name) throws IOException {
            Path file = QEMU.admitDataFile(layer, name);
            dataFiles.add(file);
            return file;
          }
        };
    // The page cache belongs to the guests, and would hide the writes of another host. A direct
    // read would flush the dirty pages of a running VM, which is inspected without a lock.
    ChainOptions options =
        ChainOptions.readOnly(gate)
            .withBaseLock(lock)
            .withDirectIo(lock != LockMode.FORCE_SHARE || !isLockable(disk));
    try {
      Chain chain = Chain.open(top, LayerFormat.of(drive.format()), options);
      chains.put(device, chain);
      images.put(device, new ChainImage(chain));
    } catch (ImageInUseException e) {
      throw e;
    } catch (ImageException | FileSystemException e) {
      throw unreadable(device, String.valueOf(e.getMessage()), e);
    }
    if (!isAsDefined(drive, paths.subList(1, paths.size()))) {
      throw unreadable(device, "the domain names other backing files than its header", null);
    }
    paths.addAll(dataFiles);
    layout.add(device + " " + drive.format() + " " + paths);
    for (Path path : paths) {
      files.put(path, FileStat.of(path));
    }
  }

  private static boolean isAsDefined(VmStorage.Drive drive, List<Path> opened) throws IOException {
    List<Path> defined = drive.backingFiles();
    for (int i = 0; i < defined.size(); i++) {
      if (i == opened.size()
          || !Files.exists(defined.get(i))
          || !Files.isSameFile(defined.get(i), opened.get(i))) {
        return false;
      }
    }
    return !drive.complete() || defined.size() == opened.size();
  }

  private static VmException unreadable(String device, String why, @Nullable Exception cause) {
    return new VmException(
        "disk %s cannot be opened while its VM is off: %s".formatted(device, why),
        "Start the VM, so that QEMU opens it; virsh start --paused is enough. If that fails, see:"
            + " varve status",
        cause);
  }

  @Override
  public VmBackup.Image image(String device) {
    return Objects.requireNonNull(images.get(device));
  }

  private void requireOpen() throws IOException {
    if (closed) {
      throw new IOException("the images were closed");
    }
  }

  private final class ChainImage implements VmBackup.Image {
    private final Chain chain;
    private final long size;

    ChainImage(Chain chain) {
      this.chain = chain;
      this.size = chain.size();
    }

    @Override
    public long size() {
      return size;
    }

    @Override
    public BitSet data(long offset, long length) throws IOException {
      BitSet blocks = new BitSet();
      for (long at = 0; at < length; ) {
        ChainExtent extent;
        synchronized (StoppedDisks.this) {
          requireOpen();
          extent = chain.where(GuestOffset.of(offset + at), length - at);
        }
        long end = extent.end() - offset;
        if (!extent.readsAsZero()) {
          blocks.set((int) (at / VmBackup.BLOCK), (int) Math.ceilDiv(end, VmBackup.BLOCK));
        }
        at = end;
      }
      return blocks;
    }

    @Override
    public @Nullable BitSet changed(long offset, long length) {
      return null;
    }

    @Override
    public void read(long offset, ByteBuffer target) throws IOException {
      synchronized (StoppedDisks.this) {
        requireOpen();
        chain.read(GuestOffset.of(offset), target);
      }
    }
  }

  @Override
  public Consistency consistency() {
    return consistency;
  }

  /// Detects a writer that ignores the image locks. A refused start changes only the owner.
  @Override
  public void verify() throws IOException {
    for (Map.Entry<Path, FileStat> file : files.entrySet()) {
      if (file.getValue().isRegularFile()
          && !FileState.of(file.getValue()).equals(FileState.of(file.getKey()))) {
        throw new VmException(
            file.getKey() + " changed while it was read",
            "Stop the program that writes to it, then try again.");
      }
    }
  }

  /// Relies on the inodes' change times, which no program can set. A block device has none for its
  /// contents, and whole seconds could hide a write.
  @Override
  public @Nullable String token() {
    StringBuilder text = new StringBuilder(layout.toString());
    for (FileStat file : files.values()) {
      if (!file.isRegularFile() || file.changed() % SECOND == 0) {
        return null;
      }
      text.append(List.of(file.inode(), file.size(), file.changed(), file.modified()));
    }
    return TOKEN + UUID.nameUUIDFromBytes(text.toString().getBytes(StandardCharsets.UTF_8));
  }

  static boolean isToken(String token) {
    return token.startsWith(TOKEN);
  }

  @Override
  public List<String> notes() {
    return List.of();
  }

  /// libvirt removes bitmaps only from a running domain. Images without them are not written.
  ///
  /// @param backingFiles also from those, which other VMs may have open
  static void removeBitmaps(
      Definition definition, DefinedDisk disk, List<String> names, boolean backingFiles)
      throws IOException {
    if (disk.file().filter(Files::notExists).isPresent()) {
      return;
    }
    for (Path file : filesWith(definition, disk.device(), names)) {
      if (backingFiles || disk.isOneOf(List.of(file))) {
        StoppedImageCheck.require(definition, List.of(disk.device()));
        try (Chain chain =
            Chain.open(file, LayerFormat.QCOW2, ChainOptions.readWrite(QEMU).withoutBases())) {
          Qcow2Layer layer = (Qcow2Layer) chain.top();
          for (String name : bitmaps(layer, names)) {
            layer.bitmaps().remove(name);
          }
          chain.flush();
        }
      }
    }
  }

  private static List<Path> filesWith(Definition definition, String device, List<String> names)
      throws IOException {
    List<Path> found = new ArrayList<>();
    try (StoppedDisks disks =
        open(definition, List.of(device), LockMode.FORCE_SHARE, Consistency.OFF)) {
      List<Path> paths = List.copyOf(disks.files.keySet());
      List<Layer> layers = Objects.requireNonNull(disks.chains.get(device)).layers();
      for (int i = 0; i < layers.size(); i++) {
        if (layers.get(i) instanceof Qcow2Layer layer && !bitmaps(layer, names).isEmpty()) {
          found.add(paths.get(i));
        }
      }
    }
    return found;
  }

  private static List<String> bitmaps(Qcow2Layer layer, List<String> among) throws IOException {
    return layer.bitmaps().list().stream().map(BitmapState::name).filter(among::contains).toList();
  }

  @Override
  public void close() throws IOException {
    closed = true;
    synchronized (this) {
      for (Chain chain : chains.values()) {
        chain.close();
      }
      chains.clear();
    }
  }
}
