// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.access.machine;

import io.varve.engine.file.AtomicFile;
import io.varve.engine.file.RecordFolder;
import io.varve.engine.internal.store.journal.Args;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.Waits;
import io.varve.engine.text.Names;
import io.varve.image.ImageInUseException;
import io.varve.image.storage.FileAccess;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/// The folder `vms` of the home: a [VmConnection] for each VM, and the host paths of its other
/// files. Each file is replaced atomically.
final class VmConnections {
  /// The address of a connection whose file is empty or malformed starts with this.
  static final String DAMAGED = "damaged:";

  private final RecordFolder folder;
  private final Context context;

  private static final class Listing {
    private volatile @Nullable List<VmConnection> all;
  }

  VmConnections(Context context) {
    this.context = context;
    this.folder = new RecordFolder(context.config().home().resolve("vms"), "");
  }

  /// Like [#all], but reads the folder again only after this command has changed it.
  List<VmConnection> cached() throws IOException {
    Listing listing = context.cache().get(Listing.class, Listing::new);
    List<VmConnection> all = listing.all;
    if (all == null) {
      all = List.copyOf(all());
      listing.all = all;
    }
    return all;
  }

  private void changed() {
    context.cache().remove(Listing.class);
  }

  /// Sorted by name.
  List<VmConnection> all() throws IOException {
    List<VmConnection> all = new ArrayList<>();
    for (String name : folder.names()) {
      find(name).ifPresent(all::add);
    }
    return all;
  }

  Optional<VmConnection> find(String name) throws IOException {
    if (!Names.isValid(name)) {
      return Optional.empty();
    }

    Path file = folder.file(name);
    try {
      return Optional.of(VmConnection.decode(name, read(file)));
    } catch (NoSuchFileException _) {
      return Optional.empty();
    } catch (IllegalStateException | IllegalArgumentException _) {
      return Optional.of(VmConnection.named(name).withAddress(DAMAGED + file, null));
    }
  }

  static boolean isDamaged(VmConnection vm) {
    return vm.address() != null && vm.address().startsWith(DAMAGED);
  }

  /// @throws FileAlreadyExistsException if the name is taken
  void create(VmConnection vm) throws IOException {
    folder.create(vm.name(), vm.encode());
    changed();
  }

  void write(VmConnection vm) throws IOException {
    folder.write(vm.name(), vm.encode());
    changed();
  }

  /// Gives a connection its first id, unless it has changed since it was read. A listing that runs
  /// during an adoption would otherwise publish the VM under a second id.
  ///
  /// @return false if nothing was written
  boolean writeFirstId(VmConnection read, VmConnection identified) throws IOException {
    while (true) {
      try (FileStorage _ =
          FileStorage.open(folder.file(read.name()), FileAccess.READ_WRITE, LockMode.WRITER)) {
        if (!find(read.name()).equals(Optional.of(read))) {
          changed();
          return false;
        }
        write(identified);
        return true;
      } catch (ImageInUseException _) {
        Waits.pause(context.config(), Duration.ofMillis(10));
      }
    }
  }

  /// Crash-safe: at every step the VM has exactly one name, and its paths are stored under that
  /// name.
  void rename(String name, String newName) throws IOException {
    deletePaths(newName);
    copy(ownFiles(name), ownFiles(newName));
    copy(clone(name), clone(newName));
    copy(startRecord(name), startRecord(newName));
    AtomicFile.of(folder.file(name)).renameTo(newName);
    AtomicFile.of(startRecord(name)).delete();
    changed();
    deletePaths(name);
  }

  private static void copy(Path from, Path to) throws IOException {
    if (Files.exists(from)) {
      AtomicFile.of(to).write(Files.readAllBytes(from));
    }
  }

  void delete(String name) throws IOException {
    deletePaths(name);
    folder.delete(name);
    changed();
  }

  void setStartRecord(String name, @Nullable Path record) throws IOException {
    String old = readOrEmpty(startRecord(name)).textOrNull("file");
    if (Objects.equals(old, Objects.toString(record, null))) {
      return;
    }
    if (old != null
        && Files.exists(Path.of(old))
        && (record == null || !Files.isSameFile(Path.of(old), record))) {
      AtomicFile.of(Path.of(old)).delete();
    }
    if (record == null) {
      AtomicFile.of(startRecord(name)).delete();
    } else {
      AtomicFile.of(startRecord(name)).write(new Args().with("file", record).encode());
    }
  }

  private Path startRecord(String name) {
    return folder.file(".start-record-of-" + name);
  }

  void deletePaths(String name) throws IOException {
    setStartRecord(name, null);
    AtomicFile.of(ownFiles(name)).delete();
    AtomicFile.of(clone(name)).delete();
  }

  /// The file that lists the paths of a VM's UEFI variables and TPM state.
  Path ownFiles(String name) {
    return folder.file(".files-of-" + name);
  }

  /// The file that lists the files created for a clone that the user starts manually.
  Path clone(String name) {
    return folder.file(".clone-" + name);
  }

  static Args readOrEmpty(Path file) throws IOException {
    return Files.exists(file) ? read(file) : new Args();
  }

  /// Malformed bytes are replaced, so that damage shows as missing values.
  private static Args read(Path file) throws IOException {
    return Args.decode(new String(Files.readAllBytes(file), StandardCharsets.UTF_8));
  }
}
