// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.engine.model.DiskView;
import io.varve.engine.model.PoolKind;
import io.varve.engine.model.SpaceView;
import io.varve.image.LayerFormat;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Instant;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Made-up views, always the same.
final class Views {
  static final Instant TIME = Instant.parse("2026-03-01T10:20:30Z");

  private Views() {}

  static UUID id(String name) {
    return UUID.nameUUIDFromBytes(name.getBytes(StandardCharsets.UTF_8));
  }

  static DiskView disk(String name, int snapshots, @Nullable String parent) {
    return new DiskView(
        id(name),
        "main",
        name,
        PoolKind.VIRTUAL,
        LayerFormat.QCOW2,
        1L << 30,
        Path.of("/srv/varve/layers", name + ".qcow2"),
        2,
        snapshots,
        parent,
        true,
        null,
        TIME,
        new SpaceView(1 << 20, 196_608, 1_310_720, 1_245_184),
        null);
  }
}
