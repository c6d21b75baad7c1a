// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.model;

import java.nio.file.Path;
import java.time.Instant;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// A node of a disk's tree: a snapshot, a retired layer, the disk itself, or one of its clones.
///
/// @param id of the layer; for a compute snapshot the snapshot's
/// @param parent id of the parent node, or null for a root
/// @param parentKnown false if the parent of a compute snapshot is not recorded
/// @param role ACTIVE nodes are disks: this one if `disk` is its address, else a clone
/// @param kind null for nodes that are not snapshots
/// @param name of the snapshot; empty for retired layers and for disks
/// @param disk address `pool/disk` of the disk that the node belongs to
/// @param youAreHere true only for this disk's active layer. With compute snapshots, the disk is
///   also a node, as a child of its current snapshot
/// @param automatic taken by Varve itself, for a clone
/// @param children how many nodes read it directly
/// @param created when it was frozen (snapshots) or made (disks)
/// @param space of the layer; [SpaceView#NONE] if it was not requested or the file cannot be read
/// @param written the modification time of a frozen layer that another program has since opened for
///   writing; null if the layer is unmodified or was not checked
/// @param snapshotId [SnapshotView#id()] of a snapshot, also of one that is recoverable; else null
/// @param recoverable for a deleted snapshot that can be recovered; else null
public record TreeNode(
    UUID id,
    @Nullable UUID parent,
    boolean parentKnown,
    NodeRole role,
    @Nullable SnapshotKind kind,
    String name,
    String disk,
    boolean youAreHere,
    boolean automatic,
    int children,
    Instant created,
    Path file,
    SpaceView space,
    @Nullable Instant written,
    @Nullable UUID snapshotId,
    @Nullable Recoverable recoverable) {

  /// @param name the snapshot's former name
  /// @param until the end of its undelete period
  public record Recoverable(String name, Instant until) {}
}
