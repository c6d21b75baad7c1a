// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.access.guard;

import static java.nio.charset.StandardCharsets.ISO_8859_1;

import io.varve.engine.VarveException;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.file.AtomicFile;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.image.storage.ImageUse;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.nio.file.attribute.BasicFileAttributes;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.stream.Stream;

/// The records with which libvirt's hook ties saved memory to a disk; see
/// `docs/format/save-record.md`. The hook refuses the memory once the disk's file is not the
/// recorded one, so an operation that changes only the files must update the record.
///
/// A record that is not updated, for example after a crash, costs the memory and never the disk.
public record SaveRecords(Context context) {
  /// @param stamp the size and modification time of the layer's file
  /// @param token changes whenever the contents of the disk may change
  /// @param saves the remaining lines, which only the hook reads
  private record Entry(Path file, String layer, String stamp, String token, String saves) {
    void write() throws IOException {
      AtomicFile.of(file)
          .preparedBy(temporary ->
              Files.setPosixFilePermissions(
                  temporary, PosixFilePermissions.fromString("rw-r--r--")))
          .write("%s %s %s\n%s".formatted(layer, stamp, token, saves));
    }
  }

  /// A record that matches the active layer of a disk.
  private record Valid(PoolDirectory poolDir, UUID disk, Entry record) {}

  /// Updates the records that were valid when it was opened.
  public interface Update extends AutoCloseable {
    @Override
    void close();
  }

  /// True if the hook records the saves of this domain, and so decides whether they are restored.
  boolean exist(PoolDirectory poolDir, String domainId) throws IOException {
    return files(poolDir).stream()
        .anyMatch(file -> String.valueOf(file.getFileName()).startsWith(domainId));
  }

  /// Open this around an operation on these families. One that changes the contents of a disk must
  /// call [#beforeChange].
  public Update around(Map<UUID, PoolDirectory> families) throws IOException {
    List<Valid> valid = new ArrayList<>();
    for (Map.Entry<UUID, PoolDirectory> family : families.entrySet()) {
      valid.addAll(valid(family.getValue(), family.getKey()));
    }
    return () -> {
      for (Valid each : valid) {
        try {
          update(each);
        } catch (IOException | VarveException e) {
          context.warn("saved memory will be refused, because its record was not updated", e);
        }
      }
    };
  }

  /// Keeps running operations, in any process, from updating the disk's records. They stay valid if
  /// the disk is not changed after all.
  public void beforeChange(ResolvedDisk disk) throws IOException {
    for (Entry old : valid(disk)) {
      new Entry(old.file, old.layer, old.stamp, context.newId().toString(), old.saves).write();
    }
  }

  /// Makes the hook refuse the disk's saves. For a change that leaves its active layer as it is.
  public void expire(ResolvedDisk disk) throws IOException {
    for (Entry old : valid(disk)) {
      new Entry(old.file, old.layer, "changed", context.newId().toString(), old.saves).write();
    }
  }

  private List<Entry> valid(ResolvedDisk disk) throws IOException {
    return valid(disk.poolDir(), disk.disk().family()).stream()
        .filter(each -> each.disk.equals(disk.disk().id()))
        .map(Valid::record)
        .toList();
  }

  private List<Valid> valid(PoolDirectory poolDir, UUID family) throws IOException {
    List<Valid> valid = new ArrayList<>();
    for (Path file : files(poolDir)) {
      Entry record = read(file).orElse(null);
      for (DiskRow disk : context.read(tx -> tx.disksOfFamily(family))) {
        if (record != null
            && record.layer.equals(PoolDirectory.fileName(disk.activeLayer()))
            && record.stamp.equals(stamp(poolDir.file(record.layer)))) {
          valid.add(new Valid(poolDir, disk.id(), record));
        }
      }
    }
    return valid;
  }

  private void update(Valid before) throws IOException {
    Entry old = read(before.record.file).orElse(null);
    LayerRow active =
        context
            .read(tx -> tx.disk(before.disk).flatMap(disk -> tx.layer(disk.activeLayer())))
            .orElse(null);
    if (old == null || active == null || !old.token.equals(before.record.token)) {
      return;
    }
    Path file = before.poolDir.file(active);
    UUID parent = active.parent();
    boolean continues =
        old.layer.equals(active.file())
            || (parent != null && old.layer.equals(PoolDirectory.fileName(parent)));
    if (continues && Files.exists(file) && !ImageUse.of(file).written()) {
      Entry now = new Entry(old.file, active.file(), stamp(file), old.token, old.saves);
      if (!now.equals(old)) {
        now.write();
      }
    }
  }

  private static List<Path> files(PoolDirectory poolDir) throws IOException {
    Path folder = poolDir.root().resolve(PoolDirectory.SAVES);
    if (!poolDir.virtual() || !Files.isDirectory(folder, LinkOption.NOFOLLOW_LINKS)) {
      return List.of();
    }
    try (Stream<Path> files = Files.list(folder)) {
      return files.filter(file -> !String.valueOf(file.getFileName()).startsWith(".")).toList();
    }
  }

  private static Optional<Entry> read(Path file) throws IOException {
    if (!Files.isRegularFile(file, LinkOption.NOFOLLOW_LINKS)) {
      return Optional.empty();
    }
    String[] text = Files.readString(file, ISO_8859_1).split("\n", 2);
    String[] words = text[0].split(" ", -1);
    return text.length == 2 && words.length == 3
        ? Optional.of(new Entry(file, words[0], words[1], words[2], text[1]))
        : Optional.empty();
  }

  /// As `stat -c %s:%.9Y` prints it; empty for a missing file.
  private static String stamp(Path layer) throws IOException {
    if (!Files.exists(layer)) {
      return "";
    }
    BasicFileAttributes attributes = Files.readAttributes(layer, BasicFileAttributes.class);
    Instant time = attributes.lastModifiedTime().toInstant();
    return String.format(
        Locale.ROOT, "%d:%d.%09d", attributes.size(), time.getEpochSecond(), time.getNano());
  }
}
