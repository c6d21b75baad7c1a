// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.disk.LayerSpace;
import io.varve.api.snapshot.KindOfSnapshot;
import io.varve.api.snapshot.SnapshotNode;
import io.varve.api.snapshot.TreeRole;
import org.jspecify.annotations.Nullable;

/// Nodes of a snapshot tree with fixed values.
final class Nodes {
  private static final LayerSpace SPACE = new LayerSpace(1 << 20, 196_608, 1_310_720, 1_245_184);

  private Nodes() {}

  static SnapshotNode snapshot(String name, @Nullable String parent, int children) {
    return node(name, parent, TreeRole.SNAPSHOT, "shop", children, SPACE);
  }

  static SnapshotNode here(String parent) {
    return node(
        "active", parent, TreeRole.ACTIVE, "shop", 0, new LayerSpace(4096, 65536, 131072, 69632));
  }

  static SnapshotNode clone(String disk, String parent) {
    return node(disk, parent, TreeRole.ACTIVE, disk, 0, SPACE);
  }

  static SnapshotNode retired(String name, @Nullable String parent, int children) {
    return node(name, parent, TreeRole.RETIRED, "shop", children, SPACE);
  }

  private static SnapshotNode node(
      String name,
      @Nullable String parent,
      TreeRole role,
      String disk,
      int children,
      LayerSpace space) {
    boolean snapshot = role == TreeRole.SNAPSHOT;
    return new SnapshotNode(
        Views.id(name),
        null,
        parent == null ? null : Views.id(parent),
        true,
        role,
        snapshot ? KindOfSnapshot.STORAGE : null,
        snapshot ? name : null,
        "main/" + disk,
        name.equals("active"),
        false,
        children,
        Views.TIME,
        "/srv/varve/layers/" + name + ".qcow2",
        null,
        space,
        null,
        null,
        null,
        null);
  }
}
