// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.lifecycle;

import io.varve.engine.BusyException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.row.RowType;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.BasicFileAttributes;
import java.util.Optional;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Marks a disk as the mirror of a disk that a VM has elsewhere. Only a pull writes to it.
///
/// @param domain the UUID of the VM in its hypervisor
/// @param layer the active layer after the last pull; null while one is incomplete
/// @param token see [io.varve.engine.vm.VmBackup.Reading#token]; valid only while `layer` is active
///   and empty
/// @param source where the VM has the disk; null in the row of an earlier release
/// @param formerDomain the UUID that the VM had before `domain`, or null
/// @param created see [#creationOf]
/// @param settings like [ReplicaRow#settings]
/// @param direct the disk is backed up without this mirror, whose active layer must not be read
public record MirrorRow(
    UUID disk,
    String domain,
    String device,
    @Nullable UUID layer,
    @Nullable String token,
    @Nullable String source,
    @Nullable String formerDomain,
    boolean medium,
    @Nullable String created,
    @Nullable String settings,
    boolean direct) {
  public static final RowType<MirrorRow> ROWS =
      RowType.<MirrorRow>of(
              "mirror",
              MirrorRow::disk,
              (row, out) ->
                  out.id(row.disk)
                      .text(row.domain)
                      .text(row.device)
                      .id(row.layer)
                      .text(row.token)
                      .text(row.source)
                      .text(row.formerDomain)
                      .flag(row.medium)
                      .text(row.created)
                      .text(row.settings)
                      .flag(row.direct),
              in ->
                  new MirrorRow(
                      in.id(),
                      in.text(),
                      StoredValues.printable(in.text()),
                      in.idOrNull(),
                      in.textOrNull(),
                      in.textOrNull(),
                      in.textOrNull(),
                      Boolean.parseBoolean(in.textOrNull()),
                      in.textOrNull(),
                      in.textOrNull(),
                      Boolean.parseBoolean(in.textOrNull())))
          .ownedBy(MirrorRow::disk);

  public static Optional<MirrorRow> of(Context context, DiskRow disk) {
    return context.read(tx -> ROWS.in(tx, disk.pool()).get(disk.id()));
  }

  public static MirrorRow empty(UUID disk, String domain, String device) {
    return new MirrorRow(disk, domain, device, null, null, null, null, false, null, null, false);
  }

  public static boolean isDirect(Context context, DiskRow disk) {
    return of(context, disk).filter(MirrorRow::direct).isPresent();
  }

  public MirrorRow asDirect() {
    return new MirrorRow(
        disk, domain, device, null, null, source, formerDomain, medium, created, settings, true);
  }

  /// A complete pull makes it a mirror with data.

  public MirrorRow withPull(@Nullable UUID active, @Nullable String newToken) {
    return new MirrorRow(
        disk,
        domain,
        device,
        active,
        newToken,
        source,
        formerDomain,
        medium,
        created,
        settings,
        direct && active == null);
  }

  public MirrorRow withDomain(String uuid) {
    return uuid.equals(domain)
        ? this
        : new MirrorRow(
            disk, uuid, device, layer, null, source, domain, medium, created, settings, direct);
  }

  public MirrorRow withSettings(String text) {
    return new MirrorRow(
        disk, domain, device, layer, token, source, formerDomain, medium, created, text, direct);
  }

  /// The token describes the contents of devices by their names.
  public MirrorRow withSource(String newDevice, String newSource, boolean isMedium) {
    String kept = newDevice.equals(device) ? token : null;
    return new MirrorRow(
        disk,
        domain,
        newDevice,
        layer,
        kept,
        newSource,
        formerDomain,
        isMedium,
        creationOf(newSource),
        settings,
        direct);
  }

  /// When the file of a source was created, which tells it from an earlier one at its path. Null if
  /// the source is no regular file, or if that is unknown.
  public static @Nullable String creationOf(String source) {
    if (!source.startsWith("/")) {
      return null;
    }
    try {
      BasicFileAttributes file = Files.readAttributes(Path.of(source), BasicFileAttributes.class);
      // Java substitutes the modification time if the file system has no creation time.
      return file.isRegularFile() && !file.creationTime().equals(file.lastModifiedTime())
          ? file.creationTime().toString()
          : null;
    } catch (IOException _) {
      return null;
    }
  }

  /// Refuses the record of a disk that is backed up directly, which would read as zeros.
  public static void requireData(Context context, DiskRow disk) {
    if (isDirect(context, disk)) {
      throw new RefusedException(
          ProblemCode.NOT_ALLOWED_HERE,
          "'%s' has no data: it only records a disk that is backed up directly"
              .formatted(disk.name()),
          "Use a backup of its VM, or let Varve manage its disks with vm adopt. List the VMs: varve"
              + " vm list");
    }
  }

  /// Call before the present contents of a disk are read.
  public static void requireComplete(Context context, DiskRow disk) {
    requireData(context, disk);
    if (of(context, disk).filter(row -> row.layer == null).isPresent()) {
      throw new BusyException(
          ProblemCode.BUSY,
          "mirror '%s' is incomplete: its last update is in progress or has failed"
              .formatted(disk.name()),
          "Use one of its snapshots. List them: varve snapshot list " + disk.name());
    }
  }
}
