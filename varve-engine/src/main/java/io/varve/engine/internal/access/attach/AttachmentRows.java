// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.access.attach;

import io.varve.engine.DiskAddress;
import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.store.host.LocalHost;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.row.FieldReader;
import io.varve.engine.internal.store.row.FieldWriter;
import io.varve.engine.internal.store.row.RowTable;
import io.varve.engine.internal.store.row.RowType;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.model.NodeRole;
import io.varve.engine.serve.Attachment;
import io.varve.engine.serve.AttachmentState;
import io.varve.engine.serve.ClientProcess;
import io.varve.image.storage.ImageUse;
import java.io.IOException;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/// Stores attachments, and distinguishes this host's from those of others.
public final class AttachmentRows {
  private static final RowType<Attachment> ROWS =
      RowType.of("attachment", Attachment::epoch, AttachmentRows::encode, AttachmentRows::decode);

  private final Context context;
  private volatile @Nullable LocalHost host;

  public AttachmentRows(Context context) {
    this.context = context;
  }

  private static void encode(Attachment row, FieldWriter out) {
    Attachment.Owner owner = row.owner();
    Attachment.Reset reset = row.reset();
    out.id(row.epoch())
        .id(row.pool())
        .id(row.disk())
        .text(row.export().toString())
        .id(owner.host())
        .text(owner.hostName())
        .id(owner.boot())
        .text(owner.server())
        .text(row.protocol())
        .constant(row.state())
        .texts(
            row.clients().stream().map(each -> each.pid() + ":" + each.started()).sorted().toList())
        .text(reset == null ? null : reset.guest())
        .flag(reset != null && reset.resume())
        .constant(row.content());
  }

  private static Attachment decode(FieldReader in) {
    return new Attachment(
        in.id(),
        in.id(),
        in.id(),
        DiskAddress.parse(in.text()),
        new Attachment.Owner(in.id(), in.text(), in.id(), in.text()),
        in.text(),
        in.constant(AttachmentState.class),
        in.texts().stream().map(AttachmentRows::process).collect(Collectors.toSet()),
        reset(in.textOrNull(), in.flag()),
        in.constant(Attachment.Content.class));
  }

  private static ClientProcess process(String text) {
    int colon = Math.max(0, text.indexOf(':'));
    return new ClientProcess(
        Long.parseLong(text.substring(0, colon)), Long.parseLong(text.substring(colon + 1)));
  }

  private static Attachment.@Nullable Reset reset(@Nullable String guest, boolean resume) {
    return guest == null ? null : new Attachment.Reset(guest, resume);
  }

  public static RowTable<Attachment> in(CatalogTx tx, UUID pool) {
    return ROWS.in(tx, pool);
  }

  LocalHost host() {
    LocalHost known = host;
    if (known == null) {
      known = Problems.guard(() -> LocalHost.of(context.config().home()));
      host = known;
    }
    return known;
  }

  /// A new attachment of a server on this host, in [AttachmentState#AWAITING_RECONNECT].
  public Attachment create(
      ResolvedDisk disk, String server, String protocol, Set<ClientProcess> clients) {
    return new Attachment(
        context.newId(),
        disk.poolDir().row().id(),
        disk.disk().id(),
        DiskAddress.parse(disk.address()),
        new Attachment.Owner(host().id(), host().name(), host().bootId(), server),
        protocol,
        AttachmentState.AWAITING_RECONNECT,
        clients,
        null,
        Attachment.Content.UNCHANGED);
  }

  /// True if this host wrote the row since it booted. Only then may its socket and guest address be
  /// used: a pool may come from an untrusted party, which cannot know the boot ID.
  public boolean isLocal(Attachment row) {
    return row.owner().boot().equals(host().bootId());
  }

  /// True if this host wrote the row before its last reboot.
  public boolean isStale(Attachment row) {
    return row.owner().host().equals(host().id()) && !isLocal(row);
  }

  /// @param pool null for all pools
  public List<Attachment> all(CatalogTx tx, @Nullable UUID pool) {
    return pool == null
        ? tx.pools().stream().flatMap(each -> in(tx, each.id()).list().stream()).toList()
        : in(tx, pool).list();
  }

  /// See [io.varve.engine.serve.Attachments#local].
  public List<Attachment> local(@Nullable UUID pool) {
    return context.read(tx -> all(tx, pool)).stream().filter(this::isLocal).toList();
  }

  /// The attachments of a disk that are not stale.
  public List<Attachment> ofDisk(CatalogTx tx, UUID pool, UUID disk) {
    return all(tx, pool).stream().filter(row -> row.disk().equals(disk) && !isStale(row)).toList();
  }

  /// The attachment of a disk that is neither revoked nor stale, or null.
  public @Nullable Attachment live(CatalogTx tx, UUID pool, UUID disk) {
    return ofDisk(tx, pool, disk).stream().filter(row -> !row.isRevoked()).findFirst().orElse(null);
  }

  public @Nullable Attachment live(ResolvedDisk disk) {
    return context
        .read(tx -> Optional.ofNullable(live(tx, disk.poolDir().row().id(), disk.disk().id())))
        .orElse(null);
  }

  /// True if this is the active layer of an attached disk, and its server has it open.
  public boolean isWritten(PoolDirectory poolDir, LayerRow layer) throws IOException {
    return layer.role() == NodeRole.ACTIVE
        && context
            .read(tx -> Optional.ofNullable(live(tx, poolDir.row().id(), layer.disk())))
            .isPresent()
        && ImageUse.of(poolDir.file(layer)).written();
  }
}
