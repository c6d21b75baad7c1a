// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.restore;

import io.varve.engine.CancelledException;
import io.varve.engine.DiskAddress;
import io.varve.engine.StoreException;
import io.varve.engine.VarveException;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.internal.access.machine.RegisteredVm;
import io.varve.engine.internal.disk.space.RangeSet;
import io.varve.engine.internal.protection.replication.TreeFetch;
import io.varve.engine.internal.protection.restore.live.SourceHold;
import io.varve.engine.internal.store.journal.Steps;
import io.varve.engine.internal.store.lifecycle.MirrorRow;
import io.varve.engine.internal.store.lifecycle.RestoreRow;
import io.varve.engine.internal.store.pool.Fence;
import io.varve.engine.internal.store.pool.PoolLocks;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.pool.Waits;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.internal.vm.mirror.MirrorDisks;
import io.varve.engine.internal.vm.mirror.MirrorRelease;
import io.varve.engine.internal.vm.mirror.OriginalLayout;
import io.varve.engine.internal.vm.mirror.OriginalLayout.Entry;
import io.varve.engine.internal.vm.mirror.OriginalWriter;
import io.varve.engine.recovery.Restores;
import io.varve.engine.recovery.Restores.Image.Action;
import io.varve.engine.replica.BackupTarget;
import io.varve.engine.replica.Destination;
import io.varve.engine.replica.LiveState;
import io.varve.engine.replica.ReplicaReader;
import io.varve.engine.replica.SnapshotContent;
import io.varve.engine.replica.SnapshotContent.Extent;
import io.varve.image.op.Progress;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.HashMap;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.SequencedMap;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;

/// Restores the original images of a VM with direct backups straight from a repository, which also
/// gets their present state (ADR 77). An image that exists is changed only where it differs, and
/// only once both versions of those ranges have been read from the repository.
final class StreamedImages extends OriginalImages {

  private static final int PIECE = 4 << 20;

  private final Restores.Archive archive;

  /// The ranges to write, for each image that is overwritten.
  private final Map<Entry, List<Extent>> changes = new HashMap<>();

  StreamedImages(Attempt attempt, OriginalVm vm, Restores.Archive archive) throws IOException {
    super(attempt, vm);
    this.archive = archive;
  }

  @Override
  public RestoreRow.@Nullable Target firstStage() {
    // Without a row, the next attempt would take a new record for another VM's disk.
    return vm.isRegistered() && disks.existing().size() == point.disks().size()
        ? null
        : RestoreRow.Target.ORIGINAL_IMAGES;
  }

  @Override
  public boolean copiesSnapshots() {
    return false;
  }

  @Override
  public List<Restores.Disk> storedDisks() {
    return List.of();
  }

  @Override
  public TreeFetch tree(ReplicaReader source) {
    throw new IllegalStateException("a streamed restore copies no snapshot");
  }

  @Override
  public Path revert(DiskAddress snapshot) {
    throw new IllegalStateException("a streamed restore copies no snapshot");
  }

  @Override
  public void write(Steps steps) throws IOException {
    MirrorDisks mirrors = dependencies.services().mirrors().mirrors();
    createRecords(mirrors);
    if (!vm.isRegistered()) {
      context.step("restore", "register");
      register(vm.address());
    }
    RegisteredVm entry = dependencies.connector().catalog().require(spec.name());
    try (PoolLocks.Held _ = MirrorRelease.lock(context, dependencies.connector(), entry);
        OriginalWriter writer = new OriginalWriter(mirrors, entry)) {
      requireUnchanged();
      compare(writer);
      boolean kept = save((images, state) -> save(writer, images, state));
      context.step("restore", "guard");
      steps.advance(RestoreRow.Target.ORIGINAL_IMAGES);
      if (!onlyMirrors) {
        hold().take(attempt.reader(), point.disks());
        forbidStart(Objects.requireNonNull(entry.vmId()));
        prepareDomain(kept);
      }
      // New images first, because their data is verified only as it is written.
      for (int i :
          IntStream.range(0, actions.size())
              .boxed()
              .sorted(Comparator.comparing(at -> actions.get(at) == Action.OVERWRITE))
              .toList()) {
        write(writer, i, steps);
      }
      if (!onlyMirrors) {
        restoreDomain(steps, kept);
      }
      context.step("restore", "mirrors");
      writer.recordDirect(mirrorsByDevice(), vm.describe().uuid());
    }
  }

  private SourceHold hold() {
    return new SourceHold(context, attempt.overlays().poolDir(), spec.name());
  }

  @Override
  public void finish(RestoreRow row) throws IOException {
    super.finish(row);
    hold().release(attempt.reader());
  }

  private void createRecords(MirrorDisks mirrors) throws IOException {
    Resolver resolver = new Resolver(context);
    for (int i = 0; i < point.disks().size(); i++) {
      if (resolver.idOf(mirror(i).toString()).isEmpty()) {
        mirrors.createDisk(mirror(i), point.disks().get(i).size());
      }
      if (vm.mirror(mirror(i)).isEmpty()) {
        DiskRow disk = resolver.disk(mirror(i)).disk();
        MirrorRow row =
            MirrorRow.empty(
                    disk.id(), vm.describe().uuid(), layout.entries().get(i).disk().device())
                .asDirect();
        context.write(tx -> MirrorRow.ROWS.in(tx, disk.pool()).put(row));
      }
    }
  }

  private SnapshotContent open(int index) {
    Restores.Disk disk = point.disks().get(index);
    return attempt.reader().open(disk.replica(), disk.snapshot());
  }

  /// Finds the ranges to write, and verifies that the backup has them.
  private void compare(OriginalWriter writer) throws IOException {
    for (int i = 0; i < actions.size(); i++) {
      if (actions.get(i) == Action.OVERWRITE) {
        Entry entry = layout.entries().get(i);
        try (SnapshotContent content = open(i)) {
          List<Extent> ranges = content.differences(writer.read(entry, "compare"));
          changes.put(entry, ranges);
          if (!spec.allowDamage()) {
            refuseDamage(i, () -> verify(content, ranges, entry));
          }
        }
      }
    }
  }

  private void refuseDamage(int index, Fence.Action read) throws IOException {
    VarveException damage = RestoreFetch.damageOf(read);
    if (damage != null) {
      throw RestoreFetch.refusal(point.disks().get(index).replica() + "@" + point.name(), damage);
    }
  }

  /// A read fails unless each chunk has its hash.
  private void verify(SnapshotContent content, List<Extent> ranges, Entry entry)
      throws IOException {
    List<Extent> data = new ArrayList<>();
    for (Extent range : ranges) {
      if (range.offset() < content.size()) {
        data.addAll(
            content.map(range.offset(), Math.min(range.length(), content.size() - range.offset())));
      }
    }
    Progress progress = context.progress("verify " + entry.disk().device());
    long total = data.stream().mapToLong(Extent::length).sum();
    long done = 0;
    ByteBuffer buffer = ByteBuffer.allocate(PIECE);
    for (Extent range : data) {
      for (long at = 0; at < range.length(); at += PIECE) {
        Waits.requireWanted();
        content.read(
            range.offset() + at, buffer.clear().limit((int) Math.min(PIECE, range.length() - at)));
        done += buffer.limit();
        progress.advance(done, total);
      }
    }
  }

  private void save(
      OriginalWriter writer, SequencedMap<Entry, DiskAddress> images, OriginalWriter.State state)
      throws IOException {
    String name;
    try {
      name = archive.freeName(spec.name(), keptName());
      context.step("restore", "save");
      LiveState present = writer.describe(images, name, state);
      try (ReplicaReader saved = archive.save(present)) {
        Iterator<BackupTarget.Disk> stored = present.disks().iterator();
        for (Entry entry : images.keySet()) {
          BackupTarget.Disk disk = stored.next();
          // A restore may also cut off the end of the image.
          List<Extent> undo = new ArrayList<>(Objects.requireNonNull(changes.get(entry)));
          undo.add(
              new Extent(
                  entry.disk().size(), Math.max(0, disk.snapshot().size() - entry.disk().size())));
          try (SnapshotContent content = saved.open(disk.name(), disk.snapshot().id())) {
            verify(content, undo, entry);
          }
        }
        hold()
            .takeSnapshots(
                saved, present.disks().stream().map(disk -> disk.snapshot().id()).toList());
      }
    } catch (CancelledException e) {
      throw e;
    } catch (IOException | VarveException e) {
      throw notSaved(images.keySet(), Problems.of(e));
    }
    context.step("restore", "saved");
    attempt.warn(
        "the former state of %s is kept as %s@%s in %s, until you run: varve backup delete %s %2$s@%3$s"
            .formatted(
                devices(images.keySet()),
                spec.name(),
                name,
                archive.label(),
                Destination.repositoryIn(archive.label()).orElseThrow().name()));
  }

  private StoreException notSaved(Collection<Entry> images, VarveException cause) {
    List<String> ways = new ArrayList<>();
    ways.add(cause.cure().isEmpty() ? "Remove the cause, and repeat the command." : cause.cure());
    ways.add("To restore beside the VM instead, use --as NAME --pool POOL.");
    String moves =
        images.stream()
            .map(Entry::file)
            .filter(Files::isRegularFile)
            .map(OriginalLayout::moveCommand)
            .collect(Collectors.joining("; "));
    if (!moves.isEmpty()) {
      ways.add("To get new images instead, move these away: " + moves);
    }
    return new StoreException(
        cause.code(),
        "the present state of VM '%s' cannot be saved in %s, so no image was changed: %s"
            .formatted(spec.name(), archive.label(), cause.reason()),
        String.join(" ", ways),
        cause);
  }

  private void write(OriginalWriter writer, int index, Steps steps) throws IOException {
    Entry entry = layout.entries().get(index);
    try (SnapshotContent stored = open(index)) {
      SalvagedContent salvaged = new SalvagedContent(stored);
      refuseDamage(
          index,
          () ->
              writer.write(
                  entry,
                  actions.get(index),
                  mirror(index),
                  spec.allowDamage() ? salvaged : stored,
                  changes.get(entry)));
      RangeSet damaged = salvaged.damaged();
      if (damaged.count() > 0) {
        steps.damaged(point.disks().get(index).snapshot(), damaged);
      }
    }
  }
}
