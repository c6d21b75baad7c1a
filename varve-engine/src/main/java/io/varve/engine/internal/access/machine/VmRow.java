// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.access.machine;

import io.varve.engine.internal.store.lifecycle.StoredValues;
import io.varve.engine.internal.store.row.FieldReader;
import io.varve.engine.internal.store.row.FieldWriter;
import io.varve.engine.internal.store.row.RowType;
import io.varve.engine.text.Names;
import java.util.List;
import java.util.Objects;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// A VM, as one of its pools stores it.
///
/// Each row lists only the disks of its own pool, so a pool cannot claim a disk of another pool.
///
/// @param revision increases with each change. If the rows of a VM differ, the highest one decides
///   the name, the pools and the schedule
/// @param identity see [io.varve.engine.vm.VmIdentity]
/// @param schedule see [io.varve.engine.internal.store.lifecycle.ScheduleRule]
/// @param layout a digest of the VM's disks in all pools. Rows that agree on it are complete
/// @param pools all pools of the VM
/// @param removed the VM was unregistered, and the row is kept for its suspended protection
record VmRow(
    UUID id,
    long revision,
    String name,
    @Nullable String identity,
    @Nullable String schedule,
    UUID layout,
    List<Pool> pools,
    List<Disk> disks,
    boolean removed) {
  static final RowType<VmRow> ROWS = RowType.of("vm", VmRow::id, VmRow::encode, VmRow::decode);

  private static final String NONE = "-";

  /// @param name for messages, if the pool is not available
  record Pool(UUID id, String name) {}

  /// @param position among all disks of the VM
  /// @param name the address without its pool
  /// @param qualified the VM names the disk with its pool
  record Disk(int position, @Nullable UUID id, boolean qualified, String name) {}

  boolean isIn(UUID pool) {
    return pools.stream().anyMatch(each -> each.id.equals(pool));
  }

  private void encode(FieldWriter out) {
    out.id(id)
        .number(revision)
        .text(name)
        .text(identity)
        .text(schedule)
        .id(layout)
        .texts(pools.stream().map(pool -> pool.id + " " + pool.name).toList())
        .texts(
            disks.stream()
                .map(disk ->
                    String.join(
                        " ",
                        Integer.toString(disk.position),
                        Objects.toString(disk.id, NONE),
                        Boolean.toString(disk.qualified),
                        disk.name))
                .toList())
        .flag(removed);
  }

  private static VmRow decode(FieldReader in) {
    return new VmRow(
        in.id(),
        in.number(),
        name(in.text()),
        in.textOrNull(),
        in.textOrNull(),
        in.id(),
        in.texts().stream().map(VmRow::pool).toList(),
        in.texts().stream().map(VmRow::disk).toList(),
        Boolean.parseBoolean(in.textOrNull()));
  }

  private static Pool pool(String text) {
    String[] words = words(text, 2);
    return new Pool(UUID.fromString(words[0]), name(words[1]));
  }

  private static Disk disk(String text) {
    String[] words = words(text, 4);
    // A VM may have a snapshot as a read-only disk.
    for (String part : words[3].split("@", 2)) {
      name(part);
    }
    return new Disk(
        Integer.parseInt(words[0]),
        words[1].equals(NONE) ? null : UUID.fromString(words[1]),
        Boolean.parseBoolean(words[2]),
        words[3]);
  }

  private static String[] words(String text, int count) {
    String[] words = text.split(" ", -1);
    if (words.length < count) {
      throw new IllegalArgumentException("expected " + count + " values in a list element");
    }
    return words;
  }

  /// Names from a row become file names in the home and appear in printed commands.
  private static String name(String text) {
    if (!Names.isValid(text)) {
      throw new IllegalArgumentException("invalid name: " + StoredValues.printable(text));
    }
    return text;
  }
}
