// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.integrity;

import io.varve.engine.DamagedException;
import io.varve.engine.ProblemCode;
import io.varve.engine.catalog.PoolRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.integrity.Damage;
import io.varve.engine.integrity.RepairSource;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.FreeSpaceGuard;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.Ownership;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.pool.SetAside;
import io.varve.engine.internal.store.pool.Waits;
import io.varve.engine.internal.store.row.RowType;
import io.varve.engine.internal.store.state.SavedVmState;
import io.varve.engine.internal.store.state.StateFolder;
import io.varve.engine.internal.store.state.StateRecord;
import io.varve.engine.model.Consistency;
import io.varve.engine.replica.ReplicaState;
import io.varve.image.qcow2.format.VarveIdentity;
import io.varve.image.storage.FileAccess;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import io.varve.image.storage.internal.Directories;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.ByteBuffer;
import java.nio.file.AccessDeniedException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.UUID;
import java.util.function.Predicate;
import java.util.stream.Stream;
import java.util.zip.CRC32C;
import java.util.zip.CheckedOutputStream;
import org.jspecify.annotations.Nullable;

/// One checksum for each memory image, definition and firmware file of a pool's VM states.
public record StateFileChecksums(Context context, PoolDirectory poolDir) {
  /// @param name `STATE/FILE`, relative to the folder of states
  record Row(String name, long checksum, long verifiedMillis, boolean damaged) {}

  private static final RowType<Row> ROWS =
      RowType.of(
          "state-checksum",
          Row::name,
          (row, out) ->
              out.text(row.name).number(row.checksum).number(row.verifiedMillis).flag(row.damaged),
          in -> new Row(in.text(), in.number(), in.number(), in.flag()));

  /// @param row null if it has no checksum yet
  record StateFile(
      Path path, String name, String subject, @Nullable Row row, List<StateRecord.Member> disks) {}

  /// Leaves out states that this user may not read.
  List<StateFile> files() throws IOException {
    List<StateFile> files = new ArrayList<>();
    List<SavedVmState> states = StateFolder.of(context, poolDir).all();
    Map<String, Row> rows = new HashMap<>();
    rows().forEach(row -> rows.put(row.name, row));
    for (SavedVmState state : states) {
      String subject = "VM %s@%s".formatted(state.record().vm(), state.record().name());
      for (Path file : contents(state, rows)) {
        String name = state.record().id() + "/" + file.getFileName();
        files.add(new StateFile(file, name, subject, rows.get(name), state.record().disks()));
      }
    }
    return files;
  }

  /// Lists a state's folder only if it may have a file without a checksum, or a damaged one.
  private static Collection<Path> contents(SavedVmState state, Map<String, Row> rows)
      throws IOException {
    StateRecord record = state.record();
    Set<String> names = new TreeSet<>(List.of(ReplicaState.DEFINITION));
    record.files().forEach(file -> names.add(ReplicaState.FILE + file.name()));
    if (Files.exists(state.folder().resolve(ReplicaState.BOOT_DEFINITION))) {
      names.add(ReplicaState.BOOT_DEFINITION);
    }
    boolean known =
        record.asked() != Consistency.MEMORY
            && record.reached() != Consistency.MEMORY
            && names.stream()
                .map(name -> rows.get(record.id() + "/" + name))
                .allMatch(row -> row != null && !row.damaged);
    return known ? names.stream().map(state.folder()::resolve).toList() : state.contents().values();
  }

  /// Records the checksum of a file, or compares it with the recorded one.
  ///
  /// @param known null to record it
  void read(StateFile file, @Nullable Row known, Pace pace) throws IOException {
    Row row = compute(file, known, known != null, pace);
    if (row != null) {
      context.write(tx -> ROWS.in(tx, poolDir.row().id()).put(row));
    }
  }

  /// Compares those of these files that have a checksum with it, and records only damage, so that
  /// it works on a full pool.
  void verify(Collection<Path> paths) throws IOException {
    for (StateFile file : paths.isEmpty() ? List.<StateFile>of() : files()) {
      if (file.row != null && !file.row.damaged && paths.contains(file.path)) {
        try {
          Row row = compute(file, file.row, false, _ -> Waits.requireWanted());
          if (row != null && row.damaged) {
            put(row.name, row.checksum, true);
          }
        } catch (AccessDeniedException e) {
          // The hypervisor may read a memory image that this user cannot.
          context.warn(file.path + " is not verified", e);
        }
      }
    }
  }

  /// Null if the file is gone.
  private @Nullable Row compute(StateFile file, @Nullable Row known, boolean uncached, Pace pace)
      throws IOException {
    long began = context.now();
    CRC32C crc = new CRC32C();
    boolean readable = true;
    try (FileStorage storage = FileStorage.open(file.path, FileAccess.READ_ONLY, LockMode.NONE)) {
      if (uncached) {
        storage.dropCache();
      }
      ByteBuffer buffer = ReadBuffer.get();
      for (long at = 0, size = storage.size(); at < size; at += Blocks.BATCH) {
        int length = (int) Math.min(Blocks.BATCH, size - at);
        storage.read(at, buffer.slice(0, length));
        crc.update(buffer.slice(0, length));
        pace.read(length);
      }
    } catch (NoSuchFileException _) {
      // Its snapshot was deleted.
      return null;
    } catch (IOException e) {
      if (known == null || !LayerReader.isDamage(e)) {
        throw e;
      }
      readable = false;
    }
    long checksum = known == null ? crc.getValue() : known.checksum;
    return new Row(file.name, checksum, began, !readable || checksum != crc.getValue());
  }

  /// Copies a file of a state in any pool.
  ///
  /// @param writable its checksum, or its damage, may be recorded in the pool
  /// @throws DamagedException after the last byte, if it does not match its checksum
  public static void copy(
      Context context, SavedVmState state, Path file, boolean writable, OutputStream out)
      throws IOException {
    CheckedOutputStream checked = new CheckedOutputStream(out, new CRC32C());
    byte[] chunk = new byte[4 * Blocks.SIZE];
    try (InputStream in = Files.newInputStream(file, LinkOption.NOFOLLOW_LINKS)) {
      for (int read = in.read(chunk); read > 0; read = in.read(chunk)) {
        checked.write(chunk, 0, read);
      }
    }
    for (PoolRow pool : context.presentPools()) {
      PoolDirectory poolDir = new PoolDirectory(pool);
      if (poolDir.virtual() && file.startsWith(StateFolder.of(context, poolDir).root())) {
        new StateFileChecksums(context, poolDir)
            .compare(state.record(), file, checked.getChecksum().getValue(), writable);
      }
    }
  }

  private void compare(StateRecord state, Path file, long checksum, boolean writable) {
    String name = state.id() + "/" + file.getFileName();
    Row known = context.read(tx -> ROWS.in(tx, poolDir.row().id()).get(name)).orElse(null);
    boolean damaged = known != null && known.checksum != checksum;
    if (writable && (known == null || damaged)) {
      put(name, known == null ? checksum : known.checksum, damaged);
    }
    if (damaged) {
      throw new DamagedException(
          ProblemCode.CORRUPT_IMAGE,
          "%s of %s@%s is damaged: it does not match its checksum"
              .formatted(file.getFileName(), state.vm(), state.name()),
          "Repair it on its host: varve scrub %s --repair. For a replica, name its source with --from."
              .formatted(poolDir.row().name()));
    }
  }

  /// Records the checksums with which the files of a state have arrived, by their names.
  public void record(UUID state, Map<String, Long> checksums) {
    context.write(tx ->
        checksums.forEach((file, checksum) ->
            ROWS.in(tx, poolDir.row().id())
                .put(new Row(state + "/" + file, checksum, context.now(), false))));
  }

  /// The definition and the firmware files that a received state had and no longer has.
  public List<String> missing(SavedVmState state) {
    Stream<String> definition =
        context
            .read(tx ->
                ROWS.in(tx, poolDir.row().id())
                    .get(state.record().id() + "/" + ReplicaState.DEFINITION))
            .map(_ -> ReplicaState.DEFINITION)
            .stream();
    return Stream.concat(
            definition,
            state.record().files().stream().map(file -> ReplicaState.FILE + file.name()))
        .filter(name -> Files.notExists(state.folder().resolve(name)))
        .toList();
  }

  /// Marks a file as damaged unless it is recorded with this checksum.
  void expect(UUID state, String file, long checksum) {
    context
        .read(tx -> ROWS.in(tx, poolDir.row().id()).get(state + "/" + file))
        .filter(row -> row.checksum != checksum)
        .ifPresent(row -> put(row.name, checksum, true));
  }

  private void put(String name, long checksum, boolean damaged) {
    context.write(
        tx -> ROWS.in(tx, poolDir.row().id()).put(new Row(name, checksum, context.now(), damaged)));
  }

  /// Replaces a file by a copy that matches its checksum. Returns false if there is none.
  boolean repair(StateFile file, Row row, RepairSource source) throws IOException {
    for (UUID snapshot : snapshotIds(file)) {
      if (source.readFile(
          snapshot,
          String.valueOf(file.path.getFileName()),
          copy -> Problems.guard(() -> replace(file.path, row.checksum, copy)))) {
        put(row.name, row.checksum, false);
        return true;
      }
    }
    return false;
  }

  /// The ids of a state's snapshots here and at their source.
  private List<UUID> snapshotIds(StateFile file) throws IOException {
    List<UUID> ids = new ArrayList<>();
    for (StateRecord.Member member : file.disks) {
      ids.add(member.snapshot());
      for (SnapshotRow row : context.read(tx -> tx.snapshots(member.disk()))) {
        Path layer = poolDir.file(PoolDirectory.fileName(row.layer()));
        if (row.id().equals(member.snapshot()) && Files.exists(layer)) {
          LayerFiles.identity(layer).map(VarveIdentity::origin).ifPresent(ids::add);
        }
      }
    }
    return ids;
  }

  private boolean replace(Path file, long checksum, Predicate<OutputStream> copy)
      throws IOException {
    FreeSpaceGuard.in(context, poolDir.root()).require("the repair", Math.max(1, Files.size(file)));
    boolean[] matches = {false};
    context
        .locks()
        .withAnyFence(
            poolDir,
            fence -> {
              try (FileStorage staged = fence.createStaged(file, LockMode.NONE)) {
                Ownership.of(file).giveTo(staged.path());
                CRC32C crc = new CRC32C();
                matches[0] =
                    copy.test(new CheckedOutputStream(appendingTo(staged), crc))
                        && crc.getValue() == checksum;
                staged.flush();
              }
              if (matches[0]) {
                Path kept = new SetAside(poolDir).keep(fence, file);
                context
                    .config()
                    .progress()
                    .warning("the old %s is kept as %s".formatted(file, kept));
                fence.publish(file);
                Directories.flush(LayerFiles.folderOf(file));
              } else {
                fence.discardStaged(file);
              }
            });
    return matches[0];
  }

  private static OutputStream appendingTo(FileStorage file) {
    return new OutputStream() {
      @Override
      public void write(int value) throws IOException {
        write(new byte[] {(byte) value}, 0, 1);
      }

      @Override
      public void write(byte[] bytes, int offset, int length) throws IOException {
        file.write(file.size(), ByteBuffer.wrap(bytes, offset, length));
      }
    };
  }

  List<StateFile> damagedFiles() throws IOException {
    return rows().stream().noneMatch(Row::damaged)
        ? List.of()
        : files().stream().filter(file -> file.row != null && file.row.damaged).toList();
  }

  List<Damage> damage() throws IOException {
    return damagedFiles().stream()
        .map(file ->
            new Damage(
                file.path,
                "the file does not match its checksum",
                List.of(new Damage.Affected(file.subject, List.of()))))
        .toList();
  }

  private List<Row> rows() {
    return context.read(tx -> ROWS.in(tx, poolDir.row().id()).list());
  }

  /// Copies the rows of the files that another pool has too.
  void copyTo(PoolDirectory other) {
    Path root = StateFolder.of(context, other).root();
    List<Row> moved = rows().stream().filter(row -> Files.exists(root.resolve(row.name))).toList();
    if (!moved.isEmpty()) {
      context.write(tx -> moved.forEach(ROWS.in(tx, other.row().id())::put));
    }
  }

  /// Deletes the rows of files that no longer exist.
  void cleanUp() {
    Path root = StateFolder.of(context, poolDir).root();
    List<Row> gone =
        rows().stream().filter(row -> Files.notExists(root.resolve(row.name))).toList();
    if (!gone.isEmpty()) {
      context.write(tx -> gone.forEach(row -> ROWS.in(tx, poolDir.row().id()).delete(row.name)));
    }
  }
}
