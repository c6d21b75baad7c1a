// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.access.attach;

import io.varve.engine.internal.store.row.FieldReader;
import io.varve.engine.internal.store.row.FieldWriter;
import io.varve.engine.internal.store.row.RowType;
import io.varve.engine.shared.DiskOwner;
import io.varve.engine.shared.Host;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// The stored part of a [DiskOwner]. A served disk without a registered VM needs none.
record OwnerRow(
    UUID disk,
    Host host,
    UUID epoch,
    DiskOwner.State state,
    @Nullable Host target,
    @Nullable String vm) {

  static final RowType<OwnerRow> ROWS =
      RowType.<OwnerRow>of("owner", OwnerRow::disk, OwnerRow::encode, OwnerRow::decode)
          .ownedBy(OwnerRow::disk);

  OwnerRow {
    if ((state == DiskOwner.State.MOVING) != (target != null)) {
      throw new IllegalArgumentException("state " + state + " with target " + target);
    }
  }

  private void encode(FieldWriter out) {
    out.id(disk).id(host.id()).text(host.name()).id(epoch).constant(state);
    out.id(target == null ? null : target.id()).text(target == null ? null : target.name());
    out.text(vm);
  }

  private static OwnerRow decode(FieldReader in) {
    return new OwnerRow(
        in.id(),
        new Host(in.id(), in.text()),
        in.id(),
        in.constant(DiskOwner.State.class),
        host(in.idOrNull(), in.textOrNull()),
        in.textOrNull());
  }

  private static @Nullable Host host(@Nullable UUID id, @Nullable String name) {
    return id == null || name == null ? null : new Host(id, name);
  }
}
