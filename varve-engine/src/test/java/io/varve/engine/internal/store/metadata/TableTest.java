// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.metadata;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.catalog.DiskRow;
import io.varve.testkit.Seed;
import io.varve.testkit.SeededTest;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.random.RandomGenerator;

/// Forks of a table against plain maps.
class TableTest {
  private record Version(Tables tables, Map<UUID, DiskRow> model) {}

  @SeededTest(1)
  void aForkChangesNoOtherVersion(Seed seed) {
    RandomGenerator random = seed.random();
    List<Version> versions = new ArrayList<>(List.of(new Version(new Tables(), Map.of())));
    for (int i = 0; i < 300; i++) {
      Version parent =
          random.nextInt(10) == 0
              ? versions.get(random.nextInt(versions.size()))
              : versions.getLast();
      Version next = new Version(parent.tables.fork(), new HashMap<>(parent.model));
      for (int changes = random.nextInt(random.nextInt(10) == 0 ? 150 : 6);
          changes > 0;
          changes--) {
        UUID id = new UUID(1, random.nextInt(300));
        if (random.nextInt(3) == 0) {
          assertThat(next.tables.disks.remove(id)).isEqualTo(next.model.remove(id) != null);
        } else {
          DiskRow row =
              new DiskRow(id, id, new UUID(2, random.nextInt(5)), "d" + id, i, id, null, 0, 0);
          next.tables.disks.put(row);
          next.model.put(id, row);
        }
        if (random.nextInt(20) == 0) {
          check(next);
        }
      }
      versions.add(next);
    }
    versions.forEach(TableTest::check);
  }

  private static void check(Version version) {
    List<DiskRow> rows = version.model.values().stream().sorted(Tables.DISKS).toList();
    UUID family = new UUID(2, 0);
    assertThat(version.tables.disks()).isEqualTo(rows);
    assertThat(version.tables.disks.isEmpty()).isEqualTo(rows.isEmpty());
    assertThat(version.tables.disksOfFamily(family))
        .isEqualTo(rows.stream().filter(row -> row.family().equals(family)).toList());
    UUID some = new UUID(1, 7);
    assertThat(version.tables.disks.get(some)).isEqualTo(version.model.get(some));
  }
}
