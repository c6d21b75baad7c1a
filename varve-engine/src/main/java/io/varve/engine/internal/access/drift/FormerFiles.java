// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.access.drift;

import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.internal.store.lifecycle.MirrorRow;
import io.varve.engine.internal.store.lifecycle.StoredValues;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.row.RowType;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// The images that a disk's VM has had in its place, such as the one from before its adoption. The
/// disk's own former layers are recognized by their names.
///
/// @param files oldest first
/// @param mirrored the image whose mirror the disk was, or null
/// @param created when the file at the first path was created, or null; see [MirrorRow#creationOf]
public record FormerFiles(
    UUID disk, List<String> files, @Nullable String mirrored, @Nullable String created) {
  private static final int MAX_FILES = 32;
  private static final RowType<FormerFiles> ROWS =
      RowType.<FormerFiles>of(
              "former-files",
              FormerFiles::disk,
              (row, out) -> out.id(row.disk).texts(row.files).text(row.mirrored).text(row.created),
              in -> new FormerFiles(in.id(), in.texts(), in.textOrNull(), in.textOrNull()))
          .ownedBy(FormerFiles::disk);

  public static List<Path> of(Context context, DiskRow disk) {
    return context.read(tx -> stored(tx, disk.pool(), disk.id())).stream().map(Path::of).toList();
  }

  private static List<String> stored(CatalogTx tx, UUID pool, UUID disk) {
    return ROWS.in(tx, pool).get(disk).map(FormerFiles::files).orElse(List.of());
  }

  /// The disks of a pool that have had an image.
  public static List<DiskRow> having(CatalogTx tx, UUID pool, Path file) {
    return ROWS.in(tx, pool).list().stream()
        .filter(row -> row.files.contains(file.normalize().toString()))
        .flatMap(row -> tx.disk(row.disk).stream())
        .toList();
  }

  public static boolean contains(Context context, DiskRow disk, Path file) throws IOException {
    for (Path former : of(context, disk)) {
      if (former.equals(file.normalize())
          || (Files.exists(former) && Files.exists(file) && Files.isSameFile(former, file))) {
        return true;
      }
    }
    return false;
  }

  /// True for the image from before the adoption, and false for a new file at its path.
  public static boolean isOriginal(Context context, DiskRow disk, Path file) {
    return context
        .read(tx -> ROWS.in(tx, disk.pool()).get(disk.id()))
        .filter(row -> row.created != null && row.files.indexOf(file.normalize().toString()) == 0)
        .filter(row -> Objects.equals(row.created, MirrorRow.creationOf(file.toString())))
        .isPresent();
  }

  /// When the image from before the adoption was created; empty if that is unknown.
  public static Optional<Instant> creationOfOriginal(Context context, DiskRow disk) {
    return context
        .read(tx -> ROWS.in(tx, disk.pool()).get(disk.id()))
        .map(row -> StoredValues.instant(row.created));
  }

  /// A full list keeps its first entry, which provisioning tools name.
  public static void add(CatalogTx tx, UUID pool, UUID disk, Path file) {
    List<String> files = new ArrayList<>(stored(tx, pool, disk));
    if (!files.contains(file.normalize().toString())) {
      if (files.size() >= MAX_FILES) {
        files.remove(1);
      }
      String created =
          files.isEmpty() ? MirrorRow.creationOf(file.toString()) : created(tx, pool, disk);
      files.add(file.normalize().toString());
      ROWS.in(tx, pool)
          .put(new FormerFiles(disk, files, mirrored(tx, pool, disk).orElse(null), created));
    }
  }

  private static @Nullable String created(CatalogTx tx, UUID pool, UUID disk) {
    return ROWS.in(tx, pool).get(disk).map(FormerFiles::created).orElse(null);
  }

  public static Optional<String> mirrored(Context context, DiskRow disk) {
    return context.read(tx -> mirrored(tx, disk.pool(), disk.id()));
  }

  private static Optional<String> mirrored(CatalogTx tx, UUID pool, UUID disk) {
    return ROWS.in(tx, pool).get(disk).map(FormerFiles::mirrored);
  }

  public static void setMirrored(CatalogTx tx, DiskRow disk, String image) {
    ROWS.in(tx, disk.pool())
        .put(
            new FormerFiles(
                disk.id(),
                stored(tx, disk.pool(), disk.id()),
                image,
                created(tx, disk.pool(), disk.id())));
  }
}
