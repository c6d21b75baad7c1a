// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.relocate;

import io.varve.engine.RefusedException;
import io.varve.engine.internal.disk.core.Resize;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.tree.DevicePools;
import io.varve.engine.internal.store.tree.OwnFiles;
import io.varve.engine.vm.VmStorage;
import io.varve.image.BackingChainException;
import io.varve.image.BackingReference;
import io.varve.image.EncryptionException;
import io.varve.image.LayerFormat;
import io.varve.image.UnsupportedImageException;
import io.varve.image.chain.OpenGate;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.storage.FileKey;
import java.io.Closeable;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/// The image files of one device: its backing chain, and the branches that the hypervisor's
/// external snapshots keep beside it.
final class SourceTree implements Closeable {
  private static final String QCOW2 = LayerFormat.QCOW2.id();
  private static final String RAW = LayerFormat.RAW.id();

  private final Context context;
  private final VmStorage.Drive drive;
  private final Map<FileKey, SourceImage> byKey = new HashMap<>();
  private final List<SourceImage> basesFirst = new ArrayList<>();
  private final Map<SourceImage, VmStorage.Snapshot> external = new HashMap<>();
  private @Nullable SourceImage top;

  SourceTree(Context context, VmStorage.Drive drive) {
    this.context = context;
    this.drive = drive;
  }

  static boolean isSupported(String format) {
    return format.equals(QCOW2) || format.equals(RAW);
  }

  /// Opens and checks the files.
  ///
  /// @throws RefusedException if one of them cannot be adopted
  void open(List<VmStorage.Snapshot> snapshots, boolean running) throws IOException {
    top = add(drive.disk().file(), drive.format(), running, new HashSet<>());
    requireAsDefined();
    for (VmStorage.Snapshot snapshot : snapshots) {
      for (VmStorage.Member member : snapshot.disks()) {
        Path file = member.file();
        if (member.device().equals(drive.disk().device())
            && file != null
            && isSupported(member.format())
            && isBranch(file)) {
          SourceImage image = add(file, member.format(), false, new HashSet<>());
          if (!member.internal() && !image.equals(top)) {
            external.putIfAbsent(image, snapshot);
          }
        }
      }
    }
  }

  /// A record may be older than a block commit or copy, and name a file that is gone or unrelated.
  private boolean isBranch(Path file) throws IOException {
    Set<FileKey> seen = new HashSet<>();
    Path at = file;
    while (at != null && Files.exists(at) && seen.add(FileKey.of(at))) {
      SourceImage known = byKey.get(FileKey.of(at));
      if (known != null) {
        return seen.size() == 1 || !known.equals(top);
      }
      at = new AdoptNeighbours(Set.of()).backingFileOf(at, List.of());
    }
    return false;
  }

  private SourceImage add(Path named, String format, boolean written, Set<FileKey> above)
      throws IOException {
    if (!Files.exists(named)) {
      throw AdoptScan.refused(named, "it does not exist", "Repair the VM's backing chain first.");
    }
    FileKey key = FileKey.of(named);
    if (!above.add(key)) {
      throw AdoptScan.refused(named, "its backing chain is a loop", "Repair the chain first.");
    }
    SourceImage known = byKey.get(key);
    if (known != null) {
      return known;
    }
    SourceImage image = openImage(DevicePools.storedName(named), format, written);
    byKey.put(key, image);
    Qcow2Layer qcow2 = image.qcow2();
    Resize.requireSize(image.size());
    if (above.size() == 1 && image.isLayer()) {
      throw new OwnFiles(context).layer(named) == null
          ? unsupported(named, "it is a Varve layer of a pool that this home does not have")
          : AdoptScan.refused(
              named,
              "it is a frozen layer, so the domain's definition is outdated",
              "Register the domain with 'varve vm add NAME --libvirt DOMAIN', and run 'varve doctor"
                  + " --fix'.");
    }
    if (qcow2 != null && !written) {
      AdoptScan.requireSound(context, named, qcow2);
    }
    BackingReference backing = image.backing();
    if (backing != null) {
      String baseFormat = backing.format();
      if (baseFormat == null || !isSupported(baseFormat)) {
        throw unsupported(named, "its backing file is not recorded as qcow2 or raw");
      }
      image.setBase(add(resolve(named, backing), baseFormat, false, above));
    }
    basesFirst.add(image);
    return image;
  }

  private SourceImage openImage(Path file, String format, boolean written) throws IOException {
    try {
      return SourceImage.open(file, format.equals(RAW), written);
    } catch (EncryptionException _) {
      throw encrypted(drive);
    } catch (UnsupportedImageException | BackingChainException e) {
      throw unsupported(file, String.valueOf(e.getMessage()));
    }
  }

  private Path resolve(Path file, BackingReference backing) throws IOException {
    try {
      return OpenGate.anyPlainFile().admit(file, backing);
    } catch (BackingChainException _) {
      throw unsupported(file, "its backing file '" + backing.name() + "' is not a local file");
    }
  }

  /// QEMU reads the chain that the definition names, whatever the headers record.
  private void requireAsDefined() throws IOException {
    SourceImage image = top().base();
    boolean same = true;
    for (Path defined : drive.backingFiles()) {
      same &= image != null && Files.exists(defined) && Files.isSameFile(defined, image.file());
      image = image == null ? null : image.base();
    }
    if (!same || (drive.complete() && image != null)) {
      throw unsupported(
          top().file(), "the domain names other backing files for it than its header records");
    }
  }

  private RefusedException unsupported(Path file, String why) {
    return AdoptScan.refused(file, why, flattenCure(drive, "Copy it to a standalone qcow2 file"));
  }

  static RefusedException encrypted(VmStorage.Drive drive) {
    return AdoptScan.refused(
        drive.disk().file(),
        "it is encrypted, and pools do not store encrypted images",
        flattenCure(
            drive, "Put the pool on an encrypted block device, and decrypt the disk onto that"));
  }

  private static String flattenCure(VmStorage.Drive drive, String action) {
    return ("%s while the VM runs: virsh blockcopy DOMAIN %s --dest FILE --format qcow2"
            + " --transient-job --wait --pivot. Or leave the disk out with --exclude %s.")
        .formatted(action, drive.disk().device(), drive.disk().device());
  }

  VmStorage.Drive drive() {
    return drive;
  }

  SourceImage top() {
    return Objects.requireNonNull(top);
  }

  /// Each after its backing file.
  List<SourceImage> images() {
    return basesFirst;
  }

  SourceImage image(Path file) {
    return basesFirst.stream().filter(each -> each.file().equals(file)).findFirst().orElseThrow();
  }

  /// The external snapshot whose state the file holds, or null.
  VmStorage.@Nullable Snapshot snapshotIn(SourceImage image) {
    return external.get(image);
  }

  @Override
  public void close() throws IOException {
    for (SourceImage image : byKey.values()) {
      image.close();
    }
    byKey.clear();
  }
}
