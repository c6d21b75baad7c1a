// SPDX-License-Identifier: Apache-2.0
package io.varve.backup;

import io.varve.backup.restic.Id;
import io.varve.engine.file.AtomicFile;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.DataInputStream;
import java.io.DataOutputStream;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.BitSet;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.UUID;
import java.util.function.Consumer;
import java.util.stream.Stream;
import java.util.zip.CRC32C;
import java.util.zip.CheckedOutputStream;
import org.jspecify.annotations.Nullable;

/// The chunk ids of a VM's disks at its last direct read (docs/format/backup.md). They are the same
/// in every repository. Losing the file costs one full read.
///
/// @param token see [VmBackup.Reading#token]; null if nothing can show what has changed since
/// @param slice the part of the unchanged chunks that the next read checks
/// @param unchecked the names of the backups since the last full read whose unchanged chunks have
///   not all been checked, oldest first
/// @param disks by the id of their record
public record ChunkCache(
    @Nullable String token, int slice, List<String> unchecked, Map<UUID, Disk> disks) {

  public static final ChunkCache EMPTY = new ChunkCache(null, 0, List.of(), Map.of());

  private static final String MAGIC = "varve-chunk-ids 1";

  /// @param unknown the chunks that have not been read since they changed
  record Disk(ChunkList ids, BitSet unknown) {}

  private static Path file(Path home, UUID vm) {
    return home.resolve("chunk-ids").resolve(vm.toString());
  }

  /// @param damage receives the reason if the file is unusable
  public static ChunkCache load(Path home, UUID vm, Consumer<String> damage) {
    Path file = file(home, vm);
    try {
      return decode(Files.readAllBytes(file));
    } catch (NoSuchFileException _) {
      return EMPTY;
    } catch (IOException e) {
      damage.accept("%s is unusable: %s".formatted(file, e.getMessage()));
      return EMPTY;
    }
  }

  public static void delete(Path home, UUID vm) throws IOException {
    Files.deleteIfExists(file(home, vm));
  }

  /// The caller holds the VM's lock.
  public void store(Path home, UUID vm) throws IOException {
    Path file = file(home, vm);
    AtomicFile.createFolder(file.resolveSibling(""));
    AtomicFile.of(file).write(encode());
  }

  private byte[] encode() throws IOException {
    ByteArrayOutputStream bytes = new ByteArrayOutputStream();
    CheckedOutputStream checked = new CheckedOutputStream(bytes, new CRC32C());
    DataOutputStream out = new DataOutputStream(checked);
    out.writeUTF(MAGIC);
    out.writeUTF(Objects.requireNonNullElse(token, ""));
    out.writeInt(slice);
    out.writeUTF(String.join(" ", unchecked));
    out.writeInt(disks.size());
    for (Map.Entry<UUID, Disk> each : disks.entrySet()) {
      ChunkList ids = each.getValue().ids;
      BitSet data = ids.data();
      out.writeUTF(each.getKey().toString());
      out.writeLong(ids.size());
      out.writeInt(ids.chunkSize());
      write(out, each.getValue().unknown);
      write(out, data);
      for (int chunk = data.nextSetBit(0); chunk >= 0; chunk = data.nextSetBit(chunk + 1)) {
        out.write(Objects.requireNonNull(ids.get(chunk)).bytes());
      }
    }
    out.writeInt((int) checked.getChecksum().getValue());
    return bytes.toByteArray();
  }

  /// As runs, because a thin disk has few chunks with data.
  private static void write(DataOutputStream out, BitSet bits) throws IOException {
    for (int from = bits.nextSetBit(0);
        from >= 0;
        from = bits.nextSetBit(bits.nextClearBit(from))) {
      out.writeInt(from);
      out.writeInt(bits.nextClearBit(from));
    }
    out.writeInt(-1);
  }

  private static BitSet readBits(DataInputStream in) throws IOException {
    BitSet bits = new BitSet();
    for (int from = in.readInt(); from >= 0; from = in.readInt()) {
      bits.set(from, in.readInt());
    }
    return bits;
  }

  private static ChunkCache decode(byte[] bytes) throws IOException {
    int end = bytes.length - Integer.BYTES;
    CRC32C crc = new CRC32C();
    crc.update(bytes, 0, Math.max(0, end));
    if (end < 0 || ByteBuffer.wrap(bytes).getInt(end) != (int) crc.getValue()) {
      throw new IOException("its checksum is wrong");
    }
    DataInputStream in = new DataInputStream(new ByteArrayInputStream(bytes));
    if (!in.readUTF().equals(MAGIC)) {
      throw new IOException("it is of another version");
    }
    String token = in.readUTF();
    int slice = in.readInt();
    List<String> unchecked =
        Stream.of(in.readUTF().split(" ")).filter(name -> !name.isEmpty()).toList();
    Map<UUID, Disk> disks = new HashMap<>();
    for (int left = in.readInt(); left > 0; left--) {
      UUID id = UUID.fromString(in.readUTF());
      ChunkList ids = new ChunkList(in.readLong(), in.readInt());
      BitSet unknown = readBits(in);
      BitSet data = readBits(in);
      for (int chunk = data.nextSetBit(0); chunk >= 0; chunk = data.nextSetBit(chunk + 1)) {
        ids.set(chunk, Id.read(ByteBuffer.wrap(in.readNBytes(Id.LENGTH))));
      }
      disks.put(id, new Disk(ids, unknown));
    }
    return new ChunkCache(token.isEmpty() ? null : token, slice, unchecked, disks);
  }
}
