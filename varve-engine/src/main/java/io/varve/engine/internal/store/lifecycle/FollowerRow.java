// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.lifecycle;

import io.varve.engine.catalog.DiskRow;
import io.varve.engine.internal.store.host.LocalHost;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.row.RowType;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.UUID;

/// The home that last replicated a disk automatically. It distinguishes a replication that another
/// home runs from one that has lapsed in this home.
///
/// @param home a digest of the host's id and the home's path
public record FollowerRow(UUID disk, String destination, UUID home) {
  private static final RowType<FollowerRow> ROWS =
      RowType.<FollowerRow>of(
              "replication-follower",
              row -> ReplicationRow.key(row.disk, row.destination),
              (row, out) -> out.id(row.disk).text(row.destination).id(row.home),
              in -> new FollowerRow(in.id(), in.text(), in.id()))
          .ownedBy(FollowerRow::disk);

  private static FollowerRow own(Context context, DiskRow disk, String to) {
    Path home = context.config().home().toAbsolutePath().normalize();
    String text = Problems.guard(() -> LocalHost.of(home)).id() + " " + home;
    return new FollowerRow(
        disk.id(), to, UUID.nameUUIDFromBytes(text.getBytes(StandardCharsets.UTF_8)));
  }

  public static boolean isThisHome(Context context, DiskRow disk, String to) {
    return context
        .read(tx -> ROWS.in(tx, disk.pool()).get(ReplicationRow.key(disk.id(), to)))
        .filter(own(context, disk, to)::equals)
        .isPresent();
  }

  public static void record(Context context, DiskRow disk, String to, boolean followed) {
    if (followed == isThisHome(context, disk, to)) {
      return;
    }
    if (followed) {
      FollowerRow row = own(context, disk, to);
      context.write(tx -> ROWS.in(tx, disk.pool()).put(row));
    } else {
      context.write(tx -> ROWS.in(tx, disk.pool()).delete(ReplicationRow.key(disk.id(), to)));
    }
  }
}
