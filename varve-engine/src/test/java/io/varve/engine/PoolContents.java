// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.IntentRow;
import io.varve.engine.catalog.PoolRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.store.metadata.MetadataLogs;
import io.varve.engine.internal.store.pool.Context;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import java.util.UUID;
import java.util.function.BiFunction;
import java.util.stream.Stream;
import java.util.zip.CRC32C;

/// Reads the state of a [TestBed], for comparing it with another.
final class PoolContents {
  /// The name of disks that are left out.
  static final String IGNORED = "ignored";

  static final String HOLD = "hold on ";

  private final TestBed bed;
  private final Context context;

  PoolContents(TestBed bed) {
    this.bed = bed;
    this.context = MetadataLogs.context(bed.config);
  }

  List<String> pools() {
    return context.read(CatalogTx::pools).stream().map(PoolRow::name).toList();
  }

  List<String> disks() {
    return diskRows().stream().map(DiskRow::name).toList();
  }

  private List<DiskRow> diskRows() {
    return ofAllPools(CatalogTx::disksOfPool).filter(disk -> !disk.name().equals(IGNORED)).toList();
  }

  /// The names of the operations in the journal.
  Stream<String> intents() {
    return ofAllPools(CatalogTx::intents).map(IntentRow::verb);
  }

  private <T> Stream<T> ofAllPools(BiFunction<CatalogTx, UUID, List<T>> rows) {
    return context
        .read(
            tx -> tx.pools().stream().flatMap(pool -> rows.apply(tx, pool.id()).stream()).toList())
        .stream();
  }

  /// What a user sees: the data of every disk and snapshot, and the holds.
  Map<String, ByteBuffer> ofDisks() {
    Map<String, ByteBuffer> contents = new TreeMap<>();
    for (DiskRow disk : diskRows()) {
      contents.put(disk.name(), ByteBuffer.wrap(bed.readAll(disk.name())));
      for (SnapshotRow snapshot : context.read(tx -> tx.snapshots(disk.id()))) {
        String address = disk.name() + "@" + snapshot.name();
        contents.put(address, ByteBuffer.wrap(bed.readAll(address)));
        if (context.read(tx -> tx.hold(snapshot.id())).isPresent()) {
          contents.put(HOLD + address, ByteBuffer.allocate(0));
        }
      }
    }
    return contents;
  }

  /// The name, mode and bytes of every file below `root`, except for the home and the standard
  /// folders of a pool, which any process may create.
  static Map<String, String> ofFiles(Path root) {
    Map<String, String> files = new TreeMap<>();
    try (Stream<Path> all = Files.walk(root)) {
      for (Path file : all.filter(each -> !each.startsWith(root.resolve("home"))).toList()) {
        if (Files.isDirectory(file) && root.relativize(file).getNameCount() <= 2) {
          continue;
        }
        String mode = PosixFilePermissions.toString(Files.getPosixFilePermissions(file));
        String bytes = Files.isDirectory(file) ? "" : checksum(Files.readAllBytes(file));
        files.put(root.relativize(file).toString(), mode + " " + bytes);
      }
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
    return files;
  }

  /// The names that only one of the two has, or with different values.
  static List<String> differences(Map<String, ?> one, Map<String, ?> other) {
    return Stream.concat(one.keySet().stream(), other.keySet().stream())
        .distinct()
        .filter(name -> !Objects.equals(one.get(name), other.get(name)))
        .toList();
  }

  private static String checksum(byte[] bytes) {
    CRC32C crc = new CRC32C();
    crc.update(bytes);
    return bytes.length + " bytes, CRC " + Long.toHexString(crc.getValue());
  }
}
