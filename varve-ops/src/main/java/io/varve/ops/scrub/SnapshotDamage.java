// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.scrub;

import io.varve.engine.DamagedException;
import io.varve.engine.DiskAddress;
import io.varve.engine.ProblemCode;
import io.varve.engine.Varve;
import io.varve.engine.integrity.Damage;
import io.varve.engine.model.SnapshotKind;
import io.varve.engine.model.SnapshotView;
import io.varve.engine.view.Internals;
import io.varve.ops.Addresses;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/// The damage that was recorded for a snapshot's data when this object was created. Immutable.
public final class SnapshotDamage {
  private record Blocks(Damage damage, Damage.Range range) {}

  private final String pool;
  private final String address;
  private final List<Blocks> blocks = new ArrayList<>();

  public SnapshotDamage(Varve varve, DiskAddress snapshot) {
    SnapshotView view = varve.snapshots().show(snapshot);
    this.pool = Addresses.pool(view.disk());
    this.address = view.disk() + "@" + view.name();
    if (view.kind() != SnapshotKind.STORAGE) {
      return;
    }
    for (Damage damage : Internals.of(varve).integrity().status(pool).damage()) {
      damage.affected().stream()
          .filter(each -> each.subject().equals(address))
          .flatMap(each -> each.ranges().stream())
          .forEach(range -> blocks.add(new Blocks(damage, range)));
    }
  }

  /// The reason not to read a range, if there is one.
  public Optional<DamagedException> in(long offset, long length) {
    return blocks.stream()
        .filter(each ->
            each.range.offset() < offset + length
                && offset < each.range.offset() + each.range.length())
        .findFirst()
        .map(each ->
            new DamagedException(
                ProblemCode.CORRUPT_IMAGE, each.damage.describe(address), each.damage.fix(pool)));
  }
}
