// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.lifecycle;

import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.internal.store.host.LocalHost;
import io.varve.engine.internal.store.row.RowType;
import java.util.Objects;
import java.util.Optional;
import java.util.UUID;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;

/// Marks a disk on the receiver as a replica.
///
/// @param source null if the sender did not identify itself
/// @param base the snapshot that the replica was last moved to, which retention keeps
/// @param sender the name under which it was created, from the ssh key's command; null for none. If
///   that had no name, it is [#UNVERIFIED] and the name that the creating host gave
/// @param vm the name of the source disk's VM; null for none
/// @param vmId the permanent id of that VM; null if the sender did not give it
/// @param settings see [io.varve.engine.replica.Replicas.Settings]; null if none were sent
public record ReplicaRow(
    UUID disk,
    @Nullable SourceId source,
    @Nullable UUID base,
    @Nullable String sender,
    @Nullable String vm,
    @Nullable UUID vmId,
    @Nullable String settings) {
  /// No valid name starts with it.
  private static final String UNVERIFIED = "?";

  public static final RowType<ReplicaRow> ROWS =
      RowType.<ReplicaRow>of(
              "replica",
              ReplicaRow::disk,
              (row, out) ->
                  out.id(row.disk)
                      .text(row.source == null ? null : row.source.toString())
                      .id(row.base)
                      .text(row.sender)
                      .text(row.vm)
                      .id(row.vmId)
                      .text(row.settings),
              in -> {
                UUID disk = in.id();
                String source = in.textOrNull();
                return new ReplicaRow(
                    disk,
                    source == null ? null : SourceId.parse(source),
                    in.idOrNull(),
                    in.textOrNull(),
                    in.textOrNull(),
                    in.idOrNull(),
                    in.textOrNull());
              })
          .ownedBy(ReplicaRow::disk);

  public static Optional<ReplicaRow> of(CatalogTx tx, DiskRow disk) {
    return ROWS.in(tx, disk.pool()).get(disk.id());
  }

  public static ReplicaRow empty(UUID disk) {
    return new ReplicaRow(disk, null, null, null, null, null, null);
  }

  /// Creates or updates the row of a disk.
  public static void update(CatalogTx tx, DiskRow disk, UnaryOperator<ReplicaRow> change) {
    ROWS.in(tx, disk.pool()).put(change.apply(of(tx, disk).orElse(empty(disk.id()))));
  }

  /// False if it was created under another name than that of this key.
  public boolean isWritableBy(@Nullable String key) {
    return sender == null || sender.startsWith(UNVERIFIED) || sender.equals(key);
  }

  /// True if it was created under this name, or by a host of this name with a key that had none.
  public boolean isReadableBy(String key) {
    return key.equals(sender) || (UNVERIFIED + key).equals(sender);
  }

  /// Records the host that has created it with a key without a name.
  public ReplicaRow withCreator(String host) {
    return sender == null ? withSender(UNVERIFIED + LocalHost.senderName(host)) : this;
  }

  /// False if another sender is the source.
  public boolean follows(@Nullable SourceId other) {
    return source == null || other == null || source.isSameSender(other);
  }

  /// Null keeps the stored source, and so does a disk of another sender, whose transfer began
  /// before [SuccessionRow#follow].
  public ReplicaRow withSource(@Nullable SourceId changed) {
    return changed == null || !follows(changed)
        ? this
        : new ReplicaRow(disk, changed, base, sender, vm, vmId, settings);
  }

  public ReplicaRow withBase(@Nullable UUID changed) {
    return new ReplicaRow(disk, source, changed, sender, vm, vmId, settings);
  }

  /// Null keeps the stored name.
  public ReplicaRow withSender(@Nullable String changed) {
    return changed == null ? this : new ReplicaRow(disk, source, base, changed, vm, vmId, settings);
  }

  public ReplicaRow withSettings(String changed) {
    return new ReplicaRow(disk, source, base, sender, vm, vmId, changed);
  }

  /// The settings of one VM do not pass to another.
  public ReplicaRow withVm(@Nullable String changed, @Nullable UUID id) {
    return new ReplicaRow(
        disk, source, base, sender, changed, id, Objects.equals(id, vmId) ? settings : null);
  }
}
