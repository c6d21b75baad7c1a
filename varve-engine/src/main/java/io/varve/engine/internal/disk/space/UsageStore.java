// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.space;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.varve.engine.file.AtomicFile;
import io.varve.engine.internal.disk.space.LayerSpaces.LayerSpace;
import io.varve.engine.internal.disk.space.UsageCache.Derived;
import io.varve.engine.internal.disk.space.UsageCache.Entry;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.model.SpaceView;
import io.varve.ffi.FileStat;
import java.io.ByteArrayOutputStream;
import java.io.DataOutputStream;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.UUID;
import java.util.zip.CRC32C;
import org.jspecify.annotations.Nullable;

/// The files of the [UsageCache]. Losing them only costs time, so nothing is flushed, a damaged
/// file counts as missing, and a failed write fails no command.
///
/// For each directory of layers, the file `ID` has all entries, and `ID.runs/LAYER` has a long list
/// of runs. Each file starts with [#FORMAT] and ends with a CRC-32C.
final class UsageStore {
  private static final long FORMAT = 0x5661727665_0003L;
  private static final UUID NO_ID = new UUID(0, 0);
  private static final int STATE_FIELDS = 9;

  private final Path root;

  UsageStore(Path root) {
    this.root = root;
  }

  private Path entriesFile(Path folder) {
    return root.resolve(UUID.nameUUIDFromBytes(folder.toString().getBytes(UTF_8)).toString());
  }

  private Path runsFolder(Path folder) {
    return Path.of(entriesFile(folder) + ".runs");
  }

  private Path runsFile(LayerSpace layer) {
    return runsFolder(LayerFiles.folderOf(layer.file())).resolve(nameOf(layer.file()));
  }

  private static String nameOf(Path file) {
    return String.valueOf(file.getFileName());
  }

  /// A digest of the layers' file status and the parameters.
  static UUID key(List<LayerSpace> layers, long[] parameters) {
    ByteBuffer bytes =
        ByteBuffer.allocate((layers.size() * STATE_FIELDS + parameters.length) * Long.BYTES);
    var words = bytes.asLongBuffer().put(parameters);
    layers.forEach(layer -> words.put(stateFields(layer)));
    return UUID.nameUUIDFromBytes(bytes.array());
  }

  @Nullable LayerRuns loadRuns(LayerSpace layer) {
    ByteBuffer in = read(runsFile(layer));
    return in != null && Arrays.equals(readLongs(in), stateFields(layer))
        ? LayerRuns.ofFields(readLongs(in))
        : null;
  }

  void saveRuns(LayerSpace layer, LayerRuns runs) {
    write(
        runsFile(layer),
        out -> {
          writeLongs(out, stateFields(layer));
          writeLongs(out, runs.toFields());
        });
  }

  List<Entry> load(Path folder) {
    List<Entry> entries = new ArrayList<>();
    ByteBuffer in = read(entriesFile(folder));
    while (in != null && in.hasRemaining()) {
      entries.add(readEntry(folder, in));
    }
    return entries;
  }

  /// Replaces the entries of a directory, and deletes the runs of its deleted layers.
  void save(Path folder, Collection<Entry> entries) {
    write(
        entriesFile(folder),
        out -> {
          for (Entry entry : entries) {
            if (entry.space().inside().isEmpty()) {
              writeEntry(out, entry);
            }
          }
          deleteOrphanedRuns(folder);
        });
  }

  private void deleteOrphanedRuns(Path folder) throws IOException {
    if (Files.isDirectory(runsFolder(folder))) {
      for (Path runs : LayerFiles.list(runsFolder(folder))) {
        if (!Files.exists(folder.resolve(nameOf(runs)))) {
          Files.deleteIfExists(runs);
        }
      }
    }
  }

  private static Entry readEntry(Path folder, ByteBuffer in) {
    Path file = folder.resolve(readText(in));
    FileStat state = stateOf(readLongs(in));
    UUID id = readId(in);
    boolean frozen = in.get() != 0;
    boolean written = in.get() != 0;
    long size = in.getLong();
    SpaceView view = new SpaceView(in.getLong(), in.getLong(), in.getLong(), in.getLong());
    long[] fields = readLongs(in);
    LayerRuns runs = fields.length == 0 ? null : LayerRuns.ofFields(fields);
    Map<String, Derived> derived = new HashMap<>();
    for (int left = in.getInt(); left > 0; left--) {
      derived.put(readText(in), new Derived(readId(in), readLongs(in)));
    }
    return new Entry(
        new LayerSpace(
            file,
            state,
            id.equals(NO_ID) ? null : id,
            frozen,
            written,
            size,
            runs,
            view,
            List.of()),
        derived);
  }

  private static void writeEntry(DataOutputStream out, Entry entry) throws IOException {
    LayerSpace layer = entry.space();
    writeText(out, nameOf(layer.file()));
    writeLongs(out, stateFields(layer));
    writeId(out, Objects.requireNonNullElse(layer.id(), NO_ID));
    out.writeBoolean(layer.frozen());
    out.writeBoolean(layer.written());
    out.writeLong(layer.size());
    out.writeLong(layer.space().dataBytes());
    out.writeLong(layer.space().indexBytes());
    out.writeLong(layer.space().fileBytes());
    out.writeLong(layer.space().allocatedBytes());
    writeLongs(out, Objects.requireNonNullElse(layer.loadedRuns(), LayerRuns.NONE).toFields());
    out.writeInt(entry.derived().size());
    for (Map.Entry<String, Derived> derived : entry.derived().entrySet()) {
      writeText(out, derived.getKey());
      writeId(out, derived.getValue().key());
      writeLongs(out, derived.getValue().values());
    }
  }

  private static long[] stateFields(LayerSpace layer) {
    FileStat state = Objects.requireNonNull(layer.state());
    return new long[] {
      state.mode(),
      state.size(),
      state.blocks(),
      state.blockSize(),
      state.device(),
      state.inode(),
      state.ownDevice(),
      state.changed(),
      state.modified()
    };
  }

  private static FileStat stateOf(long[] f) {
    return new FileStat((int) f[0], f[1], f[2], (int) f[3], f[4], f[5], f[6], f[7], f[8]);
  }

  private static long[] readLongs(ByteBuffer in) {
    long[] values = new long[in.getInt()];
    in.asLongBuffer().get(values);
    in.position(in.position() + values.length * Long.BYTES);
    return values;
  }

  private static void writeLongs(DataOutputStream out, long[] values) throws IOException {
    byte[] bytes = new byte[values.length * Long.BYTES];
    ByteBuffer.wrap(bytes).asLongBuffer().put(values);
    out.writeInt(values.length);
    out.write(bytes);
  }

  private static String readText(ByteBuffer in) {
    byte[] bytes = new byte[in.getShort()];
    in.get(bytes);
    return new String(bytes, UTF_8);
  }

  private static void writeText(DataOutputStream out, String text) throws IOException {
    byte[] bytes = text.getBytes(UTF_8);
    out.writeShort(bytes.length);
    out.write(bytes);
  }

  private static UUID readId(ByteBuffer in) {
    return new UUID(in.getLong(), in.getLong());
  }

  private static void writeId(DataOutputStream out, UUID id) throws IOException {
    out.writeLong(id.getMostSignificantBits());
    out.writeLong(id.getLeastSignificantBits());
  }

  /// The content of a file, or null if it is missing, damaged or in another format.
  private static @Nullable ByteBuffer read(Path file) {
    try {
      byte[] bytes = Files.readAllBytes(file);
      int end = bytes.length - Integer.BYTES;
      ByteBuffer in = ByteBuffer.wrap(bytes);
      return end >= Long.BYTES && in.getLong() == FORMAT && in.getInt(end) == checksum(bytes, end)
          ? in.limit(end)
          : null;
    } catch (IOException _) {
      // The caller reads the layers instead.
      return null;
    }
  }

  private interface Content {
    void writeTo(DataOutputStream out) throws IOException;
  }

  private static void write(Path file, Content content) {
    try {
      ByteArrayOutputStream bytes = new ByteArrayOutputStream();
      DataOutputStream out = new DataOutputStream(bytes);
      out.writeLong(FORMAT);
      content.writeTo(out);
      out.writeInt(checksum(bytes.toByteArray(), bytes.size()));
      Files.createDirectories(LayerFiles.folderOf(file));
      AtomicFile.of(file).withoutFlush().write(bytes.toByteArray());
    } catch (IOException _) {
      // Reports must work with a full or read-only home. The next one reads the layers again.
    }
  }

  private static int checksum(byte[] bytes, int length) {
    CRC32C sum = new CRC32C();
    sum.update(bytes, 0, length);
    return (int) sum.getValue();
  }
}
