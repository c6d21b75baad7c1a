// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.integrity;

import io.varve.engine.integrity.Damage;
import io.varve.engine.internal.pool.Context;
import io.varve.engine.internal.pool.PoolSite;
import io.varve.engine.internal.row.RowType;
import io.varve.engine.internal.state.SavedVmState;
import io.varve.engine.internal.state.StateFolder;
import io.varve.image.storage.FileAccess;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.zip.CRC32C;
import org.jspecify.annotations.Nullable;

/// One checksum for each memory image, definition and firmware file of a pool's VM states.
final class StateFileChecksums {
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
  record StateFile(Path path, String name, String subject, @Nullable Row row) {}

  private final Context context;
  private final PoolSite site;

  StateFileChecksums(Context context, PoolSite site) {
    this.context = context;
    this.site = site;
  }

  /// Leaves out states that this user may not read.
  List<StateFile> files() throws IOException {
    List<StateFile> files = new ArrayList<>();
    for (SavedVmState state : StateFolder.of(context, site).all()) {
      String subject = "VM %s@%s".formatted(state.record().vm(), state.record().name());
      for (Path file : state.contents().values()) {
        String name = state.record().id() + "/" + file.getFileName();
        Row row = context.read(tx -> ROWS.in(tx, site.row().id()).get(name)).orElse(null);
        files.add(new StateFile(file, name, subject, row));
      }
    }
    return files;
  }

  /// Records the checksum of a file, or compares it with the recorded one.
  ///
  /// @param known null to record it
  void read(StateFile file, @Nullable Row known, Pace pace) throws IOException {
    long began = context.now();
    CRC32C crc = new CRC32C();
    boolean readable = true;
    try (FileStorage storage = FileStorage.open(file.path, FileAccess.READ_ONLY, LockMode.NONE)) {
      if (known != null) {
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
      return;
    } catch (IOException e) {
      if (known == null || !LayerReader.isDamage(e)) {
        throw e;
      }
      readable = false;
    }
    long checksum = known == null ? crc.getValue() : known.checksum;
    Row row = new Row(file.name, checksum, began, !readable || checksum != crc.getValue());
    context.write(tx -> ROWS.in(tx, site.row().id()).put(row));
  }

  List<Damage> damage() throws IOException {
    if (rows().stream().noneMatch(Row::damaged)) {
      return List.of();
    }
    return files().stream()
        .filter(file -> file.row != null && file.row.damaged)
        .map(file ->
            new Damage(
                file.path,
                "the file does not match its checksum",
                List.of(new Damage.Affected(file.subject, List.of()))))
        .toList();
  }

  private List<Row> rows() {
    return context.read(tx -> ROWS.in(tx, site.row().id()).list());
  }

  /// Copies the rows of the files that another pool has too.
  void copyTo(PoolSite other) {
    Path root = StateFolder.of(context, other).root();
    List<Row> moved = rows().stream().filter(row -> Files.exists(root.resolve(row.name))).toList();
    if (!moved.isEmpty()) {
      context.write(tx -> moved.forEach(ROWS.in(tx, other.row().id())::put));
    }
  }

  /// Deletes the rows of files that no longer exist.
  void cleanUp() {
    Path root = StateFolder.of(context, site).root();
    List<Row> gone =
        rows().stream().filter(row -> Files.notExists(root.resolve(row.name))).toList();
    if (!gone.isEmpty()) {
      context.write(tx -> gone.forEach(row -> ROWS.in(tx, site.row().id()).delete(row.name)));
    }
  }
}
