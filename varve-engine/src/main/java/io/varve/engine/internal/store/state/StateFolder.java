// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.state;

import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.Fence;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.Ownership;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.PoolLocks;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.model.Consistency;
import io.varve.engine.replica.ReplicaState;
import io.varve.engine.vm.VmFile;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import io.varve.image.storage.internal.Directories;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.channels.Channels;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.FileTime;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// The folder `states` of a pool, or of the home for VMs on external storage. An unfinished state
/// is named `<id>.new`; its memory and files are not trusted until it is sealed.
///
/// Thread-safe. A state is changed under the locks of its disks' families.
///
/// @param like the folder whose ownership `root` inherits
/// @param poolDir the pool of the first disk
/// @param staged see [#stagedIn]; null otherwise
public record StateFolder(
    Path root, Path like, PoolDirectory poolDir, PoolLocks locks, @Nullable Fence staged) {
  public static final String NAME = "states";
  private static final int MAX_COPY_RETRIES = 5;

  /// The folder for VMs whose first disk is in this pool.
  public static StateFolder of(Context context, PoolDirectory poolDir) {
    Path home = context.config().home();
    return poolDir.virtual()
        ? new StateFolder(
            poolDir.root().resolve(NAME), poolDir.folder(), poolDir, context.locks(), null)
        : new StateFolder(home.resolve(NAME), home, poolDir, context.locks(), null);
  }

  /// For a state without a journal entry, which no recovery would complete or discard. It is built
  /// in the fence's work folder.
  public StateFolder stagedIn(Fence fence) {
    return new StateFolder(root, like, poolDir, locks, fence);
  }

  private Path unfinished(UUID id) {
    Fence fence = staged;
    return fence == null
        ? root.resolve(id + PoolDirectory.UNFINISHED)
        : Problems.guard(() -> fence.staged(completed(id)));
  }

  public boolean isUnfinished(UUID id) {
    return Files.isDirectory(unfinished(id));
  }

  private Path completed(UUID id) {
    return root.resolve(id.toString());
  }

  /// Creates the folder of a new state. Only its owner can read it, because it holds guest memory.
  ///
  /// @param layer a layer of the VM. Its owner becomes the folder's owner, so that QEMU can write
  ///   there
  public void begin(StateRecord state, @Nullable String definition, Path layer) throws IOException {
    createRoot();
    Path folder = unfinished(state.id());
    if (staged == null) {
      locks.withAnyFence(poolDir, fence -> fence.createPrivateFolder(folder));
    } else {
      Files.createDirectory(
          folder, PosixFilePermissions.asFileAttribute(Ownership.permissions(0700)));
    }
    Ownership.of(layer).giveOwnerTo(folder);
    Files.writeString(createFile(folder, SavedVmState.RECORD), state.encode());
    if (definition != null) {
      Files.writeString(createFile(folder, SavedVmState.DEFINITION), definition);
    }
  }

  /// See [SavedVmState#bootDefinition].
  public void addBootDefinition(UUID id, String definition) throws IOException {
    Files.writeString(createFile(unfinished(id), ReplicaState.BOOT_DEFINITION), definition);
  }

  /// The file is private too, because its copies outside the folder keep its mode.
  private static Path createFile(Path folder, String name) throws IOException {
    Path file =
        Files.createFile(
            folder.resolve(name),
            PosixFilePermissions.asFileAttribute(Ownership.permissions(0600)));
    Ownership.of(folder).giveOwnerTo(file);
    return file;
  }

  private void createRoot() throws IOException {
    if (!Files.isDirectory(root)) {
      try {
        Files.createDirectory(root);
      } catch (FileAlreadyExistsException e) {
        if (!Files.isDirectory(root)) {
          throw e;
        }
      }
      Ownership.of(like).giveTo(root);
      Directories.flush(LayerFiles.folderOf(root));
    }
  }

  /// Writes one file of a state.
  @FunctionalInterface
  public interface Content {
    void writeTo(OutputStream out) throws IOException;
  }

  /// Stores the copy of a state whose snapshots exist, atomically and durably. It is built in the
  /// fence's work folder, so it needs no lock on the disks.
  ///
  /// @param contents by their validated names
  /// @param missing see [SavedVmState#missingDisks]
  /// @param received see [SavedVmState#isReceived]
  public void install(
      Fence fence,
      StateRecord state,
      Map<String, Content> contents,
      List<String> missing,
      boolean received)
      throws IOException {
    createRoot();
    Map<String, Content> all = new LinkedHashMap<>(contents);
    all.put(SavedVmState.RECORD, text(state.encode()));
    if (!missing.isEmpty()) {
      all.put(SavedVmState.MISSING, text(String.join("\n", missing) + "\n"));
    }
    if (received) {
      all.put(SavedVmState.RECEIVED, text(""));
    }
    Path folder = completed(state.id());
    Path staged = fence.staged(folder);
    Files.createDirectory(
        staged, PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rwx------")));
    Ownership.of(like).giveOwnerTo(staged);
    for (Map.Entry<String, Content> each : all.entrySet()) {
      try (FileChannel file =
          FileChannel.open(createFile(staged, each.getKey()), StandardOpenOption.WRITE)) {
        each.getValue().writeTo(Channels.newOutputStream(file));
        file.force(true);
      }
    }
    Directories.flush(staged);
    fence.publish(folder);
    Directories.flush(root);
  }

  private static Content text(String text) {
    return out -> out.write(text.getBytes(StandardCharsets.UTF_8));
  }

  /// The path for the memory of an unfinished state.
  public Path memory(UUID id) {
    return unfinished(id).resolve(SavedVmState.MEMORY);
  }

  /// Writes the memory of an unfinished state.
  public void addMemory(UUID id, Content memory) throws IOException {
    try (OutputStream out =
        Files.newOutputStream(createFile(unfinished(id), SavedVmState.MEMORY))) {
      memory.writeTo(out);
    }
  }

  /// Copies a file of the VM into an unfinished state, and retries if the VM wrote to it meanwhile.
  public void add(UUID id, VmFile file) throws IOException {
    Path copy = unfinished(id).resolve(SavedVmState.FILE + file.name());
    for (int i = 0; ; i++) {
      FileTime before = Files.getLastModifiedTime(file.file());
      Files.copy(file.file(), copy, StandardCopyOption.REPLACE_EXISTING);
      if (before.equals(Files.getLastModifiedTime(file.file()))) {
        return;
      }
      if (i == MAX_COPY_RETRIES) {
        throw new IOException(file.file() + " changed while it was copied");
      }
    }
  }

  /// Records that an unfinished state has all its content, and flushes it if it must survive a
  /// power failure.
  public void seal(StateRecord state) throws IOException {
    Path folder = unfinished(state.id());
    try (FileStorage file =
        Fence.openForWriting(folder.resolve(SavedVmState.RECORD), LockMode.NONE)) {
      file.truncate(0);
      file.write(0, StandardCharsets.UTF_8.encode(state.encode()));
    }
    if (new SavedVmState(state, folder).isPrecious()) {
      for (Path file : files(folder)) {
        try (FileChannel channel = FileChannel.open(file, StandardOpenOption.READ)) {
          channel.force(true);
        }
      }
      Directories.flush(folder);
    }
  }

  /// Publishes a sealed state. Call it once its snapshots are certain to commit.
  public void complete(UUID id) throws IOException {
    Path folder = unfinished(id);
    SavedVmState state = read(folder);
    if (state != null && state.record().sealed()) {
      boolean precious = state.isPrecious();
      if (staged == null) {
        Fence.renameOwnFolder(folder, completed(id));
      } else {
        staged.publish(completed(id));
      }
      if (precious) {
        Directories.flush(root);
      }
    }
  }

  /// Like [#complete], but seals the state first if necessary. The memory and files of an unsealed
  /// state may be partial, and are deleted.
  public void completeAfterCrash(UUID id) throws IOException {
    SavedVmState state = read(unfinished(id));
    if (state != null && !state.record().sealed()) {
      deleteContents(state);
      seal(state.record().sealed(Consistency.CRASH, List.of()));
    }
    complete(id);
  }

  /// Like [#completeAfterCrash(UUID)], but deletes an unsealed state if it covers more disks than
  /// switched atomically. The guest may have run before the other disks switched.
  public void completeAfterCrash(UUID id, int switchedTogether) throws IOException {
    SavedVmState state = read(unfinished(id));
    if (state != null
        && !state.record().sealed()
        && state.record().disks().size() > switchedTogether) {
      discard(id);
    } else {
      completeAfterCrash(id);
    }
  }

  /// Gives an unfinished state the ids of its compute snapshots, which are known only once these
  /// exist. Does nothing if the state is complete.
  public void bind(UUID id, Map<UUID, UUID> snapshotsByDisk, long takenMillis) throws IOException {
    SavedVmState state = read(unfinished(id));
    if (state != null) {
      String text = state.record().withSnapshots(snapshotsByDisk, takenMillis).encode();
      Path file = state.folder().resolve(SavedVmState.RECORD);
      locks.withAnyFence(
          poolDir, fence -> fence.write(file, text.getBytes(StandardCharsets.UTF_8)));
    }
  }

  /// Replaces the record of a complete state whose disks have moved to other pools. Other processes
  /// may have cached the previous record, so readers search all pools for a disk.
  public void update(StateRecord state) throws IOException {
    Path file = completed(state.id()).resolve(SavedVmState.RECORD);
    byte[] text = state.encode().getBytes(StandardCharsets.UTF_8);
    locks.withAnyFence(poolDir, fence -> fence.write(file, text));
    StateListing.invalidate(root);
  }

  /// The complete states whose first disk is one of these.
  public List<SavedVmState> startingWith(Set<UUID> disks) throws IOException {
    StateListing.invalidate(root);
    return all().stream()
        .filter(state ->
            state.record().disks().stream().limit(1).anyMatch(it -> disks.contains(it.disk())))
        .toList();
  }

  /// Deletes a complete or unfinished state, if it exists.
  public void discard(UUID id) throws IOException {
    for (Path folder : List.of(unfinished(id), completed(id))) {
      if (Files.isDirectory(folder)) {
        locks.withAnyFence(poolDir, fence -> fence.deleteFolder(folder));
      }
    }
  }

  /// Deletes the memory and the VM's files, which are useless without all disks. The record stays.
  /// A received state keeps the files: a restore of the other disks needs them, and a sender may
  /// have added the disk that is gone.
  void deleteContents(SavedVmState state) throws IOException {
    List<Path> contents = new ArrayList<>(Stream.ofNullable(state.memory()).toList());
    if (!state.isReceived()) {
      state.files().forEach(file -> contents.add(file.file()));
    }
    for (Path file : contents) {
      locks.withAnyFence(poolDir, fence -> fence.delete(file));
    }
  }

  /// The complete states, oldest first, except the unreadable ones.
  public List<SavedVmState> all() throws IOException {
    return StateListing.read(root).complete();
  }

  /// The disk space of all states, including unfinished ones.
  public long allocatedBytes() throws IOException {
    long bytes = 0;
    StateListing listing = StateListing.read(root);
    for (SavedVmState state : listing.complete()) {
      bytes += state.allocatedBytes();
    }
    for (SavedVmState state : listing.unfinished()) {
      bytes += state.allocatedBytes();
    }
    return bytes;
  }

  static @Nullable SavedVmState read(Path folder) {
    try {
      StateRecord record =
          StateRecord.decode(Files.readString(folder.resolve(SavedVmState.RECORD)));
      return record == null ? null : new SavedVmState(record, folder);
    } catch (IOException _) {
      return null;
    }
  }

  static List<Path> files(Path folder) throws IOException {
    return LayerFiles.list(folder);
  }
}
