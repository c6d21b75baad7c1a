// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.diff;

import io.varve.engine.DiskAddress;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.internal.access.open.Sources;
import io.varve.engine.internal.disk.core.MakeDisk;
import io.varve.engine.internal.store.lifecycle.PendingRemark;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.tree.ComputeSnapshots;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.Policy;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.model.ApplySpec;
import io.varve.engine.policy.Verb;
import io.varve.engine.text.Names;
import io.varve.image.chain.Chain;
import io.varve.image.diff.internal.DiffApplier;
import io.varve.image.diff.internal.DiffHeader;
import io.varve.image.diff.internal.DiffReader;
import io.varve.image.diff.internal.DiskDigest;
import io.varve.image.qcow2.InternalSnapshot;
import io.varve.image.qcow2.Qcow2Create;
import io.varve.image.qcow2.Qcow2CreateOptions;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.qcow2.SnapshotRequest;
import io.varve.image.qcow2.bitmap.BitmapState;
import io.varve.image.words.ShellWord;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Instant;
import java.util.List;
import java.util.UUID;
import java.util.function.UnaryOperator;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/// Applies a stream to a disk on external storage. Like [ApplyStream], it stores the result as a
/// snapshot and then reverts the disk to it, and both steps are idempotent. The family's lock is
/// held throughout, because the image allows only one writer.
final class ApplyInside {
  private final StreamDependencies deps;
  private final ApplySpec spec;
  private final DiffReader stream;
  private final UUID origin;

  /// @param origin the sender's ID for the resulting snapshot
  ApplyInside(StreamDependencies deps, ApplySpec spec, DiffReader stream, UUID origin) {
    this.deps = deps;
    this.spec = spec;
    this.stream = stream;
    this.origin = origin;
  }

  /// Receives the stream as a new snapshot. Returns true if the disk was reverted to it.
  boolean change(ResolvedDisk found, String name) throws IOException {
    Policy.require(deps.context(), found.poolDir(), Verb.COMPUTE_SNAPSHOT);
    requireNoBitmaps(found);
    DiffHeader header = stream.header();
    if (ComputeSnapshots.find(inside(found), name).isPresent()) {
      throw ApplyStream.nameTaken(found, name);
    }
    InternalSnapshot base = base(found, header);
    ApplyStream.requireSize(base.diskSize(), header);
    if (!spec.stay()
        && spec.keepAs() == null
        && !spec.discard()
        && !isUnchangedSince(found, base)) {
      throw ApplyStream.movedOn(found, base.name());
    }
    SnapshotRequest request = SnapshotRequest.ofDisk(name, now()).withOrigin(origin);
    Path image = found.poolDir().file(Layers.active(deps.context(), found.disk()));
    Path folder = LayerFiles.folderOf(image);
    InternalSnapshot made =
        deps.receiveInside()
            .receive(
                found,
                base,
                header.toSize(),
                request,
                chain -> fill(folder, chain, base.diskSize()));
    if (!spec.stay()) {
      revertTo(found, made);
    }
    return !spec.stay();
  }

  private Instant now() {
    return Instant.ofEpochMilli(deps.context().now());
  }

  private void fill(Path folder, Chain chain, long baseSize) throws IOException {
    if (chain.size() > baseSize) {
      DiffApplier.zero(chain, baseSize, chain.size() - baseSize);
    }
    ApplyStream.fill(deps.context(), folder, stream, chain);
  }

  /// The stream's resulting snapshot if an earlier run has stored it, otherwise null.
  @Nullable InternalSnapshot there(ResolvedDisk found) throws IOException {
    return copyOf(found, origin);
  }

  /// Resumes a run that was interrupted between storing and reverting, unless the disk has changed
  /// since. Returns true if the disk is now at the received snapshot.
  boolean resume(ResolvedDisk found, InternalSnapshot there) throws IOException {
    if (spec.stay() || isUnchangedSince(found, there)) {
      return !spec.stay();
    }
    InternalSnapshot.Lineage lineage = there.lineage();
    String parent = lineage == null ? null : lineage.parentId();
    InternalSnapshot base =
        inside(found).stream().filter(s -> s.id().equals(parent)).findFirst().orElse(null);
    if (base == null || !isUnchangedSince(found, base)) {
      return false;
    }
    deps.compute().apply(found, there);
    return true;
  }

  private void revertTo(ResolvedDisk found, InternalSnapshot made) throws IOException {
    String kept = spec.keepAs();
    if (kept != null) {
      deps.compute().create(found, kept, PendingRemark.NONE);
    }
    deps.compute().apply(found, made);
  }

  /// Atomically creates a disk whose first snapshot has the stream's contents.
  static ResolvedDisk make(
      StreamDependencies deps,
      PoolDirectory poolDir,
      String disk,
      String name,
      DiffReader stream,
      UUID origin)
      throws IOException {
    Context context = deps.context();
    Policy.require(context, poolDir, Verb.COMPUTE_SNAPSHOT);
    MakeDisk.Plan plan = deps.makeDisk().plan(poolDir, Names.check("disk", disk), false);
    MakeDisk.Filler<Boolean> filler =
        (file, identity) -> {
          Qcow2Create.create(
              file, Qcow2CreateOptions.ofSize(stream.header().toSize()).withIdentity(identity));
          try (Qcow2Layer image = MakeDisk.openIn(file)) {
            ApplyStream.fill(
                context, LayerFiles.folderOf(file.path()), stream, Chain.of(List.of(image)));
            Instant when = Instant.ofEpochMilli(context.now());
            image.snapshots().take(SnapshotRequest.ofDisk(name, when).withOrigin(origin));
          }
          return true;
        };
    deps.operations().inPool(poolDir, plan.family(), () -> deps.makeDisk().make(plan, filler));
    return deps.resolver().again(plan.disk(), DiskAddress.disk(poolDir.row().name(), disk));
  }

  private Qcow2Layer openImage(ResolvedDisk found) throws IOException {
    return LayerFiles.openToInspect(
        found.poolDir().file(Layers.active(deps.context(), found.disk())));
  }

  private List<InternalSnapshot> inside(ResolvedDisk found) throws IOException {
    try (Qcow2Layer image = openImage(found)) {
      return image.snapshots().list();
    }
  }

  private void requireNoBitmaps(ResolvedDisk found) throws IOException {
    try (Qcow2Layer image = openImage(found)) {
      List<BitmapState> bitmaps = image.bitmaps().list();
      if (!bitmaps.isEmpty()) {
        throw new RefusedException(
            ProblemCode.NOT_ALLOWED_HERE,
            image.name() + " has dirty bitmaps, which would miss the stream's changes",
            bitmaps.stream()
                .map(each ->
                    "varve img bitmap --remove "
                        + ShellWord.of(image.name())
                        + " "
                        + ShellWord.of(each.name()))
                .collect(Collectors.joining("; ", "Remove them first: ", ".")));
      }
    }
  }

  private boolean isUnchangedSince(ResolvedDisk found, InternalSnapshot snapshot)
      throws IOException {
    try (Qcow2Layer image = openImage(found)) {
      return image.snapshots().isDisk(snapshot);
    }
  }

  /// The newest snapshot that is this one or a copy of it.
  private @Nullable InternalSnapshot copyOf(ResolvedDisk found, UUID id) throws IOException {
    return inside(found).reversed().stream()
        .filter(s ->
            ComputeSnapshots.isCopyOf(s, id) || ComputeSnapshots.idOf(found.disk(), s).equals(id))
        .findFirst()
        .orElse(null);
  }

  /// Finds the stream's base snapshot, by the same rules as [StreamBase].
  private InternalSnapshot base(ResolvedDisk found, DiffHeader header) throws IOException {
    String trusted = spec.trustBase();
    if (trusted != null) {
      return named(found, trusted);
    }
    UUID id = header.fromId();
    InternalSnapshot known = id == null ? null : copyOf(found, id);
    if (known != null) {
      return known;
    }
    byte[] digest = header.baseDigest();
    if (digest == null) {
      throw StreamBase.unknown(found, header);
    }
    String current = found.disk().computeParent();
    InternalSnapshot parent =
        inside(found).stream().filter(s -> s.id().equals(current)).findFirst().orElse(null);
    if (parent != null && has(found, ComputeSnapshots.mark(parent), header.fromSize(), digest)) {
      return parent;
    }
    if (!has(found, null, header.fromSize(), digest)) {
      throw StreamBase.otherContent(found, header);
    }
    List<InternalSnapshot> all = inside(found);
    String name = StreamBase.freeName(header, n -> ComputeSnapshots.find(all, n).isEmpty());
    deps.compute().create(found, name, PendingRemark.NONE);
    return named(found, name);
  }

  private InternalSnapshot named(ResolvedDisk found, String name) throws IOException {
    try (Qcow2Layer image = openImage(found)) {
      return ComputeSnapshots.find(image, name, address(found, name));
    }
  }

  private static DiskAddress address(ResolvedDisk found, @Nullable String snapshot) {
    return new DiskAddress(found.poolDir().row().name(), found.disk().name(), snapshot);
  }

  private boolean has(ResolvedDisk found, @Nullable String snapshot, long size, byte[] expected)
      throws IOException {
    try (Sources.Opened opened =
        deps.sources().open(found, address(found, snapshot), false, UnaryOperator.identity())) {
      return opened.chain().size() == size
          && DiskDigest.same(
              expected, DiskDigest.of(opened.chain(), deps.context().progress("checksum of base")));
    }
  }
}
